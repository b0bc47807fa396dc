/**
 * `walnut make-mirror` copies the same keys as `etcdctl make-mirror`, and rejects the same
 * arguments.
 */
import assert from "node:assert/strict";
import test, { after, before } from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import { runClientCommand } from "../../src/main/dispatch/run-client.ts";
import { reference, skipReason, underTest, walnut } from "../support/binaries.ts";
import { AuthAdmin } from "../support/auth.ts";
import { TestServers, type Server } from "../support/servers.ts";
import { testEnvironment } from "./command-lines.ts";
import { runCommand, RunningCommand } from "./running-commands.ts";

const skip = skipReason();

let walnutCommand: readonly string[] = [];
let etcdctlCommand: readonly string[] = [];
before(() => {
  if (skip !== false) return;
  walnutCommand = walnut().command;
  etcdctlCommand = [reference().etcdctl];
});

const startAll = (testServers: TestServers, count: number): Promise<Server[]> =>
  Promise.all(
    Array.from({ length: count }, async () =>
      testServers.start(underTest(), await testServers.memberConfig()),
    ),
  );

const home = new TestServers();
after(() => home.clear());
let started: Promise<Server[]> | undefined;

/** The same servers for all tests, without keys. */
async function servers(): Promise<Server[]> {
  const all = await (started ??= startAll(home, 3));
  const everything = { key: Buffer.from([0]), range_end: Buffer.from([0]) };
  for (const { client } of all) await client.call("DeleteRange", everything);
  return all;
}

/** All keys and values at the newest revision. */
async function pairs(server: Server): Promise<string[]> {
  const { client } = server;
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
  const found: string[] = [];
  for await (const { key, value } of client.keys({ revision: await client.revision() })) {
    found.push(`${text(key)}=${text(value)}`);
  }
  return found;
}

const FLAGS: readonly (readonly string[])[] = [
  [],
  ["--prefix", "dir/"],
  ["--prefix", "dir/", "--dest-prefix", "elsewhere/"],
  ["--prefix", "dir/", "--no-dest-prefix"],
  ["--dest-prefix", "all/"],
  ["--prefix", "dir/", "--dest-insecure-transport=true"],
];

for (const flags of FLAGS) {
  test(
    `a mirror has the same keys as etcdctl's: make-mirror ${flags.join(" ")}`,
    { skip },
    async (t) => {
      const [source, walnutTarget, etcdctlTarget] = (await servers()) as [Server, Server, Server];
      for (let i = 0; i < 150; i++) await source.client.put(`dir/${i}`, `value ${i}`);
      await source.client.put("dir/bytes\u00ff", "");
      await source.client.put("other", "o");
      await walnutTarget.client.put("stays", "here");
      await etcdctlTarget.client.put("stays", "here");
      const mirrors = [
        new RunningCommand(walnutCommand, source.address, {
          args: ["make-mirror", walnutTarget.address, ...flags],
          keepInputOpen: true,
        }),
        new RunningCommand(etcdctlCommand, source.address, {
          args: ["make-mirror", etcdctlTarget.address, ...flags],
          keepInputOpen: true,
        }),
      ];
      t.after(() => Promise.all(mirrors.map((each) => each.end())));
      const both = async (done: (found: string[]) => boolean): Promise<boolean> =>
        done(await pairs(walnutTarget)) && done(await pairs(etcdctlTarget));
      await until(() => both((found) => found.length > 150));
      await source.client.call("DeleteRange", {
        key: Buffer.from("dir/"),
        range_end: Buffer.from("dir/3"),
      });
      await source.client.put("other", "changed");
      await source.client.put("dir/last", "end");
      await until(() => both((found) => found.some((pair) => pair.endsWith("=end"))));
      assert.deepEqual(await pairs(walnutTarget), await pairs(etcdctlTarget));
    },
  );
}

test(
  "changes are mirrored starting with --rev; a compacted revision is rejected",
  { skip },
  async (t) => {
    const [source, target] = (await startAll(TestServers.for(t), 2)) as [Server, Server];
    for (let i = 0; i < 10; i++) await source.client.put(`k${i}`, "v");
    const words = ["make-mirror", target.address, "--rev=7", "--max-txn-ops=2"];
    const mirror = new RunningCommand(walnutCommand, source.address, { args: words });
    t.after(() => mirror.end());
    await source.client.call("DeleteRange", {
      key: Buffer.from("k"),
      range_end: Buffer.from("k9"),
    });
    await source.client.put("end", "");
    await until(async () => (await pairs(target)).includes("end="));
    assert.deepEqual(await pairs(target), ["end=", "k9=v"]);
    await source.client.call("Compact", { revision: 9, physical: true });
    const { code, stderr } = await runCommand(walnutCommand, source.address, { args: words });
    assert.equal(code, 1);
    assert.match(
      stderr,
      /^Error: etcdserver: mvcc: required revision has been compacted\nwalnut: /,
    );
  },
);

test(
  "the number of mirrored keys is printed every 30 seconds; an error of the destination ends the mirror",
  { skip },
  async (t) => {
    const [source] = (await servers()) as [Server];
    // Its authentication stays enabled.
    const [target] = (await startAll(TestServers.for(t), 1)) as [Server];
    for (let i = 0; i < 5; i++) await source.client.put(`k${i}`, "v");
    const timers: { intervalMs: number; run: () => void }[] = [];
    const { environment, output } = testEnvironment({ env: { ETCDCTL_ENDPOINTS: source.address } });
    const every = (intervalMs: number, run: () => void): (() => void) => {
      timers.push({ intervalMs, run });
      return () => undefined;
    };
    const ended = runClientCommand(["make-mirror", target.address], { ...environment, every });
    await until(async () => (await pairs(target)).length === 5);
    const [timer] = timers;
    assert.equal(timer!.intervalMs, 30_000);
    timer!.run();
    assert.equal(output().stdout, "5\n");
    await new AuthAdmin(target.client).enable("root");
    await source.client.put("k6", "v");
    assert.equal(await ended, 1);
    assert.match(output().stderr, /^Error: etcdserver: user name is empty\n/);
  },
);

test(
  "arguments that etcdctl rejects are rejected with the same message and exit code",
  { skip },
  async () => {
    const [source, target] = (await servers()) as [Server, Server];
    for (const words of [
      [],
      ["a", "b"],
      [target.address, "--dest-prefix=x", "--no-dest-prefix"],
      [target.address, "--dest-cert=nofile"],
      [target.address, "--dest-key=nofile"],
      [target.address, "--dest-cert=nofile", "--dest-key=nofile"],
      [target.address, "--dest-cacert=nofile"],
      [target.address, "--cacert=nofile"],
      [target.address, "--nuts"],
      [target.address, "--prefix"],
    ]) {
      const line = { args: ["make-mirror", ...words] };
      const [expected, found] = [
        await runCommand(etcdctlCommand, source.address, line),
        await runCommand(walnutCommand, source.address, line),
      ];
      assert.equal(found.code, expected.code, words.join(" "));
      assert.equal(found.stderr.split("\n")[0], expected.stderr.split("\n")[0], words.join(" "));
    }
  },
);

/**
 * Real clients receive every event of bursts and of large values, from the history and as they
 * happen.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test, { type TestContext } from "node:test";
import { Etcd3 } from "etcd3";
import { until } from "../../../src/base/test-support/until.ts";
import { PROJECT, reference, skipReason, underTest } from "../../support/binaries.ts";
import { type Server, TestServers } from "../../support/servers.ts";
import { PYTHON, skipWithout, skipWithoutPython } from "../../support/tools.ts";

const KEY = "key";
const SCRIPT = join(PROJECT, "test/server/api", "watch-bursts.py");

/** Watches the key from revision 1 on, and reports the length of each value. */
type Watch = (t: TestContext, server: Server, onValue: (length: number) => void) => void;

function follow(
  t: TestContext,
  command: string,
  args: readonly string[],
  onLine: (line: string) => void,
): void {
  const child = spawn(command, args, { stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => void child.kill("SIGKILL"));
  createInterface(child.stdout).on("line", onLine);
}

function inPython(client: string): Watch {
  return (t, { memberConfig }, onValue) =>
    follow(t, PYTHON, [SCRIPT, client, String(memberConfig.clientPort), KEY, "1"], (line) =>
      onValue(Number(line)),
    );
}

const withEtcdctl: Watch = (t, { address }, onValue) =>
  follow(t, reference().etcdctl, [`--endpoints=${address}`, "watch", KEY, "--rev=1"], (line) => {
    if (line !== "PUT" && line !== KEY) onValue(line.length);
  });

const withCurl: Watch = (t, { address }, onValue) => {
  const body = JSON.stringify({ create_request: { key: btoa(KEY), start_revision: 1 } });
  follow(t, "curl", ["-sN", `http://${address}/v3/watch`, "-d", body], (line) => {
    const { result } = JSON.parse(line) as { result: { events?: { kv: { value: string } }[] } };
    for (const { kv } of result.events ?? []) onValue(Buffer.byteLength(kv.value, "base64"));
  });
};

const withNpmEtcd3: Watch = (t, { address }, onValue) => {
  const client = new Etcd3({ hosts: `http://${address}` });
  const watcher = client.watch().key(KEY).startRevision("1").watcher();
  watcher.on("put", ({ value }) => onValue(value.length));
  t.after(async () => {
    await watcher.cancel(); // otherwise it reconnects forever
    client.close();
  });
};

const CLIENTS: readonly (readonly [name: string, watch: Watch, skip: string | false])[] = [
  ["etcd3gw", inPython("etcd3gw"), skipWithoutPython("etcd3gw", "python3-etcd3gw")],
  ["Patroni", inPython("Patroni"), skipWithoutPython("patroni", "patroni")],
  ["python3-etcd3", inPython("python3-etcd3"), skipWithoutPython("etcd3", "python3-etcd3")],
  ["etcdctl", withEtcdctl, skipReason()],
  ["curl", withCurl, skipWithout("curl", "curl")],
  ["npm's etcd3", withNpmEtcd3, false],
];

/** @returns the lengths of the values, in the order of their revisions */
async function write({ client }: Server): Promise<number[]> {
  const bursts = [
    Array<number>(100).fill(10),
    [1_000_000],
    Array<number>(5).fill(100_000),
    Array<number>(100).fill(20),
  ];
  for (const burst of bursts) {
    await Promise.all(burst.map((length) => client.put(KEY, "v".repeat(length))));
  }
  return bursts.flat();
}

for (const [name, watch, skip] of CLIENTS) {
  test(`${name} watches bursts and large values`, { skip }, async (t) => {
    const testServers = TestServers.for(t);
    const server = await testServers.start(underTest(), await testServers.memberConfig());
    // The client of a subtest ends before the server does.
    await t.test("all events arrive in order", async (watching) => {
      const expected = await write(server);
      const seen: number[] = [];
      const caughtUp = (): Promise<boolean> =>
        until(
          () => seen.length >= expected.length,
          () => `${expected.length} events; ${seen.length} have arrived`,
        );
      watch(watching, server, (length) => seen.push(length));
      await caughtUp();
      expected.push(...(await write(server)));
      await caughtUp();
      assert.deepEqual(seen, expected);
    });
  });
}

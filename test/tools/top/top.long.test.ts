/** `walnut top` and `--request-log` on server processes. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createReadStream, existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { screenOf } from "../../../src/tools/top/command/screen.ts";
import { Etcd } from "../../../src/client/exports.ts";
import type { Top } from "../../../src/tools/top/top-reader.ts";
import { CHEAP_PASSWORDS } from "../../support/auth.ts";
import { walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";

const COMMAND = join(import.meta.dirname, "../../../dist/package/walnut.cjs");
const HOSTILE = "/\x1b[2J\u202e界/x/";

const topOf = (address: string, ...flags: string[]): Top =>
  JSON.parse(
    execFileSync(
      process.execPath,
      [COMMAND, "top", `--endpoints=${address}`, "--json", "--seconds=60", ...flags],
      {
        encoding: "utf8",
        stdio: "pipe",
      },
    ),
  ) as Top;

const linesOf = (text: string) =>
  text
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Record<string, unknown>);

test("top has the user who lists first, needs root, and the request log has no secrets", async (t) => {
  const testServers = TestServers.for(t);
  const [log, password] = [
    join(testServers.folder, "requests"),
    join(testServers.folder, "password"),
  ];
  writeFileSync(password, "root-secret");
  const flags = [
    `--request-log=${log}`,
    `--initial-root-password-file=${password}`,
    ...CHEAP_PASSWORDS,
  ];
  const server = await testServers.start(walnut(), await testServers.memberConfig(), { flags });
  const etcd = await Etcd.connect(`http://${server.address}`, {
    user: "root",
    password: "root-secret",
  });
  t.after(() => etcd.close());
  const value = "value-secret".repeat(1_000);
  await Promise.all(Array.from({ length: 300 }, (_, i) => etcd.put(`/big/things/${i}`, value)));
  await etcd.put(`${HOSTILE}key`, "v");
  const watcher = await etcd.watch("/watched/one/key");
  for (let i = 0; i < 10; i++) {
    assert.equal((await etcd.entries({ prefix: "/big/things/" }).toArray()).length, 300);
  }

  assert.throws(() => topOf(server.address), /role root/);
  const top = topOf(server.address, "--user=root:root-secret");
  assert.equal(top.users.find(({ name }) => name === "root")?.watchers, 1);
  assert.equal(top.prefixes.find(({ name }) => name === "/watched/one/")?.watchers, 1);
  assert.doesNotMatch(JSON.stringify(top), /secret/);
  assert.equal(top.addresses[0]!.name, "127.0.0.1");
  const sender = top.connections.toSorted(
    (a, b) => b.sentBytesPerSecond! - a.sentBytesPerSecond!,
  )[0]!;
  assert.deepEqual([sender.user, sender.mostly?.prefix], ["root", "/big/things/"]);
  assert.ok(top.prefixes.some(({ name }) => name === HOSTILE));
  for (const width of [80, 200]) {
    const lines = screenOf(top, width, 100).map(({ text }) => text);
    assert.ok(lines.some((line) => line.startsWith(String.raw`/\u001b[2J\u202e界/x/`)));
    assert.ok(lines.every((line) => line.length <= width && !line.includes("\x1b")));
  }

  await until(
    () => readFileSync(log, "utf8").includes("/watched/one/key"),
    "the watcher is logged",
  );
  renameSync(log, `${log}.1`);
  await etcd.put("after", "v");
  await until(() => existsSync(log), "the path is opened again");
  watcher.close();
  await server.stop();
  const text = readFileSync(`${log}.1`, "utf8") + readFileSync(log, "utf8");
  assert.doesNotMatch(text, /secret/);
  const puts = linesOf(text).filter(({ method }) => method === "Put");
  assert.equal(puts.length, 302);
  assert.ok(puts.every(({ user, outcome }) => user === "root" && outcome === "OK"));
  assert.ok(puts.some(({ key }) => key === `${HOSTILE}key`));
});

test("top names the members that it leaves out, and --cluster asks them, also without a quorum", async (t) => {
  const cluster = await Cluster.start(TestServers.for(t), [walnut(), walnut()]);
  const [first, second] = [cluster.members[0]!, cluster.members[1]!];
  await second.client.put("/other/member/key", "v");
  const textOf = (top: Top): string =>
    screenOf(top, 200, 100)
      .map(({ text }) => text)
      .join("\n");

  const one = topOf(first.address);
  assert.equal(one.leftOut?.length, 1);
  assert.match(
    textOf(one),
    new RegExp(`The clients of ${one.leftOut[0]} are left out. Add --cluster`),
  );
  assert.doesNotMatch(textOf(one), /all clients|\/other\/member\//);
  for (const all of [
    topOf(first.address, "--cluster"),
    topOf(`${first.address},${second.address}`),
  ]) {
    assert.deepEqual([all.endpoints.length, all.leftOut, all.notes], [2, [], []]);
    assert.match(textOf(all), /all clients.*\/other\/member\//s);
  }

  await second.kill();
  const { code, stdout } = await run(process.execPath, [
    COMMAND,
    "top",
    `--endpoints=${first.address}`,
    "--cluster",
  ]);
  assert.equal(code, 2);
  assert.match(
    stdout,
    new RegExp(`1 of 2 endpoints\nhttp://${second.address}: .*\nsubtotal `, "s"),
  );
});

test("a request log that nobody reads blocks no request, and counts what it drops", async (t) => {
  const testServers = TestServers.for(t);
  const pipe = join(testServers.folder, "pipe");
  execFileSync("mkfifo", [pipe]);
  const flags = [`--request-log=${pipe}`];
  const server = await testServers.start(walnut(), await testServers.memberConfig(), { flags });
  const key = Buffer.from("k".repeat(1_000));
  for (let round = 0; round < 10; round++) {
    await Promise.all(
      Array.from({ length: 1_000 }, () => server.client.call("Range", { key, serializable: true })),
    );
  }
  assert.match(topOf(server.address).notes.join(), /has dropped \d+ lines/);

  let text = "";
  createReadStream(pipe, "utf8").on("data", (part) => {
    text += String(part);
  });
  await until(() => /"dropped":\d+}\n/.test(text), "the log reports what it has dropped");
  const lines = linesOf(text);
  const dropped = lines.reduce((sum, line) => sum + Number(line["dropped"] ?? 0), 0);
  const logged = lines.filter(
    (line) => line["key"] === String(key) || line["method"] === "MemberList",
  );
  assert.equal(dropped + logged.length, 10_000 + 1); // top has read the member list
});

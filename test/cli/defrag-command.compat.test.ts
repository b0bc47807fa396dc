/**
 * `walnut defrag --data-dir` removes the free pages of `db`, and etcd serves the directory with all
 * its keys.
 */
import assert from "node:assert/strict";
import { cpSync, statSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { reference, skipReason, walnut } from "../support/binaries.ts";
import { contents, differences } from "../support/contents.ts";
import { TestServers } from "../support/servers.ts";
import { run } from "../support/tools.ts";
import { RunningCommand } from "./running-commands.ts";

const skip = skipReason();

test(
  "a directory is defragmented as by etcdctl, and etcd serves all its keys; the command waits while the directory is in use",
  { skip },
  async (t) => {
    const [node, ...first] = walnut().command as [string, ...string[]];
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    const server = await testServers.start(reference(), memberConfig);
    for (let i = 0; i < 200; i++) await server.client.put(`k/${i}`, "x".repeat(20_000));
    await server.client.call("DeleteRange", {
      key: Buffer.from("k/1"),
      range_end: Buffer.from("k/3"),
    });
    await server.client.call("Compact", {
      revision: await server.client.revision(),
      physical: true,
    });
    // Without hashes: after a restart etcd computes another hash for a compacted revision.
    const expected = { ...(await contents(server.client)), hashes: new Map<number, string>() };
    const waiting = new RunningCommand([node, ...first], "", {
      args: ["defrag", "--data-dir", memberConfig.dataDir],
    });
    t.after(() => waiting.end());
    await waiting.printed(/waiting for etcd to close/, "stderr");
    const size = (folder: string): number => statSync(join(folder, "member", "snap", "db")).size;
    const before = size(memberConfig.dataDir);
    await server.stop();
    const { code, stdout, stderr } = await waiting.ended();
    assert.deepEqual([code, stdout], [0, ""], stderr);
    assert.match(
      stderr,
      /^waiting for etcd to close and release its lock on ".*db"\. To defrag a running .*\nwalnut: the size of .* is \S+ .B, reduced from/,
    );
    const after = size(memberConfig.dataDir);
    assert.ok(after < before / 1.5, `${after} of ${before} bytes`);
    // etcdctl defragments a copy.
    const copy = `${memberConfig.dataDir}.copy`;
    cpSync(memberConfig.dataDir, copy, { recursive: true });
    const theirs = await run(reference().etcdctl, ["defrag", "--data-dir", copy], {
      env: { ETCDCTL_API: "3" },
    });
    assert.equal(theirs.code, 0, theirs.stderr);
    assert.ok(after <= size(copy) * 1.1, `${after} bytes, after etcdctl ${size(copy)}`);
    const check = await run(node, [...first, "db", "check", memberConfig.dataDir]);
    assert.match(check.stdout, /consistent/);
    const again = await testServers.start(reference(), memberConfig);
    assert.deepEqual(differences(expected, await contents(again.client)), []);
  },
);

test("a directory without a db is rejected", { skip }, async (t) => {
  const [node, ...first] = walnut().command as [string, ...string[]];
  const { folder } = TestServers.for(t);
  const { code, stderr } = await run(node, [
    ...first,
    "defrag",
    "--data-dir",
    join(folder, "none"),
  ]);
  assert.equal(code, 1);
  assert.match(stderr, /^Error: INSPECT_NOT_FOUND: no db at /);
});

/** Node's flags to run a script in the process before the command starts. */
const preloaded = (script: string): string[] => [
  "--import",
  `data:text/javascript,${encodeURIComponent(script)}`,
];

test("a directory is defragmented completely on a busy machine", { skip }, async (t) => {
  const [node, ...first] = walnut().command as [string, ...string[]];
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const server = await testServers.start(walnut(), memberConfig);
  for (let i = 0; i < 100; i++) await server.client.put(`k/${i}`, "x".repeat(20_000));
  await server.stop();
  // Each turn of the event loop takes long. The work pauses between slices, and nothing else keeps
  // the process running.
  const busy = preloaded(
    "const turn = setImmediate; globalThis.setImmediate = (run, ...given) => turn(() => {" +
      "for (const end = performance.now() + 5; performance.now() < end; ); run(...given); });",
  );
  const { code, stderr } = await run(node, [
    ...busy,
    ...first,
    "defrag",
    "--data-dir",
    memberConfig.dataDir,
  ]);
  assert.match(stderr, /^walnut: the size of .* is \S+ .B, reduced from \S+ .B\n$/);
  assert.equal(code, 0);
});

test("a process that exits before its work is done reports a failure", { skip }, async (t) => {
  const [node, ...first] = walnut().command as [string, ...string[]];
  const testServers = TestServers.for(t);
  const { memberConfig } = await testServers.start(walnut(), await testServers.memberConfig());
  // A simulated bug: timers do not keep the process running, so it exits while the command waits
  // for the lock of the directory.
  const withoutTimers = preloaded(
    "const set = setTimeout; globalThis.setTimeout = (...given) => set(...given).unref();",
  );
  const { code, stderr } = await run(node, [
    ...withoutTimers,
    ...first,
    "defrag",
    "--data-dir",
    memberConfig.dataDir,
  ]);
  assert.match(
    stderr,
    /^walnut: the process ended before its work was done, .* please report the bug/,
  );
  assert.equal(code, 70);
});

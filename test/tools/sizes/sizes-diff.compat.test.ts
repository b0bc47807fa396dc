/**
 * `walnut sizes` and `walnut diff` as real processes, on a running etcd, its directory, and one
 * that Walnut has continued.
 */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { openBolt } from "../../../src/storage/bolt/exports.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import { decodeKeyValue, encodeKeyValue } from "../../../src/base/proto/fast/key-value.ts";
import { etcd, skipReason, walnut } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { run, type Output } from "../../support/tools.ts";
import { fingerprint } from "../../support/tree.ts";

const command = (...args: string[]): Promise<Output> =>
  run(process.execPath, [...walnut().command.slice(1), ...args]);
const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const SECRET = "do-not-print-this";

test(
  "sizes and diff read a running etcd, its directory and copies, and change nothing",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    const memberConfig = await testServers.memberConfig();
    const server = await testServers.start(etcd("newest"), memberConfig);
    for (let i = 0; i < 30; i++) await server.client.put(`/registry/pods/${i % 10}`, `value ${i}`);
    await server.client.put("/registry/secrets/token", SECRET);
    const url = `http://${server.address}`;

    const sizes = await command("sizes", `--endpoints=${url}`);
    assert.equal(sizes.code, 0, sizes.stderr);
    assert.match(sizes.stdout, /^11 keys, 31 versions, revision 32, never compacted$/m);
    assert.match(sizes.stdout, / 10 +30 +\/registry\/pods\/$/m);
    assert.match(sizes.stdout, /Most versions\n {2}3 {2}\/registry\/pods\/0\n/);

    const running = await command("diff", memberConfig.dataDir, url);
    assert.match(running.stdout, /\nBoth are at revision 32\.\n\nNo key differs\.\n$/);
    assert.equal(running.code, 0, running.stderr);
    await server.stop();
    for (const name of ["sizes", "open"]) {
      const unreachable = await command(name, `--endpoints=${url}`, "--command-timeout=200ms");
      assert.match(
        unreachable.stderr,
        /^walnut: no response in time \(http:.*: connection refused\)/m,
      );
      assert.deepEqual([unreachable.code, unreachable.stdout], [1, ""]);
    }

    const before = fingerprint(memberConfig.dataDir);
    const json = await command("sizes", memberConfig.dataDir, "--json");
    const [file, ...others] = json.stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as Record<string, unknown>);
    const { live, history, overhead, other, free, reserved } = file as Record<string, number>;
    assert.equal(live! + history! + overhead! + other! + free! + reserved!, file!["bytes"]);
    assert.ok(others.some((line) => line["type"] === "prefix" && line["versions"] === 30));

    const copy = join(testServers.folder, "copy");
    cpSync(memberConfig.dataDir, copy, { recursive: true });
    await changeSecret(join(copy, "member", "snap", "db"));
    const changed = await command("diff", memberConfig.dataDir, copy);
    assert.equal(changed.code, 1, changed.stderr);
    assert.match(
      changed.stdout,
      /The histories diverge at revision 32:\n {2}a {2}put \/registry\/secrets\/token, 17 B\n/,
    );
    assert.match(
      changed.stdout,
      /\nvalue +\/registry\/secrets\/token {2}17 B, different from byte 3\n\n1 key differs: 1 value\n/,
    );

    const continued = join(testServers.folder, "continued");
    cpSync(memberConfig.dataDir, continued, { recursive: true });
    const member = await Walnut.start({ dataDir: continued, member: { name: memberConfig.name } });
    const plain = { lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };
    await member.client.client.put({ ...plain, key: utf8("new key"), value: utf8("1") });
    await member.stop();
    const ahead = await command("diff", memberConfig.dataDir, continued, "--json");
    assert.equal(ahead.code, 1, ahead.stderr);
    const lines = ahead.stdout
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as Record<string, unknown>);
    assert.deepEqual(
      lines.map(({ type, history: relation, difference, differences }) => [
        type,
        relation ?? difference ?? differences,
      ]),
      [
        ["summary", "b-ahead"],
        ["key", "only-b"],
        ["total", 1],
      ],
    );

    const failed = await command("diff", memberConfig.dataDir, join(testServers.folder, "missing"));
    assert.equal(failed.code, 2);
    assert.match(failed.stderr, /^walnut: INSPECT_NOT_FOUND: no db at /);
    for (const output of [sizes, running, json, changed, ahead]) {
      assert.ok(!output.stdout.includes(SECRET));
    }
    assert.deepEqual(fingerprint(memberConfig.dataDir), before);
  },
);

/** Changes a byte of the newest value. */
async function changeSecret(path: string): Promise<void> {
  const database = await openBolt(nodePlatform(), path, { create: false });
  const write = database.beginWrite();
  const rows = write.bucket(utf8("key"))!;
  const last = rows.lastKey()!;
  const pair = decodeKeyValue(rows.get(last)!);
  const value = pair.value.slice();
  value[3]! ^= 1;
  rows.put(last, encodeKeyValue({ ...pair, value }));
  await write.commit();
  await database.close();
}

/**
 * `walnut recover --to TIME` on a directory whose log no longer begins at entry 1, without a
 * backup.
 */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { until } from "../../../src/base/test-support/until.ts";
import { utf8FromText } from "../../../src/base/binary/text.ts";
import { Walnut } from "../../../src/embedding/exports.ts";
import { CommandRunner } from "../../support/command-runner.ts";

test("a time that no replay reaches is recovered from the history in db", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "walnut-time-"));
  const runner = new CommandRunner(folder);
  t.after(async () => {
    await runner.close();
    rmSync(folder, { recursive: true });
  });
  const dataDir = join(folder, "data");
  const start = (): Promise<Walnut> =>
    Walnut.start({
      dataDir,
      unsafeNoFsync: true,
      member: { segmentBytes: 16 * 1024, snapshotCount: 5 },
    });
  const put = (walnut: Walnut, key: string, value: string): Promise<unknown> => {
    const plain = { lease: 0n, prevKv: false, ignoreValue: false, ignoreLease: false };
    return walnut.client.client.put({
      ...plain,
      key: utf8FromText(key),
      value: utf8FromText(value),
    });
  };
  const early = await start();
  for (let i = 0; i < 30; i++) await put(early, "filler", "x".repeat(1000));
  await early.stop();
  const late = await start();
  await put(late, "color", "green");
  const time = Date.now() + 1;
  await until(() => Date.now() > time, "a later time");
  await put(late, "color", "wrong");
  await late.stop();
  const wal = join(dataDir, "member", "wal");
  rmSync(join(wal, readdirSync(wal).sort()[0]!));

  const recovered = await runner.start([
    "recover",
    "data",
    "--to",
    new Date(time).toISOString(),
    "-o",
    "a.db",
  ]).ended;
  assert.equal(recovered.code, 0, recovered.stderr);
  assert.match(recovered.stderr, /cannot be replayed.*revision 32/);
  const { stdout } = await runner.start(["export", "a.db", "--prefix=color"]).ended;
  assert.match(stdout, /"value":"green"/);
});

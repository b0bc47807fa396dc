/** A directory without `.snap` files: doctor says what the start does, which depends on the version. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import {
  append,
  assertRunsAs,
  DB,
  directoryOf,
  namesIn,
  putKeys,
  requestEntry,
  SNAP,
  start,
  WAL,
} from "../../server/member/test-support/versioned-directory.ts";
import type { EtcdVersion } from "../../base/versions/server.ts";
import { readHistory } from "../../storage/wal/history.ts";
import { judge } from "./judge.ts";
import { readDirectory } from "./read-directory.ts";
import {
  contentOf,
  DATA_DIR,
  machineOf,
  putRequest,
  stopMember,
  timePassesUntil,
  tinyOptions,
} from "../../server/member/test-support/fixture.ts";

/** A directory without its `.snap` files, and without the beginning of its log. */
async function withoutSnapshots(version: EtcdVersion): Promise<SimDisk> {
  const disk = await directoryOf(version, 60);
  for (const path of await namesIn(disk, SNAP, ".snap")) await disk.removeFile(path);
  await disk.removeFile((await namesIn(disk, WAL, ".wal"))[0]!);
  return disk;
}

async function verdictOn(
  disk: SimDisk,
): Promise<readonly [code: string | undefined, kind: string]> {
  const { segmentBytes } = tinyOptions;
  const { refusal, kind } = judge(
    await readDirectory(machineOf(disk).platform, DATA_DIR, { segmentBytes }),
  );
  return [refusal?.code, kind];
}

test("a member of 3.7 starts without a .snap file, and writes a new one", async () => {
  const original = await withoutSnapshots("3.7");
  await append(original, requestEntry({ put: putRequest("only in the log", "v") }));
  assert.deepEqual(await verdictOn(original), [undefined, "healthy"]);
  for (const forceNewCluster of [false, true]) {
    const disk = original.copy();
    const running = await start(disk, { forceNewCluster });
    assert.equal((await contentOf(running.member)).size, 61);
    const { members } = await timePassesUntil(running, running.member.cluster.memberList(true));
    assert.deepEqual(
      members.map(({ id }) => id),
      [running.member.memberId],
    );
    await stopMember(running);
    assert.equal((await namesIn(disk, SNAP, ".snap")).length, 1);
    await assertRunsAs("3.7", disk);
  }
});

test("a member of 3.7 installs the database of a snapshot that has no .snap file", async () => {
  const disk = await withoutSnapshots("3.7");
  const { index } = (await readHistory(machineOf(disk).platform, WAL)).snapshots.at(-1)!;
  await disk.rename(DB, `${SNAP}/${index.toString(16).padStart(16, "0")}.snap.db`);
  assert.deepEqual(await verdictOn(disk), [undefined, "repairable"]);
  const running = await start(disk);
  assert.equal((await contentOf(running.member)).size, 60);
  await stopMember(running);
});

test("a start without a .snap file is rejected in a cluster of 3.6, and with the db of another cluster", async () => {
  const foreign = await withoutSnapshots("3.7");
  const other = await start(new SimDisk(), { emulate: "3.7", initialClusterToken: "another" });
  await putKeys(other, 60);
  await stopMember(other);
  foreign.writeAll(DB, other.disk.readAll(DB));
  for (const [disk, code] of [
    [await withoutSnapshots("3.6"), "WAL_NOT_FOUND"],
    [foreign, "CLUSTER_MISMATCH"],
  ] as const) {
    const before = disk.tree();
    assert.equal((await verdictOn(disk))[0], code);
    await assert.rejects(start(disk), { code });
    assert.deepEqual(disk.tree(), before);
  }
});

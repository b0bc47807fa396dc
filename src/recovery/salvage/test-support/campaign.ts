/**
 * Damages `db` at random, salvages it, and compares what a member then serves with the report and
 * with what it served before.
 */
import assert from "node:assert/strict";
import type { SimDisk } from "../../../../sim/disk.ts";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import { bytesOf, machineOf, textOf } from "../../../server/member/test-support/fixture.ts";
import { decodeMeta } from "../../../storage/bolt/format/format.ts";
import { Page } from "../../../storage/bolt/format/page.ts";
import { decodeMember } from "../../../storage/membership/member.ts";
import { tableOf, withDatabaseFile } from "../../../storage/data-directory/database-file.ts";
import { readHistory } from "../../../storage/wal/history.ts";
import { listSegments } from "../../../storage/wal/segment-files.ts";
import type { SalvageReport } from "../report.ts";
import { type SalvageOptions, withSalvage } from "../salvage.ts";
import { DB, OPTIONS, randomOrigin, serve, WAL, type Origin, type Served } from "./origin.ts";

export const PAGE = 4096;

/** Replaces `db` with its salvage. */
export async function salvageDb(
  disk: SimDisk,
  options: Partial<SalvageOptions> = {},
): Promise<SalvageReport> {
  const { platform } = machineOf(disk);
  const log = { walDir: WAL, history: await readHistory(platform, WAL, OPTIONS) };
  const report = await withSalvage(platform, { path: DB, log, ...options }, async (salvage) => {
    await salvage.write(`${DB}.new`);
    return salvage.report;
  });
  await disk.rename(`${DB}.new`, DB);
  assert.deepEqual(disk.openHandles(), []);
  return report;
}

/**
 * Removes the first segments of the log, but none that a start needs. @param share of those that
 * may go, from 0 to 1
 */
export async function purgeLog(disk: SimDisk, share: number): Promise<void> {
  const { snapshots } = await readHistory(machineOf(disk).platform, WAL, OPTIONS);
  const segments = await listSegments(disk, WAL);
  const spare = segments.findLastIndex(({ index }) => index <= snapshots.at(-1)!.index);
  for (const { name } of segments.slice(0, Math.max(0, Math.ceil(spare * share)))) {
    await disk.removeFile(`${WAL}/${name}`);
  }
}

/** Every difference between the two must be in the report. Returns their number. */
export function checkReport({ loss }: SalvageReport, before: Served, after: Served): number {
  if (loss === null) {
    assert.deepEqual(after, before, "nothing is lost");
    return 0;
  }
  const fates = new Map(loss.keys.map(({ key, fate }) => [textOf(key), fate]));
  const unnamed = loss.revisions.filter(({ areKeysNamed }) => !areKeysNamed);
  let differences = 0;
  for (const key of new Set([...before.keys.keys(), ...after.keys.keys()])) {
    const [was, is] = [before.keys.get(key), after.keys.get(key)];
    if (was?.value === is?.value && was?.lease === is?.lease) continue;
    differences++;
    const fate = fates.get(key);
    const isListed = fate !== undefined && fate !== "history" && fate !== "renumbered";
    const isInRange =
      is === undefined &&
      unnamed.some(({ low, high }) => low <= was!.modRevision && was!.modRevision <= high);
    assert.ok(
      isListed || isInRange,
      `${key} was at revision ${was?.modRevision}, is at ${is?.modRevision}, and has the fate ${fate}`,
    );
  }
  for (const { lease } of after.keys.values()) {
    assert.ok(lease === 0n || after.leases.includes(lease), "each key has its lease");
  }
  if (!loss.tables.some(({ bucket }) => bucket === "lease" || bucket === "meta")) {
    assert.deepEqual(after.leases, before.leases);
  }
  return differences;
}

/** Counts of a campaign. */
export interface Outcomes {
  cases: number;
  lossless: number;
  fromLog: number;
  differences: number;
}

/** @throws AssertionError with the seed and the case */
export async function runCampaign(seed: number, cases: number, outcomes: Outcomes): Promise<void> {
  const origin = await randomOrigin(seed);
  for (let number = 0; number < cases; number++) {
    const steps: string[] = [];
    try {
      await runCase(origin, new SeededRandom(seed * 1000 + number), steps, outcomes);
    } catch (cause) {
      throw new Error(`seed ${seed}, case ${number}: ${steps.join("; ")}`, { cause });
    }
  }
}

async function runCase(
  origin: Origin,
  random: SeededRandom,
  steps: string[],
  outcomes: Outcomes,
): Promise<void> {
  const disk = origin.disk.copy();
  const members = await withDatabaseFile(machineOf(disk).platform, DB, (read) => {
    const table = tableOf(read);
    return table.keys("members").map((key) => decodeMember(table.get("members", key)!));
  });
  const share = [0.01, 0.5, 1][random.below(3)]!;
  await purgeLog(disk, share);
  disk.writeAll(DB, damaged(disk.readAll(DB), random, steps));
  const backup = origin.backups[random.below(6)];
  if (backup !== undefined) disk.writeAll("/backup.db", backup);
  steps.push(
    `purge ${share}`,
    `backup ${backup === undefined ? "none" : origin.backups.indexOf(backup)}`,
  );
  const report = await salvageDb(disk, {
    sources: backup === undefined ? [] : ["/backup.db"],
    cluster: { members, clusterVersion: "3.5.0" },
  });
  steps.push(
    JSON.stringify({ ...report, loss: report.loss && { ...report.loss, keys: undefined } }),
  );
  outcomes.differences += checkReport(report, origin.served, await serve(disk));
  outcomes.cases++;
  if (report.loss === null) outcomes.lossless++;
  if (report.found.inLog > 0) outcomes.fromLog++;
}

/** Pages that Walnut writes have a checksum, so all of this is noticed. */
function damaged(bytes: Uint8Array, random: SeededRandom, steps: string[]): Uint8Array {
  const metas = [0, 1]
    .map((id) => decodeMeta(bytes.subarray(id * PAGE)))
    .flatMap((each) => (each.kind === "meta" ? [each.meta] : []));
  const pages = Math.max(...metas.map(({ highWater }) => highWater));
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  const heads = Array.from({ length: pages }, (_, id) => id).filter(
    (id) => id > 1 && view.getBigUint64(id * PAGE, true) === BigInt(id),
  );
  const branches = heads.filter((id) => bytes[id * PAGE + 8] === 1);
  const roots = heads.filter((id) => bytes[id * PAGE + 8] === 2 && bytes[id * PAGE + 16] === 1);
  const file = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const keyRoots = metas.map(({ root }) => Number(file.readBigUint64LE(keyBucketAt(file, root))));
  const zero = (ids: readonly number[], what: string): void => {
    for (const id of ids) bytes.fill(0, id * PAGE, (id + 1) * PAGE);
    steps.push(`zero ${what} ${ids.join(",")}`);
  };
  for (let count = 1 + random.below(3); count > 0; count--) {
    const kind = random.below(20);
    const id = heads[random.below(heads.length)]!;
    if (kind === 0) zero([0, 1], "metas");
    else if (kind === 1) zero(metas.map(({ root }) => root).slice(random.below(2)), "roots");
    else if (kind === 2 && random.below(3) === 0) zero(roots, "all roots");
    else if (kind < 5) zero(branches, "branches");
    else if (kind < 8) zero(keyRoots, "roots of the keys");
    else if (kind < 11) {
      const at = id * PAGE + random.below(PAGE - 8);
      bytes[at]! ^= 1 << random.below(8);
      steps.push(`flip in ${id} at ${at % PAGE}`);
    } else zero([id], "page");
  }
  return bytes;
}

/**
 * The offset of the header of the bucket `key` in a root page, which begins with the id of its own
 * root.
 */
function keyBucketAt(file: Buffer, root: number): number {
  const page = new Page(file.subarray(root * PAGE), root, 1);
  return page.valueAt(page.search(bytesOf("key"))).byteOffset - file.byteOffset;
}

/**
 * The two files that keep track of revision bumps.
 *
 * A member that continues from an older state, for example after a repair, may have lost writes
 * whose revisions clients have already seen. New writes would use those revisions again. So the
 * member first makes its revision jump ahead, which `recovery/revision-bump/` carries out. The
 * manual and the names of the files call such a bump a raise.
 *
 * - `member/raise-revision` is the loss note. It says that the member's state may lack acknowledged
 *   writes, and exists until the bump is done. It is either empty, or has the index of the last
 *   entry that is known to be committed.
 * - `member/raises.json` lists the bumps that were made in this data directory. Each bump leaves a
 *   gap in the log. Without the list, a reader could not tell that gap from lost entries.
 *
 * etcd and earlier releases of Walnut ignore both files.
 */
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import { count, fits, list, maybeJson, object } from "../../base/input/json.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { publishFile } from "../../base/platform/publish.ts";
import type { Layout } from "./layout.ts";

type MemberLayout = Pick<Layout, "memberDir">;

/** One revision bump, as `raises.json` stores it. */
export interface RevisionBump {
  /** The index that the bump has used up in the log. No entry has this index. */
  readonly index: number;
  /** The revision before the bump. */
  readonly from: number;
  /** The revision after the bump. */
  readonly to: number;
}

/** The shape of a list of revision bumps, with which JSON is validated. */
export const revisionBumpList = list(
  object<RevisionBump>({ index: count, from: count, to: count }),
);

/**
 * A bump applies the rest of the log to a copy of `db`. This is the share by which the copy may
 * grow meanwhile.
 */
const COPY_GROWTH_SHARE = 0.25;

/**
 * Writes the loss note, which marks a revision bump as due. Call it before the step that gives up
 * the writes, so that no crash can separate the loss from the bump.
 *
 * @param committedIndex the last entry that is known to be committed, so that no other history can
 *   have replaced it. By default, all entries count as committed.
 * @throws DiskError
 */
export async function noteLoss(disk: Disk, layout: Layout, committedIndex?: number): Promise<void> {
  // With `--wal-dir`, the log may be all that is left, so `member` may be missing.
  const hasCreatedMemberDir = await disk.makeFolder(layout.memberDir);
  if (hasCreatedMemberDir) await disk.syncFolder(layout.dataDir);

  const text = committedIndex === undefined ? "" : `${committedIndex}\n`;
  await publishText(disk, lossNotePath(layout), text);
}

/**
 * Reads the `committedIndex` that was passed to `noteLoss`. Returns Infinity if there is none, so
 * that all entries count as committed.
 *
 * @throws DiskError
 */
export async function readNotedCommitIndex(disk: Disk, layout: MemberLayout): Promise<number> {
  const index = await maybeReadJson(disk, lossNotePath(layout));
  return typeof index === "number" ? index : Infinity;
}

/** Whether the loss note exists, which means that a revision bump is due. */
export async function isLossNoted(disk: Disk, layout: MemberLayout): Promise<boolean> {
  // If the directory cannot be used, the start of the member reports that, with better advice.
  const stat = await disk.stat(lossNotePath(layout)).catch(() => undefined);
  return stat !== undefined;
}

/**
 * Removes the loss note durably.
 *
 * @throws DiskError
 */
export async function removeLossNote(disk: Disk, layout: MemberLayout): Promise<void> {
  await disk.removeFile(lossNotePath(layout));
  await disk.syncFolder(layout.memberDir);
}

/**
 * Checks that the disk has enough free space for a bump, which works on a copy of `db`. Call it
 * before `noteLoss`: once the note exists, the member does not start until the bump is done.
 *
 * @param otherCopies how many other copies of `db` will be written before the bump makes its copy
 * @returns undefined if the space suffices or is unknown. Otherwise it returns the problem and what
 *   to do about it, as a text that can follow "because".
 */
export async function maybeLackOfSpace(
  disk: Disk,
  { dbPath, snapDir }: Layout,
  otherCopies = 0,
): Promise<string | undefined> {
  const databaseStat = await disk.stat(dbPath);
  if (databaseStat === undefined) return undefined;

  const neededBytes = Math.ceil(databaseStat.size * (otherCopies + 1 + COPY_GROWTH_SHARE));
  const space = await disk.space?.(snapDir);
  const freeBytes = space?.freeBytes ?? Infinity;
  if (freeBytes >= neededBytes) return undefined;
  return (
    `the revision must be bumped in a copy of db, which needs ${humanBytes(neededBytes)} ` +
    `in ${snapDir}, and ${humanBytes(freeBytes)} are free. Free some space there, and try again`
  );
}

/**
 * Reads the bumps that were made in this data directory, oldest first. A damaged list counts as
 * empty, because the list only serves to compare histories and must not stop a member.
 *
 * @throws DiskError
 */
export async function readRevisionBumps(
  disk: Disk,
  layout: MemberLayout,
): Promise<readonly RevisionBump[]> {
  const bumps = (await maybeReadJson(disk, bumpListPath(layout))) ?? [];
  return fits(revisionBumpList, bumps) ? (bumps as RevisionBump[]) : [];
}

/**
 * Appends a bump to the list. It drops any listed bump with the same or a later index, because that
 * was an attempt which a crash has kept from reaching the log.
 *
 * @throws DiskError
 */
export async function recordRevisionBump(
  disk: Disk,
  layout: MemberLayout,
  bump: RevisionBump,
): Promise<void> {
  const listedBumps = await readRevisionBumps(disk, layout);
  const earlierBumps = listedBumps.filter(({ index }) => index < bump.index);
  await publishText(disk, bumpListPath(layout), `${JSON.stringify([...earlierBumps, bump])}\n`);
}

/**
 * Returns what a revision would be without the bumps that came before it. Only such revisions show
 * which of two histories has had more writes.
 */
export function revisionWithoutBumps(bumps: readonly RevisionBump[], revision: number): number {
  let skippedRevisions = 0;
  for (const { from, to } of bumps) {
    if (to <= revision) skippedRevisions += to - from;
  }
  return revision - skippedRevisions;
}

function lossNotePath({ memberDir }: MemberLayout): string {
  return joinPath(memberDir, "raise-revision");
}

function bumpListPath({ memberDir }: MemberLayout): string {
  return joinPath(memberDir, "raises.json");
}

async function publishText(disk: Disk, path: string, text: string): Promise<void> {
  await publishFile(disk, `${path}.tmp`, path, (file) => file.write([utf8FromText(text)], 0));
}

/** Reads a JSON file. Returns undefined if the file is missing or is not JSON. */
async function maybeReadJson(disk: Disk, path: string): Promise<unknown> {
  const stat = await disk.stat(path);
  if (stat === undefined) return undefined;

  const file = await disk.open(path, "read");
  try {
    const bytes = new Uint8Array(stat.size);
    const bytesRead = await file.read(bytes, 0);
    return maybeJson(textFromUtf8(bytes.subarray(0, bytesRead)));
  } finally {
    await file.close();
  }
}

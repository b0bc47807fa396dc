/**
 * Compares a member's WAL with the end of the backup, to find out whether both have the same
 * history. This file reads the entries, and `format/proof.ts` checks them.
 *
 * A WAL may lack entries for two reasons. If it was purged, or replaced by a leader's snapshot, it
 * shows nothing about the history there. But a revision bump (a jump of the revision after a loss
 * of writes) uses up an index that never had an entry, and the member's own list of bumps explains
 * such a gap.
 */
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import type { Disk } from "../../../../base/platform/disk.ts";
import { EntryType, type Entry } from "../../../../base/proto/raft.ts";
import {
  readRevisionBumps,
  type RevisionBump,
} from "../../../../storage/data-directory/revision-bumps.ts";
import type { BackupSource, SourceStatus } from "../../../service/contract.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import { disputeKey } from "../../format/keys.ts";
import { matchOf, proofAfter, type Proof } from "../../format/proof.ts";
import { UNKNOWN_CLUSTER, type Position } from "../../format/records.ts";
import { maybeRecord } from "../../reading/objects.ts";
import { CommittedLog, type Applied } from "../log/committed-log.ts";
import { continuesBackup, type LogComparison } from "./finding.ts";
import { knownPosition, type NewestTimeline } from "./newest-timeline.ts";

/** The proof for a snapshot searches this many of the snapshot's last entries for a request. */
const MARK_ENTRIES_MAX = 64;

/**
 * Compares a member's log with the end of the newest timeline. Returns undefined if the timeline
 * belongs to another cluster ID.
 *
 * @throws DiskError, BackupError
 */
export async function compareWithNewest(
  { disk, store }: BackupDependencies,
  paths: Pick<BackupSource, "walDir" | "memberDir">,
  status: Applied & Pick<SourceStatus, "clusterId" | "uncheckedAfter">,
  newest: NewestTimeline,
): Promise<LogComparison | undefined> {
  const { record, number } = newest.timeline;
  const isClusterUnknown = record.clusterId === UNKNOWN_CLUSTER;
  if (record.clusterId !== status.clusterId && !isClusterUnknown) return undefined;

  const position = await knownPosition(newest);
  const bumps = await readRevisionBumps(disk, paths);
  const startIndex = record.start.index;
  const comparison = await compareLog(disk, paths.walDir, status, position, startIndex, bumps);

  // A timeline that has lost its record counts as this cluster's only with a full proof.
  if (isClusterUnknown) return comparison === "proven" ? comparison : undefined;

  const isHeadUnchecked = continuesBackup(comparison) && newest.head === undefined;
  if (comparison !== "missing" && !isHeadUnchecked) return comparison;

  // Nothing shows whether the member has had the backup's last entries. It gets the benefit of the
  // doubt, unless this cluster ID is known to have two histories.
  const hasDisputeRecord = (await maybeRecord(store, disputeKey(number), () => true)) === true;
  const hasGoneOnAlone = position.index > (status.uncheckedAfter ?? Infinity);
  return hasDisputeRecord || hasGoneOnAlone ? "disputed" : comparison;
}

/**
 * Compares a member's log with a position of the backup. It never returns `disputed`.
 *
 * @param startIndex the entry at which the position's timeline begins
 * @param bumps the member's revision bumps
 * @throws DiskError, BackupError
 */
export async function compareLog(
  disk: Disk,
  walDir: string,
  status: Applied,
  position: Proof & Pick<Position, "index">,
  startIndex: number,
  bumps: readonly RevisionBump[] = [],
): Promise<LogComparison> {
  const { index, mark, tailCrc } = position;

  /** Reads the entries `first` to `last`, with a placeholder for each revision bump among them. */
  async function readAcrossBumps(first: number, last: number): Promise<Entry[] | undefined> {
    const entries = await maybeEntries(disk, walDir, status, first, last);
    if (entries !== undefined) return entries;
    const bump = bumps.findLast((each) => first <= each.index && each.index <= last);
    if (bump === undefined) return undefined;

    const before = await readAcrossBumps(first, bump.index - 1);
    const after = await readAcrossBumps(bump.index + 1, last);
    if (before === undefined || after === undefined) return undefined;
    return [...before, entryInPlaceOf(bump), ...after];
  }

  // 1. Read the entries that the position's proof covers.
  const hasProof = mark !== undefined || tailCrc !== undefined;
  const firstIndex = mark?.index ?? startIndex + 1;
  const ownEntries = hasProof ? await readAcrossBumps(firstIndex, index) : undefined;
  if (ownEntries === undefined) return index > status.appliedIndex ? "behind" : "missing";
  if (ownEntries.length === 0 && firstIndex <= index) return "behind";

  // 2. Check them against the proof.
  const match = matchOf(position, ownEntries);
  if (!continuesBackup(match)) return match;

  // 3. The log may still lack the next entry. A leader's snapshot may hide another history there,
  //    but a revision bump does not.
  if (await hasEntryAfter(disk, walDir, status, index)) return match;
  return bumps.some((bump) => bump.index === index + 1) ? "unproven" : "missing";
}

/**
 * Returns the placeholder that stands for a revision bump where a log is compared or counted. It is
 * no client write. It also equals no real entry, because no entry has the term 0.
 */
export function entryInPlaceOf({ index }: RevisionBump): Entry {
  return { type: EntryType.normal, term: 0, index, data: EMPTY_BYTES };
}

/** Whether the log has the entry after `index`, or has not applied that entry yet. */
export async function hasEntryAfter(
  disk: Disk,
  walDir: string,
  status: Applied,
  index: number,
): Promise<boolean> {
  return (await maybeEntries(disk, walDir, status, index + 1, index + 1)) !== undefined;
}

/**
 * Returns the proof for a snapshot that was just taken at `index`. It reads back from there, in
 * growing steps, until it finds a request. The proof is empty if it finds none.
 */
export async function proofAt(
  disk: Disk,
  walDir: string,
  applied: Applied,
  index: number,
): Promise<Proof> {
  for (let count = 1; count <= MARK_ENTRIES_MAX; count *= 2) {
    const firstIndex = Math.max(1, index + 1 - count);
    const entries = await maybeEntries(disk, walDir, applied, firstIndex, index);
    if (entries?.at(-1)?.index !== index) break;
    const proof = proofAfter({}, entries);
    if (proof.mark !== undefined) return proof;
  }
  return {};
}

/**
 * Reads the entries from `first` to `last`, as far as they are applied and the WAL shows them to be
 * committed. Returns undefined if the WAL lacks any of them for good.
 */
async function maybeEntries(
  disk: Disk,
  walDir: string,
  applied: Applied,
  first: number,
  last: number,
): Promise<Entry[] | undefined> {
  const limit = { ...applied, appliedIndex: Math.min(last, applied.appliedIndex) };
  const committedLog = new CommittedLog(disk, walDir, first);
  let entries = first > limit.appliedIndex ? [] : await committedLog.read(limit, Infinity);

  // Only a second read shows whether the WAL breaks off after these entries.
  if (entries !== "missing" && entries.length > 0) {
    const laterEntries = await committedLog.read(limit, 1);
    if (laterEntries === "missing") entries = "missing";
  }

  // No `finally` is needed, because the reader closes its file itself after an error.
  await committedLog.close();
  return entries === "missing" ? undefined : entries;
}

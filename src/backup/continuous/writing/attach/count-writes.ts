/**
 * Counts the client writes that a member's log and the backup have each had since their fork, which
 * is the last entry that both histories have in common. It only reads.
 *
 * When two histories claim one backup, one of them has to give way, and its writes since the fork
 * are lost. A cluster may take its backup back only if the other side has no such write. Otherwise
 * a person decides, and is shown both counts. A count that cannot be made is undefined, and never 0.
 *
 * Two histories with one cluster ID are compared entry by entry, to find the fork. If the IDs
 * differ, one cluster was restored from the other, and the restore is the fork.
 */
import { equalBytes } from "../../../../base/binary/bytes.ts";
import type { Entry } from "../../../../base/proto/raft.ts";
import { mebibytes } from "../../../../base/units.ts";
import { readRevisionBumps } from "../../../../storage/data-directory/revision-bumps.ts";
import { isClientWrite } from "../../../service/client-writes.ts";
import type { BackupEnd, BackupSource } from "../../../service/contract.ts";
import { UNCOUNTED, type WriteCounts } from "../../../service/histories.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import { maybeMarkOf } from "../../format/entries.ts";
import type { FrameHeader, Position } from "../../format/records.ts";
import { undefinedIfUnreadable } from "../../reading/objects.ts";
import { Timeline } from "../../reading/timeline.ts";
import { framesAfter } from "../../reading/walk.ts";
import { CommittedLog, type Applied } from "../log/committed-log.ts";
import { hasMoved, isAtSameUrls, type Addresses } from "./addresses.ts";
import { compareLog, entryInPlaceOf } from "./compare-log.ts";
import { continuesBackup } from "./finding.ts";
import type { NewestTimeline } from "./newest-timeline.ts";
import { maybeReadNote } from "./notes.ts";

/** The size of one read from the member's log. */
const BATCH_BYTES = mebibytes(1);
/** After this many bytes or frames of the backup, the rest is estimated from the revisions. */
const COUNTED_BYTES_MAX = mebibytes(32);
const COUNTED_FRAMES_MAX = 1000;
/** The search for the fork begins this many entries back, and then goes four times as far each time. */
const SEARCH_ENTRIES_MIN = 16;

/** A member's log, up to `appliedIndex`. */
export interface OwnLog extends Applied, Pick<BackupSource, "walDir" | "memberDir"> {
  readonly clusterId: string;
  /** Where the member's cluster runs. It is set only for a running member. */
  readonly addresses?: Addresses;
  /** The count of the member's own writes may stop at this number. */
  readonly writesMax?: number;
}

/** The number of the backup's writes after some entry, and the times of the first and the last. */
type BackupWrites = Pick<WriteCounts, "backup" | "backupSpan">;

interface Fork {
  /** The last entry that both histories have. */
  readonly index: number;
  /** The backup's last position up to that entry. It says where the cluster ran before the fork. */
  readonly positionBefore: Position;
}

/** A fork, with the backup's writes since then. */
type CountedFork = Fork & BackupWrites;

/**
 * Counts the writes of both sides, and says who has the backup now. Returns `UNCOUNTED` if the fork
 * cannot be found.
 *
 * @throws BackupError, but not for damage or a missing key; DiskError
 */
export async function countWrites(
  dependencies: BackupDependencies,
  ownLog: OwnLog,
  newest: NewestTimeline,
): Promise<WriteCounts> {
  const { timeline, head } = newest;
  if (head === undefined) return UNCOUNTED;

  const hasSameClusterId = timeline.record.clusterId === ownLog.clusterId;
  const counting = hasSameClusterId
    ? countSinceFork(dependencies, ownLog, newest)
    : countSinceRestore(dependencies, ownLog, newest);
  const counts = (await counting.catch(undefinedIfUnreadable)) ?? UNCOUNTED;

  // A sealed timeline belongs to its successor, and must not be taken back. Leaving out `holder`
  // prevents that.
  const isSealed = head.successor !== undefined;
  return isSealed ? { ...counts, holder: undefined } : counts;
}

/**
 * Counts the client writes in a member's log after the entry `index`. Returns undefined if the log
 * does not reach back to there.
 *
 * @throws BackupError, DiskError
 */
export async function countOwnWrites(
  dependencies: BackupDependencies,
  ownLog: OwnLog,
  index: number,
): Promise<number | undefined> {
  const writesMax = ownLog.writesMax ?? Infinity;
  let count = 0;
  for await (const entry of ownEntriesAfter(dependencies, ownLog, index)) {
    if (entry === "missing") return undefined;
    if (!isClientWrite(entry)) continue;
    count++;
    if (count >= writesMax) break;
  }
  return count;
}

/** Counts the writes of two histories that have the same cluster ID. */
async function countSinceFork(
  dependencies: BackupDependencies,
  ownLog: OwnLog,
  newest: NewestTimeline,
): Promise<WriteCounts | undefined> {
  const fork = await maybeFork(dependencies, ownLog, newest);
  if (fork === undefined) return undefined;
  const { index, positionBefore, ...backupWrites } = fork;

  // Only a cluster that is still where it was before the fork can claim to be the original.
  const { addresses } = ownLog;
  const hasMemberMoved = addresses !== undefined && hasMoved(addresses, positionBefore);
  const holder = hasMoved(newest.head!.position, positionBefore) ? "elsewhere" : "copied-here";
  return {
    own: await countOwnWrites(dependencies, ownLog, index),
    ...backupWrites,
    holder: hasMemberMoved ? undefined : holder,
  };
}

/** Finds the fork in a timeline or, after a revision bump, in the timelines before it. */
async function maybeFork(
  dependencies: BackupDependencies,
  ownLog: OwnLog,
  newest: NewestTimeline,
): Promise<CountedFork | undefined> {
  const fork = await maybeForkInTimeline(dependencies, ownLog, newest);
  if (fork !== undefined) return fork;
  return maybeForkBeforeBump(dependencies, ownLog, newest);
}

/**
 * Finds the fork if a revision bump has begun the timeline. Such a bump comes right after the fork,
 * which therefore lies in the previous timeline.
 */
async function maybeForkBeforeBump(
  dependencies: BackupDependencies,
  ownLog: OwnLog,
  newest: NewestTimeline,
): Promise<CountedFork | undefined> {
  const { cause, earlyWrites, number, start } = newest.timeline.record;
  const beginsWithBump = cause === "gap" && earlyWrites !== undefined;
  if (!beginsWithBump) return undefined;

  // If the member has the whole previous timeline, the fork is at that timeline's end.
  const timeline = await Timeline.open(dependencies, number - 1);
  const end = await timeline.end();
  const head = await timeline.head(end);
  const { position } = head;
  const startIndex = timeline.record.start.index;
  const { disk } = dependencies;
  const comparison = await compareLog(disk, ownLog.walDir, ownLog, position, startIndex);
  const fork: CountedFork | undefined = continuesBackup(comparison)
    ? { index: position.index, positionBefore: position, backup: 0 }
    : await maybeFork(dependencies, ownLog, { timeline, end, head });
  if (fork?.backup === undefined) return fork;

  const laterWrites = await countBackupWrites(newest, start.index);
  return {
    index: fork.index,
    positionBefore: fork.positionBefore,
    ...withEarlierWrites(laterWrites, fork.backup + earlyWrites),
  };
}

/** Finds the fork in one timeline. The fork is usually recent, so the search goes back in steps. */
async function maybeForkInTimeline(
  dependencies: BackupDependencies,
  ownLog: OwnLog,
  newest: NewestTimeline,
): Promise<CountedFork | undefined> {
  const { position } = newest.head!;
  const snapshots = await newest.timeline.snapshots();
  const indexMin = snapshots[0]?.index ?? Infinity;
  const indexMax = Math.min(ownLog.appliedIndex, position.index);
  if (indexMin > indexMax) return undefined;

  // Entries from before the last change of the recipients may be unreadable, so the search stops at
  // that change once before it goes further back.
  const keyChangeIndex = position.recipients?.sinceIndex ?? 0;
  let fromIndex = indexMax;
  for (let entryCount = SEARCH_ENTRIES_MIN; ; entryCount *= 4) {
    const stopIndex = fromIndex > keyChangeIndex ? keyChangeIndex : 0;
    fromIndex = Math.max(indexMin, indexMax - entryCount, stopIndex);

    const fork = await findForkAfter(dependencies, ownLog, newest, fromIndex);
    if (fork === "earlier" && fromIndex > indexMin) continue;
    if (fork === "earlier" || fork === "unknown") return undefined;
    const backupWrites = await countBackupWrites(newest, fork.index);
    return { ...fork, ...backupWrites };
  }
}

/**
 * Compares the entries after `fromIndex` until two differ. Two histories can have equal entries of
 * elections, so only a common request shows that all entries up to it are common.
 *
 * @returns `earlier` if the search must begin further back; `unknown` if the member's log does not
 *   reach back far enough, or if no entries differ
 */
async function findForkAfter(
  dependencies: BackupDependencies,
  ownLog: OwnLog,
  { timeline, end }: NewestTimeline,
  fromIndex: number,
): Promise<Fork | "earlier" | "unknown"> {
  const { start } = timeline.record;
  let positionBefore =
    fromIndex === start.index ? start : await maybeOldestSnapshotPosition(timeline, end, fromIndex);
  let hasCommonRequest =
    positionBefore !== undefined && (await hasMark(dependencies, ownLog, positionBefore));

  const ownEntries = ownEntriesAfter(dependencies, ownLog, fromIndex);
  try {
    for await (const frame of framesAfter(timeline, fromIndex, end)) {
      const frameEntries = await timeline.entries(frame);
      for (const entry of frameEntries.filter(({ index }) => index > fromIndex)) {
        const { value: ownEntry } = await ownEntries.next();
        if (ownEntry === "missing") return "unknown";

        const isSame = ownEntry?.term === entry.term && equalBytes(ownEntry.data, entry.data);
        if (!isSame) {
          if (!hasCommonRequest || positionBefore === undefined) return "earlier";
          return { index: entry.index - 1, positionBefore };
        }
        if (!hasCommonRequest) hasCommonRequest = maybeMarkOf([entry]) !== undefined;
      }
      positionBefore = frame.header.position;
    }
    return "unknown";
  } finally {
    await ownEntries.return(undefined);
  }
}

/**
 * Returns the position of the timeline's oldest snapshot, if that snapshot is at `index` and a
 * frame ends there. Earlier frames are not compared, so only this position's mark can show a common
 * request up to there.
 */
async function maybeOldestSnapshotPosition(
  timeline: Timeline,
  end: BackupEnd,
  index: number,
): Promise<Position | undefined> {
  const [oldestSnapshot] = await timeline.snapshots();
  if (oldestSnapshot?.index !== index || oldestSnapshot.sequence <= 1) return undefined;

  const frames = timeline.frames({ sequence: oldestSnapshot.sequence - 1, index: index - 1 }, end);
  const firstFrame = await frames.next().catch(undefinedIfUnreadable);
  await frames.return(undefined);
  if (firstFrame?.done !== false) return undefined;

  const { position } = firstFrame.value.header;
  return position.index === index ? position : undefined;
}

/** Whether the member's log has the request that a position's mark names. */
async function hasMark(
  dependencies: BackupDependencies,
  ownLog: OwnLog,
  { mark }: Position,
): Promise<boolean> {
  if (mark === undefined) return false;
  for await (const entry of ownEntriesAfter(dependencies, ownLog, mark.index - 1)) {
    return entry !== "missing" && maybeMarkOf([entry])?.request === mark.request;
  }
  return false;
}

/**
 * Counts the writes of two clusters of which one was restored from the other's timeline. The writes
 * that a restore to an earlier point in time has left out do not count: they were given up on
 * purpose.
 */
async function countSinceRestore(
  dependencies: BackupDependencies,
  ownLog: OwnLog,
  newest: NewestTimeline,
): Promise<WriteCounts | undefined> {
  const { record } = newest.timeline;

  // In the first case, the member's cluster was restored from the newest timeline, which has grown.
  const note = await maybeReadNote(dependencies, ownLog);
  if (note?.clusterId === ownLog.clusterId && note.timelineId === record.id) {
    const { position } = await newest.timeline.head(note);
    const own = await countOwnWrites(dependencies, ownLog, 0);
    const backupWrites = await countBackupWrites(newest, position.index);
    return { own, ...backupWrites, holder: undefined };
  }

  // In the second case, the newest timeline's cluster was restored from the member's timeline.
  if (record.cause !== "restore" || record.number === 1) return undefined;
  const previous = await Timeline.open(dependencies, record.number - 1);
  if (previous.record.clusterId !== ownLog.clusterId) return undefined;
  const { position } = await previous.head(await previous.end());
  const startIndex = previous.record.start.index;
  const { disk } = dependencies;
  const comparison = await compareLog(disk, ownLog.walDir, ownLog, position, startIndex);
  if (!continuesBackup(comparison)) return undefined;

  // Autopilot uploads the first snapshot before the cluster serves, so that snapshot has no new
  // write.
  const earlyWrites = record.restore === undefined ? record.earlyWrites : 0;
  const laterWrites = await countBackupWrites(newest, record.start.index);
  return {
    own: await countOwnWrites(dependencies, ownLog, position.index),
    ...withEarlierWrites(laterWrites, earlyWrites),
    holder: isAtSameUrls(position, record.start) ? "restored-here" : "elsewhere",
  };
}

/**
 * Adds writes from before a timeline's first frame to the writes in its frames. The earlier writes
 * have no times, so the time range is kept only if there are none.
 */
function withEarlierWrites(
  { backup: laterCount, backupSpan }: BackupWrites,
  earlierCount: number | undefined,
): BackupWrites {
  const isCounted = earlierCount !== undefined && laterCount !== undefined;
  return {
    backup: isCounted ? earlierCount + laterCount : undefined,
    ...(earlierCount === 0 && backupSpan && { backupSpan }),
  };
}

/** Counts the client writes in a timeline after the entry `index`. A large count is an estimate. */
async function countBackupWrites(
  { timeline, end, head }: NewestTimeline,
  index: number,
): Promise<BackupWrites> {
  const endPosition = head!.position;
  let writeCount = 0;
  let timeRange: WriteCounts["backupSpan"];
  let reachedIndex = index;
  let readBytes = 0;
  let readFrames = 0;

  for await (const frame of framesAfter(timeline, index, end)) {
    const { header } = frame;
    const followsGap = header.first > reachedIndex + 1;
    if (followsGap) return { backup: undefined };

    const entries = await timeline.entries(frame);
    const writes = entries.filter((entry) => entry.index > index && isClientWrite(entry));
    if (writes.length > 0) {
      const firstAt = timeRange?.[0] ?? appliedAt(header, writes[0]!);
      timeRange = [firstAt, appliedAt(header, writes.at(-1)!)];
    }
    writeCount += writes.length;
    reachedIndex = header.position.index;
    readBytes += header.plainBytes;
    readFrames++;
    if (readBytes < COUNTED_BYTES_MAX && readFrames < COUNTED_FRAMES_MAX) continue;

    // Each revision of the unread frames counts as one write. Some writes make no revision, so an
    // estimate of 0 proves nothing.
    const unreadRevisions = (endPosition.revision ?? 0) - (header.position.revision ?? Infinity);
    const estimate = writeCount + Math.max(0, unreadRevisions);
    return {
      backup: estimate > 0 ? estimate : undefined,
      ...(timeRange && { backupSpan: [timeRange[0], endPosition.at] }),
    };
  }

  if (reachedIndex < endPosition.index) return { backup: undefined };
  return { backup: writeCount, ...(timeRange && { backupSpan: timeRange }) };
}

/** Returns the time by which an entry of a frame had been applied. */
function appliedAt({ arrivals, position }: FrameHeader, entry: Entry): number {
  const range = arrivals.find(([lastIndex]) => lastIndex >= entry.index);
  return range?.[1] ?? position.at;
}

/**
 * Yields the member's applied entries after `index`, with a placeholder for each revision bump. If
 * the log lacks an entry, it yields `missing` and ends.
 */
async function* ownEntriesAfter(
  { disk }: BackupDependencies,
  ownLog: OwnLog,
  index: number,
): AsyncGenerator<Entry | "missing", undefined> {
  let nextIndex = index + 1;
  let committedLog = new CommittedLog(disk, ownLog.walDir, nextIndex);
  try {
    while (nextIndex <= ownLog.appliedIndex) {
      const entries = await committedLog.read(ownLog, BATCH_BYTES);
      if (entries !== "missing" && entries.length > 0) {
        yield* entries;
        nextIndex += entries.length;
        continue;
      }

      const bumps = await readRevisionBumps(disk, ownLog);
      const bump = bumps.find((each) => each.index === nextIndex);
      if (bump === undefined) {
        yield "missing";
        break;
      }

      // A reader stops at the gap that a bump leaves, so a new reader begins after it.
      yield entryInPlaceOf(bump);
      await committedLog.close();
      nextIndex++;
      committedLog = new CommittedLog(disk, ownLog.walDir, nextIndex);
    }
  } finally {
    await committedLog.close();
  }
  return undefined;
}

/**
 * Finds the role of each file of a log, and of each snapshot, for the table of `walnut wal verify`.
 *
 * This file has no rules of its own, so that the table cannot disagree with the server. `planStart`
 * chooses the snapshot, the segments are those that `openWal` opens for that snapshot, and
 * `retention.ts` says which segments a purge removes. A member "holds" the segments that a purge
 * must not remove, and "releases" them once a snapshot covers them.
 */
import type { Disk } from "../../../base/platform/disk.ts";
import { joinPath } from "../../../base/platform/paths.ts";
import { isRecorded } from "../../../server/member/start/plan/start-facts.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";
import { parseDatabaseName, parseSnapshotName } from "../../../storage/snap/format.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import type { IndexRange } from "../../../storage/wal/index-ranges.ts";
import { countReleased, purgeableAmong } from "../../../storage/wal/retention.ts";
import {
  maybeBrokenSegment,
  parseSegmentName,
  segmentsFrom,
} from "../../../storage/wal/segment-names.ts";
import { isPipelineFile } from "../../../storage/wal/writing/segment-pipeline.ts";
import type { SegmentSummary } from "../../../storage/wal/history/segment-summary.ts";
import type { PlannedStart } from "./log-verdict.ts";

/** What a file in the directory of the log is for. "A start" is the next start of the member. */
export type FileRole =
  /** A start uses entries of this segment. */
  | "replayed"
  /** A start needs the segment, but it has no valid entry after the snapshot. */
  | "opened"
  /** A start does not need the segment, but the running member has not released it. */
  | "held"
  /** The segment is released, and stays because of `--max-wals`. */
  | "kept"
  /** The next purge removes the segment. */
  | "purgeable"
  /** The file is a segment of a log whose start fails, or cannot be predicted. */
  | "unknown"
  /** The file reserves space for the next segment. */
  | "reserved"
  /** The file is a copy of a segment from before a repair. */
  | "broken"
  /** The file does not belong to the log. */
  | "other";

/** A file in the directory of the log. */
export interface LogFile {
  readonly name: string;
  readonly bytes: number;
  readonly role: FileRole;
  /**
   * What the segment contains. It is undefined for a file that is not a segment, and for a segment
   * before a missing segment, because a start reads neither.
   */
  readonly content: SegmentSummary | undefined;
  /** The entries that a start takes from the file. */
  readonly replayed: IndexRange | undefined;
}

/** What a start does with a snapshot file. */
export type SnapshotRole =
  /** A start loads the file. */
  | "used"
  /** A start uses a later snapshot. */
  | "older"
  /** The snapshot is ahead of `db`, or the log lacks entries after it. */
  | "unusable"
  /** The log has no committed record of the snapshot. */
  | "unrecorded"
  /** A start cannot read the file, and moves it aside. */
  | "damaged"
  /** The file is a database from a leader, and `db` has overtaken it. */
  | "unused"
  /** The start fails, or cannot be predicted. */
  | "unknown";

/** A `.snap` file, or a `.snap.db` file, which has no term. */
export interface SnapshotFile {
  readonly name: string;
  readonly index: number;
  readonly term: number | undefined;
  readonly role: SnapshotRole;
}

/** Everything on which the roles depend. */
export interface RoleFacts {
  readonly log: LogHistory;
  readonly summaries: readonly SegmentSummary[];
  /** Undefined if the start fails, or cannot be predicted. */
  readonly start: PlannedStart | undefined;
  /** Whether a server uses the directory. */
  readonly isRunning: boolean;
  /** The member's `--max-wals`. The value 0 keeps all segments. */
  readonly segmentsKept: number;
}

/**
 * Returns the index after which a start replays the log, or 0 if it replays the whole log. That is
 * the index of a `.snap` file, or else of a snapshot's `record` in the log.
 */
export function replayedAfter({ plan }: PlannedStart): number {
  return (plan.snapshot ?? plan.record)?.index ?? 0;
}

/** Lists the files in the directory of the log by their names, with the reserved files last. */
export async function listLogFiles(
  disk: Disk,
  { walDir }: Layout,
  facts: RoleFacts,
): Promise<LogFile[]> {
  const roles = segmentRoles(walDir, facts);
  const summaries = new Map(facts.summaries.map((summary) => [summary.name, summary]));

  const files: LogFile[] = [];
  for (const { name } of await disk.list(walDir)) {
    // A running server may have purged the file since the listing.
    const status = await disk.stat(joinPath(walDir, name));
    if (status?.kind !== "file") continue;

    const content = summaries.get(name);
    let role = roles.get(name) ?? roleByName(name);
    const replayed =
      role === "opened" ? validEntriesAfter(content, replayedAfter(facts.start!)) : undefined;
    if (replayed !== undefined) role = "replayed";
    files.push({ name, bytes: status.size, role, content, replayed });
  }

  // A reserved file is the newest file, although its name sorts before some segments.
  return files.sort((a, b) => Number(a.role === "reserved") - Number(b.role === "reserved"));
}

/** Returns the role of each segment by its name. `opened` also stands for `replayed` here. */
function segmentRoles(
  walDir: string,
  { log, start, isRunning, segmentsKept }: RoleFacts,
): Map<string, FileRole> {
  const roles = new Map<string, FileRole>();
  if (start === undefined) return roles;

  const { allSegments } = log;
  const snapshotIndex = replayedAfter(start);
  const opened = segmentsFrom(walDir, allSegments, snapshotIndex);

  // A start holds the segments that it opens. A running member that has taken the snapshot itself
  // can hold one segment more.
  const oldestAfterRelease = log.segments[countReleased(log.segments, snapshotIndex)]!;
  const oldestHeld = isRunning ? oldestAfterRelease : opened[0]!;
  const purgeable = segmentsKept === 0 ? [] : purgeableAmong(allSegments, oldestHeld, segmentsKept);

  for (const { name, sequence } of allSegments) {
    roles.set(name, sequence < oldestHeld.sequence ? "kept" : "held");
  }
  for (const { name } of purgeable) roles.set(name, "purgeable");
  for (const { name } of opened) roles.set(name, "opened");
  return roles;
}

function roleByName(name: string): FileRole {
  if (parseSegmentName(name) !== undefined) return "unknown";
  if (maybeBrokenSegment(name) !== undefined) return "broken";
  return isPipelineFile(name) ? "reserved" : "other";
}

/** Returns the range of a segment's valid entries after `index`, or undefined if it has none. */
function validEntriesAfter(
  content: SegmentSummary | undefined,
  index: number,
): IndexRange | undefined {
  const laterRanges = content?.valid.filter(({ high }) => high > index) ?? [];
  if (laterRanges.length === 0) return undefined;
  return { low: Math.max(laterRanges[0]!.low, index + 1), high: laterRanges.at(-1)!.high };
}

/** Lists the snapshot files that belong to the log, oldest first. */
export async function listSnapshotFiles(
  disk: Disk,
  { snapDir }: Layout,
  facts: RoleFacts,
): Promise<SnapshotFile[]> {
  if ((await disk.stat(snapDir))?.kind !== "folder") return [];

  const files = (await disk.list(snapDir)).flatMap(({ name }): SnapshotFile[] => {
    const snapshot = parseSnapshotName(name);
    if (snapshot !== undefined) return [{ ...snapshot, role: snapshotRole(snapshot, facts) }];

    const index = parseDatabaseName(name);
    if (index === undefined) return [];
    return [{ name, index, term: undefined, role: receivedDatabaseRole(index, facts) }];
  });
  return files.sort((a, b) => a.index - b.index);
}

/** Returns the role of a `.snap` file. */
function snapshotRole(
  file: { name: string; index: number; term: number },
  { log, start }: RoleFacts,
): SnapshotRole {
  if (start === undefined) return "unknown";
  if (start.gathered.damaged.some(({ name }) => name === file.name)) return "damaged";
  if (!isRecorded(log, file)) return "unrecorded";
  if (file.index === start.plan.snapshot?.index) return "used";
  return file.index < replayedAfter(start) ? "older" : "unusable";
}

/** Returns the role of a `.snap.db` file, which is a database that a leader has sent. */
function receivedDatabaseRole(index: number, { start }: RoleFacts): SnapshotRole {
  if (start === undefined) return "unknown";
  const isInstalled =
    start.plan.database === "received" && start.gathered.facts.received?.snapshotIndex === index;
  return isInstalled ? "used" : "unused";
}

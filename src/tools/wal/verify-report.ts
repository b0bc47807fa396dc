/**
 * Formats the report of `walnut wal verify` as text and as JSON. Besides the verdict, it explains
 * the role of each file, and what the next start does with the log. Nothing here does I/O.
 */
import { counted } from "../../base/display/counted.ts";
import { columnsTable } from "../../base/display/columns.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import { SNAPSHOT_BYTES } from "../../base/limits.ts";
import { SERVERS, serverVersionOf } from "../../base/versions/server.ts";
import { decodeWalMetadata } from "../../base/proto/wal.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import type { LogHistory } from "../../storage/wal/history/log-history.ts";
import type { IndexRange } from "../../storage/wal/index-ranges.ts";
import { parseSegmentName } from "../../storage/wal/segment-names.ts";
import {
  replayedAfter,
  type FileRole,
  type LogFile,
  type RoleFacts,
  type SnapshotFile,
  type SnapshotRole,
} from "../doctor/directory/file-roles.ts";
import type { LogVerdict, PlannedStart } from "../doctor/directory/log-verdict.ts";

/** All that `wal verify` has found out about a log and the files beside it. */
export interface LogReport extends RoleFacts {
  readonly walDir: string;
  readonly verdict: LogVerdict;
  readonly files: readonly LogFile[];
  readonly snapshotFiles: readonly SnapshotFile[];
}

/** A long table shows this many rows at each end, unless `--all` is given. */
const END_ROWS = 6;
const LABEL_WIDTH = 12;

/** The roles of the segments that no purge may remove before the next snapshot. */
const NEEDED_ROLES: readonly FileRole[] = ["replayed", "opened", "held"];

const SNAPSHOT_ROLE_TEXTS: Readonly<Record<SnapshotRole, string>> = {
  used: "used: a start loads it",
  older: "older: stays until --max-snapshots is exceeded",
  unusable: "not used: db is older, or the log lacks entries after it",
  unrecorded: "not used: the log has no committed record of it",
  damaged: "damaged: a start sets it aside",
  unused: "not used: a database that a leader sent",
  unknown: "unknown: see the verdict",
};

/**
 * Returns the report as lines of text.
 *
 * @param showsAll whether long tables are printed in full
 */
export function reportLines(report: LogReport, showsAll: boolean): string[] {
  const { log, files, snapshotFiles } = report;
  const { nodeId, clusterId } = decodeWalMetadata(log.metadata);
  const { term, vote, commit } = log.hardState;
  const fileHeading = ["file", "entries", "terms", "snapshot records", "used", "reserved", "role"];
  const snapshotHeading = ["snapshot file", "index", "term", "role"];
  return [
    `log         ${report.walDir}`,
    `member      ${memberIdText(nodeId)} of cluster ${memberIdText(clusterId)}`,
    `segments    ${log.counts.segments}, ${log.counts.bytes} bytes, ${log.counts.records} records`,
    `entries     ${describeEntries(report)}`,
    `snapshots   ${describeSnapshotRecords(report)}`,
    `hard state  term ${term}, vote ${memberIdText(vote)}, commit ${commit}`,
    ...table(fileHeading, files, (file) => fileRow(file, report), showsAll),
    ...table(snapshotHeading, snapshotFiles, snapshotRow, showsAll),
    "",
    ...labelled("db", databaseLines(report)),
    ...labelled("a start", report.start === undefined ? [] : startLines(report, report.start)),
    ...labelled("purge", nextSnapshotLines(report)),
    ...verdictLines(log, report.verdict),
  ];
}

/** Explains why the log has more segments than `--max-wals` allows: only a snapshot releases them. */
function nextSnapshotLines({ files, start, segmentsKept }: LogReport): string[] {
  const neededCount = files.filter(({ role }) => NEEDED_ROLES.includes(role)).length;
  const exceedsLimit = segmentsKept !== 0 && neededCount > segmentsKept;
  if (start === undefined || !exceedsLimit) return [];

  const version = serverVersionOf(undefined, start.plan.db?.membership?.clusterVersion);
  const dueIndex = replayedAfter(start) + SERVERS[version].snapshotCount + 1;
  return [
    `waits for a snapshot: until then ${neededCount} segments are needed, although --max-wals is ${segmentsKept}`,
    `with the default --snapshot-count of ${version}, the next one is due at entry ${dueIndex}`,
    `Walnut takes it earlier, once ${humanBytes(SNAPSHOT_BYTES)} of entries follow the last one; etcd does not`,
  ];
}

/** Puts a label before the first line, and indents the other lines to match. */
function labelled(label: string, lines: readonly string[]): string[] {
  return lines.map(
    (line, position) => `${(position === 0 ? label : "").padEnd(LABEL_WIDTH)}${line}`,
  );
}

/**
 * Returns the number of entries and their ranges, such as `125, 1 to 57, 1077 to 1144`. Only a
 * snapshot has the entries between two ranges.
 */
function describeEntries({ log: { counts, ranges }, files }: LogReport): string {
  const overwritten = files.reduce((total, file) => total + countOverwritten(file), 0);
  const count = `${counts.entries}${overwrittenText(overwritten)}`;
  return [count, ...ranges.map(({ low, high }) => `${low} to ${high}`)].join(", ");
}

function overwrittenText(count: number): string {
  return count === 0 ? "" : ` (${count} overwritten)`;
}

function describeSnapshotRecords({ log, files }: LogReport): string {
  const records = `${counted(log.counts.snapshots, "record")} in the log`;
  const hasInitialRecord = files.some(({ content }) => content?.snapshots.includes(0) === true);
  return hasInitialRecord
    ? `${records}; the one at index 0 only marks the beginning, and has no file`
    : records;
}

/**
 * Returns an empty line and a table of files, or no lines if there are no files. Unless `showsAll`
 * is set, one line that counts their roles replaces the rows in the middle of a long table.
 */
function table<Item extends { readonly role: string }>(
  heading: readonly string[],
  items: readonly Item[],
  rowOf: (item: Item) => string[],
  showsAll: boolean,
): string[] {
  if (items.length === 0) return [];
  if (showsAll || items.length <= 2 * END_ROWS + 1) {
    return ["", ...columnsTable([heading, ...items.map(rowOf)])];
  }

  const hiddenRoles = items.slice(END_ROWS, -END_ROWS).map(({ role }) => role);
  const counts = Array.from(
    Map.groupBy(hiddenRoles, (role) => role),
    ([role, group]) => `${group.length} ${role}`,
  );
  const omission = `  ... ${hiddenRoles.length} more files (${counts.join(", ")}); --all shows them`;

  const shownItems = [...items.slice(0, END_ROWS), ...items.slice(-END_ROWS)];
  const lines = columnsTable([heading, ...shownItems.map(rowOf)]);
  return ["", ...lines.toSpliced(1 + END_ROWS, 0, omission)];
}

function rangeText(range: IndexRange | undefined): string {
  if (range === undefined) return "-";
  return range.low === range.high ? String(range.low) : `${range.low} to ${range.high}`;
}

function entriesText(range: IndexRange): string {
  return `${range.low === range.high ? "entry" : "entries"} ${rangeText(range)}`;
}

/** Counts the entries of a file that later entries with the same indexes have replaced. */
function countOverwritten({ content }: LogFile): number {
  if (content === undefined) return 0;
  const validCount = content.valid.reduce((total, { low, high }) => total + (high - low + 1), 0);
  return content.entryCount - validCount;
}

/**
 * Splits the size of a file into its used bytes and its preallocated bytes. A file that was not
 * read counts as used, unless it is the preallocated next segment.
 */
function bytesOf({ role, bytes, content }: LogFile): { usedBytes: number; reservedBytes: number } {
  const usedBytes = role === "reserved" ? 0 : (content?.usedBytes ?? bytes);
  return { usedBytes, reservedBytes: Math.max(0, bytes - usedBytes) };
}

function fileRow(file: LogFile, report: LogReport): string[] {
  const { name, content } = file;
  const { usedBytes, reservedBytes } = bytesOf(file);

  // The segments before a gap in the log are not read.
  const isUnreadSegment = content === undefined && parseSegmentName(name) !== undefined;
  const entries = isUnreadSegment
    ? "not read"
    : `${rangeText(content?.indexes)}${overwrittenText(countOverwritten(file))}`;
  return [
    name,
    entries,
    rangeText(content?.terms),
    snapshotIndexesText(content?.snapshots ?? []),
    humanBytes(usedBytes),
    humanBytes(reservedBytes),
    roleText(file, report),
  ];
}

function snapshotIndexesText(indexes: readonly number[]): string {
  if (indexes.length === 0) return "-";
  if (indexes.length > 3) return `${indexes[0]}, ..., ${indexes.at(-1)}`;
  return indexes.join(", ");
}

function roleText(file: LogFile, report: LogReport): string {
  const { role, replayed } = file;
  const { segmentsKept } = report;
  switch (role) {
    case "replayed":
      return `replayed: ${replayed && entriesText(replayed)}`;
    case "opened":
      return openedText(file, report);
    case "held":
      return "held: the running member releases it with its next snapshot";
    case "kept":
      return `kept: not replayed, but --max-wals=${segmentsKept} keeps ${segmentsKept === 0 ? "all" : `the newest ${segmentsKept}`}`;
    case "purgeable":
      return `purgeable: with --max-wals=${segmentsKept}, the next purge removes it`;
    case "unknown":
      return "unknown: see the verdict";
    case "reserved":
      return "reserved: becomes the next segment";
    case "broken":
      return "copy from before a repair: no start reads or removes it";
    case "other":
      return "no file of the log";
  }
}

/** Says why a start opens a segment although it replays none of the segment's entries. */
function openedText({ name }: LogFile, { start }: LogReport): string {
  const snapshotIndex = start === undefined ? 0 : replayedAfter(start);
  const firstIndex = parseSegmentName(name)?.index ?? Infinity;
  const hasSnapshotEntry = snapshotIndex > 0 && firstIndex <= snapshotIndex;
  return hasSnapshotEntry
    ? `opened: a start begins to read here, at the snapshot's entry ${snapshotIndex}, but replays none of its entries`
    : "opened: a start reads on to the end of the log, but finds no entry to replay here";
}

function snapshotRow({ name, index, term, role }: SnapshotFile): string[] {
  return [name, String(index), String(term ?? "-"), SNAPSHOT_ROLE_TEXTS[role]];
}

function databaseLines({ verdict: { consistentIndex }, isRunning }: LogReport): string[] {
  if (consistentIndex === undefined) return [];
  const usage = isRunning ? "; a running member has it open" : "";
  return [`has applied the entries up to ${consistentIndex}${usage}`];
}

/** Lists the steps of a start in their order. A step without any entries is left out. */
function startLines({ log, files }: LogReport, start: PlannedStart): string[] {
  const { lastIndex, hardState } = log;
  const snapshotIndex = replayedAfter(start);
  const appliedIndex = start.plan.db?.consistentIndex ?? 0;
  const beginning =
    snapshotIndex === 0
      ? "has no snapshot to begin at"
      : `begins after the snapshot at entry ${snapshotIndex}`;
  const lines = [`checks ${counted(log.segments.length, "segment")} for damage, and ${beginning}`];

  const replayed = { low: snapshotIndex + 1, high: lastIndex };
  if (replayed.low <= replayed.high) {
    const segmentCount = files.filter(({ role }) => role === "replayed").length;
    lines.push(`replays ${entriesText(replayed)} from ${counted(segmentCount, "segment")}`);
  }

  const unapplied = { low: appliedIndex + 1, high: Math.min(hardState.commit, lastIndex) };
  if (unapplied.low <= unapplied.high) lines.push(`applies ${entriesText(unapplied)} to db`);

  const uncommitted = { low: Math.max(appliedIndex, hardState.commit) + 1, high: lastIndex };
  if (uncommitted.low <= uncommitted.high) {
    lines.push(`leaves it to the next leader to commit ${entriesText(uncommitted)}`);
  }
  return lines;
}

/** Says, under the label `verdict`, what the next start will do with the end of the log. */
export function verdictLines(log: LogHistory, verdict: LogVerdict): string[] {
  return labelled("verdict", describeVerdict(log, verdict));
}

function describeVerdict({ damagedTail, lastIndex }: LogHistory, verdict: LogVerdict): string[] {
  const { refusal, consistentIndex, notCompared } = verdict;
  const damageLines = damagedTail === undefined ? [] : [damagedTail.summary];
  const caveats = notCompared === undefined ? [] : [`not compared with db: ${notCompared}`];
  const comparison = `db contains entries up to ${consistentIndex}, the log ends at ${lastIndex}`;

  switch (verdict.end) {
    case "whole":
      return ["whole", ...caveats];
    case "repaired":
      return [
        `repaired: the torn end after entry ${lastIndex} was cut off, and the next start continues there`,
        ...caveats,
      ];
    case "torn": {
      const repair =
        damagedTail?.kind === "short-file"
          ? "the next start accepts it; there is nothing to cut off"
          : "the next start repairs it; so does `walnut wal repair`";
      return [...damageLines, repair, ...caveats];
    }
    case "fetch":
      return [
        ...damageLines,
        comparison,
        "the next start succeeds, and the leader sends the missing entries again",
      ];
    case "refused": {
      const isDbAhead = refusal?.code === "LOG_BEHIND_DB" && (consistentIndex ?? 0) > lastIndex;
      return [
        ...damageLines,
        isDbAhead ? comparison : (refusal?.detail ?? ""),
        `the next start fails (${refusal?.code}): \`${verdict.doctor}\` shows the commands that repair it`,
      ];
    }
  }
}

/** Returns the report as one JSON object (docs/reference/json.md). */
export function reportJson({
  walDir,
  log,
  verdict,
  files,
  snapshotFiles,
  start,
  isRunning,
}: LogReport): object {
  const { nodeId, clusterId } = decodeWalMetadata(log.metadata);
  return {
    log: walDir,
    memberId: memberIdText(nodeId),
    clusterId: memberIdText(clusterId),
    hardState: { ...log.hardState, vote: memberIdText(log.hardState.vote) },
    entries: log.ranges,
    files: files.map((file) => ({
      name: file.name,
      role: file.role,
      entries: file.content?.indexes ?? null,
      terms: file.content?.terms ?? null,
      overwritten: countOverwritten(file),
      snapshots: file.content?.snapshots ?? [],
      ...bytesOf(file),
      replayed: file.replayed ?? null,
    })),
    snapshotFiles: snapshotFiles.map(({ name, index, term, role }) => ({
      name,
      index,
      term: term ?? null,
      role,
    })),
    consistentIndex: verdict.consistentIndex ?? null,
    running: isRunning,
    replayedAfter: start === undefined ? null : replayedAfter(start),
    verdict: verdict.end,
    damage: log.damagedTail?.summary ?? null,
    refusal: verdict.refusal ?? null,
    notCompared: verdict.notCompared ?? null,
  };
}

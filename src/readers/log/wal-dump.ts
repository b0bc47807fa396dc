/**
 * Makes the output of `walnut wal dump`: one line for each record of a log, as text or as JSON.
 *
 * A log also holds entries that do not count as committed: a new leader has overwritten them, a
 * leader's snapshot has replaced them, or no commit index in this log covers them. Only later
 * records reveal that. So the dump scans the log twice: first to find these entries, and then to
 * print all records, with a "mark" such as `[overwritten]` on each of these entries. Memory use
 * does not grow with the log.
 */
import { columnsLine } from "../../base/display/columns.ts";
import { describeError } from "../../base/errors.ts";
import { base64FromBytes } from "../../base/proto/base64.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import { EntryType } from "../../base/proto/raft.ts";
import { decodeWalMetadata, type WalMetadata } from "../../base/proto/wal.ts";
import { EntryMarks, type EntryMark } from "../../storage/wal/history/entry-marks.ts";
import { maybeBrokenSegment, type SegmentName } from "../../storage/wal/segment-names.ts";
import type { ReadDependencies } from "../../storage/wal/reading/reader.ts";
import { type ScannedRecord, scanWal } from "../../storage/wal/scan.ts";
import { describeData, describeEntryRequest } from "./describe-request.ts";
import { entryRequestJson } from "./request-json.ts";
import { withoutSecrets } from "./secrets.ts";

export interface DumpOptions {
  /** Shows only the entries with an index in `[from, to]`, and the records that follow each. */
  readonly from?: number;
  readonly to?: number;
  /**
   * The name of the only file to show: a segment, or the `.broken` copy that a repair of the log
   * has made of a segment.
   */
  readonly file?: string | undefined;
  readonly json?: boolean;
  /**
   * Shows passwords, their hashes, session tokens and the values of Kubernetes Secrets, which are
   * masked otherwise.
   */
  readonly showSecrets?: boolean;
  /** Called with the progress of both scans together. */
  readonly onProgress?: (progress: {
    readonly bytesRead: number;
    readonly bytesTotal: number;
  }) => void;
  /**
   * Called for each damaged range of bytes. `torn` is an unfinished write at the end, which the
   * next start of the member truncates. `corrupt` is damage that makes the start fail.
   */
  readonly onDamage?: (verdict: "torn" | "corrupt") => void;
  /** Called for each segment that a running server purged while earlier ones were dumped. */
  readonly onPurged?: (segment: SegmentName) => void;
}

const TYPE_NAMES: Readonly<Record<EntryType, string>> = {
  [EntryType.normal]: "normal",
  [EntryType.confChange]: "confchange",
  [EntryType.confChangeV2]: "confchange2",
};

const MARK_TEXTS: Readonly<Record<EntryMark, string>> = {
  overwritten: "[overwritten]",
  replaced: "[replaced by a leader's snapshot]",
  uncommitted: "[not committed in this log]",
};

const SEGMENT_NAME_WIDTH = "0000000000000000-0000000000000000.wal".length;
/** The widths of segment, offset, kind, term and index. A negative width aligns to the left. */
const COLUMN_WIDTHS = [-SEGMENT_NAME_WIDTH, 9, -11, 4, 11];

/** The first line of the text format. */
export const DUMP_HEADING = textLine(["segment", "offset", "kind", "term", "index", "request"]);

/**
 * Yields the lines of the dump, without the heading. Damage is always shown, even outside the range
 * of entries that `options` selects.
 *
 * @throws WalError `WAL_NOT_FOUND`
 */
export async function* dumpWal(
  dependencies: ReadDependencies,
  walDir: string,
  options: DumpOptions = {},
): AsyncGenerator<string> {
  const from = options.from ?? 0;
  const to = options.to ?? Number.MAX_SAFE_INTEGER;
  const marks = await readMarks(dependencies, walDir, options);

  // Whether the latest entry was in the range. The records after an entry are shown with it.
  let isInRange = from === 0;
  const onProgress = progressOfScan(options.onProgress, 1);
  const scanOptions = { ...options, fromIndex: from, onProgress };
  for await (const record of scanWal(dependencies, walDir, scanOptions)) {
    // A running server may have appended records since the first scan. Their marks are not known.
    if (!marks.hasSeen(record)) return;

    if (record.kind === "entry") isInRange = record.entry.index >= from && record.entry.index <= to;
    if (record.kind === "damage") options.onDamage?.(record.verdict);
    if (isInRange || record.kind === "damage") yield lineOf(record, marks, options);
  }
}

/**
 * Does the first scan, which finds the entries that do not count as committed.
 *
 * It reads the whole log even if only one segment is shown, because later segments can overwrite or
 * commit that segment's entries. A `.broken` copy is not part of the log, so it is scanned alone.
 */
async function readMarks(
  dependencies: ReadDependencies,
  walDir: string,
  { from, file, onProgress }: DumpOptions,
): Promise<EntryMarks> {
  const isBrokenCopy = file !== undefined && maybeBrokenSegment(file) !== undefined;
  const scanOptions = {
    file: isBrokenCopy ? file : undefined,
    fromIndex: file === undefined ? from : 0,
    onProgress: progressOfScan(onProgress, 0),
    // The second scan reports the segments that the dump misses.
    onPurged: () => undefined,
  };

  const marks = new EntryMarks();
  for await (const record of scanWal(dependencies, walDir, scanOptions)) marks.add(record);
  return marks;
}

/** Maps the progress of the first or the second scan to its half of the whole progress. */
function progressOfScan(
  onProgress: DumpOptions["onProgress"],
  scansBefore: 0 | 1,
): DumpOptions["onProgress"] {
  return ({ bytesRead, bytesTotal }) =>
    onProgress?.({ bytesRead: (scansBefore * bytesTotal + bytesRead) / 2, bytesTotal });
}

/** Formats a record. An entry gets its mark, and its secrets are masked unless they are wanted. */
function lineOf(record: ScannedRecord, marks: EntryMarks, options: DumpOptions): string {
  let shownRecord = record;
  let mark: EntryMark | undefined;
  if (record.kind === "entry") {
    if (options.showSecrets !== true) {
      shownRecord = { ...record, entry: withoutSecrets(record.entry) };
    }
    mark = marks.markOf(record, record.entry.index);
  }

  if (options.json === true) return JSON.stringify(recordJson(shownRecord, mark));
  const text = recordText(shownRecord);
  return mark === undefined ? text : `${text} ${MARK_TEXTS[mark]}`;
}

function textLine(cells: readonly (string | number)[]): string {
  return columnsLine(cells, COLUMN_WIDTHS).trimEnd();
}

function recordText(record: ScannedRecord): string {
  const { segment, offset } = record;
  switch (record.kind) {
    case "crc":
      return textLine([segment, offset, "crc", "", "", record.crc.toString(16).padStart(8, "0")]);
    case "metadata":
      return textLine([segment, offset, "metadata", "", "", metadataText(record.metadata)]);
    case "entry": {
      const { type, term, index } = record.entry;
      const request = describeEntryRequest(record.entry);
      return textLine([segment, offset, TYPE_NAMES[type], term, index, request]);
    }
    case "state": {
      const { term, vote, commit } = record.hardState;
      const details = `vote=${memberIdText(vote)} commit=${commit}`;
      return textLine([segment, offset, "state", term, "", details]);
    }
    case "snapshot": {
      const { term, index, confState } = record.snapshot;
      const voters =
        confState === undefined ? "" : `voters=${confState.voters.map(memberIdText).join(",")}`;
      return textLine([segment, offset, "snapshot", term, index, voters]);
    }
    case "damage": {
      const details = `${record.verdict}, ${record.size} bytes: ${record.why}`;
      return textLine([segment, offset, "DAMAGE", "", "", details]);
    }
  }
}

function metadataText(metadata: Uint8Array): string {
  let decoded: WalMetadata;
  try {
    decoded = decodeWalMetadata(metadata);
  } catch {
    // The metadata of another program's log may be anything.
    return describeData(metadata);
  }
  const { nodeId, clusterId } = decoded;
  return `member=${memberIdText(nodeId)} cluster=${memberIdText(clusterId)}`;
}

function recordJson(record: ScannedRecord, mark: EntryMark | undefined): unknown {
  const { segment, offset, size, kind } = record;
  const commonFields = { segment, offset, size, kind };
  switch (record.kind) {
    case "crc":
      return { ...commonFields, crc: record.crc };
    case "metadata":
      return { ...commonFields, ...metadataJson(record.metadata) };
    case "entry": {
      const { type, term, index, data } = record.entry;
      const request = entryRequestJson(record.entry);
      return {
        ...commonFields,
        type: TYPE_NAMES[type],
        term,
        index,
        mark,
        data: base64FromBytes(data),
        request,
      };
    }
    case "state": {
      const { term, vote, commit } = record.hardState;
      return { ...commonFields, term, vote: memberIdText(vote), commit };
    }
    case "snapshot": {
      const { term, index, confState } = record.snapshot;
      return { ...commonFields, term, index, voters: confState?.voters.map(memberIdText) };
    }
    case "damage":
      return { ...commonFields, verdict: record.verdict, why: record.why };
  }
}

function metadataJson(metadata: Uint8Array): object {
  try {
    const { nodeId, clusterId } = decodeWalMetadata(metadata);
    return { memberId: memberIdText(nodeId), clusterId: memberIdText(clusterId) };
  } catch (error) {
    return { undecodable: base64FromBytes(metadata), why: describeError(error) };
  }
}

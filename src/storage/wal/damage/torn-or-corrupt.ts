/**
 * Tells a torn write from corruption, at the offset where the WAL's reader cannot go on.
 *
 * A crash during a save can leave a part of that save on the disk. This is a _torn write_. The save
 * was never acknowledged, so the log may be truncated before it. _Corruption_ is damage to records
 * that had been synced. Truncating those would silently lose acknowledged entries, so the log is
 * rejected.
 *
 * Two facts tell them apart. A crash can damage only the last write, because every earlier write
 * was synced. And a disk writes a sector whole or not at all, into a file of zeros, so a crash
 * leaves zeros or a file that ends early, but never wrong bytes. Damage is therefore a torn write
 * only if it passes all of these tests:
 *
 * 1. It is in the last segment, after the segment's CRC record and metadata.
 * 2. It looks like missing data: a length field of zero, a file or a save that ends early, or an
 *    invalid frame with a sector of zeros. The test for that sector is etcd's `isTornEntry`.
 * 3. No later save follows it (`records-after-damage.ts`). etcd does not test this, and so opens a
 *    log with a zeroed sector in the middle of its last segment as if the log ended there.
 *
 * One doubt remains: if the last save was synced and then lost a sector, it looks like a torn
 * write. So the result, a `DamagedTail`, says what may have been lost.
 * `docs/decisions/recovery.md#a-damaged-end` explains what a member does about that.
 */
import { corruptionError } from "./corruption-error.ts";
import { checksumText } from "../format/encoder.ts";
import type { WalError, WalErrorCode } from "../errors.ts";
import type { OpenSegment } from "../segment-files.ts";
import type { ParseResult } from "../format/frames.ts";
import type { LogRules } from "../format/log-rules.ts";
import { findRecordsAfterDamage } from "./records-after-damage.ts";
import type { SegmentName } from "../segment-names.ts";
import type { SegmentTail } from "./segment-tail.ts";

/** The way in which the end of a log is damaged. */
export type DamageKind =
  /** A sector of the last record is missing. */
  | "torn-record"
  /** The file ends before its last record does. */
  | "cut-record"
  /** A length field of zero ends the log, but bytes of an unfinished save follow it. */
  | "bytes-after-end"
  /** The file ends with its last record. A writer leaves zeros there until the segment is full. */
  | "short-file"
  /** The last entries have a term for which no hard state was saved, so their save is incomplete. */
  | "incomplete-save";

/**
 * Damage at the end of the last segment that a crash can have caused. The lost entries may or may
 * not have been acknowledged.
 */
export interface DamagedTail {
  readonly kind: DamageKind;
  readonly segment: string;
  /** The offset at which the last good record ends. */
  readonly offset: number;
  /** The offset at which the damaged bytes end. Only zeros follow. */
  readonly end: number;
  /** The index of the last entry or snapshot before the damage. */
  readonly lastIndex: number;
  /**
   * The highest index that can be recognized in the damaged bytes. Until a leader has sent that
   * entry again, this member may lack entries that it has acknowledged.
   */
  readonly highestIndexSeen: number | undefined;
  /** One sentence for the operator, with the position and the loss. */
  readonly summary: string;
}

/** Why the reader has stopped in a segment. */
export type StopReason =
  /** The parser has found the end of the records, or a frame that is not well formed. */
  | Exclude<ParseResult, "record" | "more">
  /** The frame is well formed, but its checksum does not match. */
  | "bad-checksum"
  /** An incomplete save begins here, as an earlier pass over the log has found. */
  | "incomplete-save";

/** The offset after the last valid record of a segment, and what the reader has found there. */
export interface ReaderStop {
  readonly reason: StopReason;
  readonly offset: number;
  /** The size of the frame, according to its length field. */
  readonly frameBytes: number;
  /** The checksum in the frame. It has a meaning only for `bad-checksum`. */
  readonly storedCrc: number;
  /** Whether the frame is invalid in a way that a sector of zeros in it explains. */
  readonly isTornFrame: boolean;
}

/** What the reader has found in a segment that it has read to the end of its file. */
export interface SegmentFindings {
  readonly segment: OpenSegment;
  /** The segment after it. Undefined if it is the last segment. */
  readonly nextSegment: SegmentName | undefined;
  /** Whether the file has the size at which a writer cuts, and so may end without zeros. */
  readonly isFull: boolean;
  readonly stop: ReaderStop;
  /** The bytes from the stop on. `tail.dirtyBytes` counts them without the zeros at the end. */
  readonly tail: SegmentTail;
  /** The rules that have checked all records before the stop. */
  readonly rules: LogRules;
  /** The index of the last entry or snapshot before the stop. */
  readonly lastIndex: number;
}

/**
 * Judges the end of a segment. Returns undefined for a clean end, and the damage for a torn write.
 *
 * @throws WalError for corruption
 */
export function judgeSegmentEnd(findings: SegmentFindings): DamagedTail | undefined {
  const { segment, stop, tail, rules } = findings;
  const { reason } = stop;
  // Nothing but zeros follows the last record: the file ends there, or the length field is zero.
  const isClean = tail.dirtyBytes === 0 && (reason === "end" || reason === "zero");

  // 1. A cut syncs the old segment and the head of the new segment before the new segment gets its
  //    name. So neither a head nor an older segment can be torn.
  if (!rules.isHeadComplete) {
    const why = `byte ${stop.offset}: the head of the segment (CRC record, metadata) is incomplete, although it is synced before the file gets its name`;
    throw corruptionAtStop(findings, "WAL_MIDLOG_CORRUPT", why);
  }
  if (findings.nextSegment !== undefined) {
    if (isClean) return undefined;
    throw corruptionAtStop(findings, codeInOlderSegment(findings), describeStop(findings));
  }

  // This is the usual end of a log: zeros follow the last record, or the segment is full.
  const hasZerosAfter = reason === "zero" || segment.size > stop.offset;
  if (isClean && (hasZerosAfter || findings.isFull)) return undefined;

  // 2. A crash loses bytes, but does not change them.
  if (!looksLikeMissingData(stop)) {
    const code = reason === "bad-checksum" ? "WAL_CRC_MISMATCH" : "WAL_MIDLOG_CORRUPT";
    throw corruptionAtStop(findings, code, describeStop(findings));
  }

  // 3. If a later save follows, the damaged save had been synced. An incomplete save needs no such
  //    test, because `readLog` finds such a save in a first pass, which has already judged the
  //    bytes after it.
  const laterRecords = findRecordsAfterDamage(tail, rules);
  if (laterRecords.evidence !== undefined && reason !== "incomplete-save") {
    const evidence = `${laterRecords.evidence}, so this part had been synced`;
    throw corruptionAtStop(findings, "WAL_MIDLOG_CORRUPT", describeStop(findings), [evidence]);
  }
  return damagedTail(findings, laterRecords.highestIndex);
}

/** Whether the reader would stop in this way if some sectors of a write had not reached the disk. */
function looksLikeMissingData({ reason, isTornFrame }: ReaderStop): boolean {
  switch (reason) {
    case "end":
    case "zero":
    case "partial-length":
    case "oversize":
    case "incomplete-save":
      return true;
    case "bad-length":
    case "bad-record":
    case "bad-padding":
    case "bad-checksum":
      return isTornFrame;
  }
}

function damagedTail(findings: SegmentFindings, highestIndexSeen: number | undefined): DamagedTail {
  const { name: segment, size } = findings.segment;
  const { lastIndex } = findings;
  const { offset, reason } = findings.stop;
  const { dirtyBytes } = findings.tail;
  const kind = damageKind(reason);
  const summary =
    `${segment}: ${describeStop(findings)}; the log ends there with entry ${lastIndex}, ` +
    `${dirtyBytes} of ${size} bytes are discarded; ${describeLoss(kind, lastIndex, highestIndexSeen)}`;
  return { kind, segment, offset, end: offset + dirtyBytes, lastIndex, highestIndexSeen, summary };
}

function damageKind(reason: StopReason): DamageKind {
  if (reason === "incomplete-save") return "incomplete-save";
  if (reason === "zero") return "bytes-after-end";
  if (reason === "end") return "short-file";
  if (reason === "partial-length" || reason === "oversize") return "cut-record";
  return "torn-record";
}

/** Returns the error code for damage in a segment before the last. */
function codeInOlderSegment({ stop, segment }: SegmentFindings): WalErrorCode {
  const { reason, frameBytes } = stop;
  if (reason === "bad-checksum") return "WAL_CRC_MISMATCH";
  if (reason === "oversize" && frameBytes > segment.size) return "WAL_ENTRY_TOO_LARGE";
  if (reason === "partial-length" || reason === "oversize") return "WAL_UNEXPECTED_EOF";
  return "WAL_MIDLOG_CORRUPT";
}

/** Returns the error for corruption at the stop, with the range of the entries that it has cost. */
function corruptionAtStop(
  { segment, nextSegment, stop, tail, rules }: SegmentFindings,
  code: WalErrorCode,
  why: string,
  evidence: readonly string[] = [],
): WalError {
  // The loss ends at the first readable entry after the damage, or else at the next segment.
  const { firstIndex } = findRecordsAfterDamage(tail, rules);
  // The loss begins after the last entry that was read, or else at the index in the segment's name.
  // The name of the first segment has the index 0, although its first entry is 1.
  const low = Math.max(1, (rules.lastIndex ?? segment.index - 1) + 1);
  const high = firstIndex !== undefined && firstIndex > low ? firstIndex : nextSegment?.index;
  return corruptionError({
    code,
    finding: `${segment.name}, ${why}`,
    segment: segment.name,
    offset: stop.offset,
    missing: { low, high },
    evidence,
  });
}

function describeLoss(kind: DamageKind, lastIndex: number, highest: number | undefined): string {
  if (highest !== undefined && highest > lastIndex) {
    const first = lastIndex + 1;
    const entries = highest === first ? `entry ${highest}` : `entries ${first} to ${highest}`;
    return `${entries} can still be recognized there, but is lost`;
  }
  if (kind === "short-file") return `it is unknown whether entries after ${lastIndex} are lost`;
  return `entries after ${lastIndex}, if there were any, are lost`;
}

function describeStop({ segment, stop }: SegmentFindings): string {
  const { offset, frameBytes } = stop;
  const bytesLeft = segment.size - offset;
  switch (stop.reason) {
    case "bad-checksum":
      return `byte ${offset}: the checksum of the record of ${frameBytes} bytes does not match (stored: ${checksumText(stop.storedCrc)})`;
    case "bad-record":
      return `byte ${offset}: the record of ${frameBytes} bytes is not valid`;
    case "bad-padding":
      return `byte ${offset}: the padding of the record of ${frameBytes} bytes is not zero`;
    case "bad-length":
      return `byte ${offset}: the length field is not valid`;
    case "oversize":
      return `byte ${offset}: the length field requires ${frameBytes} bytes, but only ${bytesLeft} are left in the file`;
    case "partial-length":
      return `byte ${offset}: the file ends inside a length field, after ${bytesLeft} bytes`;
    case "incomplete-save":
      return `byte ${offset}: the entries from here on have a term for which no state was saved: their save was not complete`;
    case "zero":
      return `byte ${offset}: the log ends, but bytes that are not zero follow`;
    case "end":
      return `byte ${offset}: the file ends here, without the zeros that a writer leaves after the last record (etcd omits them after a repair)`;
  }
}

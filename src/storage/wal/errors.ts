/**
 * The errors of a log. Their codes are stable. Where it is known, a message names the segment, the
 * byte, the entries that are missing, and what to do.
 */
import { CodedError, type DetailParts } from "../../base/errors.ts";

/** The stable code of a `WalError`. */
export type WalErrorCode =
  /** There is no log, or no segment holds the requested index. */
  | "WAL_NOT_FOUND"
  /** A log cannot be created, because its directory holds a log or other files. */
  | "WAL_EXISTS"
  /** A segment is missing, or two segments have the same sequence number. */
  | "WAL_GAP"
  /** Another process has a segment open for writing. */
  | "WAL_LOCKED"
  /** Two segments belong to different members or clusters. */
  | "WAL_METADATA_CONFLICT"
  /** The checksum of a record does not match, and no torn write explains that. */
  | "WAL_CRC_MISMATCH"
  /** A part of the log is unreadable, and no torn write explains that. */
  | "WAL_MIDLOG_CORRUPT"
  /** The records are intact, but no member writes such a sequence of records. */
  | "WAL_SEMANTIC"
  /** In a segment before the last, a length field exceeds the size of the whole file. */
  | "WAL_ENTRY_TOO_LARGE"
  /** A segment before the last ends inside a record. */
  | "WAL_UNEXPECTED_EOF"
  /** The log records another term for the snapshot at which it is opened. */
  | "WAL_SNAPSHOT_MISMATCH"
  /** The log has no record of the snapshot at which it is opened. */
  | "WAL_SNAPSHOT_NOT_FOUND"
  /** Some entries after the snapshot are missing, although later entries are in the log. */
  | "WAL_SLICE_OUT_OF_RANGE"
  /** The disk failed to read. This is never treated as the end of a file. */
  | "WAL_READ_IO"
  /** A write has failed. The log accepts no more writes. */
  | "WAL_WRITE_FAILED"
  /** A sync has failed. The log accepts no more writes. */
  | "FSYNC_FAILED"
  /**
   * The log rejects a write, because an earlier write or sync failed, or an earlier call of `save`
   * or `saveSnapshot` was invalid.
   */
  | "WAL_POISONED"
  /** The log rejects a write, because it was closed. */
  | "WAL_CLOSED";

/** The position of an error in a log, and the entries that it has cost. */
export interface WalPlace {
  readonly segment?: string;
  readonly offset?: number;
  /** The missing entries are `[low, high)`. `high` is undefined if the log does not show it. */
  readonly missing?: { readonly low: number; readonly high: number | undefined };
}

/** An error of a log, with a stable `code` and the position where it is known. */
export class WalError extends CodedError<WalErrorCode> {
  override readonly name = "WalError";
  readonly segment: string | undefined;
  readonly offset: number | undefined;
  readonly missing: WalPlace["missing"];

  constructor(
    code: WalErrorCode,
    detail: string | DetailParts,
    place: WalPlace = {},
    options?: ErrorOptions,
  ) {
    super(code, detail, options);
    this.segment = place.segment;
    this.offset = place.offset;
    this.missing = place.missing;
  }
}

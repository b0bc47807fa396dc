/**
 * Follows one WAL segment, which may still be growing, so that `walnut archive` can copy it and
 * read the copy back. The follower returns the segment's complete records as raw bytes, and keeps
 * track of which entries those bytes hold.
 */
import { kibibytes } from "../../../base/units.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import type { EntryFields } from "../format/entry-fields.ts";
import { ReplacedEntries } from "../history/replaced-entries.ts";
import type { SegmentName } from "../segment-names.ts";
import { SegmentReader, type RecordReceiver } from "./segment-reader.ts";

/** The size of a read while the log is idle. */
const PROBE_BYTES = kibibytes(16);
/** The size of a read after the previous read has not reached the end of the records. */
const CHUNK_BYTES = kibibytes(256);

/** Consecutive complete records, as the segment has them. */
export interface FollowedRecords {
  /** The frames of the records. They are valid until the next call of the follower. */
  readonly bytes: Uint8Array;
  /** The offset of the bytes in the segment. */
  readonly offset: number;
  /** The lowest index of an entry among the records. Undefined if there is no entry. */
  readonly firstIndex: number | undefined;
  /**
   * The entries `[low, high)` that the log does not have, or not reliably, because the server has
   * received a snapshot from its leader instead. Undefined if these records show no such entries.
   */
  readonly missing: { readonly low: number; readonly high: number } | undefined;
}

/** Call `next` for the records. The `on…` methods are only for the follower's `SegmentReader`. */
export class SegmentFollower implements RecordReceiver {
  /** The segment's metadata, once its record has been read. */
  metadata: Uint8Array | undefined;
  /** The index of the last entry or snapshot. At first it is the last index before the segment. */
  lastIndex: number;
  /** The highest commit index in the segment, or 0 if there is none yet. */
  commit = 0;
  /**
   * Whether the segment has records after those with which every new segment begins (checksum,
   * metadata and hard state). If so, the segment's name is durable, because the server syncs the
   * name before them.
   */
  hasBegun = false;

  readonly #reader: SegmentReader = new SegmentReader(this);
  /**
   * Finds the uncommitted entries that a snapshot from the leader has replaced, and the indexes
   * that it has skipped (`../history/replaced-entries.ts`).
   */
  readonly #replacedEntries = new ReplacedEntries(({ low, high }, lastIndex) =>
    this.#onMissing(low, high, lastIndex),
  );
  readonly #file: DiskFile;
  #nextReadBytes = PROBE_BYTES;
  #hasSeenState = false;
  /** These two fields collect the result of the call of `next` that is in progress. */
  #firstIndex: number | undefined;
  #missing: FollowedRecords["missing"];

  constructor(file: DiskFile, segment: SegmentName) {
    this.#file = file;
    // The name of the first segment has the index 0, although its first entry has the index 1.
    this.lastIndex = Math.max(0, segment.index - 1);
  }

  /**
   * How far the segment has been read, and how far it is known to be synced. `crc` is the running
   * checksum at `offset`, and `headCrc` is the checksum with which the segment begins.
   */
  get position(): Readonly<Pick<SegmentReader, "offset" | "syncedOffset" | "crc" | "headCrc">> {
    return this.#reader;
  }

  /** Whether anything but zeros follows the last record that was read. */
  hasBytesAfter(): Promise<boolean> {
    return this.#reader.hasBytesAfter(this.#file);
  }

  /** Returns the next complete records, or undefined if there are none at the moment. */
  async next(): Promise<FollowedRecords | undefined> {
    this.#firstIndex = undefined;
    this.#missing = undefined;
    const { bytes, offset, end } = await this.#reader.read(this.#file, this.#nextReadBytes);
    this.#nextReadBytes = end === "more" ? CHUNK_BYTES : PROBE_BYTES;
    if (bytes.length === 0) return undefined;
    return { bytes, offset, firstIndex: this.#firstIndex, missing: this.#missing };
  }

  onEntry({ index, term }: EntryFields): void {
    this.#replacedEntries.onEntry(index, term);
    if (this.#firstIndex === undefined || index < this.#firstIndex) this.#firstIndex = index;
    this.lastIndex = index;
    this.hasBegun = true;
  }

  onCommit(index: number): void {
    this.#replacedEntries.onCommit(index);
    this.commit = Math.max(this.commit, index);
    // The first hard state may be one of the records with which every new segment begins.
    if (this.#hasSeenState) this.hasBegun = true;
    this.#hasSeenState = true;
  }

  onSnapshot(index: number, term: number): void {
    this.hasBegun = true;
    this.#replacedEntries.onSnapshot(index, term);
    if (index <= this.lastIndex) return;

    // The snapshot leaves a gap, which is reported at once, as if the snapshot were committed.
    // `#replacedEntries` normally finds the gap. But it ignores a snapshot before the segment's
    // first entry, so the gap then begins at the index in the segment's name.
    if (this.#replacedEntries.isPending) this.#replacedEntries.onCommit(index);
    else this.#onMissing(this.lastIndex + 1, index, index);
  }

  /** Notes that the entries from `first` to `last` are missing, and where the log now ends. */
  #onMissing(first: number, last: number, lastIndex: number): void {
    this.#missing = { low: first, high: last + 1 };
    this.lastIndex = lastIndex;
    // The result of `next` has only one missing range, so a second range must wait for the next
    // call.
    this.#reader.endBatch();
  }

  onMetadata(metadata: Uint8Array): void {
    this.metadata ??= metadata.slice();
  }
}

/**
 * Reads the committed entries for the backup, in order, from a WAL that an etcd or a Walnut is
 * writing. It changes nothing there.
 *
 * A WAL also has entries that are not committed, and a new leader may replace them with later
 * records. So the first record with an applied index is not always the entry that was applied. The
 * reader buffers entries, and returns an entry only if the server has applied its index and the WAL
 * shows that the entry is final. The WAL shows that in one of two ways:
 *
 * - A later hard state commits the entry.
 * - The entry, or a later entry, has the server's term. Up to there, the log equals the log of that
 *   term's leader.
 *
 * The WAL can also break off: its segments are purged, or a snapshot from the leader replaces it.
 * The reader then returns the final entries that it has, and after them `missing`.
 */
import { DiskError } from "../../../../base/platform/disk-error.ts";
import type { Disk, DiskFile } from "../../../../base/platform/disk.ts";
import { joinPath } from "../../../../base/platform/paths.ts";
import type { Entry } from "../../../../base/proto/raft.ts";
import { kibibytes } from "../../../../base/units.ts";
import {
  SegmentReader,
  type RecordReceiver,
} from "../../../../storage/wal/follow/segment-reader.ts";
import type { EntryFields } from "../../../../storage/wal/format/entry-fields.ts";
import { listSegments } from "../../../../storage/wal/segment-files.ts";
import type { SegmentName } from "../../../../storage/wal/segment-names.ts";
import type { SourceStatus } from "../../../service/contract.ts";
import { BackupError } from "../../../service/errors.ts";
import { bytesOfEntry } from "../../format/entries.ts";

/** The size of one read from a segment. */
const READ_BYTES = kibibytes(256);
/** The size of a block, into which the data of many small entries is copied. */
const BLOCK_BYTES = kibibytes(256);

/** How far the server has applied its log, which limits what the reader returns. */
export type Applied = Pick<SourceStatus, "appliedIndex" | "term" | "logEnds">;

interface OpenSegment {
  readonly segment: SegmentName;
  readonly file: DiskFile;
  readonly reader: SegmentReader;
}

/** The `on…` methods receive the records from the `SegmentReader`, and are not for other callers. */
export class CommittedLog implements RecordReceiver {
  readonly #disk: Disk;
  readonly #walDir: string;
  #openSegment: OpenSegment | undefined;

  /** The index of the next entry to return. */
  #nextIndex: number;
  /** The entries that were read and not returned yet. They begin at `#nextIndex`. */
  #entries: Entry[] = [];
  /** The size that `#entries` have in the payload of a frame. */
  #bufferedBytes = 0;
  /** The hard states that were read have committed the entries up to this index. */
  #commitIndex = 0;
  /**
   * The index of a snapshot from the leader, which replaces the log once it is committed. It is 0
   * if there is no such snapshot.
   */
  #pendingSnapshotIndex = 0;
  /** Whether the WAL does not continue `#entries`. All further records are then ignored. */
  #isBrokenOff = false;

  #block = new Uint8Array(0);
  #blockUsedBytes = 0;

  /** @param firstIndex the first entry to return */
  constructor(disk: Disk, walDir: string, firstIndex: number) {
    this.#disk = disk;
    this.#walDir = walDir;
    this.#nextIndex = firstIndex;
  }

  /**
   * Returns the next entries, up to the entry that brings their size to `bytesMax`. The list is
   * empty if the WAL shows no further final entry yet.
   *
   * @returns `missing` if the WAL no longer has the next entry, or never had it
   * @throws DiskError, or BackupError `BACKUP_SOURCE_FAILED`. The next call reads the segment
   *   again.
   */
  async read(applied: Applied, bytesMax: number): Promise<Entry[] | "missing"> {
    try {
      // A server that has restarted may have rewritten the end of the segment.
      if (this.#openSegment !== undefined) {
        const isUnchanged = await this.#openSegment.reader.isUnchanged(this.#openSegment.file);
        if (!isUnchanged) await this.close();
      }
      if (this.#openSegment === undefined) {
        const isOpen = await this.#openSegmentOfNextEntry(applied);
        if (!isOpen) return "missing";
      }
      while (!this.#isBrokenOff && !this.#hasEnough(applied, bytesMax)) {
        const mayHaveMore = await this.#readMore();
        if (!mayHaveMore) break;
      }
    } catch (error) {
      await this.close();
      throw error;
    }

    const entries = this.#takeFinalEntries(applied, bytesMax);
    const lacksAppliedEntry = this.#isBrokenOff && this.#nextIndex <= applied.appliedIndex;
    return entries.length === 0 && lacksAppliedEntry ? "missing" : entries;
  }

  /**
   * Closes the segment, and drops the buffered entries. A later `read` continues with the next
   * entry.
   */
  async close(): Promise<void> {
    const openSegment = this.#openSegment;
    this.#openSegment = undefined;
    this.#entries = [];
    this.#bufferedBytes = 0;
    this.#commitIndex = 0;
    this.#pendingSnapshotIndex = 0;
    this.#isBrokenOff = false;
    await openSegment?.file.close();
  }

  onEntry({ type, term, index, dataStart, dataEnd }: EntryFields, bytes: Uint8Array): void {
    if (this.#isBrokenOff) return;
    const leavesGap = index > this.#lastIndex + 1;
    const followsSnapshot = this.#pendingSnapshotIndex > 0 && index > this.#pendingSnapshotIndex;
    if (leavesGap || followsSnapshot) {
      this.#breakOff();
      return;
    }
    // If a snapshot was pending, the server was killed before it committed that snapshot.
    this.#pendingSnapshotIndex = 0;

    // An entry replaces the entries from its index on.
    this.#dropEntriesAfter(index - 1);
    if (index < this.#nextIndex) return;
    const entry = { type, term, index, data: this.#copyOf(bytes.subarray(dataStart, dataEnd)) };
    this.#entries.push(entry);
    this.#bufferedBytes += bytesOfEntry(entry);
  }

  onCommit(index: number): void {
    if (this.#isBrokenOff) return;
    const commitsSnapshot = this.#pendingSnapshotIndex > 0 && index >= this.#pendingSnapshotIndex;
    if (commitsSnapshot) {
      this.#breakOff();
    } else {
      this.#commitIndex = Math.max(this.#commitIndex, Math.min(index, this.#lastIndex));
    }
  }

  onSnapshot(index: number, term: number): void {
    // A snapshot replaces no entry that is needed if it is older, or if the log has its last entry.
    if (index < this.#nextIndex) return;
    if (this.#entries[index - this.#nextIndex]?.term === term) return;

    this.#pendingSnapshotIndex = index;
    if (index > this.#commitIndex) return;
    // etcd has saved the snapshot's commit index before the snapshot's record. That commit index
    // was not meant for the buffered entries.
    this.#commitIndex = 0;
    this.#breakOff();
  }

  onMetadata(): void {
    // The metadata is not needed, because the member's status has the cluster ID.
  }

  /** The index of the last buffered entry, or `#nextIndex - 1` if there is none. */
  get #lastIndex(): number {
    return this.#nextIndex - 1 + this.#entries.length;
  }

  /**
   * Copies an entry's data out of the reader's buffer. Small entries share a block, because a
   * buffer for each entry would be half of the backup's cost.
   */
  #copyOf(data: Uint8Array): Uint8Array {
    if (data.length > BLOCK_BYTES / 4) return data.slice();
    if (this.#blockUsedBytes + data.length > this.#block.length) {
      this.#block = new Uint8Array(BLOCK_BYTES);
      this.#blockUsedBytes = 0;
    }
    const start = this.#blockUsedBytes;
    this.#block.set(data, start);
    this.#blockUsedBytes += data.length;
    return this.#block.subarray(start, this.#blockUsedBytes);
  }

  /** Stops reading. Only the committed entries stay, since no record will confirm the later ones. */
  #breakOff(): void {
    this.#dropEntriesAfter(this.#commitIndex);
    this.#isBrokenOff = true;
  }

  #dropEntriesAfter(index: number): void {
    while (this.#lastIndex > index && this.#entries.length > 0) {
      const entry = this.#entries.pop()!;
      this.#bufferedBytes -= bytesOfEntry(entry);
    }
  }

  /** Returns the index up to which the buffered entries are applied and final. */
  #finalIndex({ appliedIndex, term }: Applied): number {
    const lastUpToTerm = this.#entries.findLast((entry) => entry.term <= term);
    const lastIndexOfTerm = lastUpToTerm?.term === term ? lastUpToTerm.index : 0;
    return Math.min(appliedIndex, Math.max(this.#commitIndex, lastIndexOfTerm));
  }

  /** Whether `read` can return without reading more of the WAL. */
  #hasEnough(applied: Applied, bytesMax: number): boolean {
    const finalIndex = this.#finalIndex(applied);
    const hasAllApplied =
      this.#nextIndex > applied.appliedIndex || finalIndex === applied.appliedIndex;
    const hasFullBatch = this.#bufferedBytes >= bytesMax && finalIndex >= this.#nextIndex;
    return hasAllApplied || hasFullBatch;
  }

  #takeFinalEntries(applied: Applied, bytesMax: number): Entry[] {
    const countMax = this.#finalIndex(applied) + 1 - this.#nextIndex;
    let count = 0;
    let bytes = 0;
    while (count < countMax && bytes < bytesMax) {
      bytes += bytesOfEntry(this.#entries[count]!);
      count++;
    }
    this.#nextIndex += count;
    this.#bufferedBytes -= bytes;
    return this.#entries.splice(0, count);
  }

  /** Opens the segment that has the next entry. Returns false if that segment is purged. */
  async #openSegmentOfNextEntry({ logEnds = [] }: Applied): Promise<boolean> {
    const segments = await listSegments(this.#disk, this.#walDir);
    if (segments.length === 0) {
      throw new BackupError("BACKUP_SOURCE_FAILED", `there is no log in ${this.#walDir}`);
    }
    const segment = segments.findLast(({ index }) => index <= this.#nextIndex);
    if (segment === undefined) return false;

    // An earlier end of the log that lies before the entry saves reading the whole segment.
    const nearestEnd = logEnds.findLast(
      ({ sequence, lastIndex }) => sequence === segment.sequence && lastIndex < this.#nextIndex,
    );
    return this.#switchToSegment(segment, nearestEnd?.offset ?? 0, undefined);
  }

  /**
   * Opens a segment in place of the open segment. Returns false if it was just purged.
   *
   * @param crc the WAL's running checksum at `offset`, if it is known
   */
  async #switchToSegment(
    segment: SegmentName,
    offset: number,
    crc: number | undefined,
  ): Promise<boolean> {
    let file: DiskFile;
    try {
      file = await this.#disk.open(joinPath(this.#walDir, segment.name), "read");
    } catch (error) {
      if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") return false;
      throw error;
    }

    const previous = this.#openSegment;
    const reader = new SegmentReader(this);
    reader.moveTo(offset, crc);
    this.#openSegment = { segment, file, reader };
    await previous?.file.close();
    return true;
  }

  /** Reads some more records, or moves on to the next segment. Returns false at the end of the WAL. */
  async #readMore(): Promise<boolean> {
    const { segment, file, reader } = this.#openSegment!;
    const readRecords = async (): Promise<boolean> => {
      const batch = await reader.read(file, READ_BYTES);
      return batch.bytes.length > 0;
    };
    if (await readRecords()) return true;

    const segments = await listSegments(this.#disk, this.#walDir);
    const laterSegment = segments.find(({ sequence }) => sequence > segment.sequence);
    if (laterSegment === undefined) return false;

    // The server may have added records since the last read. But a segment is complete before the
    // next segment gets its name, so one more read is enough.
    if (await readRecords()) return true;
    if (reader.offset === 0) {
      throw new BackupError(
        "BACKUP_SOURCE_FAILED",
        `${file.path} does not continue the segment before it: run \`walnut doctor\``,
      );
    }

    if (laterSegment.sequence > segment.sequence + 1) {
      // The segments in between are purged.
      this.#breakOff();
    } else {
      const isOpen = await this.#switchToSegment(laterSegment, 0, reader.crc);
      if (!isOpen) this.#breakOff();
    }
    return true;
  }
}

/**
 * Collects the entries after a snapshot while `readLog` (`reader.ts`) reads a write-ahead log.
 *
 * The log is append-only, so the entries that a new leader has overwritten are still in it. An
 * entry therefore replaces all collected entries from its index on. That holds even if its index is
 * below the snapshot, so that the entry itself is not collected.
 *
 * The reader reuses its buffers, so the data must be copied. A buffer for each entry would take
 * longer than the rest of the read, and a view of a large buffer would take all of that buffer
 * along when it is cloned for another thread. So neighbouring entries are copied together into one
 * small block.
 */
import { markAsUntransferable } from "node:worker_threads";
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import type { Entry, EntryType } from "../../../base/proto/raft.ts";
import type { WalSnapshot } from "../../../base/proto/wal.ts";
import { kibibytes } from "../../../base/units.ts";
import type { SnapshotPoint } from "../arguments.ts";
import { FiledEntry } from "../filed-entry.ts";
import type { OpenSegment } from "../segment-files.ts";
import type { RecordSink, SegmentOffset } from "./reader.ts";
import { SnapshotMatch } from "./snapshot-match.ts";

/** Entries share a block up to this size. A larger entry has a block of its own. */
const BLOCK_BYTES_MAX = kibibytes(64);

/**
 * Whether the data of the collected entries is copied into memory, or stays in the segments. In the
 * second case, an entry with data is a `FiledEntry`, which reads it when it is used
 * (`../filed-entry.ts`).
 */
export type DataLocation = "memory" | "segment";

/** An entry whose data is still `[dataStart, dataEnd)` of the reader's chunk. */
interface PendingEntry extends Omit<Entry, "data"> {
  readonly dataStart: number;
  readonly dataEnd: number;
}

export class ContentsSink implements RecordSink {
  /**
   * The entries after the snapshot. The list is complete only after `endChunk`, which the reader
   * calls before it reuses its buffer, the _chunk_.
   */
  readonly entries: Entry[] = [];
  /** Looks for the record of the snapshot. */
  readonly match: SnapshotMatch;
  readonly #dataLocation: DataLocation;
  /** The index of the first entry after the snapshot. */
  readonly #firstIndex: number;

  /** The entries of the next block, whose data is not copied yet. They follow `entries`. */
  #pending: PendingEntry[] = [];
  /** The reader's buffer, which holds the data of the pending entries. */
  #chunk = EMPTY_BYTES;

  constructor(snapshot: SnapshotPoint, dataLocation: DataLocation) {
    this.match = new SnapshotMatch(snapshot);
    this.#dataLocation = dataLocation;
    this.#firstIndex = snapshot.index + 1;
  }

  entry(
    type: EntryType,
    term: number,
    index: number,
    bytes: Uint8Array,
    dataStart: number,
    dataEnd: number,
    segment: OpenSegment,
    bytesOffset: number,
  ): string | undefined {
    const nextIndex = this.#firstIndex + this.entries.length + this.#pending.length;
    if (index > nextIndex) return `entries ${nextIndex} to ${index - 1} are missing`;
    if (index < nextIndex) this.dropAfter(index - 1);
    if (index < this.#firstIndex) return undefined;

    if (this.#dataLocation === "memory") {
      this.#addToBlock({ type, term, index, dataStart, dataEnd }, bytes);
    } else if (dataStart === dataEnd) {
      this.entries.push({ type, term, index, data: EMPTY_BYTES });
    } else {
      const data = bytes.subarray(dataStart, dataEnd);
      this.entries.push(
        new FiledEntry({ type, term, index, data }, segment, bytesOffset + dataStart),
      );
    }
    return undefined;
  }

  state(): void {
    // Only the last hard state counts, and the reader keeps that.
  }

  dropAfter(index: number): void {
    this.#copyBlock();
    const keptCount = Math.max(0, index + 1 - this.#firstIndex);
    if (keptCount < this.entries.length) this.entries.length = keptCount;
  }

  snapshot(snapshot: WalSnapshot, position: SegmentOffset): void {
    this.match.onRecord(snapshot, position);
  }

  endChunk(): void {
    this.#copyBlock();
  }

  #addToBlock(entry: PendingEntry, chunk: Uint8Array): void {
    const pending = this.#pending;
    const isBlockFull =
      pending.length > 0 && entry.dataEnd - pending[0]!.dataStart > BLOCK_BYTES_MAX;
    if (isBlockFull) this.#copyBlock();
    this.#pending.push(entry);
    this.#chunk = chunk;
  }

  /** Copies the data of the pending entries into one block, with the framing between them. */
  #copyBlock(): void {
    const pending = this.#pending;
    if (pending.length === 0) return;
    this.#pending = [];

    const blockStart = pending[0]!.dataStart;
    const { buffer: block } = new Uint8Array(
      this.#chunk.subarray(blockStart, pending.at(-1)!.dataEnd),
    );
    // Transferring one entry's buffer to a thread would silently empty its neighbours.
    if (pending.length > 1) markAsUntransferable(block);
    for (const { type, term, index, dataStart, dataEnd } of pending) {
      const data = new Uint8Array(block, dataStart - blockStart, dataEnd - dataStart);
      this.entries.push({ type, term, index, data });
    }
  }
}

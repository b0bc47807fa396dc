/**
 * Searches the bytes after a damaged WAL record for proof that the record had been synced. etcd has
 * no counterpart: it takes the first sign of a torn write for the end of the log.
 *
 * A crash can damage only what was not synced yet. A writer syncs after each save that has entries,
 * a new term or a new vote, and after each snapshot record. Only hard states that change nothing
 * but the commit index stay unsynced. So the unsynced end of a log has this form, in which `state`
 * is a hard state:
 *
 * ```text
 * commit-only state*  ( entry+ state?  |  state  |  snapshot )
 * ```
 *
 * A crash leaves any subset of its sectors. If the records after the damage do not fit this form,
 * then a sync was completed after the damaged record had been written. The damage is corruption,
 * and acknowledged entries are lost.
 *
 * The damage has broken the running checksum, and may have hidden where the next frame begins. So
 * the search tries every multiple of 8 bytes, and believes a _chain_: two or more frames in a row
 * of which each continues the checksum of the frame before it. That test does not depend on the
 * bytes that were lost.
 */
import { decodeHardState, type HardState } from "../../../base/proto/raft.ts";
import { chainCrc, FRAME_ALIGNMENT, FRAME_HEADER_BYTES, RecordType } from "../format/encoder.ts";
import { EntryFields } from "../format/entry-fields.ts";
import { FrameParser } from "../format/frames.ts";
import { maybeDecode } from "../format/log-rules.ts";
import type { SegmentTail } from "./segment-tail.ts";

/** The smallest frame has a length field, and a record without data with its padding. */
const FRAME_BYTES_MIN = 16;
/** The smallest frame of an entry. It limits the number of entries that the tail can hold. */
const ENTRY_FRAME_BYTES_MIN = 24;

/**
 * The data of the damaged frame itself begins at this offset at the latest: after the length field,
 * the type, the checksum, and the tag and size of the data.
 */
const DAMAGED_DATA_START_MAX = 8 + 2 + 6 + 1 + 8;

/**
 * The search checksums at most about this many bytes for each byte of the tail, plus a constant. So
 * a value that is crafted to look like frames cannot make it slow.
 */
const CHECKSUM_BUDGET_FACTOR = 64;
const CHECKSUM_BUDGET_BYTES_MIN = 65_536;

/** The state of the log before the damage. A field is undefined if no record has set it yet. */
export interface LogBeforeDamage {
  readonly lastIndex: number | undefined;
  readonly state: HardState | undefined;
}

export interface RecordsAfterDamage {
  /**
   * Why the damaged record must have been synced, as a clause for an error message. Undefined if
   * everything that was found can belong to one unsynced write.
   */
  readonly evidence: string | undefined;
  /** The index of the first entry that can be recognized after the damage, if there is one. */
  readonly firstIndex: number | undefined;
  /** The highest index of an entry that can be recognized in the tail, if there is one. */
  readonly highestIndex: number | undefined;
}

/** A well-formed frame, whose data is `[dataStart, dataEnd)` of the tail. */
interface Frame {
  readonly type: number;
  readonly dataStart: number;
  readonly dataEnd: number;
}

type DecodedRecord =
  | { readonly kind: "entry"; readonly index: number }
  | { readonly kind: "state"; readonly state: HardState }
  | { readonly kind: "snapshot" };

/** A record of a chain. */
type ChainedRecord = DecodedRecord & {
  readonly dataStart: number;
  /** Whether the record begins its chain. Records can be lost only before such a record. */
  readonly isFirstOfChain: boolean;
};

/**
 * Searches the tail of a segment, from the damaged frame on. Its `dirtyBytes` are its length
 * without the zeros at its end (`segment-tail.ts`).
 */
export function findRecordsAfterDamage(
  tail: SegmentTail,
  before: LogBeforeDamage,
): RecordsAfterDamage {
  const search = new ChainSearch(tail, before);
  search.run();
  const { records, lowestLoneIndex, highestLoneIndex } = search;

  // The damaged frame itself can begin a chain, but is no entry after the damage. A _lone_ entry is
  // in no chain, and `highestLoneIndex` is 0 if there is none.
  const entries = records.filter((record) => record.kind === "entry");
  const firstChained = entries.find(({ dataStart }) => dataStart > DAMAGED_DATA_START_MAX);
  const firstLoneIndex = highestLoneIndex > 0 ? lowestLoneIndex : undefined;
  const highest = entries.reduce((max, { index }) => Math.max(max, index), highestLoneIndex);
  return {
    evidence: findEvidenceOfSync(records, before),
    firstIndex: firstChained?.index ?? firstLoneIndex,
    highestIndex: highest > 0 ? highest : undefined,
  };
}

/**
 * Looks for a record that cannot belong to the same unsynced write as the records before it, and
 * describes that record. The top of this file has the form of such a write.
 */
function findEvidenceOfSync(
  records: readonly ChainedRecord[],
  { lastIndex, state: stateBefore }: LogBeforeDamage,
): string | undefined {
  let previous: ChainedRecord | undefined;
  let state = stateBefore;
  let hasSeenEntry = false;
  /** Describes a write that ends with a sync. Any record after it proves that the sync has ended. */
  let syncedWrite: string | undefined;

  for (const record of records) {
    if (syncedWrite !== undefined) return `${describeRecord(record)} follows ${syncedWrite}`;
    switch (record.kind) {
      case "entry": {
        // An entry directly after a hard state begins a save. If entries before it are lost, they
        // belong to an earlier save, which was synced.
        const beginsSave = !record.isFirstOfChain && previous?.kind === "state";
        const followsLoss =
          !hasSeenEntry && lastIndex !== undefined && record.index > lastIndex + 1;
        if (beginsSave && followsLoss) {
          return `${describeRecord(record)} was written later than the entries after ${lastIndex}`;
        }
        hasSeenEntry = true;
        break;
      }
      case "state": {
        const { term, vote } = record.state;
        const changesTermOrVote =
          state !== undefined && (state.term !== term || state.vote !== vote);
        if (hasSeenEntry || changesTermOrVote) syncedWrite = "a save that was synced";
        state = record.state;
        break;
      }
      case "snapshot":
        if (hasSeenEntry) return "a snapshot record follows entries, which were synced before it";
        syncedWrite = "a snapshot record, which was synced";
        break;
    }
    previous = record;
  }
  return undefined;
}

function describeRecord(record: DecodedRecord): string {
  if (record.kind === "entry") return `entry ${record.index}`;
  if (record.kind === "state") return `a state of commit ${record.state.commit}`;
  return "a snapshot record";
}

/** Finds the chains in a tail. The results are in the public fields after `run`. */
class ChainSearch {
  /** The records of all chains, in the order of the file. */
  readonly records: ChainedRecord[] = [];
  /**
   * The range of the indexes of the entries that are in no chain. Such a lone entry proves nothing,
   * but shows what may be lost. The highest index is 0 if there is no lone entry.
   */
  lowestLoneIndex = Number.POSITIVE_INFINITY;
  highestLoneIndex = 0;

  readonly #tail: SegmentTail;
  readonly #before: LogBeforeDamage;
  readonly #parser = new FrameParser();
  readonly #fields = new EntryFields();
  /** The number of bytes that may still be checksummed. */
  #budgetBytes: number;

  constructor(tail: SegmentTail, before: LogBeforeDamage) {
    this.#tail = tail;
    this.#before = before;
    this.#budgetBytes = tail.dirtyBytes * CHECKSUM_BUDGET_FACTOR + CHECKSUM_BUDGET_BYTES_MIN;
  }

  run(): void {
    // No frame begins in the zeros after `dirtyBytes`, although a frame may end there.
    const { bytes, dirtyBytes } = this.#tail;
    let at = 0;
    while (at < dirtyBytes && at + FRAME_BYTES_MIN <= bytes.length && this.#budgetBytes > 0) {
      // The tags of a record's type and checksum rule out most offsets cheaply.
      const recordStart = at + FRAME_HEADER_BYTES;
      const hasTags = bytes[recordStart] === 0x08 && bytes[recordStart + 2] === 0x10;
      at = hasTags ? this.#collectAt(at) : at + FRAME_ALIGNMENT;
    }
  }

  /** Collects the chain or the lone entry at an offset. Returns where the search continues. */
  #collectAt(start: number): number {
    const { frames, end } = this.#readChain(start);
    if (frames.length === 1) this.#collectLoneFrame(frames[0]!);
    if (frames.length < 2) return start + FRAME_ALIGNMENT;

    const chain: ChainedRecord[] = [];
    for (const frame of frames) {
      const record = this.#maybeDecode(frame);
      if (record === undefined || !this.#isPlausible(record)) return start + FRAME_ALIGNMENT;
      chain.push({ ...record, dataStart: frame.dataStart, isFirstOfChain: chain.length === 0 });
    }
    for (const record of chain) this.records.push(record);
    return end;
  }

  #collectLoneFrame(frame: Frame): void {
    if (frame.type !== RecordType.entry) return;
    const record = this.#maybeDecode(frame);
    if (record?.kind !== "entry" || !this.#isPlausible(record)) return;
    this.lowestLoneIndex = Math.min(this.lowestLoneIndex, record.index);
    this.highestLoneIndex = Math.max(this.highestLoneIndex, record.index);
  }

  /** Returns the frame at `start`, and the frames after it that continue its checksum. */
  #readChain(start: number): { frames: Frame[]; end: number } {
    const { bytes } = this.#tail;
    const parser = this.#parser;
    const frames: Frame[] = [];
    let at = start;
    let crc = 0;
    while (parser.parse(bytes, at, bytes.length, bytes.length - at) === "record") {
      const { type, dataStart, dataEnd } = parser;
      // The checksum before the first frame is unknown, so that frame cannot be checked.
      if (frames.length > 0) {
        this.#budgetBytes -= dataEnd - dataStart;
        // A CRC record only begins a segment, so it cannot continue a chain.
        if (type === RecordType.crc) break;
        if (chainCrc(crc, bytes, dataStart, dataEnd) !== parser.crc) break;
      }
      crc = parser.crc;
      frames.push({ type, dataStart, dataEnd });
      at += parser.frameBytes;
    }
    return { frames, end: at };
  }

  /**
   * Returns undefined for invalid data, and for a CRC or metadata record, which only begins a
   * segment.
   */
  #maybeDecode({ type, dataStart, dataEnd }: Frame): DecodedRecord | undefined {
    const { bytes } = this.#tail;
    switch (type) {
      case RecordType.entry: {
        const isValid = this.#fields.decode(bytes, dataStart, dataEnd) === undefined;
        return isValid ? { kind: "entry", index: this.#fields.index } : undefined;
      }
      case RecordType.state: {
        const state = maybeDecode(decodeHardState, bytes.subarray(dataStart, dataEnd));
        return state === undefined ? undefined : { kind: "state", state };
      }
      case RecordType.snapshot:
        return { kind: "snapshot" };
      default:
        return undefined;
    }
  }

  /**
   * Whether a record can continue this log. A client may have stored the bytes of another log as a
   * value, and those records must not count.
   */
  #isPlausible(record: DecodedRecord): boolean {
    const { state, lastIndex } = this.#before;
    if (record.kind === "snapshot") return true;
    if (record.kind === "state") return state === undefined || record.state.term >= state.term;

    // A new entry lies after the commit index, and no further beyond the end of the log than the
    // tail has space for entries.
    const isCommitted = state !== undefined && record.index <= state.commit;
    if (isCommitted) return false;
    const entryCountMax = this.#tail.dirtyBytes / ENTRY_FRAME_BYTES_MIN;
    return lastIndex === undefined || record.index <= lastIndex + 1 + entryCountMax;
  }
}

/**
 * Finds the recorded outcomes of the entries of a log. The caller shows the reader each entry with
 * `add`, and asks for outcomes with `read`. An outcome is given only if its whole block fits the
 * entries that were added. It also proves that its entry is committed.
 *
 * A block never begins before the segment of its entries does. So a caller that adds the entries
 * from the start of a segment on can learn all their outcomes.
 *
 * The reader sees the record as it was at `open` or at the last `refresh`. Call these before you
 * read the log: a member writes an entry before its outcome, so the log then has all entries of
 * each block.
 *
 * A file that is missing, unreadable or damaged is no error. Its entries are just not recorded.
 */
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";
import { WireError } from "../../base/binary/wire.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Entry } from "../../base/proto/raft.ts";
import { mebibytes } from "../../base/units.ts";
import { listRecordFiles, recordPathOf } from "./files.ts";
import {
  type Block,
  BLOCK_ENTRIES_MAX,
  checksumOfEntry,
  continueChecksum,
  decodeBlocks,
  decodeOutcomes,
} from "./format.ts";
import type { Outcome } from "./outcome.ts";

/** The writer keeps its files far smaller than this. The rest of a larger file is ignored. */
const READ_BYTES_MAX = mebibytes(16);

/** What the record says about the entries from some index on. */
export type Recorded =
  /** The outcomes of that entry and of the following entries of its block. */
  | { readonly kind: "outcomes"; readonly outcomes: readonly Outcome[] }
  /**
   * Add the entries up to `lastIndex`, and ask again. If the log lacks some of them, the entries
   * before `nextIndex` are not recorded.
   */
  | { readonly kind: "needs-entries"; readonly lastIndex: number; readonly nextIndex: number }
  /** The entries before `nextIndex` are not recorded, and never will be. */
  | { readonly kind: "unrecorded"; readonly nextIndex: number }
  /** The record ends before that entry. A running member adds it soon after it has applied it. */
  | { readonly kind: "end" };

interface RecordFile {
  readonly firstIndex: number;
  readonly blocks: readonly Block[];
}

export class OutcomeReader {
  readonly #disk: Disk;
  readonly #directory: string;
  /** The first index of each file, in ascending order. */
  #fileIndexes: readonly number[] = [];
  /** The file that a running member still changes, as it was at the last `refresh`. */
  #newestFile: RecordFile | undefined;
  /** The file that `read` has used last. */
  #currentFile: RecordFile | undefined;

  /** The checksums of the added entries, from the entry `#checksumsFrom` on. */
  readonly #checksums: number[] = [];
  #checksumsFrom = 0;

  private constructor(disk: Disk, directory: string) {
    this.#disk = disk;
    this.#directory = directory;
  }

  /** @param directory `Layout.outcomesDir`, which need not exist */
  static async open(disk: Disk, directory: string): Promise<OutcomeReader> {
    const reader = new OutcomeReader(disk, directory);
    await reader.refresh();
    return reader;
  }

  /** The index in the name of the oldest file. No earlier entry is recorded. */
  get firstIndex(): number | undefined {
    return this.#fileIndexes[0];
  }

  /** The index of the record's last entry, if the newest file has an intact block. */
  get lastIndex(): number | undefined {
    const block = this.#newestFile?.blocks.at(-1);
    return block === undefined ? undefined : endIndexOf(block) - 1;
  }

  /** Takes in what a running member has recorded since the last call. */
  async refresh(): Promise<void> {
    this.#fileIndexes = await unlessUnreadable(listRecordFiles(this.#disk, this.#directory), []);
    const firstIndex = this.#fileIndexes.at(-1);
    const known = this.#newestFile?.firstIndex === firstIndex ? this.#newestFile : undefined;
    this.#currentFile = undefined;
    this.#newestFile =
      firstIndex === undefined ? undefined : await this.#readFile(firstIndex, known?.blocks);
  }

  /**
   * Notes the next entry of the log, and keeps none of its bytes. As in the log, an entry replaces
   * the entries that were added at its index and after it. Entries may be missing before it.
   */
  add(entry: Pick<Entry, "index" | "term" | "data">): void {
    const position = entry.index - this.#checksumsFrom;
    if (position < 0 || position > this.#checksums.length) {
      this.#checksums.length = 0;
      this.#checksumsFrom = entry.index;
    } else if (position < this.#checksums.length) {
      this.#checksums.length = position;
    }
    this.#checksums.push(checksumOfEntry(entry));
  }

  /**
   * Returns what the record says about the entries from `index` on. The index must not fall from
   * call to call, because the reader forgets the entries that it no longer needs.
   */
  async read(index: number): Promise<Recorded> {
    this.#forgetBefore(index - BLOCK_ENTRIES_MAX);
    const fileIndex = this.#fileIndexes.findLast((firstIndex) => firstIndex <= index);
    const nextFileIndex = this.#fileIndexes.find((firstIndex) => firstIndex > index) ?? Infinity;
    const blocks = fileIndex === undefined ? [] : await this.#blocksOf(fileIndex);

    const block = blocks.find((candidate) => endIndexOf(candidate) > index);
    if (block === undefined || block.firstIndex > index) {
      const nextIndex = Math.min(block?.firstIndex ?? Infinity, nextFileIndex);
      return nextIndex === Infinity ? { kind: "end" } : { kind: "unrecorded", nextIndex };
    }

    const endIndex = endIndexOf(block);
    const nextIndex = Math.min(endIndex, nextFileIndex);
    if (this.#checksumsFrom + this.#checksums.length < endIndex) {
      return { kind: "needs-entries", lastIndex: endIndex - 1, nextIndex };
    }

    const outcomes = this.#fitsEntries(block) ? maybeOutcomesOf(block) : undefined;
    if (outcomes === undefined) return { kind: "unrecorded", nextIndex };
    return {
      kind: "outcomes",
      outcomes: outcomes.slice(index - block.firstIndex, nextIndex - block.firstIndex),
    };
  }

  #fitsEntries({ firstIndex, entryCount, entriesChecksum }: Block): boolean {
    const start = firstIndex - this.#checksumsFrom;
    if (start < 0) return false;
    const checksums = this.#checksums.slice(start, start + entryCount);
    return checksums.reduce(continueChecksum, 0) === entriesChecksum;
  }

  #forgetBefore(index: number): void {
    const count = Math.min(index - this.#checksumsFrom, this.#checksums.length);
    // Each removal moves the remaining items, so it waits until it is worth that.
    if (count < this.#checksums.length / 2) return;
    this.#checksums.splice(0, count);
    this.#checksumsFrom += count;
  }

  async #blocksOf(firstIndex: number): Promise<readonly Block[]> {
    if (this.#newestFile?.firstIndex === firstIndex) return this.#newestFile.blocks;
    if (this.#currentFile?.firstIndex !== firstIndex) {
      this.#currentFile = await this.#readFile(firstIndex);
    }
    return this.#currentFile.blocks;
  }

  /**
   * Reads a file. Of the blocks that an earlier read has found, only the last is read again, since
   * the member rewrites that block as it grows.
   */
  async #readFile(firstIndex: number, knownBlocks: readonly Block[] = []): Promise<RecordFile> {
    const path = recordPathOf(this.#directory, firstIndex);
    const lastKnown = knownBlocks.at(-1);
    const start = lastKnown?.start ?? 0;
    let bytes = await this.#readFrom(path, start);
    let blocks = decodeBlocks(bytes, start);

    // A read that overlaps a rewrite sees a torn block. The next rewrite is then far off.
    const isTorn = (blocks.at(-1)?.end ?? start) < start + bytes.length;
    if (isTorn) {
      bytes = await this.#readFrom(path, start);
      blocks = decodeBlocks(bytes, start);
    }

    // A member that restarts at the same index begins the file anew, and may place its blocks at
    // other offsets.
    const isReplaced = lastKnown !== undefined && blocks[0]?.firstIndex !== lastKnown.firstIndex;
    if (isReplaced) return this.#readFile(firstIndex);
    return { firstIndex, blocks: [...knownBlocks.slice(0, -1), ...blocks] };
  }

  #readFrom(path: string, start: number): Promise<Uint8Array> {
    return unlessUnreadable(readRest(this.#disk, path, start), EMPTY_BYTES);
  }
}

/**
 * Returns how each file of the record begins, in ascending order. Nothing here is checked against a
 * log, so it can only tell a search where to start.
 */
export async function readFileStarts(
  disk: Disk,
  directory: string,
): Promise<Pick<Block, "firstIndex" | "revisionBefore">[]> {
  const starts: Pick<Block, "firstIndex" | "revisionBefore">[] = [];
  for (const fileIndex of await unlessUnreadable(listRecordFiles(disk, directory), [])) {
    const reading = readRest(disk, recordPathOf(directory, fileIndex), 0);
    const [block] = decodeBlocks(await unlessUnreadable(reading, EMPTY_BYTES));
    if (block === undefined) continue;
    starts.push({ firstIndex: block.firstIndex, revisionBefore: block.revisionBefore });
  }
  return starts;
}

function endIndexOf({ firstIndex, entryCount }: Block): number {
  return firstIndex + entryCount;
}

function maybeOutcomesOf(block: Block): Outcome[] | undefined {
  try {
    return decodeOutcomes(block);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/** Reads a file from `start` to its end. */
async function readRest(disk: Disk, path: string, start: number): Promise<Uint8Array> {
  const file = await disk.open(path, "read");
  try {
    const end = Math.min(await file.size(), READ_BYTES_MAX);
    const bytes = new Uint8Array(Math.max(0, end - start));
    return bytes.subarray(0, await file.read(bytes, start));
  } finally {
    await file.close();
  }
}

async function unlessUnreadable<Result>(read: Promise<Result>, fallback: Result): Promise<Result> {
  try {
    return await read;
  } catch (error) {
    if (error instanceof DiskError) return fallback;
    throw error;
  }
}

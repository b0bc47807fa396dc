/**
 * Makes small durable appends cheap, by writing them with O_DIRECT onto blocks that were zeroed in
 * advance. The disk then receives a single write for each append. A write through the page cache
 * also wakes the kernel's own threads, and the first write to a block that is only reserved also
 * waits for the file system's journal (docs/decisions/storage.md#durable-writes).
 *
 * O_DIRECT can write only whole blocks. So a write begins with the bytes that its first block
 * already has, as a write from the page cache does, and ends with zeros where the file has zeros.
 * Invariant: the file has the same content as after a plain write.
 */
import * as fs from "node:fs";
import { kibibytes } from "../../../units.ts";
import { IS_NODE } from "../runtime.ts";

const BLOCK_BYTES = 4_096;
/** Larger appends gain nothing from O_DIRECT. */
const APPEND_BYTES_MAX = kibibytes(128);
/**
 * Only appends up to this size write zeros ahead. Zeroing doubles the written bytes, which pays
 * only for small appends.
 */
const ZEROED_APPEND_BYTES_MAX = kibibytes(8);
/** How many zeros are written at a time, after the end of an append. */
const ZEROS_AHEAD_BYTES = kibibytes(128);
const BUFFER_BYTES = 2 * BLOCK_BYTES + APPEND_BYTES_MAX + ZEROS_AHEAD_BYTES;

/**
 * The `statfs` types of ext4 and XFS, which keep the page cache of readers coherent with direct
 * writes. Other file systems promise less, or ignore the flag.
 */
const SAFE_FILE_SYSTEMS = [0xef53, 0x5846_5342];

/** A view of the append buffer, and the offset of a block in the file at which the view begins. */
export interface Blocks {
  readonly bytes: Uint8Array;
  readonly offset: number;
}

/** Prepares the blocks of consecutive appends. Does no I/O. */
export class AppendBlocks {
  /**
   * The buffer is resizable only because V8 then gives it its own pages, and so the alignment that
   * O_DIRECT needs.
   */
  readonly #buffer = new Uint8Array(
    new ArrayBuffer(BUFFER_BYTES, { maxByteLength: BUFFER_BYTES }),
    0,
    BUFFER_BYTES,
  );
  /**
   * The buffer holds the file's bytes `[#start, #end)`, followed by zeros. `#start` is the offset
   * of a block.
   */
  #start = 0;
  #end = 0;
  /** The offset up to which zeros have been written ahead. */
  #zeroedTo = 0;

  /**
   * Returns whether an append is small enough, and whether all that it may write lies before
   * `zerosEnd`.
   */
  static fits(length: number, offset: number, zerosEnd: number): boolean {
    return length <= APPEND_BYTES_MAX && offset + BUFFER_BYTES <= zerosEnd;
  }

  /** Returns whether the last append ended at `offset`. If not, call `restartAt` before `append`. */
  endsAt(offset: number): boolean {
    return offset === this.#end;
  }

  /**
   * Forgets the last append, and prepares for an append at `offset`.
   *
   * @returns the part of the buffer into which the caller must read the file's bytes from the start
   *   of the block up to `offset`
   */
  restartAt(offset: number): Blocks {
    this.#buffer.fill(0, 0, this.#end - this.#start);
    this.#start = offset - (offset % BLOCK_BYTES);
    this.#end = offset;
    return { bytes: this.#buffer.subarray(0, offset - this.#start), offset: this.#start };
  }

  /** Returns the whole blocks to write for an append. They are valid until the next call. */
  append(bytes: Uint8Array): Blocks {
    // 1. Move the last, partial block of the previous append to the front of the buffer.
    const previousBytes = this.#end - this.#start;
    const headBytes = previousBytes % BLOCK_BYTES;
    if (previousBytes > headBytes) {
      this.#buffer.copyWithin(0, previousBytes - headBytes, previousBytes);
    }

    // 2. Add the new bytes, and clear what remains of the previous append after them.
    this.#buffer.set(bytes, headBytes);
    const dataBytes = headBytes + bytes.length;
    if (previousBytes > dataBytes) this.#buffer.fill(0, dataBytes, previousBytes);
    this.#start = this.#end - headBytes;
    this.#end += bytes.length;

    // 3. Round up to whole blocks. A small append that passes the zeroed range also extends it.
    let length = Math.ceil(dataBytes / BLOCK_BYTES) * BLOCK_BYTES;
    if (this.#end > this.#zeroedTo && bytes.length <= ZEROED_APPEND_BYTES_MAX) {
      length += ZEROS_AHEAD_BYTES;
      this.#zeroedTo = this.#start + length;
    }
    return { bytes: this.#buffer.subarray(0, length), offset: this.#start };
  }
}

/**
 * Opens another descriptor of an open file, for direct and durable writes. Returns undefined where
 * that is not possible or not safe.
 */
export async function maybeOpenDirect(fd: number): Promise<number | undefined> {
  if (process.platform !== "linux" || !IS_NODE) return undefined;
  const path = `/proc/self/fd/${fd}`;
  const { O_WRONLY, O_DSYNC, O_DIRECT } = fs.constants;
  const fileSystemType = await new Promise<number>((resolve) =>
    fs.statfs(path, (error, stats) => resolve(error ? 0 : stats.type)),
  );
  if (!SAFE_FILE_SYSTEMS.includes(fileSystemType)) return undefined;
  return new Promise((resolve) =>
    fs.open(path, O_WRONLY | O_DSYNC | O_DIRECT, (error, direct) =>
      resolve(error ? undefined : direct),
    ),
  );
}

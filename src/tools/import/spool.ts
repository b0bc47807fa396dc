/**
 * A spool holds bytes that are appended first and read later, in bounded memory. `walnut import`
 * and `walnut undo` keep their planned writes in spools. A small spool stays in memory. A larger
 * spool moves to a temporary file that has no name.
 */
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { kibibytes, mebibytes } from "../../base/units.ts";
import { createTemporaryFile } from "../../readers/database/temporary-file.ts";

/** The appended bytes move to the file when they take more memory than this. */
const MEMORY_BYTES_MAX = mebibytes(1);
/** An estimate of the memory that each appended array takes besides its bytes. */
const ARRAY_OVERHEAD_BYTES = 100;
/** A sequential read fetches at least this much of the file. */
const READ_AHEAD_BYTES = kibibytes(64);

/** The directory in which temporary files are created. */
export interface TemporaryDirectory {
  readonly disk: Disk;
  readonly directory: string;
}

/** Call `append` for all bytes, then `seal`, then `read`, and finally `close`. */
export class Spool {
  readonly #temporary: TemporaryDirectory;
  /** The temporary file, once the bytes have outgrown the memory. */
  #file: DiskFile | undefined;
  #fileBytes = 0;
  /** The appended bytes that are not in the file yet. */
  #unwritten: Uint8Array[] = [];
  #size = 0;

  /**
   * The part of the spool that is in memory for reading. It is replaced and never overwritten, so
   * callers may keep what `read` returns.
   */
  #window: { readonly start: number; readonly bytes: Buffer } = {
    start: 0,
    bytes: Buffer.alloc(0),
  };
  /** The end of the last read. A read that starts here is sequential. */
  #readEnd = 0;

  constructor(temporary: TemporaryDirectory) {
    this.#temporary = temporary;
  }

  /** The number of bytes that have been appended, which is the offset of the next byte. */
  get size(): number {
    return this.#size;
  }

  /** Appends bytes without copying them, so the caller must not change them afterwards. */
  append(bytes: Uint8Array): void {
    this.#unwritten.push(bytes);
    this.#size += bytes.length;
  }

  /** Moves the appended bytes to the file if they take too much memory. Call it after each batch. */
  async spillIfNeeded(): Promise<void> {
    const memoryBytes =
      this.#size - this.#fileBytes + ARRAY_OVERHEAD_BYTES * this.#unwritten.length;
    if (memoryBytes > MEMORY_BYTES_MAX) await this.#spill();
  }

  /** Makes the spool readable. Call it between the last `append` and the first `read`. */
  async seal(): Promise<void> {
    if (this.#file === undefined) {
      this.#window = { start: 0, bytes: Buffer.concat(this.#unwritten.splice(0)) };
    } else {
      await this.#spill();
    }
  }

  /** Returns appended bytes. If they are not in memory, it reads the file synchronously. */
  read(offset: number, length: number): Buffer {
    const { start, bytes } = this.#window;
    const isInWindow = offset >= start && offset + length <= start + bytes.length;
    if (!isInWindow) this.#loadWindow(offset, length);

    this.#readEnd = offset + length;
    return this.#window.bytes.subarray(
      offset - this.#window.start,
      this.#readEnd - this.#window.start,
    );
  }

  async close(): Promise<void> {
    await this.#file?.close();
  }

  #loadWindow(offset: number, length: number): void {
    const isSequential = offset === this.#readEnd;
    const buffer = Buffer.allocUnsafe(isSequential ? Math.max(length, READ_AHEAD_BYTES) : length);
    const bytesRead = this.#file!.readNow(buffer, offset);
    this.#window = { start: offset, bytes: buffer.subarray(0, bytesRead) };
  }

  async #spill(): Promise<void> {
    this.#file ??= await createTemporaryFile(this.#temporary.disk, this.#temporary.directory);
    await this.#file.write([Buffer.concat(this.#unwritten.splice(0))], this.#fileBytes);
    this.#fileBytes = this.#size;
  }
}

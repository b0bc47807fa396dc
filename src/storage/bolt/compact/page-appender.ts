/**
 * Writes the pages of the database file that a defragmentation or a salvage (the rebuilding of a
 * damaged database) builds, one after another, from a few reused buffers. `append` is synchronous:
 * it begins a write in the background whenever a buffer is full. The caller limits the memory by
 * calling `waitForWrites` regularly.
 *
 * The error of a failed write or sync is thrown by the next `waitForWrites` or `finish`. No write
 * begins once a failure is known.
 */
import { mebibytes } from "../../../base/units.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { FIRST_DATA_PAGE, SEAL_BYTES, sealPage } from "../format/format.ts";
import { WRITE_BYTES_MAX } from "../commit/page-writer.ts";
import { checksumOf } from "../format/tree-sum.ts";

/**
 * While a server uses the same disk, the file is synced after this many bytes. One sync of several
 * hundred megabytes at the end would block the syncs of the server's WAL for as long as it takes.
 */
const BYTES_PER_SYNC = mebibytes(8);

export class PageAppender {
  readonly pageSize: number;
  readonly #file: DiskFile;
  readonly #syncsOften: boolean;
  #highWater = FIRST_DATA_PAGE;
  #sum = 0;

  /** Its first `#filledBytes` are the newest pages, whose write has not begun yet. */
  #buffer: Uint8Array = new Uint8Array(WRITE_BYTES_MAX);
  #filledBytes = 0;
  /** The buffers whose writes have completed. */
  readonly #spareBuffers: Uint8Array[] = [];

  // These promises never reject. The first error is kept in `#failure` instead.
  readonly #runningWrites: Promise<void>[] = [];
  #runningSync: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;
  #pendingBytes = 0;
  #unsyncedBytes = 0;

  /** @param syncsOften set it if a running server uses the same disk. See `BYTES_PER_SYNC` */
  constructor(file: DiskFile, pageSize: number, syncsOften: boolean) {
    this.#file = file;
    this.pageSize = pageSize;
    this.#syncsOften = syncsOften;
  }

  /** The id of the next page. */
  get highWater(): number {
    return this.#highWater;
  }

  /** The sum of the checksums of all pages so far. */
  get sum(): number {
    return this.#sum;
  }

  /** The bytes that were appended since the last `waitForWrites`. They may all still be in memory. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /**
   * Appends a page with its padding and its seal, and returns its id.
   *
   * @param size the size of the page's contents, including its header
   * @param encode must overwrite all of the first `size` bytes, because the buffer is reused
   */
  append(size: number, encode: (bytes: Uint8Array, id: number, pageCount: number) => void): number {
    const id = this.#highWater;
    const pageCount = Math.ceil((size + SEAL_BYTES) / this.pageSize);
    const length = pageCount * this.pageSize;
    if (this.#filledBytes + length > this.#buffer.length) {
      this.#beginWrite();
      this.#buffer = this.#takeBuffer(length);
    }
    const bytes = this.#buffer.subarray(this.#filledBytes, this.#filledBytes + length);
    encode(bytes, id, pageCount);
    bytes.fill(0, size);
    sealPage(bytes, id);

    this.#sum = (this.#sum + checksumOf(bytes, id)) | 0;
    this.#filledBytes += length;
    this.#pendingBytes += length;
    this.#highWater += pageCount;
    return id;
  }

  /**
   * Waits for the writes that have begun. If a sync is due, it also waits for the previous sync,
   * and then begins the next.
   *
   * @throws DiskError
   */
  async waitForWrites(): Promise<void> {
    await Promise.all(this.#runningWrites.splice(0));
    this.#unsyncedBytes += this.#pendingBytes;
    this.#pendingBytes = 0;
    const isSyncDue = this.#syncsOften && this.#unsyncedBytes >= BYTES_PER_SYNC;
    if (isSyncDue) await this.#runningSync;
    this.#throwFailure();
    if (!isSyncDue) return;
    this.#unsyncedBytes = 0;
    this.#runningSync = this.#file.datasync().catch((error: unknown) => this.#recordFailure(error));
  }

  /**
   * Writes the last pages. They are durable only after the caller's sync.
   *
   * @throws DiskError
   */
  async finish(): Promise<void> {
    this.#beginWrite();
    await this.idle();
    this.#throwFailure();
  }

  /** Resolves when no write or sync is running, so that the file may be closed. */
  async idle(): Promise<void> {
    await Promise.all(this.#runningWrites.splice(0));
    await this.#runningSync;
  }

  #takeBuffer(bytesMin: number): Uint8Array {
    if (bytesMin > WRITE_BYTES_MAX) return new Uint8Array(bytesMin);
    return this.#spareBuffers.pop() ?? new Uint8Array(WRITE_BYTES_MAX);
  }

  /** Begins to write the pages in `#buffer`, which must not be filled again afterwards. */
  #beginWrite(): void {
    const buffer = this.#buffer;
    const filledBytes = this.#filledBytes;
    this.#filledBytes = 0;
    if (filledBytes === 0 || this.#failure !== undefined) return;
    const reuse = (): void => {
      if (buffer.length === WRITE_BYTES_MAX) this.#spareBuffers.push(buffer);
    };
    const offset = this.#highWater * this.pageSize - filledBytes;
    const write = this.#file.write([buffer.subarray(0, filledBytes)], offset);
    this.#runningWrites.push(write.then(reuse, (error: unknown) => this.#recordFailure(error)));
  }

  #recordFailure(error: unknown): void {
    this.#failure ??= { error };
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }
}

/** A segment of a running member's log, or a file of its outcomes, as a read-only `DiskFile`. */
import { InvariantError } from "../../base/errors.ts";
import type { DiskFile } from "../../base/platform/disk.ts";
import { diskErrorOf } from "../../base/platform/disk-error.ts";

/** The bytes of one file. */
export interface FileContent {
  /** The bytes that the member has listed, and the zeros that stand for its preallocated space. */
  sizes(): { readonly dataBytes: number; readonly zeroBytes: number };
  /** Fills `into` with listed bytes. Returns false if the file has been purged. */
  read(into: Uint8Array, offset: number): Promise<boolean>;
}

export class MemberFile implements DiskFile {
  readonly path: string;
  readonly #content: FileContent;

  constructor(path: string, content: FileContent) {
    this.path = path;
    this.#content = content;
  }

  size(): Promise<number> {
    const { dataBytes, zeroBytes } = this.#content.sizes();
    return Promise.resolve(dataBytes + zeroBytes);
  }

  /** Unlike a local file, this one is gone after a purge although it is open: `DISK_NOT_FOUND`. */
  async read(into: Uint8Array, offset: number): Promise<number> {
    const { dataBytes, zeroBytes } = this.#content.sizes();
    const data = into.subarray(0, Math.max(0, dataBytes - offset));
    const wasRead = data.length === 0 || (await this.#content.read(data, offset));
    if (!wasRead) throw diskErrorOf("ENOENT", "read", this.path);

    const count = Math.min(into.length, Math.max(0, dataBytes + zeroBytes - offset));
    into.fill(0, data.length, count);
    return count;
  }

  readNow(): never {
    throw new InvariantError(`${this.path} is on another machine, and cannot be read at once`);
  }

  endOfData(from: number): number {
    return Math.max(from, this.#content.sizes().dataBytes);
  }

  tryLock(): boolean {
    return true;
  }

  unlock(): void {}

  close(): Promise<void> {
    return Promise.resolve();
  }

  readonly #rejectWrite = (): Promise<never> =>
    Promise.reject(diskErrorOf("EROFS", "write", this.path));
  readonly write = this.#rejectWrite;
  readonly writeDurably = this.#rejectWrite;
  readonly datasync = this.#rejectWrite;
  readonly sync = this.#rejectWrite;
  readonly truncate = this.#rejectWrite;
}

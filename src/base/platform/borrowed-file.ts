/** Shares an open file with code that expects to own it, and so would lock and close it. */
import type { DiskFile } from "./disk.ts";
import { diskErrorOf } from "./disk-error.ts";

/**
 * A read-only view of an open file. Writes and syncs fail with `DISK_READ_ONLY`. Locking, unlocking
 * and closing succeed without an effect, because they are left to the file's owner.
 */
export class BorrowedFile implements DiskFile {
  readonly path: string;
  readonly #file: DiskFile;

  constructor(file: DiskFile) {
    this.#file = file;
    this.path = file.path;
  }

  size(): Promise<number> {
    return this.#file.size();
  }

  read(into: Uint8Array, offset: number): Promise<number> {
    return this.#file.read(into, offset);
  }

  readNow(into: Uint8Array, offset: number): number {
    return this.#file.readNow(into, offset);
  }

  endOfData(from: number): number | undefined {
    return this.#file.endOfData?.(from);
  }

  tryLock(): boolean {
    return true;
  }

  unlock(): void {}

  close(): Promise<void> {
    return Promise.resolve();
  }

  write(): Promise<never> {
    return this.#reject();
  }

  writeDurably(): Promise<never> {
    return this.#reject();
  }

  datasync(): Promise<never> {
    return this.#reject();
  }

  sync(): Promise<never> {
    return this.#reject();
  }

  truncate(): Promise<never> {
    return this.#reject();
  }

  #reject(): Promise<never> {
    return Promise.reject(diskErrorOf("EROFS", "write", this.path));
  }
}

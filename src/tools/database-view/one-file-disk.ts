/** Passes an open file to code that expects a disk and a path. For files without a name, and to open a file only once. */
import { diskErrorOf, type Disk, type DiskFile } from "../../base/platform/disk.js";

/** A disk on which every path is `file`. Its locks are the owner's concern, and only the owner closes it. It cannot be written. */
export function oneFileDisk(file: DiskFile): Disk {
  const reject = (path: string): Promise<never> => Promise.reject(diskErrorOf("EROFS", "write", path));
  return {
    open: (path, mode) => (mode === "read" ? Promise.resolve(new BorrowedFile(file)) : reject(path)),
    stat: async () => ({ kind: "file", size: await file.size() }),
    list: () => Promise.resolve([]),
    makeFolder: reject,
    rename: reject,
    removeFile: reject,
    removeTree: reject,
    syncFolder: reject,
  };
}

class BorrowedFile implements DiskFile {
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

  writeDurablyNow(): never {
    throw diskErrorOf("EROFS", "write", this.path);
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

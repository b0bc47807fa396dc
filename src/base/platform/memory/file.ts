/** The files of a `MemoryDisk`, and their open handles with their locks. */
import type { DiskFile, LockKind } from "../disk.ts";
import { diskErrorOf } from "../disk-error.ts";
import { Content } from "./content.ts";

/** The state of a handle's `flock`. */
type FlockMode = "none" | "shared" | "exclusive";

/** A file apart from its name. An open handle keeps it when the file is renamed or removed. */
export class Inode {
  readonly content: Content;
  /** The open handles that hold a lock on this file. */
  readonly lockedBy = new Set<MemoryFile>();

  constructor(content = new Content()) {
    this.content = content;
  }

  /** Copies the contents but not the locks, which belong to open handles. */
  copy(): Inode {
    return new Inode(this.content.copy());
  }
}

/** An open handle of a file in memory. */
export class MemoryFile implements DiskFile {
  readonly path: string;
  readonly #inode: Inode;
  readonly #isWritable: boolean;
  #isOpen = true;
  /** Record locks (`fcntl`) and `flock`s are independent of each other, as on Linux. */
  #hasRecordLock = false;
  #flockMode: FlockMode = "none";

  constructor(path: string, inode: Inode, isWritable: boolean) {
    this.path = path;
    this.#inode = inode;
    this.#isWritable = isWritable;
  }

  async size(): Promise<number> {
    return this.#contentFor("fstat").size;
  }

  async read(into: Uint8Array, offset: number): Promise<number> {
    return this.#contentFor("read").read(into, offset);
  }

  readNow(into: Uint8Array, offset: number): number {
    return this.#contentFor("read").read(into, offset);
  }

  async write(chunks: readonly Uint8Array[], offset: number): Promise<void> {
    this.#write(chunks, offset);
  }

  async writeDurably(chunks: readonly Uint8Array[], offset: number): Promise<void> {
    this.#write(chunks, offset);
  }

  async datasync(): Promise<void> {
    this.#contentFor("fdatasync");
  }

  async sync(): Promise<void> {
    this.#contentFor("fsync");
  }

  async truncate(size: number): Promise<void> {
    this.#contentToWrite("ftruncate").resize(size);
  }

  /** Only increases the size, because space that is never written takes no memory. */
  async allocate(size: number): Promise<boolean> {
    const content = this.#contentToWrite("fallocate");
    if (size > content.size) content.resize(size);
    return true;
  }

  tryLock(kind: LockKind): boolean {
    const isLocked = kind === "segment" ? this.#tryRecordLock() : this.#tryFlock(kind);
    if (isLocked) this.#inode.lockedBy.add(this);
    return isLocked;
  }

  unlock(): void {
    this.#hasRecordLock = false;
    this.#flockMode = "none";
    this.#inode.lockedBy.delete(this);
  }

  async close(): Promise<void> {
    this.#isOpen = false;
    this.unlock();
  }

  #tryRecordLock(): boolean {
    // An exclusive record lock needs a file that is open for writing.
    this.#contentToWrite("lock");
    if (this.#otherLockHolders().some((file) => file.#hasRecordLock)) return false;
    this.#hasRecordLock = true;
    return true;
  }

  #tryFlock(kind: "database" | "database-shared"): boolean {
    this.#contentFor("lock");
    const wanted = kind === "database" ? "exclusive" : "shared";
    const conflicts = (held: FlockMode): boolean =>
      held === "exclusive" || (held === "shared" && wanted === "exclusive");
    if (this.#otherLockHolders().some((file) => conflicts(file.#flockMode))) return false;
    this.#flockMode = wanted;
    return true;
  }

  #otherLockHolders(): MemoryFile[] {
    return [...this.#inode.lockedBy].filter((file) => file !== this);
  }

  #write(chunks: readonly Uint8Array[], offset: number): void {
    const content = this.#contentToWrite("write");
    let at = offset;
    for (const chunk of chunks) {
      content.write(chunk, at);
      at += chunk.length;
    }
  }

  /** Returns the file's contents. Throws unless the handle is open for writing. */
  #contentToWrite(operation: string): Content {
    if (!this.#isWritable) throw diskErrorOf("EBADF", operation, this.path);
    return this.#contentFor(operation);
  }

  /** Returns the file's contents. Throws if the handle is closed. */
  #contentFor(operation: string): Content {
    if (!this.#isOpen) throw diskErrorOf("EBADF", operation, this.path);
    return this.#inode.content;
  }
}

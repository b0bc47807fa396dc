/**
 * A disk that runs the backup's calls one at a time, so that they cannot fill libuv's thread pool.
 * The pool belongs to the process, may have only four threads, and the member needs it for each
 * sync of its WAL.
 *
 * At most two calls are in the pool: one for the member's WAL, and one for all other paths. So a
 * scratch disk that hangs takes only one thread, and does not hold up the uploads of the log
 * either.
 */
import type {
  Disk,
  DiskEntry,
  DiskFile,
  DiskSpace,
  LockKind,
  OpenMode,
} from "../../../base/platform/disk.ts";

/** Runs calls one after the other. */
class Queue {
  /** Resolves when the call that was queued last has ended. */
  #lastCall: Promise<unknown> = Promise.resolve();

  run<Result>(call: () => Promise<Result>): Promise<Result> {
    const result = this.#lastCall.then(call);
    // The caller gets the error of its call, and the next call runs all the same.
    this.#lastCall = result.catch(() => undefined);
    return result;
  }
}

export class QueuedDisk implements Disk {
  readonly #disk: Disk & Required<Pick<Disk, "space">>;
  readonly #walDir: string;
  readonly #walQueue = new Queue();
  readonly #otherQueue = new Queue();

  constructor(disk: Disk & Required<Pick<Disk, "space">>, walDir: string) {
    this.#disk = disk;
    this.#walDir = walDir;
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const queue = this.#queueOf(path);
    const file = await queue.run(() => this.#disk.open(path, mode));
    return new QueuedFile(file, queue);
  }

  list(path: string): Promise<DiskEntry[]> {
    return this.#queueOf(path).run(() => this.#disk.list(path));
  }

  stat(path: string): ReturnType<Disk["stat"]> {
    return this.#queueOf(path).run(() => this.#disk.stat(path));
  }

  space(path: string): Promise<DiskSpace> {
    return this.#otherQueue.run(() => this.#disk.space(path));
  }

  makeFolder(path: string): Promise<boolean> {
    return this.#otherQueue.run(() => this.#disk.makeFolder(path));
  }

  rename(from: string, to: string): Promise<void> {
    return this.#otherQueue.run(() => this.#disk.rename(from, to));
  }

  removeFile(path: string): Promise<void> {
    return this.#otherQueue.run(() => this.#disk.removeFile(path));
  }

  removeTree(path: string): Promise<void> {
    return this.#otherQueue.run(() => this.#disk.removeTree(path));
  }

  syncFolder(path: string): Promise<void> {
    return this.#otherQueue.run(() => this.#disk.syncFolder(path));
  }

  #queueOf(path: string): Queue {
    const isInWalDir = `${path}/`.startsWith(`${this.#walDir}/`);
    return isInWalDir ? this.#walQueue : this.#otherQueue;
  }
}

/** A file whose asynchronous calls go through the queue. Synchronous calls do not use the pool. */
class QueuedFile implements DiskFile {
  readonly path: string;
  readonly #file: DiskFile;
  readonly #queue: Queue;

  constructor(file: DiskFile, queue: Queue) {
    this.path = file.path;
    this.#file = file;
    this.#queue = queue;
  }

  size(): Promise<number> {
    return this.#queue.run(() => this.#file.size());
  }

  read(into: Uint8Array, offset: number): Promise<number> {
    return this.#queue.run(() => this.#file.read(into, offset));
  }

  readNow(into: Uint8Array, offset: number): number {
    return this.#file.readNow(into, offset);
  }

  write(chunks: readonly Uint8Array[], offset: number): Promise<void> {
    return this.#queue.run(() => this.#file.write(chunks, offset));
  }

  writeDurably(chunks: readonly Uint8Array[], offset: number): Promise<void> {
    return this.#queue.run(() => this.#file.writeDurably(chunks, offset));
  }

  datasync(): Promise<void> {
    return this.#queue.run(() => this.#file.datasync());
  }

  sync(): Promise<void> {
    return this.#queue.run(() => this.#file.sync());
  }

  truncate(size: number): Promise<void> {
    return this.#queue.run(() => this.#file.truncate(size));
  }

  allocate(size: number): Promise<boolean> {
    return this.#queue.run(async () => (await this.#file.allocate?.(size)) ?? false);
  }

  endOfData(from: number): number | undefined {
    return this.#file.endOfData?.(from);
  }

  tryLock(kind: LockKind): boolean {
    return this.#file.tryLock(kind);
  }

  unlock(): void {
    this.#file.unlock();
  }

  close(): Promise<void> {
    return this.#queue.run(() => this.#file.close());
  }
}

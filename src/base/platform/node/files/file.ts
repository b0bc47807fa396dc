/**
 * An open file of the real disk. Reads, writes and syncs run in libuv's thread pool. Only
 * `readNow`, `readCached`, `endOfData` and locking run on the calling thread.
 *
 * The WAL's hot path is `writeDurably`. It takes one of three ways, which have the same effect
 * (docs/decisions/storage.md#durable-writes):
 *
 * 1. A write and an fdatasync on the main descriptor. This always works, but takes two tasks in the
 *    thread pool.
 * 2. A single write on a second descriptor of the same file, opened with O_DSYNC.
 * 3. For a small append, a single write on a third descriptor, which also has O_DIRECT. See
 *    `direct-appends.ts`.
 *
 * A write with O_DSYNC makes only its own bytes durable. So the second and third ways are taken
 * only while no earlier change of the file still needs a sync.
 */
import * as fs from "node:fs";
import { constants } from "node:fs";
import { concatBytes } from "../../../binary/bytes.ts";
import { invariant } from "../../../errors.ts";
import type { DiskFile, LockKind } from "../../disk.ts";
import { diskErrorOf, type DiskError } from "../../disk-error.ts";
import { allocateDescriptor } from "./allocate.ts";
import { omitAccessTimes, readCached } from "./cached-reads.ts";
import { AppendBlocks, maybeOpenDirect } from "./direct-appends.ts";
import { callFs, type FsCall, systemCodeOf, toDiskError } from "./fs-calls.ts";
import { endOfData } from "./holes.ts";
import { lockDescriptor, unlockDescriptor } from "./locks.ts";

const CLOSED_ERROR = Object.assign(new Error("the file is closed"), { code: "EBADF" });

/** Chunks up to this total size are copied into one buffer: that is cheaper than a vectored call. */
const COALESCE_BYTES_MAX = 64 * 1024;
/** The system's limit for the parts of one vectored call (Linux and macOS: IOV_MAX). */
const VECTOR_PARTS_MAX = 1024;

/**
 * An additional descriptor of a file. It is opened at its first use, which may turn out to be
 * impossible.
 */
type ExtraDescriptor = number | "unopened" | "unavailable";

export class NodeFile implements DiskFile {
  readonly path: string;
  readonly #fd: number;

  #isOpen = true;
  /**
   * The number of operations in the thread pool. The descriptors are closed only when it is 0.
   * Otherwise a queued operation could hit another file that has received the same descriptor
   * number.
   */
  #pendingCalls = 0;
  /** Lets `close` proceed when the last pending call has ended. */
  #onIdle: (() => void) | undefined;
  #closing: Promise<void> | undefined;

  /** The descriptor with O_DSYNC. */
  #dsyncFd: ExtraDescriptor = "unopened";
  /** The descriptor with O_DSYNC and O_DIRECT. */
  #directFd: ExtraDescriptor = "unopened";
  /** The buffer for writes to `#directFd`. It is undefined unless that descriptor is usable. */
  #appendBlocks: AppendBlocks | undefined;

  /**
   * Whether the file's bytes or size may need a sync. It starts as true, because another process
   * may have written to the file before it was opened here.
   */
  #needsSync = true;
  /** The number of writes, truncations and allocations on the main descriptor that are in progress. */
  #pendingChanges = 0;
  /** Incremented when such a change begins, and again when it ends. */
  #changeCounter = 0;

  /** Whether `readCached` works on this file. */
  #cachedReads: "untried" | "supported" | "unsupported" = "untried";

  constructor(path: string, fd: number, writable: boolean) {
    this.path = path;
    this.#fd = fd;
    // The additional descriptors are writable, so a read-only file must not get them.
    if (!writable) {
      this.#dsyncFd = "unavailable";
      this.#directFd = "unavailable";
    }
  }

  async size(): Promise<number> {
    const stats = await this.#call<fs.Stats>("fstat", (done) => fs.fstat(this.#fd, done));
    return stats.size;
  }

  async read(into: Uint8Array, offset: number): Promise<number> {
    this.#mustBeOpen("read");
    let total = 0;
    while (total < into.length) {
      const start = total;
      const count = await this.#call<number>("read", (done) =>
        fs.read(this.#fd, into, start, into.length - start, offset + start, done),
      );
      if (count === 0) break;
      total += count;
    }
    return total;
  }

  readNow(into: Uint8Array, offset: number): number {
    this.#mustBeOpen("read");
    let total = 0;
    while (total < into.length) {
      let count: number;
      try {
        count = fs.readSync(this.#fd, into, total, into.length - total, offset + total);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "EINTR") continue;
        throw toDiskError(error, "read", this.path);
      }
      if (count === 0) break;
      total += count;
    }
    return total;
  }

  readCached(into: Uint8Array, offset: number): number | undefined {
    this.#mustBeOpen("read");
    if (this.#cachedReads === "unsupported") return undefined;
    if (this.#cachedReads === "untried") omitAccessTimes(this.#fd);
    try {
      const count = readCached(this.#fd, into, offset);
      this.#cachedReads = count === undefined ? "unsupported" : "supported";
      return count;
    } catch (error) {
      throw toDiskError(error, "read", this.path);
    }
  }

  async write(chunks: readonly Uint8Array[], offset: number): Promise<void> {
    await this.#runChange(() => this.#writeAll(this.#fd, chunks, offset));
  }

  writeDurably(chunks: readonly Uint8Array[], offset: number, zerosEnd = 0): Promise<void> {
    const isSmallAppend =
      chunks.length === 1 && AppendBlocks.fits(chunks[0]!.length, offset, zerosEnd);
    return isSmallAppend
      ? this.#appendDirectly(chunks[0]!, offset)
      : this.#writeThroughCache(chunks, offset);
  }

  async datasync(): Promise<void> {
    await this.#runSync(() =>
      this.#call<void>("fdatasync", (done) => fs.fdatasync(this.#fd, done)),
    );
  }

  async sync(): Promise<void> {
    await this.#runSync(() => this.#call<void>("fsync", (done) => fs.fsync(this.#fd, done)));
  }

  async truncate(size: number): Promise<void> {
    await this.#runChange(() =>
      this.#call<void>("ftruncate", (done) => fs.ftruncate(this.#fd, size, done)),
    );
  }

  async allocate(size: number): Promise<boolean> {
    this.#mustBeOpen("fallocate");
    this.#pendingCalls++;
    try {
      return await this.#runChange(() => allocateDescriptor(this.#fd, this.path, size));
    } finally {
      this.#callEnded();
    }
  }

  endOfData(from: number): number | undefined {
    this.#mustBeOpen("lseek");
    return endOfData(this.#fd, from);
  }

  tryLock(kind: LockKind): boolean {
    this.#mustBeOpen("lock");
    return lockDescriptor(this.#fd, this.path, kind);
  }

  unlock(): void {
    if (this.#isOpen) unlockDescriptor(this.#fd, this.path);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  // ---- durable writes ----

  /**
   * Writes durably through the page cache: with O_DSYNC if possible, or else with a write and a
   * sync.
   */
  async #writeThroughCache(chunks: readonly Uint8Array[], offset: number): Promise<void> {
    this.#forgetLastAppend();
    const dsyncFd = this.#needsSync ? "unavailable" : this.#openDsync();
    if (dsyncFd !== "unavailable") {
      await this.#writeAll(dsyncFd, chunks, offset);
      return;
    }
    await this.write(chunks, offset);
    await this.datasync();
  }

  /** Appends durably with O_DIRECT, or through the page cache where that is not possible. */
  async #appendDirectly(bytes: Uint8Array, offset: number): Promise<void> {
    if (this.#directFd === "unopened") await this.#openDirect();
    const blocks = this.#appendBlocks;
    if (blocks === undefined || this.#needsSync) return this.#writeThroughCache([bytes], offset);

    try {
      // Only whole blocks can be written, so the buffer needs the first block's bytes before
      // `offset`.
      if (!blocks.endsAt(offset)) {
        const head = blocks.restartAt(offset);
        const count = await this.read(head.bytes, head.offset);
        if (count < head.bytes.length) {
          throw diskErrorOf("EIO", "read (the file is shorter than before)", this.path);
        }
      }
      const wholeBlocks = blocks.append(bytes);
      await this.#writeAll(this.#directFd as number, [wholeBlocks.bytes], wholeBlocks.offset);
    } catch (error) {
      this.#appendBlocks = undefined;
      // EINVAL means that the kernel has rejected the alignment before it wrote anything. No other
      // failure may be retried.
      if (systemCodeOf(error as DiskError) !== "EINVAL") throw error;
      await this.#writeThroughCache([bytes], offset);
    }
  }

  /**
   * Called before any other kind of write, which may change the block that the append buffer has
   * kept.
   */
  #forgetLastAppend(): void {
    this.#appendBlocks?.restartAt(0);
  }

  /**
   * Returns the descriptor with O_DSYNC, which the first call opens. It is opened through the main
   * descriptor, because the file may have been renamed. That fails outside Linux, without /proc,
   * and when no descriptor is free.
   */
  #openDsync(): number | "unavailable" {
    this.#mustBeOpen("write");
    if (this.#dsyncFd !== "unopened") return this.#dsyncFd;

    this.#dsyncFd = "unavailable";
    if (process.platform !== "linux") return this.#dsyncFd;
    try {
      this.#dsyncFd = fs.openSync(
        `/proc/self/fd/${this.#fd}`,
        constants.O_WRONLY | constants.O_DSYNC,
      );
    } catch {
      // This is no error, because a write and a sync have the same effect.
    }
    return this.#dsyncFd;
  }

  async #openDirect(): Promise<void> {
    this.#mustBeOpen("open");
    this.#pendingCalls++;
    this.#directFd = (await maybeOpenDirect(this.#fd)) ?? "unavailable";
    this.#callEnded();
    if (this.#directFd !== "unavailable") this.#appendBlocks = new AppendBlocks();
  }

  // ---- tracking what needs a sync ----

  /** Runs an operation that changes the file without syncing it. */
  async #runChange<Result>(run: () => Promise<Result>): Promise<Result> {
    this.#forgetLastAppend();
    this.#needsSync = true;
    this.#changeCounter++;
    this.#pendingChanges++;
    try {
      return await run();
    } finally {
      this.#changeCounter++;
      this.#pendingChanges--;
    }
  }

  /** Runs a sync. The file is clean afterwards only if no change has overlapped with the sync. */
  async #runSync(run: () => Promise<void>): Promise<void> {
    const counterAtStart = this.#changeCounter;
    const wasIdleAtStart = this.#pendingChanges === 0;
    await run();
    if (wasIdleAtStart && counterAtStart === this.#changeCounter) this.#needsSync = false;
  }

  // ---- system calls ----

  async #close(): Promise<void> {
    this.#isOpen = false;
    if (this.#pendingCalls > 0) {
      const idle = Promise.withResolvers<void>();
      this.#onIdle = idle.resolve;
      await idle.promise;
    }

    try {
      const extraFds = [this.#dsyncFd, this.#directFd].filter((fd) => typeof fd === "number");
      await Promise.all(
        extraFds.map((fd) => callFs<void>("close", this.path, (done) => fs.close(fd, done))),
      );
    } finally {
      await callFs<void>("close", this.path, (done) => fs.close(this.#fd, done));
    }
  }

  /** Writes all chunks, with as many system calls as necessary. */
  async #writeAll(fd: number, chunks: readonly Uint8Array[], offset: number): Promise<void> {
    let rest = prepareChunks(chunks);
    let at = offset;
    while (rest.length > 0) {
      const parts = rest.length > VECTOR_PARTS_MAX ? rest.slice(0, VECTOR_PARTS_MAX) : rest;
      const written = await this.#call<number>("write", (done) => {
        if (parts.length === 1) fs.write(fd, parts[0]!, 0, parts[0]!.length, at, done);
        else fs.writev(fd, parts, at, done);
      });
      if (written === 0) throw diskErrorOf("EIO", "write (0 bytes written)", this.path);
      at += written;
      rest = dropFront(rest, written);
    }
  }

  /** Like `callFs`, but fails if the file is closed, and counts the call as pending while it runs. */
  #call<Value>(operation: string, start: FsCall<Value>): Promise<Value> {
    return callFs(operation, this.path, (done) => {
      if (!this.#isOpen) return done(CLOSED_ERROR);
      start((error, value) => {
        this.#callEnded();
        done(error, value);
      });
      // Count the call only now, because `start` may throw instead of calling back.
      this.#pendingCalls++;
    });
  }

  #callEnded(): void {
    this.#pendingCalls--;
    if (this.#pendingCalls === 0) this.#onIdle?.();
  }

  #mustBeOpen(operation: string): void {
    if (!this.#isOpen) throw diskErrorOf("EBADF", operation, this.path);
  }
}

/** A file of an `UnsyncedDisk`, whose syncs do nothing. */
export class UnsyncedFile extends NodeFile {
  override writeDurably(chunks: readonly Uint8Array[], offset: number): Promise<void> {
    return this.write(chunks, offset);
  }

  override datasync(): Promise<void> {
    return Promise.resolve();
  }

  override sync(): Promise<void> {
    return Promise.resolve();
  }
}

/** Prepares chunks for the system calls: removes empty ones and combines small ones. */
function prepareChunks(chunks: readonly Uint8Array[]): Uint8Array[] {
  const parts = chunks.filter((chunk) => chunk.length > 0);
  if (parts.length < 2) return parts;
  let size = 0;
  for (const part of parts) size += part.length;
  return size <= COALESCE_BYTES_MAX ? [concatBytes(parts)] : parts;
}

/** Returns the parts without their first `count` bytes. */
function dropFront(parts: readonly Uint8Array[], count: number): Uint8Array[] {
  let left = count;
  let skipped = 0;
  while (skipped < parts.length && left >= parts[skipped]!.length) {
    left -= parts[skipped]!.length;
    skipped++;
  }

  const rest = parts.slice(skipped);
  if (left > 0) {
    invariant(
      rest.length > 0,
      () => `the system reported ${left} bytes more than were passed to it`,
    );
    rest[0] = rest[0]!.subarray(left);
  }
  return rest;
}

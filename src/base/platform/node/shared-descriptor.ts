/**
 * Reads and writes an inherited pipe or socket without waiting, and without changing its mode.
 *
 * The mode is shared with every process that has inherited the same descriptor. If one of them
 * makes it non-blocking, the others fail as soon as the pipe is full. But a blocking write to a
 * full pipe would stop this process, with its heartbeats and the renewal of its leases.
 */
import { constants, fstatSync, openSync, readSync, writeSync } from "node:fs";
import { cLibrary, type NativeFunction, optionalLinuxFunction } from "./libc.ts";

/** Linux's `POLLIN` and `POLLOUT`. */
const POLL_EVENTS = { read: 0x1, write: 0x4 };
const RWF_NOWAIT = 0x8;
/** As an offset of `pwritev2`, this means the descriptor's current position. */
const CURRENT_OFFSET = -1;
/** A pipe that is reported as writable has free space for at least this many bytes. */
const PIPE_BUF = process.platform === "linux" ? 4096 : 512;

/**
 * A write that may be partial. It returns the number of bytes written, which is 0 if the output is
 * full, and throws the system's error.
 */
export type Write = (bytes: Uint8Array) => number;

const maybePwritev2 = optionalLinuxFunction(
  "long pwritev2(int fd, const void *vectors, int count, long offset, int flags)",
);

/**
 * Wraps a descriptor if it is a pipe or a socket. Returns undefined for a file or a terminal, on
 * Windows, and without koffi's native part.
 */
export function maybeSharedDescriptor(fd: number): SharedDescriptor | undefined {
  if (process.platform === "win32") return undefined;
  try {
    const stats = fstatSync(fd);
    return stats.isFIFO() || stats.isSocket() ? new SharedDescriptor(fd) : undefined;
  } catch {
    // The caller's ordinary read or write works, too, or reports the error.
    return undefined;
  }
}

/**
 * A pipe or a socket that other processes may use, too. It writes in the first of three ways that
 * works:
 *
 * 1. `pwritev2` with a flag that makes the single write non-blocking;
 * 2. a second descriptor of the same pipe, which has a non-blocking mode of its own;
 * 3. a `poll`, followed by a write that is small enough to fit.
 */
export class SharedDescriptor {
  readonly #fd: number;
  readonly #poll: NativeFunction;
  readonly #pwritev2 = maybePwritev2();
  /** The current way to write. It changes once, if the first way fails. */
  #write: Write = (bytes) => this.#writeWithFlag(bytes);

  constructor(fd: number) {
    this.#fd = fd;
    this.#poll = cLibrary().declare("int poll(void *fds, unsigned long count, int timeoutMs)");
  }

  /**
   * Returns whether a read or a write would return without waiting, with progress or an error.
   * Blocks for up to `waitMs` until it would.
   */
  isReady(call: "read" | "write", waitMs = 0): boolean {
    // This is C's `struct pollfd { int fd; short events; short revents; }`.
    const request = new Int32Array([this.#fd, 0]);
    new Int16Array(request.buffer)[2] = POLL_EVENTS[call];
    return this.#poll(request, 1, waitMs) > 0;
  }

  /**
   * Returns the number of bytes read, which is 0 at the end of the input. Returns undefined if no
   * byte has arrived.
   */
  maybeRead(into: Uint8Array): number | undefined {
    return this.isReady("read") ? unlessBusy(() => readSync(this.#fd, into)) : undefined;
  }

  /** Writes as many bytes as fit, as the type `Write` describes. */
  write(bytes: Uint8Array): number {
    return this.#write(bytes);
  }

  /**
   * Writes with `RWF_NOWAIT`, or switches to another way for good. Linux does not support that flag
   * for named pipes, and for other pipes only since 6.4.
   */
  #writeWithFlag(bytes: Uint8Array): number {
    if (this.#pwritev2 !== undefined) {
      const { koffi, errorName } = cLibrary();
      const vector = BigUint64Array.of(koffi.address(bytes), BigInt(bytes.length));
      const written = this.#pwritev2(this.#fd, vector, 1, CURRENT_OFFSET, RWF_NOWAIT);
      if (written >= 0) return written;
      if (errorName() === "EAGAIN") return 0;
    }

    // If the error had another cause than the flag, the next way reports it.
    const ownFd = maybeReopen(this.#fd);
    if (ownFd === undefined) this.#write = (next) => this.#writeIfReady(next);
    else this.#write = (next) => writeUnlessFull(ownFd, next);
    return this.#write(bytes);
  }

  /**
   * This is the last resort, because it blocks if another process fills the pipe between the poll
   * and the write.
   */
  #writeIfReady(bytes: Uint8Array): number {
    return this.isReady("write") ? writeUnlessFull(this.#fd, bytes.subarray(0, PIPE_BUF)) : 0;
  }
}

/**
 * Makes an ordinary write, with the results of a `Write`. It blocks unless the descriptor is
 * non-blocking.
 */
export function writeUnlessFull(fd: number, bytes: Uint8Array): number {
  return unlessBusy(() => writeSync(fd, bytes)) ?? 0;
}

/** Runs a read or a write, and returns undefined if it would have had to wait. */
function unlessBusy(call: () => number): number | undefined {
  try {
    return call();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EAGAIN") return undefined;
    throw error;
  }
}

/**
 * Opens the same pipe again, which gives a descriptor with a mode of its own. Only Linux can do
 * that: other systems would return a duplicate that shares the mode.
 */
function maybeReopen(fd: number): number | undefined {
  if (process.platform !== "linux") return undefined;
  try {
    return openSync(`/proc/self/fd/${fd}`, constants.O_WRONLY | constants.O_NONBLOCK);
  } catch {
    // The descriptor is a socket or another user's pipe, or there is no /proc.
    return undefined;
  }
}

/**
 * Spreads the TLS handshakes of a port over event loop iterations, so that heartbeats and calls can
 * run between them.
 *
 * A handshake has two expensive steps: processing the client's hello, and processing its last
 * message. Node runs each step as soon as it has read the message, so a burst of new clients would
 * block the event loop. Therefore, after a few steps in one iteration, the sockets of all
 * handshakes stop reading. They resume in order in later iterations.
 *
 * The pacer limits steps, not concurrent handshakes. So a handshake that waits for its client keeps
 * no other handshake out.
 *
 * Invariants:
 *
 * - No handshake is delayed until the current iteration has had `STEPS_PER_ITERATION` steps.
 * - A socket keeps its position in the queue until it has been able to read for a whole iteration.
 * - A socket that has been removed reads as if it had never been paced.
 */
import { readSync } from "node:fs";
import type { Socket } from "node:net";
import { setImmediate } from "../../../base/platform/node/real-time.ts";
import { IS_NODE } from "../../../base/platform/node/runtime.ts";

/**
 * A step takes about a millisecond, and several with P-384 or RSA. Node accepts one connection in
 * each iteration, and each connection brings two steps.
 */
export const STEPS_PER_ITERATION = 4;

/**
 * How many queued sockets resume reading in one iteration. That is far more than
 * `STEPS_PER_ITERATION`, so that clients which have sent nothing leave the queue quickly.
 */
const RESUMED_PER_ITERATION = 64;

/**
 * If this many connections arrive without an idle iteration between them, they have been waiting in
 * the kernel's accept queue.
 */
export const CROWD_MIN = 16;

/**
 * A socket with Node's private handle. A handshake reads directly from that handle, so the socket's
 * `pause` has no effect on it. In a runtime without the handle, nothing is paced.
 */
interface SocketWithHandle {
  readonly _handle?: {
    readonly fd?: number;
    /** Whether Node wants to read. `readStart` and `readStop` do not change it. */
    readonly reading?: boolean;
    readStart?(): number;
    readStop?(): number;
  } | null;
}

export class HandshakePacer {
  /** The sockets that are in a handshake, and read freely. */
  readonly #readingSockets = new Set<Socket>();
  /** The sockets that were stopped, in the order in which they resume. */
  readonly #queue = new Set<Socket>();
  /** The first sockets of the queue, which read in this iteration. They are still in the queue. */
  #resumedSockets: Socket[] = [];

  /** The number of steps in this iteration. */
  #stepCount = 0;
  #isIterationEndScheduled = false;

  /** The number of connections since the last iteration that had no new connection. */
  #arrivalCount = 0;
  /** The value of `#arrivalCount` at the end of the previous iteration. */
  #previousArrivalCount = 0;

  /** Whether connections arrive faster than they are served. */
  get isCrowded(): boolean {
    return this.#arrivalCount >= CROWD_MIN;
  }

  /** Adds a connection that has just been accepted. */
  add(socket: Socket): void {
    this.#readingSockets.add(socket);
    this.#arrivalCount++;
    this.#scheduleIterationEnd();
  }

  /** Removes a connection that is closed, has finished its handshake, or needs no handshake. */
  remove(socket: Socket): void {
    this.#readingSockets.delete(socket);
    const wasQueued = this.#queue.delete(socket);
    if (wasQueued) resumeReading(socket);
  }

  /** Counts a step of any handshake, and stops all sockets if this iteration has had enough. */
  countStep(): void {
    this.#scheduleIterationEnd();
    this.#stepCount++;
    if (this.#stepCount < STEPS_PER_ITERATION) return;

    // The resumed sockets have not had a whole iteration, so they stay at the front of the queue.
    for (const socket of this.#resumedSockets) {
      if (this.#queue.has(socket)) stopReading(socket);
    }
    this.#resumedSockets = [];

    for (const socket of this.#readingSockets) {
      stopReading(socket);
      this.#queue.add(socket);
    }
    this.#readingSockets.clear();
  }

  #scheduleIterationEnd(): void {
    if (this.#isIterationEndScheduled) return;
    this.#isIterationEndScheduled = true;
    setImmediate(() => this.#onIterationEnd());
  }

  #onIterationEnd(): void {
    this.#isIterationEndScheduled = false;
    this.#stepCount = 0;
    if (this.#arrivalCount === this.#previousArrivalCount) this.#arrivalCount = 0;
    this.#previousArrivalCount = this.#arrivalCount;

    // The sockets that could read for this whole iteration leave the queue.
    for (const socket of this.#resumedSockets) {
      const wasQueued = this.#queue.delete(socket);
      if (wasQueued) this.#readingSockets.add(socket);
    }

    // The next sockets of the queue may read in the coming iteration.
    this.#resumedSockets = [];
    for (const socket of this.#queue) {
      resumeReading(socket);
      this.#resumedSockets.push(socket);
      if (this.#resumedSockets.length === RESUMED_PER_ITERATION) break;
    }

    if (this.#resumedSockets.length > 0 || this.#arrivalCount > 0) this.#scheduleIterationEnd();
  }
}

/**
 * Whether the client has closed the connection after the bytes that have been read from it.
 *
 * Node would report that only in the next iteration, after the expensive response to the hello. A
 * member that responds to clients which have given up waiting could stay too busy for the other
 * clients, which would then give up as well.
 */
export function hasClientGivenUp(socket: Socket): boolean {
  // In other runtimes, the handle's `fd` may mean something else.
  if (!IS_NODE) return false;

  const nextByte = Buffer.alloc(1);
  try {
    const readBytes = readSync((socket as SocketWithHandle)._handle?.fd ?? -1, nextByte);
    if (readBytes === 0) return true;
    socket.push(nextByte);
    return false;
  } catch (error) {
    // Usually the read fails because nothing more has arrived yet.
    return (error as NodeJS.ErrnoException).code === "ECONNRESET";
  }
}

function stopReading(socket: Socket): void {
  const { _handle: handle } = socket as SocketWithHandle;
  if (handle?.reading === true) handle.readStop?.();
}

function resumeReading(socket: Socket): void {
  const { _handle: handle } = socket as SocketWithHandle;
  if (handle?.reading === true) handle.readStart?.();
}

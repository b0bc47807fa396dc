/**
 * The connections of the gRPC server that wait for a later time slice. All connections share one
 * slice in each event loop iteration, and pause when it is used up (`../server.ts`).
 *
 * Many clients may connect or disconnect at once, and they must not delay the clients that are
 * already being served. So established connections have a queue of their own, and the two queues
 * are served alternately.
 */
import { Fifo } from "../../../base/collections/fifo.ts";

export interface Pausable {
  /** False for a connection that has not been sent a response yet, or whose client has left. */
  readonly isEstablished: boolean;
  resume(): void;
}

export class PausedConnections {
  readonly #establishedQueue = new Fifo<Pausable>();
  readonly #newOrEndingQueue = new Fifo<Pausable>();
  /** Which queue was served last. It is kept, because a slice may resume only one connection. */
  #wasLastEstablished = false;

  add(connection: Pausable): void {
    const queue = connection.isEstablished ? this.#establishedQueue : this.#newOrEndingQueue;
    queue.push(connection);
  }

  /**
   * Resumes each paused connection at most once, until the time slice is over. A connection that is
   * not reached stays ahead of the connections that pause again.
   */
  resumeUntil(isSliceOver: () => boolean): void {
    let establishedLeft = this.#establishedQueue.size;
    let newOrEndingLeft = this.#newOrEndingQueue.size;

    while (establishedLeft + newOrEndingLeft > 0 && !isSliceOver()) {
      // Switch to the other queue, unless it has no connection left.
      const isEstablishedNext = this.#wasLastEstablished
        ? newOrEndingLeft === 0
        : establishedLeft > 0;
      this.#wasLastEstablished = isEstablishedNext;

      if (isEstablishedNext) {
        establishedLeft--;
        this.#establishedQueue.shift()!.resume();
      } else {
        newOrEndingLeft--;
        this.#newOrEndingQueue.shift()!.resume();
      }
    }
  }
}

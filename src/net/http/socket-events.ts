/**
 * Lets the reader of an HTTP/1.1 request and the writer of its response wait for their socket.
 *
 * Each of them waits in a loop, and checks its own condition after every wake-up. So one kind of
 * wake-up serves for all events: new input, space for output, a timeout, and a disconnect.
 */

/** All requests share this error, because thousands of clients may disconnect at the same time. */
const DISCONNECTED = new Error("the client has disconnected");

export class SocketEvents {
  readonly #disconnect = new AbortController();
  #waiters: (() => void)[] = [];

  /** Aborted when the client has disconnected, or has closed its sending side of the socket. */
  get signal(): AbortSignal {
    return this.#disconnect.signal;
  }

  get isDisconnected(): boolean {
    return this.#disconnect.signal.aborted;
  }

  /** Resolves at the next call of `wake` or `onDisconnected`. */
  next(): Promise<void> {
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  wake(): void {
    const waiters = this.#waiters;
    this.#waiters = [];
    for (const resolve of waiters) resolve();
  }

  onDisconnected(): void {
    if (!this.isDisconnected) this.#disconnect.abort(DISCONNECTED);
    this.wake();
  }
}

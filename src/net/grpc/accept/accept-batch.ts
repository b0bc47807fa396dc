/**
 * Lets a port without TLS start serving connections together if they arrive in quick succession.
 *
 * Node accepts one connection in each event loop iteration. Some proxies open a connection for each
 * request. If those connections were served one by one, each client's write would need its own WAL
 * sync and its own raft message. So a new connection waits for as long as each iteration brings
 * another connection.
 */
import { SLICE_MS_MAX } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";

/** A batch ends at either of these limits. */
const BATCH_CONNECTIONS_MAX = 16;
const BATCH_MS_MAX = SLICE_MS_MAX / 2;

export class AcceptBatch {
  readonly #clock: Pick<Clock, "now" | "yield">;
  /** For each connection of the batch, the function that starts to serve it. */
  readonly #serveCallbacks: (() => void)[] = [];

  constructor(clock: Pick<Clock, "now" | "yield">) {
    this.#clock = clock;
  }

  /**
   * Adds a connection to the batch. `serve` is called after the first iteration without a new
   * connection, or when the batch has reached a limit.
   */
  add(serve: () => void): void {
    this.#serveCallbacks.push(serve);
    if (this.#serveCallbacks.length === 1) void this.#collectAndServe();
  }

  async #collectAndServe(): Promise<void> {
    const deadline = this.#clock.now() + BATCH_MS_MAX;
    let previousCount = 0;
    await this.#clock.yield();
    while (this.#serveCallbacks.length > previousCount && this.#isWithinLimits(deadline)) {
      previousCount = this.#serveCallbacks.length;
      await this.#clock.yield();
    }
    for (const serve of this.#serveCallbacks.splice(0)) serve();
  }

  #isWithinLimits(deadline: number): boolean {
    return this.#serveCallbacks.length < BATCH_CONNECTIONS_MAX && this.#clock.now() < deadline;
  }
}

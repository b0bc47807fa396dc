/**
 * Checks the permissions of all watchers again after a change of users or roles.
 *
 * There may be hundreds of thousands of watchers, so a _pass_ over them runs in time slices,
 * between requests. If permissions change again during a pass, another pass follows.
 *
 * No event may slip through meanwhile. `isRunning` is true from the change until each watcher has
 * been checked against the newest tables. During that time, a stream must itself check a watcher
 * before it sends events to it.
 */
import type { Clock } from "../../../base/platform/clock.ts";
import { runInSlices } from "../../../base/platform/slices.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import type { FailureHandler } from "../lifecycle.ts";

export interface ReviewedStream {
  /**
   * Returns a task that checks one watcher in each step, and cancels it if it has lost its
   * permission.
   */
  review(): CooperativeTask<void>;
}

export class PermissionReview {
  readonly #streams: Iterable<ReviewedStream>;
  readonly #clock: Pick<Clock, "now" | "yield">;
  readonly #member: FailureHandler;
  #isRunning = false;
  /**
   * What follows the running pass:
   *
   * - `none`: nothing, because permissions have not changed since it began.
   * - `due`: another pass.
   * - `suspended`: nothing, and the running pass is given up, because the tables cannot be read.
   */
  #nextPass: "none" | "due" | "suspended" = "none";

  /** @param streams a live view of the open streams, which is iterated anew for each pass */
  constructor(
    streams: Iterable<ReviewedStream>,
    clock: Pick<Clock, "now" | "yield">,
    member: FailureHandler,
  ) {
    this.#streams = streams;
    this.#clock = clock;
    this.#member = member;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Starts a review. Call it synchronously with the change, before any event can be sent. */
  begin(): void {
    this.#nextPass = "due";
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#runPasses().catch((error: unknown) => this.#member.fail(error));
  }

  /**
   * Gives up the review. Call this before the tables are closed, and call `begin` when the new
   * tables are open. No events may be sent in between.
   */
  suspend(): void {
    this.#nextPass = "suspended";
  }

  async #runPasses(): Promise<void> {
    await this.#clock.yield();
    while (this.#nextPass === "due") {
      this.#nextPass = "none";
      await runInSlices(this.#reviewAllStreams(), this.#clock);
    }
    this.#isRunning = false;
  }

  *#reviewAllStreams(): CooperativeTask<void> {
    for (const stream of this.#streams) {
      const task = stream.review();
      for (;;) {
        // The tables may be closed during any pause, so check before each step.
        yield;
        if (this.#nextPass === "suspended") return;
        const step = task.next();
        if (step.done === true) break;
      }
    }
  }
}

/**
 * Ends the streams whose clients require a leader (`hasleader` metadata), when there has been no
 * leader for three election timeouts. This is the counterpart of etcd's `monitorLeader`.
 *
 * New calls of such clients are rejected at once. Streams get more time, because reopening a stream
 * costs the client more than repeating a call.
 */
import { Callbacks } from "../waits/callbacks.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import type { Clock, Timer } from "../../../base/platform/clock.ts";
import { runInSlices } from "../../../base/platform/slices.ts";
import { RequestError } from "../errors.ts";

/** Number of checks in a row without a leader after which the streams end (etcd's value). */
const LEADERLESS_CHECKS_MAX = 3;

/** Ends one stream with an error. */
export type EndStream = (error: RequestError) => void;

export interface LeaderLossDependencies {
  readonly clock: Clock;
  readonly electionMs: number;
  readonly hasLeader: () => boolean;
}

export class LeaderLoss {
  readonly #dependencies: LeaderLossDependencies;
  readonly #streams = new Callbacks<EndStream>();
  /** Checks for a leader once per election timeout. It runs only while a stream is registered. */
  #checkTimer: Timer | undefined;
  #leaderlessChecks = 0;

  constructor(dependencies: LeaderLossDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Registers a stream. `end` is called at most once, when the leader has been lost for too long.
   *
   * @returns a function that unregisters the stream
   */
  onLost(end: EndStream): () => void {
    const { clock, electionMs } = this.#dependencies;
    const unregister = this.#streams.add(end);
    if (this.#checkTimer === undefined) {
      this.#checkTimer = clock.every(electionMs, () => this.#check());
    }
    return () => {
      unregister();
      this.#maybeStopTimer();
    };
  }

  /** Unregisters all streams, without ending them. */
  close(): void {
    this.#streams.takeAll();
    this.#maybeStopTimer();
  }

  #check(): void {
    this.#leaderlessChecks = this.#dependencies.hasLeader() ? 0 : this.#leaderlessChecks + 1;
    if (this.#leaderlessChecks < LEADERLESS_CHECKS_MAX) return;

    const streams = this.#streams.takeAll();
    this.#maybeStopTimer();
    const error = new RequestError(
      "SERVER_NO_LEADER",
      "no leader was known for three election timeouts",
    );
    endStreams(streams, error, this.#dependencies.clock);
  }

  #maybeStopTimer(): void {
    if (!this.#streams.isEmpty) return;
    this.#checkTimer?.cancel();
    this.#checkTimer = undefined;
    this.#leaderlessChecks = 0;
  }
}

/** Ends streams in time slices, because an election must not wait for thousands of them. */
export function endStreams(streams: readonly EndStream[], error: RequestError, clock: Clock): void {
  function* endEach(): CooperativeTask<void> {
    for (const end of streams) {
      end(error);
      yield;
    }
  }
  void runInSlices(endEach(), clock);
}

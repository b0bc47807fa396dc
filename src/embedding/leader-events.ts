/**
 * Tracks the leader for an embedding program, and emits an event for each change.
 *
 * The events `elected` and `deposed` alternate, beginning with `elected`.
 */
import type { EventEmitter } from "node:events";
import { nextTick, setImmediate } from "../base/platform/node/real-time.ts";
import type { Leader } from "./running-member.ts";

/** The events of a `Walnut`, with their arguments. */
export interface WalnutEvents {
  /** The cluster has a new leader. The argument is undefined if this member knows of no leader. */
  leader: [leader: Leader | undefined];
  /** This member has become the leader. */
  elected: [];
  /** This member is no longer the leader. A leader also emits it when it stops or fails. */
  deposed: [];
}

/** The `Walnut` that emits the events. */
interface LeaderEmitter {
  readonly memberId: bigint;
  readonly emit: EventEmitter<WalnutEvents>["emit"];
}

export class LeaderEvents {
  #currentLeader: Leader | undefined;
  /** The leader of the last `leader` event. It lags behind `#currentLeader`. */
  #emittedLeader: Leader | undefined;
  /** Undefined until the program has had a chance to add its listeners. */
  #emitter: LeaderEmitter | undefined;
  #hasEnded = false;

  get currentLeader(): Leader | undefined {
    return this.#currentLeader;
  }

  /**
   * Begins to emit events. The first election is over before the start resolves, and so before the
   * program can add listeners. Its events are therefore put off until the next event loop
   * iteration.
   */
  beginEmitting(emitter: LeaderEmitter): void {
    setImmediate(() => {
      this.#emitter = emitter;
      this.#emitChange(emitter, this.#currentLeader);
    });
  }

  /** Records the leader that the member reports. */
  onLeader(leader: Leader | undefined): void {
    if (this.#hasEnded) return;
    this.#currentLeader = leader;
    // Listeners may throw or call the member, so they must not run in the middle of its work.
    const emitter = this.#emitter;
    if (emitter !== undefined) nextTick(() => this.#emitChange(emitter, leader));
  }

  /** Reports that there is no leader, for good. Call it when the member stops or has failed. */
  end(): void {
    this.onLeader(undefined);
    this.#hasEnded = true;
  }

  #emitChange(emitter: LeaderEmitter, leader: Leader | undefined): void {
    const previousLeader = this.#emittedLeader;
    if (leader?.id === previousLeader?.id) return;
    this.#emittedLeader = leader;

    if (previousLeader?.id === emitter.memberId) emitter.emit("deposed");
    emitter.emit("leader", leader);
    if (leader?.id === emitter.memberId) emitter.emit("elected");
  }
}

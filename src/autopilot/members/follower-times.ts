/**
 * Measures how long each follower has been known to this leader, and has kept up with it. Raft
 * shows only the present state of a follower, but autopilot promotes a learner, or transfers the
 * leadership to a voter, only if that follower has been stable for a while. The times are updated
 * once per round, which is autopilot's periodic check.
 */
import type { FollowerState } from "../../server/member/cluster/steering.ts";
import type { Timing } from "../settings.ts";

/** The times of one follower; see the fields of the same names in `MemberFacts`. */
export interface FollowerDurations {
  readonly silentMs: number;
  readonly keptUpMs: number;
  readonly knownMs: number;
}

/**
 * The times for a member that is not a follower of this member: the leader itself, or any member if
 * this member does not lead.
 */
export const NO_TIMES: FollowerDurations = { silentMs: 0, keptUpMs: 0, knownMs: 0 };

interface FollowerRecord {
  readonly knownSince: number;
  /** Undefined if the follower did not keep up in the last round. */
  readonly keptUpSince: number | undefined;
}

export class FollowerTimes {
  readonly #timing: Timing;
  #records = new Map<bigint, FollowerRecord>();
  #term = 0;
  /**
   * The commit index at the last round. A follower keeps up if it has reached that index by the
   * next round.
   */
  #commitIndex = 0;

  constructor(timing: Timing) {
    this.#timing = timing;
  }

  /**
   * Returns the times of each follower, by its ID. Call it once per round. `knownMs` and `keptUpMs`
   * begin anew in each term.
   *
   * @param followers Empty unless this member is the leader.
   */
  onRound(
    now: number,
    { term, commitIndex }: { readonly term: number; readonly commitIndex: number },
    followers: ReadonlyMap<bigint, FollowerState>,
  ): Map<bigint, FollowerDurations> {
    const before = term === this.#term ? this.#records : new Map<bigint, FollowerRecord>();
    const times = new Map<bigint, FollowerDurations>();
    this.#records = new Map();
    for (const [id, { silentMs, matchIndex, isSlow }] of followers) {
      const { knownSince = now, keptUpSince: since = now } = before.get(id) ?? {};
      const keepsUp =
        !isSlow &&
        silentMs < this.#timing.workingMs &&
        matchIndex > 0 &&
        matchIndex >= this.#commitIndex;
      this.#records.set(id, { knownSince, keptUpSince: keepsUp ? since : undefined });
      times.set(id, { silentMs, keptUpMs: keepsUp ? now - since : 0, knownMs: now - knownSince });
    }
    this.#term = term;
    this.#commitIndex = commitIndex;
    return times;
  }
}

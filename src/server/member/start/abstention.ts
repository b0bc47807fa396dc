/**
 * Keeps a member out of elections after the end of its log was damaged.
 *
 * Such a member may have lost a vote, or entries that it had acknowledged. Raft assumes that this
 * never happens, so the member could now help to elect a leader that lacks a committed entry. To
 * prevent that, it neither votes nor campaigns until the damage is repaired. It still accepts and
 * acknowledges entries. This is known as protocol-aware recovery
 * (docs/decisions/recovery.md#a-damaged-end).
 *
 * The damage is repaired when there is a leader, and one of these is true:
 *
 * - This member's durable log reaches `DamagedEnd.healedAt`.
 * - This member has applied an entry of a later term than the term at its start. That term's leader
 *   was elected without this member's vote. So a majority without this member had all committed
 *   entries, and the leader had them, too.
 *
 * After a power loss of all members, every log may have a torn end, and a cluster in which nobody
 * votes would never recover. So a member that hears from no leader ends its abstention in two
 * steps:
 *
 * 1. After `DAMAGED_END_VOTE_SOME_TIMEOUTS` election timeouts, it votes for candidates whose log
 *    reaches `healedAt`, because they probably have the lost entries. Raft's clock runs from then
 *    on, so that raft notices the missing leader, but raft's own vote requests are not sent.
 * 2. After `DAMAGED_END_VOTE_ANY_TIMEOUTS` election timeouts, it behaves like a member after an
 *    ordinary crash, as etcd always does.
 *
 * The only voter of a cluster ends its abstention at once, because no leader can repair its log.
 */
import { describeError } from "../../../base/errors.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import type { Log } from "../../../base/platform/log.ts";
import { MessageType, type Message } from "../../../base/proto/raft.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";
import { type DamagedEnd, removeDamagedEnd } from "./damaged-end.ts";

/**
 * A member whose WAL has a damaged end may have lost entries, so it withholds votes at first
 * (docs/decisions/recovery.md#a-damaged-end). After this many election timeouts without a leader,
 * it votes for members that may have the lost entries. By then, undamaged members have had ten
 * chances to win an election.
 */
const DAMAGED_END_VOTE_SOME_TIMEOUTS = 10;

/**
 * After this many election timeouts, such a member votes for any member. It assumes that the
 * members with the lost entries will not return, or that no member ever had those entries.
 */
const DAMAGED_END_VOTE_ANY_TIMEOUTS = 30;

export interface AbstentionDependencies {
  readonly disk: Disk;
  readonly layout: Layout;
  readonly log: Log;
  /** The election timeout, in ticks. */
  readonly electionTicks: number;
  /**
   * Whether raft runs pre-votes. Without them, a campaign starts a new term, which other members
   * would notice. Raft's clock must then stay stopped, so step 1 above is skipped.
   */
  readonly preVote: boolean;
  /** The term in the hard state when the member started. */
  readonly term: number;
}

/** The member's state at a tick. */
export interface MemberStatus {
  /**
   * Whether raft knows a leader. While raft's clock is stopped, this stays true even after the
   * leader has failed.
   */
  readonly hasLeader: boolean;
  /** Index of the last entry on this member's disk. */
  readonly durableIndex: number;
  /** Term of the last applied entry. */
  readonly appliedTerm: number;
  readonly isOnlyVoter: boolean;
}

export class Abstention {
  readonly #dependencies: AbstentionDependencies;
  /** The damage that is not repaired yet. Undefined if the member does not abstain. */
  #damage: DamagedEnd | undefined;
  /** The number of ticks since the last message from a leader. */
  #leaderlessTicks = 0;
  /** Whether the leader has sent a message since the last tick. */
  #hasHeardLeader = false;

  /** Whether the log says that this member abstains. The only voter never gets that far. */
  #isAnnounced = false;

  /** @param damage undefined for a member whose log is intact, and that therefore never abstains */
  constructor(dependencies: AbstentionDependencies, damage: DamagedEnd | undefined) {
    this.#dependencies = dependencies;
    this.#damage = damage;
  }

  /** Whether this member abstains: it does not campaign, and votes at most for some candidates. */
  get isActive(): boolean {
    return this.#damage !== undefined;
  }

  /** Whether raft may be ticked. */
  get isClockRunning(): boolean {
    return this.#damage === undefined || this.#mayVoteForSome;
  }

  /**
   * Whether a peer's message may be passed to raft. An abstaining member drops a leader's order to
   * campaign, and the requests for votes that it must not give.
   */
  mayReceive({ type, index }: Pick<Message, "type" | "index">): boolean {
    if (this.#damage === undefined) return true;
    if (type === MessageType.timeoutNow) return false;
    if (!isVoteRequest(type)) return true;

    // In a vote request, `index` is the last index of the candidate's log.
    return this.#mayVoteForSome && index >= this.#damage.healedAt;
  }

  /** Whether a message from raft may be sent. An abstaining member sends no vote requests. */
  maySend({ type }: Pick<Message, "type">): boolean {
    return this.#damage === undefined || !isVoteRequest(type);
  }

  /** Called for each message from the current leader. */
  onLeaderMessage(): void {
    this.#hasHeardLeader = true;
  }

  /** Counts a tick, and ends or relaxes the abstention if the time for that has come. */
  onTick(status: MemberStatus): void {
    const damage = this.#damage;
    if (damage === undefined) return;
    const { log, term, electionTicks } = this.#dependencies;

    // Opening the WAL has logged what is known about the damage, and the only voter can add nothing.
    if (status.isOnlyVoter) {
      this.#end();
      return;
    }
    if (!this.#isAnnounced) {
      this.#isAnnounced = true;
      log.warn(
        "the log had a damaged end: this member neither votes nor campaigns until a leader has replaced the lost entries",
        { ...damage },
      );
    }

    const couldVoteForSome = this.#mayVoteForSome;
    this.#leaderlessTicks = this.#hasHeardLeader ? 0 : this.#leaderlessTicks + 1;
    this.#hasHeardLeader = false;

    const hasLostEntriesBack = status.durableIndex >= damage.healedAt || status.appliedTerm > term;
    const beginsToVoteForSome = this.#mayVoteForSome && !couldVoteForSome;
    const mayVoteForAny = this.#leaderlessTicks >= DAMAGED_END_VOTE_ANY_TIMEOUTS * electionTicks;
    const fields = { "durable-index": status.durableIndex, "applied-term": status.appliedTerm };

    if (status.hasLeader && hasLostEntriesBack) {
      log.warn(
        "a leader has replaced the lost entries of the log: this member votes again",
        fields,
      );
      this.#end();
    } else if (beginsToVoteForSome) {
      log.warn(
        "no leader found: this member votes for candidates that may have the lost entries of its log",
        { ...fields, ...damage },
      );
    } else if (mayVoteForAny) {
      log.warn(
        "no leader found: this member votes again, and the lost entries of its log count as never acknowledged",
        { ...fields, summary: damage.summary },
      );
      this.#end();
    }
  }

  /** Whether the member has reached step 1 of this file's header. */
  get #mayVoteForSome(): boolean {
    const { preVote, electionTicks } = this.#dependencies;
    return preVote && this.#leaderlessTicks >= DAMAGED_END_VOTE_SOME_TIMEOUTS * electionTicks;
  }

  /** Ends the abstention, and removes the marker file in the background. */
  #end(): void {
    const { disk, layout, log } = this.#dependencies;
    this.#damage = undefined;

    removeDamagedEnd(disk, layout).catch((error: unknown) => {
      const isAlreadyRemoved = error instanceof DiskError && error.code === "DISK_NOT_FOUND";
      if (isAlreadyRemoved) return;
      // A marker that stays does little harm: the member abstains again after its next start.
      log.warn("failed to remove the marker file of the damaged log end", {
        error: describeError(error),
      });
    });
  }
}

function isVoteRequest(type: MessageType): boolean {
  return type === MessageType.vote || type === MessageType.preVote;
}

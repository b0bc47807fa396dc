/**
 * Notices when a follower hears nothing from its leader, or a leader nothing from a follower.
 * Followers send each other no messages, so a follower watches only the leader.
 *
 * A silence is recorded once it has lasted for half an election timeout. That time is counted in
 * ticks, so that a pause of this process is not held against a peer.
 */
import type { MemberEvent } from "../../reports/incidents/events.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { NONE } from "../../../raft/ids.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import type { LocalIdentity, Peers } from "../../../storage/membership/peer-transport.ts";
import type { MemberOptions } from "../options.ts";

export interface SilenceListener {
  /** Called for a new event. Its length is updated in place while the silence lasts. */
  onSilence(silence: MemberEvent<"silence">): void;
  /** Called when the peer has been heard again, or is no longer expected to send anything. */
  onEnd(silence: MemberEvent<"silence">): void;
}

/** A peer from which this member expects messages. */
interface WatchedPeer {
  readonly id: bigint;
  /** Whether a message has arrived since the last tick. A flag spares each message a clock reading. */
  isHeard: boolean;
  /** The time of the first tick after the peer's last message, on the monotonic clock. */
  heardAt: number;
  /** Number of ticks since `heardAt`. */
  silentTicks: number;
  /** The term at `heardAt`. */
  term: number;
  /** Whether this member, not the peer, was the leader at `heardAt`. */
  wasLeader: boolean;
  /** The event of the silence that is going on, once that is long enough to be recorded. */
  silence: MemberEvent<"silence"> | undefined;
}

export interface SilencesDependencies {
  readonly localIdentity: LocalIdentity;
  readonly clock: Clock;
  readonly options: Pick<MemberOptions, "heartbeatMs" | "electionMs">;
  readonly membership: Membership;
  readonly peerLinks: { readonly peers: Peers };
}

export class Silences {
  readonly #dependencies: SilencesDependencies;
  readonly #listener: SilenceListener;
  #peers: WatchedPeer[] = [];
  /** The last known leader. It stays while there is no leader. */
  #lastLeader = NONE;

  constructor(dependencies: SilencesDependencies, listener: SilenceListener) {
    this.#dependencies = dependencies;
    this.#listener = listener;
  }

  /** Call it for each message. A sender that should be watched is watched from then on. */
  onHeard(id: bigint): void {
    for (const peer of this.#peers) {
      if (peer.id !== id) continue;
      peer.isHeard = true;
      return;
    }
    if (this.#isExpected(id)) this.#watch(id);
  }

  /** Returns for how long a peer has been silent, or 0 if it is not watched. */
  silentMs(id: bigint): number {
    const peer = this.#peers.find((each) => each.id === id);
    if (peer === undefined) return 0;
    // A recorded silence lasts until the next tick, even if a message has just arrived.
    if (peer.isHeard && peer.silence === undefined) return 0;
    return this.#dependencies.clock.now() - peer.heardAt;
  }

  /**
   * Begins, updates and ends the silences of all watched peers.
   *
   * @param leader the present leader, or `NONE`
   * @returns whether a recorded silence is going on
   */
  onTick(leader: bigint, term: number): boolean {
    const { clock, localIdentity } = this.#dependencies;
    if (leader !== NONE && leader !== this.#lastLeader) this.#onNewLeader(leader);
    if (this.#peers.length === 0) return false;

    const now = clock.now();
    let isAnySilent = false;
    for (const peer of this.#peers) {
      if (peer.isHeard) {
        this.#endSilence(peer);
        peer.isHeard = false;
        peer.heardAt = now;
        peer.silentTicks = 0;
        peer.term = term;
        peer.wasLeader = leader === localIdentity.memberId;
      } else {
        this.#onSilentTick(peer, now, leader !== NONE);
        if (peer.silence !== undefined) isAnySilent = true;
      }
    }
    return isAnySilent;
  }

  #onNewLeader(leader: bigint): void {
    this.#lastLeader = leader;
    for (const { id } of this.#dependencies.membership.members()) {
      const isWatched = this.#peers.some((peer) => peer.id === id);
      if (!isWatched && this.#isExpected(id)) this.#watch(id);
    }
  }

  /** Handles a peer that has sent nothing since the last tick. */
  #onSilentTick(peer: WatchedPeer, now: number, hasLeader: boolean): void {
    const { clock, options, peerLinks } = this.#dependencies;
    const failure = peerLinks.peers.failureOf?.(peer.id);
    const isExpected = this.#isExpected(peer.id);
    const ms = Math.round(now - peer.heardAt);
    peer.silentTicks++;

    // Without a leader, members have nothing to say to each other. A closed port counts at once,
    // because it causes an election long before half an election timeout has passed.
    const isLong = peer.silentTicks * options.heartbeatMs >= options.electionMs / 2;
    const isSilence = (isLong && isExpected && hasLeader) || failure === "refused";
    if (isSilence && peer.silence === undefined) {
      peer.silence = {
        kind: "silence",
        at: Math.round(clock.wallNow() - (clock.now() - peer.heardAt)),
        term: peer.term,
        peer: memberIdText(peer.id),
        wasLeader: peer.wasLeader,
        ms,
        // A failure that is seen only later need not be what began the silence.
        failure: ms < options.electionMs ? failure : undefined,
      };
      this.#listener.onSilence(peer.silence);
    }

    if (peer.silence !== undefined) {
      peer.silence.ms = ms;
      if (failure === "dns") peer.silence.failure ??= failure;
    }

    if (!isExpected) {
      this.#endSilence(peer);
      this.#peers = this.#peers.filter((each) => each !== peer);
    }
  }

  /**
   * Whether a peer should be sending messages: it is a member, and either it or this member is the
   * last known leader.
   */
  #isExpected(id: bigint): boolean {
    const { localIdentity, membership } = this.#dependencies;
    if (id === localIdentity.memberId) return false;
    const isEitherLeader = this.#lastLeader === id || this.#lastLeader === localIdentity.memberId;
    return isEitherLeader && membership.member(id) !== undefined;
  }

  /** Begins to watch a peer. It counts as heard, so the next tick fills in its other fields. */
  #watch(id: bigint): void {
    this.#peers.push({
      id,
      isHeard: true,
      heardAt: 0,
      silentTicks: 0,
      term: 0,
      wasLeader: false,
      silence: undefined,
    });
  }

  #endSilence(peer: WatchedPeer): void {
    if (peer.silence !== undefined) this.#listener.onEnd(peer.silence);
    peer.silence = undefined;
  }
}

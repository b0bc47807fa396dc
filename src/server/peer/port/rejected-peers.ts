/**
 * Remembers the members of other clusters that request a stream from this member, so that `walnut
 * doctor` can report them.
 */
import type { RejectedPeer } from "../../reports/host-page.ts";
import type { Clock } from "../../../base/platform/clock.ts";

/**
 * A member repeats a rejected request for a stream ten times a second, for as long as it runs. A
 * member that has been silent for this long has therefore stopped.
 */
const RECENT_MS = 10_000;
/** Anybody can send these requests, so the number of records and their size are limited. */
const PEERS_MAX = 16;
const URL_LENGTH_MAX = 300;

export class RejectedPeers {
  readonly #clock: Clock;
  /** The time of the last request of each peer, oldest first. The key is the peer as JSON. */
  readonly #peers = new Map<string, { readonly peer: RejectedPeer; readonly at: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records a rejected request. If there are too many peers, the longest silent is forgotten. */
  add(caller: RejectedPeer): void {
    const peer = { ...caller, peerUrl: caller.peerUrl?.slice(0, URL_LENGTH_MAX) };
    const key = JSON.stringify(peer);

    // Deleting the key first moves it to the end of the map.
    this.#peers.delete(key);
    this.#peers.set(key, { peer, at: this.#clock.now() });

    if (this.#peers.size > PEERS_MAX) {
      const oldestKey = this.#peers.keys().next().value!;
      this.#peers.delete(oldestKey);
    }
  }

  /** Returns the peers that are still sending requests. */
  recent(): RejectedPeer[] {
    const since = this.#clock.now() - RECENT_MS;
    return [...this.#peers.values()].filter(({ at }) => at >= since).map(({ peer }) => peer);
  }
}

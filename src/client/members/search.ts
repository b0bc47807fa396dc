/**
 * Finds a member that can serve a client's calls, for `selection.ts`. Members are tested with a
 * _probe_, which is a health check of two calls (`probe.ts`). A search has two aims: to send few
 * probes if the preferred member serves, and not to wait for a member that hangs.
 *
 * So the members come in groups, with the preferred group first. Each group has a head start before
 * the next group joins in, and the probes start one after another, without waiting long for the
 * previous probe. The first member that passes its probe ends the search.
 */
import { monotonicNow, pause } from "../timers.ts";
import type { Member } from "./member.ts";
import type { Probe } from "./probe.ts";

/** How long the next group waits, unless all earlier members fail sooner. */
const HEAD_START_MS = 500;

/**
 * How long a probe runs before the next probe starts. If all probes started at once, the leader
 * would respond first, and so would get all clients.
 */
const STAGGER_MS = 200;

/** The time limit of a search. It is longer than an election, during which no member responds. */
const SEARCH_MS_MAX = 3_000;

/**
 * Returns the first member that passes its probe, or undefined if no member passes in time.
 *
 * @param groups the members, with the preferred group first. The members of a group are probed in
 *   the order in which their connections become ready.
 * @param dialTimeoutMs replaces the head start of a group, if it is shorter
 * @param stop lets the caller end the search. The search aborts it, too, when it is over.
 */
export function search(
  groups: readonly (readonly Member[])[],
  probe: Pick<Probe, "passes">,
  dialTimeoutMs: number,
  stop: AbortController,
): Promise<Member | undefined> {
  return new Search(probe, stop).run(groups, Math.min(HEAD_START_MS, dialTimeoutMs));
}

/** The state of one search. */
class Search {
  readonly #probe: Pick<Probe, "passes">;
  readonly #stop: AbortController;
  readonly #deadline = monotonicNow() + SEARCH_MS_MAX;

  #foundMember: Member | undefined;
  /** Resolves when the next member's first probe may start. */
  #nextProbeSlot: Promise<unknown> = Promise.resolve();
  /** The members that are still being connected, or whose first probe has not ended. */
  readonly #undecidedMembers = new Set<Member>();

  constructor(probe: Pick<Probe, "passes">, stop: AbortController) {
    this.#probe = probe;
    this.#stop = stop;
  }

  async run(
    groups: readonly (readonly Member[])[],
    headStartMs: number,
  ): Promise<Member | undefined> {
    const { signal } = this.#stop;
    const firstAttempts: Promise<void>[] = [];

    for (const group of groups) {
      if (signal.aborted || group.length === 0) continue;
      for (const member of group) {
        const firstAttempt = this.#connectAndProbe(member);
        firstAttempts.push(firstAttempt);
        void firstAttempt.then(() => this.#probeAgainWhileUndecided(member));
      }
      await Promise.race([Promise.all(firstAttempts), pause(headStartMs, signal)]);
    }

    await Promise.all(firstAttempts);
    this.#stop.abort();
    return this.#foundMember;
  }

  /** Connects to a member, and probes it in the next free slot. */
  async #connectAndProbe(member: Member): Promise<void> {
    const { signal } = this.#stop;
    this.#undecidedMembers.add(member);

    const isConnected = await member.channel.tryConnect(this.#deadline, signal);
    if (isConnected) {
      const slot = this.#nextProbeSlot;
      const firstProbe = slot.then(() => {
        // The probe clears `isSilent` when the member responds.
        if (!signal.aborted) member.isSilent = true;
        return this.#probeOnce(member);
      });
      this.#nextProbeSlot = slot.then(() => Promise.race([firstProbe, pause(STAGGER_MS, signal)]));
      await firstProbe;
    }
    this.#undecidedMembers.delete(member);
  }

  /**
   * Repeats the probe of a member that has failed, as long as the search waits for other members.
   * While a leader hangs, its followers first fail their probes, and then elect a new leader.
   */
  async #probeAgainWhileUndecided(member: Member): Promise<void> {
    const { signal } = this.#stop;
    while (this.#undecidedMembers.size > 0 && !signal.aborted && member.channel.isReady) {
      await pause(STAGGER_MS, signal);
      await this.#probeOnce(member);
    }
  }

  /** Probes a member, and ends the search if the member passes. */
  async #probeOnce(member: Member): Promise<void> {
    const { signal } = this.#stop;
    if (signal.aborted) return;
    const hasPassed = await this.#probe.passes(member, this.#deadline, signal);
    if (!hasPassed) return;

    this.#foundMember ??= member;
    this.#stop.abort();
  }
}

/**
 * Queries on the event records of several members. The times of all records must be by the same
 * clock.
 */
import { type EventRecord, eventsOf, isStartOrEnd, type MemberEvent } from "./events.ts";

/**
 * A period of time, which begins at `at` and lasts `ms`. The events of stalls and silences are
 * periods, too.
 */
export interface Period {
  readonly at: number;
  readonly ms: number;
}

/** Returns how long two periods overlap. The result is negative if there is a gap between them. */
export function overlapMs(a: Period, b: Period): number {
  return Math.min(a.at + a.ms, b.at + b.ms) - Math.max(a.at, b.at);
}

/** Whether a time lies in a period, including both of its ends. */
export function isWithin(time: number, { at, ms }: Period): boolean {
  return time >= at && time <= at + ms;
}

/**
 * Explains the replacement of a leader that has no record of events, such as an etcd member. It
 * returns a sentence, or undefined if it knows nothing. `around` is the period around the
 * election.
 */
export type Remark = (memberId: string, around: Period) => string | undefined;

export class Records {
  readonly all: readonly EventRecord[];
  /** The shortest election timeout of the members. */
  readonly electionMs: number;
  readonly #remark: Remark | undefined;

  constructor(all: readonly EventRecord[], remark?: Remark) {
    this.all = all;
    this.electionMs = Math.min(...all.map(({ electionMs }) => electionMs));
    this.#remark = remark;
  }

  /**
   * Returns the record of a member, if it is available. A member that was replaced has a new ID.
   * Its record has the events from under its old ID only if its process kept running.
   */
  of(memberId: string): EventRecord | undefined {
    return this.all.find((record) => record.memberId === memberId);
  }

  /** Returns the name of a member, or its ID if no record has a name for it. */
  nameOf(memberId: string): string {
    for (const { names } of this.all) {
      if (Object.hasOwn(names, memberId) && names[memberId] !== "") return names[memberId]!;
    }
    return memberId;
  }

  /** Returns the sentence that takes the place of a cause if the former leader has no record. */
  remarkOn(memberId: string, around: Period): string {
    return (
      this.#remark?.(memberId, around) ??
      `Without the events of ${this.nameOf(memberId)}, the cause is unknown.`
    );
  }

  /**
   * Returns the event that ended the run before a start, or undefined if that run has recorded no
   * end.
   */
  endBefore(memberId: string, start: MemberEvent): MemberEvent<"stop" | "exit"> | undefined {
    const previous = this.#previousStartOrEnd(memberId, start);
    return previous?.kind === "start" ? undefined : previous;
  }

  /**
   * Whether the run before a start ended before it served. In that phase, a stop and a kill leave
   * the same record.
   */
  followsWaitingRun(memberId: string, start: MemberEvent): boolean {
    const previous = this.#previousStartOrEnd(memberId, start);
    return previous?.kind === "start" && previous.isWaiting === true;
  }

  #previousStartOrEnd(
    memberId: string,
    start: MemberEvent,
  ): MemberEvent<"start" | "stop" | "exit"> | undefined {
    const { events } = this.of(memberId)!;
    return events.slice(0, Math.max(0, events.indexOf(start))).findLast(isStartOrEnd);
  }

  /**
   * Returns the silences that a member has recorded in a period, except those during which it was
   * stalled itself.
   */
  silencesOf(memberId: string, period: Period): MemberEvent<"silence">[] {
    return eventsOf(this.of(memberId), "silence").filter(
      (silence) => overlapMs(silence, period) > 0 && !this.wasStalled(memberId, silence),
    );
  }

  /**
   * Whether a member was stalled for most of the beginning of a silence, which is its first two
   * election timeouts.
   */
  wasStalled(memberId: string, { at, ms }: Period): boolean {
    const beginning = { at, ms: Math.min(ms, 2 * this.electionMs) };
    const stalledMs = eventsOf(this.of(memberId), "stall").reduce(
      (totalMs, stall) => totalMs + Math.max(0, overlapMs(stall, beginning)),
      0,
    );
    return stalledMs > beginning.ms / 2;
  }

  /** Whether the peer of a member's silence was running, and did not hear that member either. */
  isMutual(memberId: string, silence: MemberEvent<"silence">): boolean {
    return this.#peerSilencesOf(memberId, silence).length > 0;
  }

  /** Whether either side of one of these silences found no address for the other side. */
  hasDnsFailure(memberId: string, silences: readonly MemberEvent<"silence">[]): boolean {
    return silences
      .flatMap((silence) => [silence, ...this.#peerSilencesOf(memberId, silence)])
      .some(({ failure }) => failure === "dns");
  }

  /** Whether a member fell silent in a period, and another member found its port closed. */
  hasRefused(memberId: string, period: Period): boolean {
    return this.all
      .flatMap((record) => eventsOf(record, "silence"))
      .some(
        (silence) =>
          silence.peer === memberId &&
          silence.failure === "refused" &&
          isWithin(silence.at, period),
      );
  }

  /**
   * Returns the events in which the peer has recorded the same silence. Such an event begins within
   * an election timeout of the silence, has the same term, and overlaps the silence by more than a
   * third of an election timeout.
   */
  #peerSilencesOf(memberId: string, silence: MemberEvent<"silence">): MemberEvent<"silence">[] {
    const { peer, at, term } = silence;
    const around = { at: at - this.electionMs, ms: 2 * this.electionMs };
    return this.silencesOf(peer, around).filter(
      (other) =>
        other.peer === memberId &&
        other.at >= around.at &&
        other.term === term &&
        overlapMs(other, silence) > this.electionMs / 3,
    );
  }
}

/**
 * Tracks a client's open calls and streams, to notice a member that hangs.
 *
 * Such a member sends no error. So if a call waits for a response, the member is soon _checked_:
 * `selection.ts` probes it, and looks for another member if it does not pass. It is also checked
 * periodically while any stream is open, because for a watch, a member that hangs looks like a
 * member that has no events. If the client then moves to another member, the calls at the old
 * member are told.
 *
 * All calls share one timer, which does not keep the process alive.
 */
import { GrpcStatus } from "../../net/grpc/status.ts";
import { RpcError } from "../errors.ts";
import { monotonicNow, startTimer, stopTimer, type Timer } from "../timers.ts";
import type { Member } from "./member.ts";

/**
 * How long a response may take before the member is checked. A lease of 2 s survives this wait and
 * the search for another member.
 */
const RESPONSE_WAIT_MS_MAX = 250;

/** The interval between the checks of a member that is in use. */
export const CHECK_INTERVAL_MS = 5_000;

/** The `waitingSince` of a call that expects no response. Such a wait never becomes too long. */
export const NOT_WAITING: number = Number.POSITIVE_INFINITY;

/** A stream, or one attempt of a unary call. */
export interface OpenCall {
  readonly member: Member;
  /** Since when the call waits for a response, in monotonic milliseconds, or `NOT_WAITING`. */
  waitingSince: number;
  /** Called when the client has left the member. A repeatable call then ends with the error. */
  onMemberLeft(error: RpcError): void;
}

/** What `OpenCalls` needs of the `Selection`. */
export interface MemberChecker {
  /** The member that gets new calls. */
  readonly currentMember: Member | undefined;
  /** When the last check ended, in monotonic milliseconds. */
  readonly checkedAt: number;
  /** Probes the current member, and moves to another member if necessary. */
  check(): Promise<unknown>;
}

export class OpenCalls {
  readonly #checker: MemberChecker;
  readonly #calls = new Set<OpenCall>();
  #timer: Timer | undefined;
  /**
   * When the timer is due, or Infinity if no timer is set. While the timer's check runs, this time
   * stays in the past, so that no second timer starts.
   */
  #timerDueAt = Number.POSITIVE_INFINITY;

  constructor(checker: MemberChecker) {
    this.#checker = checker;
  }

  /** Adds a call, or records that a call has begun to wait for a response. */
  add(call: OpenCall): void {
    this.#calls.add(call);
    const overdueAt = call.waitingSince + RESPONSE_WAIT_MS_MAX;
    this.#setTimerNoLaterThan(Math.min(overdueAt, monotonicNow() + CHECK_INTERVAL_MS));
  }

  delete(call: OpenCall): void {
    this.#calls.delete(call);
  }

  /** Tells each call that is not at the current member that the client has left its member. */
  evictFromOtherMembers(): void {
    for (const call of this.#calls) {
      const { member } = call;
      if (member === this.#checker.currentMember) continue;

      this.#calls.delete(call);
      const text = `${member.name} cannot serve: ${member.fault ?? "no response"}`;
      call.onMemberLeft(new RpcError(GrpcStatus.unavailable, text));
    }
  }

  close(): void {
    stopTimer(this.#timer);
    this.#calls.clear();
  }

  #setTimerNoLaterThan(dueAt: number): void {
    if (dueAt >= this.#timerDueAt) return;
    stopTimer(this.#timer);
    this.#timerDueAt = dueAt;
    this.#timer = startTimer(dueAt - monotonicNow(), () => void this.#onTimer()).unref();
  }

  /** Checks the member if a check is still due, and sets the next timer if any call is open. */
  async #onTimer(): Promise<void> {
    this.evictFromOtherMembers();
    const isCheckDue = this.#calls.size > 0 && this.#nextCheckAt() <= monotonicNow();
    if (isCheckDue) await this.#checker.check();

    this.#timerDueAt = Number.POSITIVE_INFINITY;
    if (this.#calls.size > 0) this.#setTimerNoLaterThan(this.#nextCheckAt());
  }

  /**
   * Returns when the next check is due. While a call waits for the same response, the pauses
   * between the checks double, because its request may just take long.
   */
  #nextCheckAt(): number {
    const { checkedAt } = this.#checker;
    let dueAt = checkedAt + CHECK_INTERVAL_MS;
    for (const { waitingSince } of this.#calls) {
      const waitedAtLastCheckMs = checkedAt - waitingSince;
      const pauseMs = Math.max(RESPONSE_WAIT_MS_MAX, waitedAtLastCheckMs);
      const pauseStart = Math.max(waitingSince, checkedAt);
      dueAt = Math.min(dueAt, pauseStart + pauseMs);
    }
    return dueAt;
  }
}

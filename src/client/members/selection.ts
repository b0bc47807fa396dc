/**
 * Chooses the member that gets a client's calls, and moves to another member when that member
 * cannot serve.
 *
 * The danger is a member that accepts connections but is useless: it hangs, is cut off from the
 * leader, or has a stalled disk. A write that is sent there times out, and nobody knows its
 * outcome. etcd's Go client spreads its calls over all connected endpoints. This client sends all
 * calls to one _current member_, which has proven that it serves by passing a probe (`probe.ts`).
 *
 * A _check_ probes the current member, and then the other members if it does not pass soon
 * (`search.ts`). A check runs after a call has failed, when a response is late (`open-calls.ts`),
 * and periodically while the client is in use. `SelectionState` lists the results.
 *
 * Invariants:
 *
 * - A client with one endpoint sends no probes.
 * - One check runs at a time. The client leaves a member only for a member that does better.
 * - Reads and streams follow a move to another member. A write stays where it was sent.
 */
import type { Login } from "../calls/login.ts";
import { memberEvents, type MemberTrace } from "../calls/tracing.ts";
import { reasonOf, type RpcError } from "../errors.ts";
import { sharedAbortController, monotonicNow, pause, within } from "../timers.ts";
import type { Member } from "./member.ts";
import type { Members } from "./members.ts";
import { CHECK_INTERVAL_MS, type MemberChecker, type OpenCall, OpenCalls } from "./open-calls.ts";
import { Probe } from "./probe.ts";
import { search } from "./search.ts";

/**
 * How long a call waits for a member that serves, before it is sent to a fallback, which is a
 * connected member that has not passed a probe. A call spends at most half of its remaining time on
 * this wait.
 */
const READ_WAIT_MS_MAX = 1_000;
const WRITE_WAIT_MS_MAX = 3_500;

/** The pause between two checks that find no member that serves. */
const SEARCH_PAUSE_MS = 100;

/**
 * A write waits for a new check if the last check is older than this. Unlike a read, a write cannot
 * be taken back from a member that hangs.
 */
const CHECK_AGE_MS_MAX = 2 * CHECK_INTERVAL_MS;

/**
 * A member _relapses_ if it passes a probe, and then fails a call within this time of its last
 * failure. Its probes evidently do not show its problem, so the next search probes it last.
 */
const RELAPSE_MS = 30_000;

/**
 * A member that has sent more than this during a check is busy, and not silent. The client stays
 * there, because a move would start large responses again from their beginning.
 */
const BUSY_BYTES = 64 * 1024;

/** What the client knows about the current member. */
type SelectionState =
  /** The member has passed the last check. */
  | "serving"
  /** A call has failed at the member since the last check, or there has been no check yet. */
  | "doubted"
  /**
   * No member has passed, so the current member is only the best of the connected members. It is
   * still useful, because serializable reads and the list of members need no quorum.
   */
  | "fallback";

/** A check that is in progress. */
interface RunningCheck {
  readonly result: Promise<Member | undefined>;
  readonly stop: AbortController;
}

export class Selection implements MemberChecker {
  readonly #members: Members;
  readonly #probe: Probe;
  readonly #dialTimeoutMs: number;
  readonly #openCalls = new OpenCalls(this);

  #currentMember: Member | undefined;
  #state: SelectionState = "doubted";
  /** Whether the current member has relapsed, as `RELAPSE_MS` defines it. */
  #hasRelapsed = false;

  #checkedAt = Number.NEGATIVE_INFINITY;
  #runningCheck: RunningCheck | undefined;
  #isClosed = false;

  constructor(members: Members, login: Login, dialTimeoutMs: number) {
    this.#dialTimeoutMs = dialTimeoutMs;
    this.#members = members;
    this.#probe = new Probe(login);
  }

  /** Whether the client has several endpoints, so that it can move to another member. */
  get hasChoice(): boolean {
    return this.#members.all.length > 1;
  }

  get currentMember(): Member | undefined {
    return this.#currentMember;
  }

  /** When the last check ended, in monotonic milliseconds. */
  get checkedAt(): number {
    return this.#checkedAt;
  }

  /**
   * Returns the current member if a call can be sent there at once. Otherwise the call must wait
   * for `choose`. If a check is due, this starts it in the background.
   */
  maybeChooseNow(needsLeader: boolean): Member | undefined {
    const member = this.#currentMember;
    if (member?.channel.isReady !== true) return undefined;
    if (!this.hasChoice) return member;

    const checkAgeMs = monotonicNow() - this.#checkedAt;
    const checkIntervalMs = this.#state === "fallback" ? SEARCH_PAUSE_MS : CHECK_INTERVAL_MS;
    if (checkAgeMs > checkIntervalMs) void this.check();

    const isUsable = needsLeader
      ? this.#state === "serving" && checkAgeMs <= CHECK_AGE_MS_MAX
      : this.#state !== "doubted";
    return isUsable ? member : undefined;
  }

  /**
   * Returns the member for a call: a member that serves, or after a short wait, a fallback.
   *
   * @param needsLeader whether the call is a write
   * @throws the same errors as `Members.connect`
   */
  async choose(needsLeader: boolean, deadline: number, signal?: AbortSignal): Promise<Member> {
    const connectDeadline = this.#members.connectDeadline(deadline);
    for (;;) {
      const usableMember = this.maybeChooseNow(needsLeader);
      if (usableMember !== undefined) return usableMember;

      // 1. Wait for a connection to any member.
      const { all } = this.#members;
      const isAnyConnected = all.some(({ channel }) => channel.isReady);
      if (!isAnyConnected) await this.#members.connect(all, connectDeadline, deadline, signal);

      // 2. Look for a member that serves. A read waits for one check, and a write for several.
      if (this.hasChoice) {
        const now = monotonicNow();
        const waitMsMax = needsLeader ? WRITE_WAIT_MS_MAX : READ_WAIT_MS_MAX;
        const waitEnd = now + Math.min(waitMsMax, (deadline - now) / 2);
        const servingMember = needsLeader
          ? await this.waitForServingMember(waitEnd, signal)
          : await within(this.check(), waitEnd, signal);
        if (servingMember !== undefined) return servingMember;
      }

      // 3. Take any connected member. If all connections are lost by now, start again.
      const fallback = this.#moveToFallback();
      if (fallback !== undefined) return fallback;
    }
  }

  /**
   * Repeats the check until a member serves.
   *
   * @returns that member, or undefined if no member serves before the deadline
   * @throws the signal's reason
   */
  async waitForServingMember(deadline: number, signal?: AbortSignal): Promise<Member | undefined> {
    for (;;) {
      const servingMember = await within(this.check(), deadline, signal);
      if (servingMember !== undefined) return servingMember;

      const isOutOfTime = monotonicNow() + SEARCH_PAUSE_MS >= deadline;
      if (this.#isClosed || isOutOfTime) return undefined;
      await pause(SEARCH_PAUSE_MS, signal);
    }
  }

  /**
   * Starts a check, or joins the check that is in progress.
   *
   * @returns the member that serves, which is the current member by then; undefined if none serves
   */
  check(): Promise<Member | undefined> {
    if (this.#isClosed) return Promise.resolve(undefined);
    if (this.#runningCheck === undefined) {
      const stop = sharedAbortController();
      const result = this.#runCheck(stop).finally(() => {
        this.#runningCheck = undefined;
      });
      this.#runningCheck = { result, stop };
    }
    return this.#runningCheck.result;
  }

  /** Records that a call has failed because of its member. The next call then waits for a check. */
  reportFault(member: Member, error: RpcError): void {
    if (member !== this.#currentMember) return;
    // A fallback is expected to have no leader, so that error must not delay the reads that need no
    // leader.
    const isExpected = this.#state === "fallback" && reasonOf(error) === "NO_LEADER";
    if (isExpected) return;

    const now = monotonicNow();
    if (this.#state === "serving") this.#hasRelapsed = now - member.failedAt < RELAPSE_MS;
    this.#state = "doubted";
    member.failedAt = now;
    member.fault = error.text;
  }

  /**
   * Records that a call has timed out before its member had a fair time to respond. The next call
   * waits for a check, but the timeout does not count as a failure of the member.
   */
  reportDoubt(member: Member): void {
    if (member === this.#currentMember && this.#state === "serving") this.#state = "doubted";
  }

  /**
   * Tracks a call or a stream until `untrack`, so that its member is checked if a response is late.
   * Call it again each time a stream begins to wait for a response.
   */
  track(call: OpenCall): void {
    if (this.hasChoice && !this.#isClosed) this.#openCalls.add(call);
  }

  untrack(call: OpenCall): void {
    this.#openCalls.delete(call);
  }

  /** Ends the checks, and closes the connections to all members. */
  close(): void {
    this.#isClosed = true;
    this.#runningCheck?.stop.abort();
    this.#openCalls.close();
    this.#members.close();
  }

  async #runCheck(stop: AbortController): Promise<Member | undefined> {
    const oldMember = this.#currentMember;
    const receivedBytesBefore = oldMember?.channel.receivedBytes ?? 0;
    const foundMember = await search(this.#searchGroups(), this.#probe, this.#dialTimeoutMs, stop);
    if (this.#isClosed) return undefined;

    const staysAtOldMember =
      oldMember !== undefined && this.#isOnlyBusy(oldMember, receivedBytesBefore);
    const servingMember = staysAtOldMember ? oldMember : foundMember;
    this.#checkedAt = monotonicNow();

    if (servingMember === undefined) {
      this.#moveToFallback();
    } else {
      this.#moveTo(servingMember);
      this.#state = "serving";
      servingMember.fault = undefined;
    }
    return servingMember;
  }

  /** Whether a member has sent much data during a check, and has shown no fault. */
  #isOnlyBusy(member: Member, receivedBytesBefore: number): boolean {
    const isBusy = member.channel.receivedBytes - receivedBytesBefore > BUSY_BYTES;
    return isBusy && member.fault === undefined && this.#state === "serving";
  }

  /**
   * Returns the groups of a search, in this order: the current member unless it has relapsed, the
   * members without a recent failure, and the members that have recently failed a call.
   */
  #searchGroups(): (readonly Member[])[] {
    const now = monotonicNow();
    const preferred = this.#hasRelapsed ? undefined : this.#currentMember;
    const otherMembers = this.#members.all.filter((member) => member !== preferred);
    const recentlyFailed = otherMembers
      .filter(({ failedAt }) => now - failedAt < RELAPSE_MS)
      .sort((a, b) => a.failedAt - b.failedAt);
    const withoutFailure = otherMembers.filter((member) => !recentlyFailed.includes(member));
    return [preferred === undefined ? [] : [preferred], withoutFailure, recentlyFailed];
  }

  /** Enters the state `fallback`, and returns the best connected member, if any is connected. */
  #moveToFallback(): Member | undefined {
    const fallback = this.#bestConnectedMember();
    if (fallback !== undefined) this.#moveTo(fallback);
    this.#state = "fallback";
    return fallback;
  }

  /**
   * Prefers the members that have responded to their probes. Among them, it keeps the current
   * member unless that is doubted, and otherwise takes the member whose last failure is the
   * oldest.
   */
  #bestConnectedMember(): Member | undefined {
    const connected = this.#members.all.filter(({ channel }) => channel.isReady);
    const responsive = connected.filter(({ isSilent }) => !isSilent);
    const candidates = responsive.length > 0 ? responsive : connected;

    const current = candidates.find((member) => member === this.#currentMember);
    if (current !== undefined && this.#state !== "doubted") return current;

    const oldestFailureAt = Math.min(...candidates.map(({ failedAt }) => failedAt));
    return candidates.find(({ failedAt }) => failedAt === oldestFailureAt);
  }

  /** Makes a member the current member, and tells the open calls at all other members. */
  #moveTo(member: Member): void {
    const previous = this.#currentMember;
    this.#hasRelapsed = false;
    if (member === previous) return;

    this.#currentMember = member;
    if (memberEvents.hasSubscribers) memberEvents.publish(traceOfMove(previous, member));
    this.#openCalls.evictFromOtherMembers();
  }
}

function traceOfMove(previous: Member | undefined, next: Member): MemberTrace {
  const reason = previous === undefined ? undefined : reasonForLeaving(previous);
  return { endpoint: next.name, previous: previous?.name, reason };
}

function reasonForLeaving(member: Member): string {
  if (member.fault !== undefined) return member.fault;
  return member.channel.isReady ? "no response" : "no connection";
}

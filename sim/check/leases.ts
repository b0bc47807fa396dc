/**
 * Checks that leases last as long as they should, and that responses about them are correct.
 *
 * - never early: only a client ends a lease before its time, counted from its grant, and from each renewal that was confirmed to a client, measured by that
 *   client: from its request. Clocks may be too fast, up to a limit;
 * - never while held: a lease that its client renews in time, over a sound network, does not expire, however long the answers take;
 * - correct responses: no member responds as the leader long after another one was elected; a renewal returns the granted time; an existing lease is found,
 *   one that has ended is not, and its attached keys are those of the store.
 *
 * A leader that was deposed and has not noticed it yet responds with its own state, as in etcd; therefore a new one adds an election timeout to every lease.
 * A response from such a leader, or from one that did not know all committed entries, is checked only as far as this allows: a lease may end that much too
 * early, and its existence is not checked. When messages are very late, not even that is guaranteed.
 */
import type { LeaseLife } from "./state-machine.js";

export type LeaseAnswer =
  | { readonly kind: "renewed"; readonly ttlSeconds: number }
  | {
      readonly kind: "time";
      readonly grantedSeconds: number;
      readonly leftSeconds: number;
      readonly keys: readonly string[] | undefined;
    }
  | { readonly kind: "not found" }
  /** It was revoked. */
  | { readonly kind: "revoked" };

/** A request to a member about a lease, and the response. */
export interface LeaseCall {
  readonly action: "renew" | "time" | "revoke";
  readonly lease: string;
  readonly member: string;
  readonly calledMs: number;
  /** Index of the last entry that was known to be committed at that time. */
  readonly committedBefore: number;
  /** Undefined until there is a response. */
  answer: LeaseAnswer | undefined;
  answeredMs: number;
  committedAfter: number;
}

/** A period in which a client kept a lease alive: it sent each renewal at most a third of the TTL after the end of the previous one. */
export interface HeldLease {
  readonly lease: string;
  /** The member that received the renewals. */
  readonly member: string;
  readonly fromMs: number;
  toMs: number;
}

/** A period in which a member was the leader, or considered itself to be. */
export interface LeaderPeriod {
  readonly member: string;
  readonly term: number;
  readonly fromMs: number;
  /** When it had applied an entry of its own term: it then has all entries that were committed before. */
  settledMs: number;
  toMs: number;
}

export interface LeaseEvidence {
  readonly calls: readonly LeaseCall[];
  readonly held: readonly HeldLease[];
  readonly leaderPeriods: readonly LeaderPeriod[];
  readonly leases: ReadonlyMap<string, LeaseLife>;
  /** When an entry became durable on the first disk. */
  writtenMs(index: number): number;
  /** The attached keys of a lease after each change from one entry to another. */
  keysBetween(lease: string, from: number, to: number): readonly (readonly string[])[];
  readonly electionMs: number;
  /** Maximum rate of local time compared with simulated time. */
  readonly rateMax: number;
  /** Whether messages may be so late that a deposed leader does not notice it. */
  readonly messagesLinger: boolean;
}

export interface LeaseViolation {
  readonly rule: "lease-never-early" | "lease-renewed-in-time" | "lease-response-is-correct";
  readonly detail: string;
}

/** Remaining time of a lease on a leader that has not restarted it yet. */
const FOR_EVER_SECONDS = 9_000_000_000;
/** A leader without contact to its followers notices it after two checks, with a slow clock; another half timeout is for the delay of messages. */
const FOUND_OUT_ELECTIONS = 2.5;
/** Maximum time that a deposed leader continues, in election timeouts: until two checks of its followers have failed. */
const WITHOUT_RIGHT_ELECTIONS = 2;

export function checkLeases(evidence: LeaseEvidence): LeaseViolation[] {
  const revoked = new Map<string, number>();
  for (const { action, lease, calledMs } of evidence.calls) {
    if (action === "revoke") revoked.set(lease, Math.min(revoked.get(lease) ?? Infinity, calledMs));
  }
  const violations: LeaseViolation[] = [];
  for (const life of evidence.leases.values()) {
    if (life.revokedAt === undefined || life.isAnother) continue;
    const endedMs = evidence.writtenMs(life.revokedAt);
    if ((revoked.get(life.lease) ?? Infinity) > endedMs) {
      const early = earlyEnd(life, endedMs, evidence);
      if (early !== undefined) violations.push({ rule: "lease-never-early", detail: early });
    }
  }
  for (const { lease, member, fromMs, toMs } of evidence.held) {
    const { revokedAt } = evidence.leases.get(lease) ?? {};
    const endedMs = revokedAt === undefined ? Infinity : evidence.writtenMs(revokedAt);
    if (endedMs < fromMs || endedMs > toMs) continue;
    const detail = `lease ${lease} expired at ${endedMs.toFixed(0)} ms, although it was renewed in time through ${member} since ${fromMs.toFixed(0)} ms`;
    violations.push({ rule: "lease-renewed-in-time", detail });
  }
  for (const call of evidence.calls) {
    const untrue = untrueAnswer(call, evidence);
    if (untrue === undefined) continue;
    const subject = `lease ${call.lease} (${call.action} request to ${call.member} at ${call.calledMs.toFixed(0)} ms)`;
    violations.push({ rule: "lease-response-is-correct", detail: `${subject} ${untrue}` });
  }
  return violations;
}

function earlyEnd(life: LeaseLife, endedMs: number, evidence: LeaseEvidence): string | undefined {
  const { lease, ttlSeconds, grantedAt } = life;
  const wholeMs = (ttlSeconds * 1000) / evidence.rateMax;
  const describe = (what: string, sinceMs: number): string =>
    `lease ${lease} of ${ttlSeconds} s expired at ${endedMs.toFixed(0)} ms, ` +
    `${((endedMs - sinceMs) / 1000).toFixed(3)} s after ${what} (at ${sinceMs.toFixed(0)} ms)`;
  const grantedMs = evidence.writtenMs(grantedAt);
  if (endedMs < grantedMs + wholeMs) return describe("its grant", grantedMs);
  for (const { action, lease: of, answer, calledMs, answeredMs, member } of evidence.calls) {
    if (action !== "renew" || of !== lease || answer?.kind !== "renewed") continue;
    let dueMs = calledMs + wholeMs;
    if (isInDoubt(calledMs, answeredMs, evidence)) {
      if (evidence.messagesLinger) continue;
      dueMs -= WITHOUT_RIGHT_ELECTIONS * evidence.electionMs;
    }
    if (endedMs < dueMs)
      return describe(`a renewal that ${member} answered at ${answeredMs.toFixed(0)} ms was requested`, calledMs);
  }
  return undefined;
}

/** Whether at some time in a span a deposed leader was active, or one that did not know all committed entries. */
function isInDoubt(fromMs: number, toMs: number, { leaderPeriods }: LeaseEvidence): boolean {
  const there = leaderPeriods.filter((period) => period.fromMs <= toMs && period.toMs >= fromMs);
  return there.length !== 1 || there[0]!.settledMs > fromMs;
}

/** The leader of a later term that had been elected long before a member responded that considered itself the leader all the time. */
function newerLeader({ member, calledMs, answeredMs }: LeaseCall, evidence: LeaseEvidence): LeaderPeriod | undefined {
  const { leaderPeriods, electionMs, messagesLinger } = evidence;
  const own = leaderPeriods.find(
    (period) => period.member === member && period.fromMs <= calledMs && period.toMs >= answeredMs,
  );
  if (own === undefined || messagesLinger) return undefined;
  const since = calledMs - FOUND_OUT_ELECTIONS * electionMs;
  return leaderPeriods.find(({ term, fromMs }) => term > own.term && fromMs < since);
}

function untrueAnswer(call: LeaseCall, evidence: LeaseEvidence): string | undefined {
  const { answer, lease, committedBefore, committedAfter, calledMs, answeredMs } = call;
  const life = evidence.leases.get(lease);
  if (answer === undefined || life?.isAnother === true) return undefined;
  const isThere = life !== undefined && life.grantedAt <= committedBefore;
  const isGone = life?.revokedAt !== undefined && life.revokedAt <= committedBefore;
  if (answer.kind === "revoked") {
    return life?.revokedAt !== undefined && life.revokedAt <= committedAfter
      ? undefined
      : "was reported as revoked, but no log entry revoked it";
  }
  if (answer.kind === "renewed" && life !== undefined && answer.ttlSeconds !== life.ttlSeconds)
    return `was renewed with a TTL of ${answer.ttlSeconds} s, but granted with ${life.ttlSeconds} s`;
  if (answer.kind === "time") {
    if (life === undefined) return "has a remaining time, but was never granted";
    const most = life.ttlSeconds + Math.ceil(evidence.electionMs / 1000);
    if (answer.grantedSeconds !== life.ttlSeconds)
      return `was reported with a granted TTL of ${answer.grantedSeconds} s, expected ${life.ttlSeconds} s`;
    if (answer.leftSeconds > most && answer.leftSeconds < FOR_EVER_SECONDS)
      return `was reported with ${answer.leftSeconds} s remaining, but granted with ${life.ttlSeconds} s`;
  }
  const other = newerLeader(call, evidence);
  if (other !== undefined)
    return `was answered by a deposed leader: ${other.member} has led in a later term since ${other.fromMs.toFixed(0)} ms`;
  if (isInDoubt(calledMs, answeredMs, evidence)) return undefined;
  if (answer.kind === "not found") {
    const stays = life?.revokedAt === undefined || life.revokedAt > committedAfter;
    return isThere && stays ? "was reported as not found, but existed during the whole call" : undefined;
  }
  if (isGone)
    return `was ${answer.kind === "renewed" ? "renewed" : "reported with a remaining time"}, but had been revoked before the call`;
  if (answer.kind !== "time" || answer.keys === undefined) return undefined;
  const found = JSON.stringify(answer.keys);
  const possible = evidence.keysBetween(lease, committedBefore, committedAfter).map((keys) => JSON.stringify(keys));
  return possible.includes(found)
    ? undefined
    : `was reported with the keys ${found}, expected ${possible.join(" or ")}`;
}

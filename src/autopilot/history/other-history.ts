/**
 * Recognizes the members of another history from their reports. `own-history.ts` has the
 * background.
 */
import { historyNamesDiffer, type LogPoint } from "../../storage/membership/forks.ts";
import { type History, maybeForkFrom } from "../../backup/service/histories.ts";
import type { Decision, MemberHistory } from "../report.ts";
import { runningOf, type SurveyResponse } from "../survey.ts";

/**
 * Whether the member that gave this response is known to have another history of this cluster. If
 * both histories have names, the names decide. Otherwise a forced start on one side must have
 * removed the member on the other side.
 */
export function hasOtherHistory(own: MemberHistory, { report }: SurveyResponse): boolean {
  const other = report?.history;
  if (other?.clusterId !== own.clusterId) return false;
  if (own.historyName !== undefined && other.historyName !== undefined) {
    return historyNamesDiffer(own.historyName, other.historyName);
  }

  // It is not enough that only one member knows a fork, because the other member may have lost its
  // notes.
  const hasRemoved = (a: MemberHistory, b: MemberHistory): boolean =>
    maybeForkFrom(a, b)?.removed.includes(b.memberId) === true;
  return hasRemoved(own, other) || hasRemoved(other, own);
}

/** Returns the response of the first member that has a leader and another history of this cluster. */
export function maybeOtherHistory(
  own: MemberHistory,
  responses: readonly SurveyResponse[],
): SurveyResponse | undefined {
  return responses.find((response) => {
    const hasLeader = (runningOf(response)?.leader ?? 0n) !== 0n;
    return hasLeader && hasOtherHistory(own, response);
  });
}

/**
 * Returns a text that identifies a history, and is the same on all of its members. A `Decision`
 * names the two sides of a conflict by it.
 */
export function sideOf({ clusterId, historyName, forks = [] }: History): string {
  const forksText = forks.map(({ index, removed }) => `${index}:${removed.join()}`).join(" ");
  return `${clusterId} ${historyName ?? forksText}`;
}

/**
 * Returns the point at which two histories have diverged: the last entry that the earliest forced
 * start of only one side has kept. If both know the same forced starts, it returns the newest of
 * them, and undefined if there is none.
 */
export function maybeForkBetween(a: History, b: History): LogPoint | undefined {
  const unsharedForks = [maybeForkFrom(a, b), maybeForkFrom(b, a)].flatMap((fork) => fork ?? []);
  return unsharedForks.sort((one, other) => one.index - other.index)[0] ?? a.forks?.at(-1);
}

/**
 * A person who settles a conflict between two histories does so on one member, which reports the
 * decision. If a member reports that the history `own` was given up, this function returns its
 * response.
 *
 * Two people may make opposite decisions on different members. To keep both histories from being
 * given up, it returns undefined if any decision keeps `own`.
 *
 * @param ownDecision the decision that a person has made on this member, if any
 */
export function maybeGivenUpOn(
  own: History,
  ownDecision: Decision | undefined,
  responses: readonly SurveyResponse[],
): SurveyResponse | undefined {
  const side = sideOf(own);
  const decisions = [ownDecision, ...responses.map(({ report }) => report?.decision)];
  if (decisions.some((decision) => decision?.kept === side)) return undefined;
  return responses.find(({ report }) => report?.decision?.lost === side);
}

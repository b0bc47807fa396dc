/**
 * Decides whether a member with data may talk to the others. An old copy of a directory has forgotten entries that it acknowledged, so it must
 * not vote. Only another member that has seen it further can tell it from a directory that was merely switched off.
 */
import { waitFor, type Wait } from "../journal.js";
import { hasAnswered, namesOf, runningOf, type Answer } from "../survey.js";
import { duplicateWait, twoClustersWait, type Self } from "./waits.js";

export interface ReturnFacts {
  readonly self: Self;
  readonly clusterId: bigint;
  /** Index of the last entry in its log. */
  readonly lastIndex: number;
  /** Whether its own data makes it a majority. */
  readonly isOnlyVoter: boolean;
  /** Whether its cluster has ever removed a member, as `--force-new-cluster` does. */
  readonly hasRemovedAny: boolean;
  /** One for each place of the list, this member's own included. */
  readonly answers: readonly Answer[];
}

export type Return =
  | { readonly kind: "start" }
  | { readonly kind: "removed" | "outdated"; readonly reason: string }
  | Wait;

/** Set if a member of this cluster has answered that the one who asked was removed. */
export function removalAmong(
  answers: readonly Answer[],
  clusterId: bigint,
): { readonly kind: "removed"; readonly reason: string } | undefined {
  const witness = answers.find((answer) => {
    const peer = runningOf(answer);
    return peer?.clusterId === clusterId && peer.asker.isRemoved;
  });
  return witness && { kind: "removed", reason: `${witness.name} reports that this member was removed` };
}

export function decideReturn(facts: ReturnFacts): Return {
  const { self, clusterId, lastIndex, isOnlyVoter, answers } = facts;
  const duplicate = duplicateWait(self, answers);
  if (duplicate !== undefined) return duplicate;
  const others = answers.filter(({ name }) => name !== self.name);
  const removal = removalAmong(others, clusterId);
  if (removal !== undefined) return removal;
  for (const answer of others) {
    const peer = runningOf(answer);
    if (peer?.clusterId !== clusterId) continue;
    // No entry is committed without the only voter.
    const known = Math.max(peer.asker.storedIndex, isOnlyVoter ? peer.storedIndex : 0);
    if (known > lastIndex) {
      return {
        kind: "outdated",
        reason: `the log ends at entry ${lastIndex}, but ${answer.name} knows that this member had entry ${known}`,
      };
    }
  }
  if (!isOnlyVoter) return { kind: "start" };
  const foreign = others.filter(({ cluster }) => cluster !== undefined && cluster.clusterId !== clusterId);
  if (foreign.length > 0) return twoClustersWait([self, ...foreign]);
  const silent = facts.hasRemovedAny ? [] : others.filter((answer) => !hasAnswered(answer));
  if (silent.length === 0) return { kind: "start" };
  return waitFor(
    "no-answer",
    `no answer from ${namesOf(silent)}. This member has been the only voter so far, and its directory could be a copy from before the ` +
      "cluster grew. Start the others, or take them off the list",
  );
}

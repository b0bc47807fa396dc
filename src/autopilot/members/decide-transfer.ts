/**
 * Decides when autopilot transfers the leadership. A leader hands over because it is not on the
 * list of the members that the cluster should have (`../wanted-list.ts`), or because another voter
 * has a higher `--autopilot-leader-priority`.
 */
import { waitFor, type Wait } from "../journal.ts";
import { LEADER_PRIORITY_DEFAULT } from "../settings.ts";
import { isListed } from "../wanted-list.ts";
import { managesMembers } from "./waits.ts";
import {
  nameAndId,
  runsMembersPart,
  workingVoters,
  type Change,
  type ClusterFacts,
  type MemberFacts,
} from "./cluster-facts.ts";

/**
 * Transfers the leadership if this leader is not on the list. That must come before other changes,
 * because a new member contacts only the members on the list.
 */
export function handOverIfUnlisted(facts: ClusterFacts): Change | Wait | undefined {
  const isSelfListed = facts.members.some(
    (member) => member.id === facts.selfId && isListed(facts.list, member),
  );
  if (isSelfListed) return undefined;
  const successor = bestSuccessor(facts, workingVoters(facts).filter(runsMembersPart));
  if (successor === undefined) {
    return waitFor(
      "successor",
      "this leader is not on the list of members; it transfers its leadership once a listed voter with autopilot has caught up",
    );
  }
  return {
    kind: "transfer",
    id: successor.id,
    reason: `this leader is not on the list of members, so ${nameAndId(successor)} takes over`,
  };
}

/**
 * Transfers the leadership to the working voter with the highest priority, if that priority is
 * higher than this leader's.
 *
 * @param isChangePending Whether a change of the membership is waiting. If so, only a voter that
 *   runs autopilot's part `members` may take over. Any other leader could not make the change, and
 *   would be asked to transfer the leadership back.
 */
export function handOverToPriority(
  facts: ClusterFacts,
  isChangePending: boolean,
): Change | undefined {
  const isFit = ({ response }: MemberFacts): boolean =>
    response?.cluster !== undefined && (!isChangePending || managesMembers(response));
  const successor = bestSuccessor(facts, workingVoters(facts).filter(isFit));
  if (successor === undefined || priorityOf(successor) <= facts.leaderPriority) return undefined;
  const reason = `${nameAndId(successor)} has the leader priority ${priorityOf(successor)}, and this member has only ${facts.leaderPriority}`;
  return { kind: "transfer", id: successor.id, reason };
}

/**
 * The shortest time between two transfers, and the time for which a successor must have kept up.
 * Each transfer interrupts writes for a moment, so each doubles this time.
 */
export const transferPauseMs = ({ timing, transfers }: ClusterFacts): number =>
  timing.stableMs * 2 ** transfers;

/**
 * Returns the listed candidate with the highest priority that has kept up for long enough. Returns
 * undefined if there is none, or if the last transfer is too recent.
 */
function bestSuccessor(
  facts: ClusterFacts,
  candidates: readonly MemberFacts[],
): MemberFacts | undefined {
  if (facts.sinceTransferMs < transferPauseMs(facts)) return undefined;
  return candidates
    .filter(
      (member) =>
        member.id !== facts.selfId &&
        isListed(facts.list, member) &&
        member.keptUpMs >= transferPauseMs(facts),
    )
    .toSorted((a, b) => priorityOf(b) - priorityOf(a))[0];
}

const priorityOf = ({ response }: MemberFacts): number =>
  response?.report?.leaderPriority ?? LEADER_PRIORITY_DEFAULT;

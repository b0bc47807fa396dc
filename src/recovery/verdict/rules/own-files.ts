/**
 * Decides which files in a data directory are the member's own, for the rules by which `walnut
 * doctor` judges the directory (`../judge.ts`).
 *
 * An operator may have copied a `db` from another cluster into the directory, or a log from another
 * member. Such a foreign file is well-formed, but nothing that it says about the members or the
 * entries may be used. So the other rules read the log and `db` through the functions here.
 */
import { majorityOf } from "../../../base/majority.ts";
import { decodeWalMetadata } from "../../../base/proto/wal.ts";
import { memberIds } from "../../../server/member/start/plan/member-ids.ts";
import {
  isDatabaseOfAnother,
  isLogOfAnother,
} from "../../../server/member/start/plan/mismatched-files.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import type { MembershipRemains, StoredMembership } from "../../salvage/stored-membership.ts";
import type { DirectoryFacts } from "../read-directory.ts";
import type { DatabaseContent } from "../read/read-database.ts";
import type { Refusal } from "../refusal.ts";

/**
 * Returns the summary of everything that can be read in the log, also beyond damage or a missing
 * segment. Returns undefined if there is no log, or if the log belongs to another member.
 */
export function historyOf({ log, start }: DirectoryFacts): LogHistory | undefined {
  if (log.state === "missing") return undefined;

  const isForeign = start !== undefined && log.history.metadata.length > 0 && isLogOfAnother(start);
  if (isForeign) return undefined;
  return log.state === "ok" ? log.fullHistory : log.history;
}

/**
 * Returns the content of `db`, even if that is foreign or partly damaged. If a damaged `db` has an
 * intact previous transaction, it returns the content of that transaction.
 */
export function contentOf({ db, previous }: DirectoryFacts): DatabaseContent | undefined {
  if (previous !== undefined) return previous.content;
  return db.state === "ok" || db.state === "damaged" ? db.content : undefined;
}

/** Returns the same as `contentOf`, unless `db` belongs to another cluster. */
export function ownContentOf(facts: DirectoryFacts): DatabaseContent | undefined {
  const content = contentOf(facts);
  if (content === undefined || isOfAnotherCluster(facts, content.facts)) return undefined;
  return content;
}

/** Returns what a `db` that cannot be opened still says, unless it belongs to another cluster. */
export function ownRemainsOf(facts: DirectoryFacts): MembershipRemains | undefined {
  const { remains } = facts;
  if (remains === undefined || isOfAnotherCluster(facts, remains)) return undefined;
  return remains;
}

/**
 * Whether `db` was replaced with the `db` of another cluster.
 *
 * @param refusal the error with which a start fails, if it does
 */
export function isDatabaseForeign(facts: DirectoryFacts, refusal: Refusal | undefined): boolean {
  if (contentOf(facts) !== ownContentOf(facts)) return true;
  // If the mismatch comes from a foreign log, `db` is the member's own.
  return refusal?.code === "CLUSTER_MISMATCH" && historyOf(facts) !== undefined;
}

/** Whether a database with these members is of another cluster than the log and the snapshots. */
export function isOfAnotherCluster(facts: DirectoryFacts, db: StoredMembership): boolean {
  const history = historyOf(facts);
  const idsInDatabase = [...db.members, ...db.removedMembers];

  // 1. It is foreign if it has no member in common with any snapshot.
  const idsInSnapshots = [
    ...facts.snapshots.flatMap(({ members }) => members),
    ...(history?.snapshots ?? []).flatMap(({ confState }) =>
      memberIds(confState, []).map(memberIdText),
    ),
  ];
  const canCompare = idsInDatabase.length > 0 && idsInSnapshots.length > 0;
  if (canCompare && !idsInSnapshots.some((id) => idsInDatabase.includes(id))) return true;

  // The other tests need the member's ID, which is in the log.
  if (history === undefined || history.metadata.length === 0) return false;
  const ownId = memberIdText(decodeWalMetadata(history.metadata).nodeId);

  // 2. It is foreign if it lacks this member, although the snapshots show that the member had
  //    joined.
  const lacksThisMember = idsInDatabase.length > 0 && !idsInDatabase.includes(ownId);
  if (lacksThisMember && hadJoinedBy(facts, ownId, db.consistentIndex)) return true;

  // 3. Otherwise the test of a start decides, which follows the changes of the members in the log.
  const snapshot = facts.start?.snapshots.find(({ index }) => index <= db.consistentIndex);
  return isDatabaseOfAnother(history, db, snapshot);
}

/**
 * Whether the `.snap` files show that a member was in the cluster by the entry `lastIndex`. It is
 * enough that most of the files list the member, because a file may have been copied here together
 * with a foreign `db`.
 */
function hadJoinedBy({ snapshots }: DirectoryFacts, memberId: string, lastIndex: number): boolean {
  const readableSnapshots = snapshots.filter(({ members }) => members.length > 0);
  const snapshotsWithMember = readableSnapshots.filter(({ members }) => members.includes(memberId));
  return (
    snapshotsWithMember.length >= majorityOf(readableSnapshots.length) &&
    snapshotsWithMember.some(({ index }) => index <= lastIndex)
  );
}

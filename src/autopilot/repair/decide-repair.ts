/**
 * Decides how autopilot repairs a stopped member whose files may be damaged. It uses the verdict of
 * `walnut doctor` and the responses of the other members.
 *
 * "etcd's check" is the comparison of hashes at a start. The first row that applies decides:
 *
 * ```text
 * situation                                             decision
 * no repair may be tried (`Diagnosis.isBlocked`)        exit
 * doctor finds nothing, and the data is not wrong (*)   restart; exit if a start has just failed
 * the files belong to another cluster                   wait for a person
 * the member's own files allow a lossless repair        rebuild `db`, or apply doctor's fix
 * there is no other member                              restore the backup, or exit
 * the log is not sound, and the member may not rejoin   exit
 * a majority does not support the repair yet            wait (see `decideSupport`)
 * etcd's check has failed, and other members differ     exit
 * the log is sound, and a supporter can send its `db`   fetch that `db`, and keep the ID (**)
 * the member may rejoin, and a supporter can add it     rejoin with a new ID
 * otherwise                                             exit
 *
 * (*) Without any log, the member exits. With a log that has lost entries, a member that may
 *     rejoin and is not the only voter goes on to the next rows.
 * (**) Not if the log is an old copy, or if the cluster has removed that ID.
 * ```
 *
 * A log is sound if it is whole, and is this member's own. A member that was repaired too often
 * waits for a person instead of any restart or repair.
 *
 * Invariants: the member keeps its ID only with a whole log, or as the only voter. It repairs
 * itself from its own files only if nothing is lost. It gives them up only with the support of a
 * majority.
 */
import { waitForPerson, type Wait } from "../journal.ts";
import { namesOf, runningOf, type SurveyResponse, type MemberAddress } from "../survey.ts";
import {
  decideSupport,
  type Compare,
  type Supporter,
  type SupportFacts,
} from "./decide-support.ts";
import type { Diagnosis } from "./doctor.ts";
import type { Symptom } from "./suspicion.ts";

export interface RepairFacts extends SupportFacts {
  readonly symptom: Symptom;
  readonly diagnosis: Diagnosis;
  /** Whether this member's list or files name another member. */
  readonly hasOthers: boolean;
  /** The wait that applies if this member was repaired too often. */
  readonly repeats: Wait | undefined;
  /** Whether this member has the part `members`, and is on its list. */
  readonly mayRejoin: boolean;
}

export type Repair =
  /**
   * The member exits as it would without autopilot. With `mayRestore`, it first tries to restore
   * its backup.
   */
  | { readonly kind: "exit"; readonly wait?: Wait; readonly mayRestore?: boolean }
  /**
   * The member starts again: with the same files, with a `db` rebuilt from its log, or after
   * doctor's fix.
   */
  | { readonly kind: "restart" | "rebuild" | "fix"; readonly reason: string }
  /** The member keeps its log and its ID, and gets the `db` of one of the `sources`. */
  | { readonly kind: "fetch"; readonly sources: readonly Supporter[]; readonly reason: string }
  /** The member moves all its files aside, and joins the cluster with a new ID. */
  | { readonly kind: "rejoin"; readonly clusterId: bigint }
  | Compare
  | Wait;

/**
 * Given the members that the damaged files name, returns those to ask for support. After a restore,
 * the snapshot names a single member, without a name and at a URL that may have changed since. That
 * is this member itself, so it is not asked.
 */
export function membersToAsk(members: readonly MemberAddress[]): readonly MemberAddress[] {
  const isRestoredAlone = members.length === 1 && members[0]!.name === "";
  return isRestoredAlone ? [] : members;
}

/** @param facts must include the responses from all addresses, also those from other clusters */
export function decideRepair(facts: RepairFacts): Repair {
  const { symptom, diagnosis, finding } = facts;
  if (diagnosis.isBlocked) return { kind: "exit" };

  // Doctor cannot see wrong keys or another member's log, because such files are well formed.
  const hasWrongData =
    symptom === "diverged" || symptom === "inconsistent" || symptom === "borrowed";
  if (diagnosis.refusal === undefined && !hasWrongData) {
    // A start that has just failed would fail again. And without any file, a start could bootstrap
    // a new cluster.
    if (symptom === "refused" || diagnosis.log === "missing") return { kind: "exit" };

    // A member whose log has lost entries would start, but may have forgotten writes that it has
    // acknowledged. So it rejoins under a new ID if it can.
    const needsNewId = diagnosis.log !== "whole" && !diagnosis.isOnlyVoter && facts.mayRejoin;
    if (!needsNewId) {
      if (facts.repeats !== undefined) return facts.repeats;
      return { kind: "restart", reason: `${finding}; a normal restart handles that` };
    }
  }

  const responses = facts.responses.filter((response) => isOfSameCluster(diagnosis, response));
  const otherClusterWait = maybeOtherClusterWait(facts, responses);
  if (otherClusterWait !== undefined) return otherClusterWait;

  const localRepair = hasWrongData ? undefined : maybeLocalRepair(facts);
  if (localRepair !== undefined) return facts.repeats ?? localRepair;

  if (!facts.hasOthers) {
    // If `db` is readable and the log is missing, the log may merely be in another directory. The
    // backup is not restored then.
    const mayBeMisplaced = diagnosis.log === "missing" && diagnosis.hasDatabase;
    const exit = exitBecause(
      facts,
      "would-lose",
      "a repair may lose writes that no other member has",
    );
    return { ...exit, mayRestore: facts.mayRejoin && !mayBeMisplaced };
  }
  return decideWithOthers({ ...facts, responses });
}

/**
 * Decides about a repair that needs the other members.
 *
 * @param facts must have only the responses from this member's cluster
 */
function decideWithOthers(facts: RepairFacts): Repair {
  const { symptom, diagnosis, finding, responses } = facts;
  const isLogSound = symptom !== "borrowed" && diagnosis.log === "whole";
  const cannotRejoin = exitBecause(
    facts,
    "cannot-rejoin",
    "this member needs a new ID, which requires --autopilot=members",
  );
  if (!isLogSound && !facts.mayRejoin) return cannotRejoin;
  if (facts.repeats !== undefined) return facts.repeats;

  const support = decideSupport(facts);
  if (support.kind !== "supported") return support;
  if (symptom === "inconsistent" && !support.isUnanimous) {
    return exitBecause(facts, "others-differ", "another member differs, too");
  }

  // The peers remember the highest index that this member has reported as stored. If its log ends
  // before that index, the log is an old copy. Fetching another member's `db` would hide that.
  const isOldCopy = responses.some(
    (response) => (runningOf(response)?.asker.storedIndex ?? 0) > diagnosis.lastIndex,
  );
  const isMember = support.view.members.some(({ id }) => id === diagnosis.memberId);
  const mayKeepId = isLogSound && !isOldCopy && isMember;
  if (mayKeepId && support.sources.length > 0) {
    return { kind: "fetch", sources: support.sources, reason: `${finding}; the log is sound` };
  }
  if (facts.mayRejoin && support.canAdd) {
    return { kind: "rejoin", clusterId: support.view.clusterId };
  }
  return cannotRejoin;
}

/** Returns an exit that tells a person why nothing was repaired. */
function exitBecause(
  { finding, doctor }: RepairFacts,
  cause: Wait["cause"],
  why: string,
): Extract<Repair, { kind: "exit" }> {
  const reason = `${finding}. Nothing is changed, because ${why}; ${doctor} prints the ways out`;
  return { kind: "exit", wait: waitForPerson(cause, reason) };
}

/**
 * Returns a wait if the files belong to two clusters, or if only members of another cluster have
 * responded. Both suggest a wrong volume rather than damage.
 */
function maybeOtherClusterWait(
  { diagnosis, finding, doctor, responses }: RepairFacts,
  sameClusterResponses: readonly SurveyResponse[],
): Wait | undefined {
  const foreignResponses =
    sameClusterResponses.length > 0 ? [] : responses.filter(({ cluster }) => cluster !== undefined);
  if (!diagnosis.isMixed && foreignResponses.length === 0) return undefined;

  const which = diagnosis.isMixed
    ? "some of the files"
    : `unlike ${namesOf(foreignResponses)}, the files`;
  const reason = `${finding}. Nothing is changed, because ${which} belong to another cluster. Stop the member and check its volume; ${doctor} says more`;
  return waitForPerson("other-cluster", reason);
}

/** Returns a lossless repair from the member's own files, if there is one that may be used. */
function maybeLocalRepair({ symptom, diagnosis, finding }: RepairFacts): Repair | undefined {
  const { losslessRepair, log, isOnlyVoter } = diagnosis;
  if (losslessRepair === "rebuild" && (log === "whole" || isOnlyVoter)) {
    return { kind: "rebuild", reason: `${finding}; the database is rebuilt from the log` };
  }
  if (losslessRepair === undefined || !isOnlyVoter) return undefined;
  // If a start finds no log, the operator may only have forgotten `--wal-dir`.
  if (log === "missing" && symptom === "refused") return undefined;
  return { kind: "fix", reason: `${finding}; doctor has a repair that loses nothing` };
}

/**
 * Whether a response comes from the cluster of the damaged files. If the files show no cluster ID,
 * a common member is enough. If they show no members either, any cluster counts as the same.
 */
function isOfSameCluster({ clusterId, members }: Diagnosis, { cluster }: SurveyResponse): boolean {
  if (cluster === undefined) return false;
  if (clusterId !== undefined) return cluster.clusterId === clusterId;
  return (
    members.length === 0 ||
    members.some(({ id }) => cluster.members.some((member) => member.id === id))
  );
}

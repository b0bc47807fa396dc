/**
 * Decides what a member does that starts without data: join a cluster, restore the backup,
 * bootstrap a new cluster, or wait.
 *
 * An empty member has no ID yet, so its process draws a random _number_, which becomes its member
 * ID if a leader adds it.
 *
 * A wrong bootstrap is worse than an outage, because clients then take an empty cluster for theirs.
 * And an empty member may have voted before, so it must not take an ID that has been used. The
 * first row that applies decides:
 *
 * | Situation                                                  | Decision                      |
 * | ---------------------------------------------------------- | ----------------------------- |
 * | Another process responds at this member's URL.             | wait: `duplicate`             |
 * | This member is not on its own list.                        | wait: `not-listed`            |
 * | No listed member runs, and the lists are equal.            | see `decideBootstrap`         |
 * | The cluster that this process has agreed on runs.          | bootstrap it too              |
 * | Two clusters, or two histories of one cluster, run.        | wait for a person             |
 * | The cluster has removed this process's number.             | draw a new number             |
 * | The leader has added this process as a learner.            | join                          |
 * | The lists differ.                                          | wait: `lists-differ`          |
 * | The cluster has an ID for this member that was never used. | see `joinAsListed`            |
 * | Nothing of that applies.                                   | wait for the leader to add it |
 *
 * A bootstrap takes two steps. A member _agrees_ when all listed members have answered that they
 * are empty, and _bootstraps_ when all have answered that they agree on the same cluster. The IDs
 * of that cluster come from the random numbers of exactly these processes. So they were never used
 * before, and a process that has agreed may still bootstrap after the others have elected a
 * leader.
 */
import { majorityOf } from "../../base/majority.ts";
import {
  computeClusterId,
  initialMembers,
  memberIdText,
  type Member,
} from "../../storage/membership/member.ts";
import type { RemoteCluster } from "../../storage/membership/peer-transport.ts";
import { maybeOtherHistory } from "../history/other-history.ts";
import { waitForPerson, waitFor, type Wait } from "../journal.ts";
import { backupSettingsWait, backupContentsWait } from "../restore/agreement.ts";
import type { RestoreDecision } from "../restore/decide-restore.ts";
import type { Timing } from "../settings.ts";
import { isConclusive, namesOf, runningOf, type SurveyResponse } from "../survey.ts";
import { isSameMember, type WantedList } from "../wanted-list.ts";
import {
  duplicateWait,
  hasLeader,
  listsWait,
  managesMembers,
  noAnswerWait,
  quorumWait,
  tlsWait,
  twoClustersWait,
  type Self,
} from "./waits.ts";
import type { SignOfData } from "../../storage/data-directory/signs-of-data.ts";

/** What a member without data knows in one round. */
export interface ArrivalFacts {
  readonly self: Self;
  readonly list: WantedList;
  /** One response for each address of the list, including this member's own. */
  readonly responses: readonly SurveyResponse[];
  /** The cluster that this process has agreed to bootstrap. */
  readonly agreed: RemoteCluster | undefined;
  readonly hasRootPassword: boolean;
  /** Whether a running member has recently sent a question to this member. */
  readonly isExpected: boolean;
  /** How long the peer port has been open for such questions; infinite without a peer port. */
  readonly listenedMs: number;
  readonly timing: Timing;
  /** Whether the flags allow a bootstrap; false with `--initial-cluster-state existing`. */
  readonly mayBootstrap: boolean;
  /** The directory with the member's last files, if a person has set them aside. */
  readonly keptDirectory: string | undefined;
  /** What suggests that this member has data after all, such as its files one level off. */
  readonly signOfData: SignOfData | undefined;
  /** What to do about the backup if all members are empty; undefined until the backup was checked. */
  readonly backup: RestoreDecision | undefined;
}

/** What a member without data does next. */
export type Arrival =
  /** The member tells the others that it is ready to bootstrap this cluster. */
  | { readonly kind: "agree"; readonly cluster: RemoteCluster }
  /**
   * The member starts with this ID: as an initial member (`found`), or in a running cluster
   * (`join`). The journal shows these two kinds as the names of the actions.
   */
  | {
      readonly kind: "found" | "join";
      readonly cluster: RemoteCluster;
      readonly memberId: bigint;
      readonly reason: string;
    }
  /**
   * The leader has added and removed this process before it noticed, so it needs a new
   * `Report.process`.
   */
  | { readonly kind: "renumber" }
  /**
   * All members are empty, so the member checks the backup. It does not do so earlier, because a
   * running cluster is newer than any backup.
   */
  | { readonly kind: "check-backup" }
  /** All members are empty, and the member restores the backup. */
  | { readonly kind: "restore" }
  | Wait;

/** The cause of the wait that `walnut autopilot restore` ends. */
export const STATE_EXISTING = "state-existing";

const AGREEMENT = waitFor(
  "agreement",
  "all listed members are empty, and are about to bootstrap a new cluster",
);

/** Applies the table at the top of this file. */
export function decideArrival(facts: ArrivalFacts): Arrival {
  const { self, list, responses, agreed } = facts;
  const duplicate = duplicateWait(self, responses);
  if (duplicate !== undefined) return duplicate;

  const others = responses.filter(({ name }) => name !== self.name);
  if (others.length === responses.length) {
    return waitForPerson(
      "not-listed",
      `${self.name} is not on the list of members, ${list.text}. Add it, or stop this member`,
    );
  }

  const running = others.filter(({ cluster }) => cluster !== undefined);
  if (running.length === 0) return listsWait(list, others) ?? decideBootstrap(facts, others);

  const isAgreedClusterRunning = running.some(
    ({ cluster }) => cluster!.clusterId === agreed?.clusterId,
  );
  if (isAgreedClusterRunning) return bootstrap(self, agreed!);

  const clusterIds = new Set(running.map(({ cluster }) => cluster!.clusterId));
  if (clusterIds.size > 1) return twoClustersWait(running);
  const split = twoHistoriesWait(running);
  if (split !== undefined) return split;

  if (running.some((response) => runningOf(response)?.asker.isRemoved === true)) {
    return { kind: "renumber" };
  }
  const admittingPeer = running.find(({ cluster }) =>
    cluster!.members.some(({ id }) => id === self.process),
  );
  if (admittingPeer !== undefined) {
    return {
      kind: "join",
      cluster: admittingPeer.cluster!,
      memberId: self.process,
      reason: "the leader has added this member as a learner",
    };
  }
  return listsWait(list, others) ?? joinAsListed(facts, others) ?? admissionWait(facts, others);
}

/**
 * Returns a wait if two histories of the cluster serve. This member could otherwise join the
 * history that a person then gives up.
 */
function twoHistoriesWait(running: readonly SurveyResponse[]): Wait | undefined {
  for (const serving of running.filter(hasLeader)) {
    const { history } = serving.report!;
    if (history === undefined) continue;
    const forked = maybeOtherHistory(history, running);
    if (forked === undefined) continue;
    return waitForPerson(
      "forked",
      `${namesOf([serving])} and ${namesOf([forked])} serve different histories of this cluster. This member joins once a person has chosen one: ` +
        "`walnut doctor --endpoints` with the client URLs prints the commands",
    );
  }
  return undefined;
}

/**
 * Decides while no listed member runs. A cluster is bootstrapped only if nothing suggests that its
 * data exists elsewhere.
 *
 * @param others The responses without this member's own.
 */
function decideBootstrap(facts: ArrivalFacts, others: readonly SurveyResponse[]): Arrival {
  const { self, list, responses, agreed, isExpected, listenedMs, timing, backup } = facts;

  // 1. Every listed member must have said that it is empty. That includes this member, unless it is
  //    alone: its own response shows that its URL leads to this process, and not to another with
  //    its name.
  const silent = (others.length === 0 ? [] : responses).filter(
    (response) => !isConclusive(response),
  );
  if (silent.length > 0) {
    const withFiles = silent.filter(({ report }) => report !== undefined);
    if (withFiles.length === silent.length) {
      return waitFor(
        "no-answer",
        `there are files at ${namesOf(withFiles)}, but no member runs yet. See the log of ${namesOf(withFiles)} for the reason`,
      );
    }
    return (
      tlsWait(silent) ??
      noAnswerWait(
        silent,
        ". A new cluster is bootstrapped, or a backup restored, only after all listed members have confirmed that they have no data. If a machine is gone for good, take it off the list",
      )
    );
  }

  // 2. Nothing else may point to existing data.
  if (isExpected) {
    const createWait = listenedMs < timing.givenUpMs ? waitFor : waitForPerson;
    return createWait(
      "expected",
      "all listed members are empty, but a running cluster is trying to reach this member. To join that cluster, put all its members on the list",
    );
  }
  if (facts.signOfData !== undefined) {
    const { finding, advice } = facts.signOfData;
    return waitForPerson("files-nearby", `${finding}. ${advice}`);
  }

  // 3. A backup is restored instead, if all members see the same backup.
  if (backup === undefined) return { kind: "check-backup" };
  const disagreement =
    backupSettingsWait(responses) ??
    (backup.kind === "wait" ? undefined : backupContentsWait(self.name, responses));
  if (disagreement !== undefined) return disagreement;
  if (backup.kind !== "no-backup") return backup;
  const objection = objectionToBootstrap(facts);
  if (objection !== undefined) return objection;

  // 4. Derive the cluster's IDs from the numbers of these processes, agree on them, and bootstrap
  //    once all members have agreed.
  const processes = [self.process, ...others.map(({ report }) => report!.process)]
    .map(memberIdText)
    .sort();
  const urlsByName = new Map(list.addresses.map(({ name, peerUrls }) => [name, peerUrls]));
  const members = initialMembers(urlsByName, `${list.token} ${processes.join(" ")}`);
  const cluster = { clusterId: computeClusterId(members.map(({ id }) => id)), members };
  if (agreed?.clusterId !== cluster.clusterId) return { kind: "agree", cluster };
  const agrees = ({ report }: SurveyResponse): boolean =>
    report!.standing.kind === "empty" && report!.standing.agreed === cluster.clusterId;
  if (others.every(agrees)) return bootstrap(self, cluster);
  return AGREEMENT;
}

/**
 * Returns a wait if this member must not bootstrap, although all members are empty and there is no
 * backup.
 */
function objectionToBootstrap({
  list,
  listenedMs,
  timing,
  mayBootstrap,
  keptDirectory,
}: ArrivalFacts): Wait | undefined {
  if (!mayBootstrap) {
    return waitForPerson(
      STATE_EXISTING,
      `--initial-cluster-state is existing, but no member of the list ${list.text} has data. To join a cluster, put all its members on ` +
        "the list. If the data should be here, check --data-dir and its volume. To start from a snapshot or a backup, run " +
        `\`walnut autopilot restore\` on ${list.addresses[0]!.name}. To begin a new, empty cluster, remove that flag`,
    );
  }
  if (keptDirectory !== undefined) {
    return waitForPerson(
      "files-kept",
      `no listed member has data and there is no backup, but this member's files were moved to ${keptDirectory}. Check the list and ` +
        "--backup-url. To use those files again, stop the member and remove the suffix from their name. To begin a new, empty cluster, " +
        "move them out of the data directory",
    );
  }

  // A cluster often starts with one member and grows, while that member's list still names only
  // itself. If it then loses its disk, it has nobody to ask, and would bootstrap a second cluster.
  // So it first listens for as long as the other members need to poll it once.
  const hasListenedForRound = listenedMs > timing.calmRoundMs + timing.busyRoundMs;
  if (list.addresses.length > 1 || hasListenedForRound) return undefined;
  return AGREEMENT;
}

/** Returns the decision to start as an initial member of the cluster. */
function bootstrap(self: Self, cluster: RemoteCluster): Arrival {
  const { id } = cluster.members.find(({ name }) => name === self.name)!;
  return {
    kind: "found",
    cluster,
    memberId: id,
    reason: `all listed members are empty: ${namesOf(cluster.members)}`,
  };
}

/**
 * Joins under the ID that the cluster already has for this member. This is for the cases in which
 * no leader with autopilot can give it a new ID: the bootstrap was interrupted before the first
 * election, or no member has autopilot. Returns undefined if the ID may have been used.
 *
 * An ID is safe to take if it has never voted or acknowledged an entry, which is certain before the
 * first election. Members without autopilot show only whether the ID has ever served: it then has
 * client URLs. etcd relies on the same sign.
 */
function joinAsListed(
  { self, responses }: ArrivalFacts,
  others: readonly SurveyResponse[],
): Arrival | undefined {
  if (!others.every(isConclusive)) return undefined;
  const hasElected = others.some(
    (response) => managesMembers(response) && (runningOf(response)?.term ?? 0) > 1,
  );
  if (hasElected) return undefined;

  // All members that list this member must have the same ID for it, and no client URLs.
  const isOwn = (member: Member): boolean => isSameMember(member, self);
  const listingClusters = others.flatMap(({ cluster }) =>
    cluster?.members.some(isOwn) === true ? [cluster] : [],
  );
  const ownRecords = listingClusters.flatMap(({ members }) => members.filter(isOwn));
  if (ownRecords.length === 0) return undefined;
  const mayBeUsed = ownRecords.some(
    ({ id, clientUrls }) => id !== ownRecords[0]!.id || clientUrls.length > 0,
  );
  if (mayBeUsed) return undefined;

  // As in a bootstrap, this member's URL must not lead to another process. That is not checked in a
  // cluster with etcd, which need not let a member reach itself.
  const silent = responses.filter((response) => !isConclusive(response));
  if (silent.length > 0 && others.every(managesMembers)) {
    return (
      tlsWait(silent) ??
      noAnswerWait(
        silent,
        ". This member must reach its own peer URL before it takes the listed ID",
      )
    );
  }
  return {
    kind: "join",
    cluster: listingClusters[0]!,
    memberId: ownRecords[0]!.id,
    reason:
      "the cluster lists this member under an ID that was never used, so the member joins with that ID",
  };
}

/** Explains why the leader has not added this member yet. */
function admissionWait(
  { self, hasRootPassword }: ArrivalFacts,
  others: readonly SurveyResponse[],
): Wait {
  const managingMembers = others
    .filter(managesMembers)
    .flatMap((response) => runningOf(response) ?? []);
  const silent = others.filter((response) => !isConclusive(response));
  if (managingMembers.length === 0) {
    if (silent.length > 0) {
      return noAnswerWait(silent, ", and the members that run have no autopilot");
    }
    return waitForPerson(
      "no-autopilot",
      `no running member has autopilot, so none can add ${self.name}. Restart one with --autopilot, or use \`member remove\` and \`member add\``,
    );
  }

  if (managingMembers.every(({ leader }) => leader === 0n)) {
    const emptyMembers = [
      self,
      ...others.filter(({ report }) => report?.standing.kind === "empty"),
    ];
    const listedCount = others.length + 1;
    const mayElect = listedCount - emptyMembers.length - silent.length >= majorityOf(listedCount);
    if (mayElect) return waitFor("election", "the cluster is electing a leader");
    return tlsWait(silent) ?? quorumWait(emptyMembers);
  }

  if (managingMembers.some(({ needsRoot }) => needsRoot) && !hasRootPassword) {
    return waitForPerson(
      "no-credentials",
      "authentication is on and the members do not check each other's certificates, so a new member needs the password of root: " +
        "set --autopilot-root-password-file, or use --peer-client-cert-auth on all members",
    );
  }
  if (managingMembers.some(({ asker }) => asker.isPasswordWrong)) {
    return waitForPerson(
      "wrong-password",
      "the cluster has rejected the password of root: correct the file of --autopilot-root-password-file",
    );
  }
  return waitFor(
    "admission",
    `the leader adds ${self.name} when no running member has its name or URL, and no other learner is catching up`,
  );
}

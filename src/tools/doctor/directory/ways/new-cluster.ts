/**
 * Builds the procedures that `walnut doctor` offers if the data directories that it has examined no
 * longer make a majority. Such a procedure is called a "way out" (`../ways-out.ts`).
 *
 * As with etcd, one member can go on alone with `--force-new-cluster`, or the members can restore
 * one snapshot as a new cluster. That snapshot comes from the member that has the most entries, or
 * from a backup.
 */
import type { Clock } from "../../../../base/platform/clock.ts";
import { backupBumpFlags, fileBumpFlags } from "../../../../recovery/revision-bump/bump-flags.ts";
import { inferOwner, type ExaminedDirectory } from "../../../../recovery/verdict/clusters.ts";
import { identityOf, membersOf, ownerOf } from "../../../../recovery/verdict/rules/membership.ts";
import { historyOf, ownContentOf } from "../../../../recovery/verdict/rules/own-files.ts";
import {
  isRunning,
  type ClusterVerdict,
  mostUpToDateFirst,
} from "../../../../recovery/verdict/members/judge-cluster.ts";
import { usableContentOf } from "../../../../recovery/verdict/members/read-comparison.ts";
import type { DirectoryFacts } from "../../../../recovery/verdict/read-directory.ts";
import type { Member } from "../../../../storage/membership/member.ts";
import { accessClause, endpointsFlag } from "./membership.ts";
import {
  recoverCommand,
  restoreCommands,
  PLACEHOLDER_IDENTITY,
  type KnownBackup,
  type SnapshotSource,
} from "./new-directory.ts";
import {
  withLossOfBackupEntries,
  sortByLoss,
  commandsOf,
  lossOfKind,
  stateLoss,
  type StatedLoss,
  type WayOut,
} from "./way-out.ts";

const ADD_OTHERS = "add the other members one at a time, each with an empty data directory";
const ADD_PRINTED_FLAGS =
  "Run the first restore alone: it stops, and prints the flags to add to every restore.";

/** A data directory into which the new cluster is restored. */
interface RestoreTarget {
  readonly facts: DirectoryFacts;
  /** The directory's member, or undefined if the user must fill in its name and URLs. */
  readonly member: Member | undefined;
}

/**
 * Returns the ways out of a lost majority, with the way that loses least first. The list is empty
 * unless the cluster's outlook is `check-others` (a quorum needs members whose directories were not
 * examined) or `no-majority` (there is no quorum even with those).
 */
export function clusterWays(
  cluster: ClusterVerdict,
  clock: Pick<Clock, "wallNow">,
  backup?: KnownBackup,
): WayOut[] {
  const { outlook, members, sound } = cluster;
  if (outlook !== "check-others" && outlook !== "no-majority") return [];

  // `--force-new-cluster` needs a `sound` member, which is running, or can start with all its data.
  // For a restore, a usable `db` is enough.
  const mostEntriesFirst = (a: ExaminedDirectory, b: ExaminedDirectory): number =>
    lastKeptIndex(cluster, b) - lastKeptIndex(cluster, a);
  // The whole log of a sound member is kept, so its end decides between equal commit indexes.
  const candidates = sound.toSorted(mostUpToDateFirst);
  const survivor = candidates.toSorted(mostEntriesFirst)[0];
  const source = [...new Set([...candidates, ...members])]
    .filter((member) => member.verdict.kind !== "diverged")
    .filter((member) => sound.includes(member) || usableContentOf(member) !== undefined)
    .sort(mostEntriesFirst)[0];
  const ways = survivor === undefined ? [] : [forceNewClusterWay(cluster, survivor)];

  // The files of a running member must not be replaced.
  if (members.some(isRunning)) return ways;

  const isBackupNewer =
    backup !== undefined && (source === undefined || backup.index > lastKeptIndex(cluster, source));
  if (!isBackupNewer) return sortByLoss([...ways, restoreWay(cluster, clock, source)]);

  if (source !== undefined) ways.push(restoreWay(cluster, clock, source));
  const localIndex = Math.max(...members.map(lastCommittedIndex));
  return sortByLoss([
    ...ways.map((way) => withLossOfBackupEntries(way, localIndex, backup.index)),
    restoreWay(cluster, clock, undefined, backup),
  ]);
}

/** Returns the last entry that a member knows to be committed. */
function lastCommittedIndex({ facts }: ExaminedDirectory): number {
  return Math.max(
    historyOf(facts)?.hardState.commit ?? 0,
    ownContentOf(facts)?.facts.consistentIndex ?? 0,
  );
}

/**
 * Returns the last entry that a new cluster gets from a member. The member's log counts only if the
 * member is `sound`. Of any other member only `db` counts, and the result is 0 if that is not
 * usable.
 */
function lastKeptIndex({ sound }: ClusterVerdict, member: ExaminedDirectory): number {
  if (sound.includes(member)) return lastCommittedIndex(member);
  return usableContentOf(member)?.facts.consistentIndex ?? 0;
}

/** States what a new cluster loses if it has the entries up to `keptIndex`. */
function lossAfterIndex(cluster: ClusterVerdict, keptIndex: number): StatedLoss {
  const committedIndex = Math.max(...cluster.members.map(lastCommittedIndex));
  if (keptIndex < committedIndex) {
    return stateLoss({ entries: { low: keptIndex + 1, high: committedIndex } });
  }
  return lossOfKind("possible", `the writes after entry ${keptIndex}, if there were any`);
}

function forceNewClusterWay(cluster: ClusterVerdict, survivor: ExaminedDirectory): WayOut {
  const owner = ownerOf(survivor.facts);
  const contacts = owner === undefined ? [] : [owner];
  const endpoints = endpointsFlag(contacts);
  const start = `${isRunning(survivor) ? "Restart" : "Start"} the member of ${survivor.facts.directory} once`;
  return {
    action: "force-new-cluster",
    title: `${start} with its usual flags and --force-new-cluster (with --autopilot, walnut autopilot continue on that directory does all of this). If its last start had that flag too, first delete member/autopilot.json. Check that it is the only member, then ${ADD_OTHERS}${accessClause(contacts)}`,
    ...lossAfterIndex(cluster, lastKeptIndex(cluster, survivor)),
    needs: "running",
    commands: endpoints === "" ? [] : [`walnut member list ${endpoints}`],
  };
}

/**
 * Returns the way that restores one snapshot into the examined directories. Their members form a
 * new cluster, and keep their names and URLs.
 *
 * @param source the member whose data is restored, or undefined to restore a backup
 * @param backup the continuous backup. Without it and `source`, the user must name a snapshot file.
 */
function restoreWay(
  cluster: ClusterVerdict,
  clock: Pick<Clock, "wallNow">,
  source: ExaminedDirectory | undefined,
  backup?: KnownBackup,
): WayOut {
  const { members, sound } = cluster;

  // 1. Choose the initial members of the new cluster.
  const listOwner = source ?? members.find(({ facts }) => membersOf(facts).length > 0);
  const listedMembers = listOwner === undefined ? [] : membersOf(listOwner.facts);
  const targets = restoreTargets(cluster, listedMembers, source);
  const restoresAllMembers = listedMembers.length > 0 && targets.length >= listedMembers.length;
  const initialMembers = restoresAllMembers
    ? listedMembers
    : targets.map(({ member }) => member ?? PLACEHOLDER_IDENTITY);

  // 2. Choose the snapshot. The log of a sound member is replayed, as it may be ahead of its `db`.
  const preparation: string[] = [];
  let snapshot: SnapshotSource;
  if (source === undefined) {
    snapshot = backup ?? { path: "BACKUP", hasHash: true };
  } else if (sound.includes(source)) {
    const replay = recoverCommand(source.facts);
    preparation.push(replay.command);
    snapshot = replay.source;
  } else {
    snapshot = { path: source.facts.layout.dbPath, hasHash: false };
  }

  // 3. A restore takes its revision from the clock. A single member reads the clock itself, but
  //    several members must all be given the same number.
  const hasPeers = initialMembers.length > 1;
  if (hasPeers) {
    const flags = [...(snapshot.flags ?? []), ...bumpFlagsFor(source, backup, clock)];
    snapshot = { ...snapshot, flags };
  }

  // 4. Write the commands. With the old token, an old member that comes back would be taken for a
  //    member of the new cluster.
  const token = `restored-${cluster.id ?? "cluster"}`;
  const restores = targets.map(({ facts, member }) =>
    restoreCommands(facts, snapshot, member ?? PLACEHOLDER_IDENTITY, initialMembers, token),
  );
  const lines = [
    ...preparation,
    ...restores.flatMap(({ make }) => make),
    ...restores.flatMap(({ install }) => install),
  ];

  const keptIndex = source === undefined ? backup?.index : lastKeptIndex(cluster, source);
  const origin = source?.facts.directory ?? backup?.path ?? "a backup";
  const remarks = placeholderRemarks(targets, keptIndex === undefined);
  if (keptIndex === undefined && hasPeers) remarks.push(ADD_PRINTED_FLAGS);
  return {
    action: "new-cluster",
    title: `Make a new cluster from ${origin}, and start it as before${restoresAllMembers ? "" : `. Then ${ADD_OTHERS}`}`,
    ...(keptIndex === undefined
      ? { ...lossOfKind("since-backup", "all writes since that backup"), needs: "backup" }
      : lossAfterIndex(cluster, keptIndex)),
    ...commandsOf(remarks, lines),
  };
}

/** Returns no flags for a file that the user must name, because they depend on its revision. */
function bumpFlagsFor(
  source: ExaminedDirectory | undefined,
  backup: KnownBackup | undefined,
  clock: Pick<Clock, "wallNow">,
): string[] {
  if (source !== undefined) return fileBumpFlags(usableContentOf(source)?.revision ?? 0, clock);
  return backup === undefined ? [] : backupBumpFlags(clock);
}

/** Returns the directories that take part in the new cluster. There is always at least one. */
function restoreTargets(
  { members, memberCount }: ClusterVerdict,
  listedMembers: readonly Member[],
  source: ExaminedDirectory | undefined,
): RestoreTarget[] {
  const areAllExamined = members.length >= memberCount;
  const targets = members.flatMap(({ facts }) => {
    const member =
      listedMembers.find(({ id }) => id === ownerOf(facts)?.id) ?? inferOwner(facts, members);
    // A member that has been removed stays out. A directory without a member ID takes part only if
    // the directories of all members were examined.
    const takesPart = member !== undefined || (identityOf(facts).member === null && areAllExamined);
    return takesPart ? [{ facts, member }] : [];
  });
  if (targets.length > 0) return targets;
  return [{ facts: (source ?? members[0]!).facts, member: undefined }];
}

function placeholderRemarks(targets: readonly RestoreTarget[], needsBackupPath: boolean): string[] {
  const remarks = needsBackupPath ? ["Replace BACKUP with the path of the newest backup."] : [];
  for (const { facts, member } of targets) {
    if (member !== undefined) continue;
    remarks.push(
      `Replace NAME and URLS with the name and the peer URLs of the member of ${facts.directory}.`,
    );
  }
  return remarks;
}

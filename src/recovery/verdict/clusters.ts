/**
 * `walnut doctor` can be given several data directories at once. This file groups them by cluster.
 *
 * Only the log has the IDs of the member and the cluster. If a directory has lost its log, this
 * file infers both IDs from the other directories.
 */
import { memberIdText, type Member } from "../../storage/membership/member.ts";
import type { DirectoryFacts } from "./read-directory.ts";
import { identityOf, membersOf } from "./rules/membership.ts";
import type { Verdict } from "./verdict.ts";

/** A data directory: the facts that were read from it, and the conclusion that `judge` drew. */
export interface ExaminedDirectory {
  readonly facts: DirectoryFacts;
  readonly verdict: Verdict;
}

export interface ClusterDirectories {
  /** The cluster ID in hexadecimal, or null if none of the directories has a log. */
  readonly id: string | null;
  /** The directories, in the order in which they were named. */
  readonly directories: ExaminedDirectory[];
}

/**
 * Groups directories by their cluster IDs. A directory without that ID joins the cluster with which
 * it has a member in common. If there is no such cluster, or more than one, it forms a new group.
 */
export function groupByCluster(examined: readonly ExaminedDirectory[]): ClusterDirectories[] {
  // The directories with an ID come first, so that their groups exist when the others are placed.
  const hasClusterId = ({ facts }: ExaminedDirectory): boolean =>
    identityOf(facts).cluster !== null;
  const withId = examined.filter(hasClusterId);
  const withoutId = examined.filter((directory) => !hasClusterId(directory));

  const clusters: ClusterDirectories[] = [];
  for (const directory of [...withId, ...withoutId]) {
    const id = identityOf(directory.facts).cluster;
    const matches = clusters.filter((cluster) => {
      if (id !== null) return cluster.id === id;
      return cluster.directories.some(({ facts }) => haveCommonMember(facts, directory.facts));
    });
    if (matches.length === 1) matches[0]!.directories.push(directory);
    else clusters.push({ id, directories: [directory] });
  }

  for (const { directories } of clusters) {
    directories.sort((a, b) => examined.indexOf(a) - examined.indexOf(b));
  }
  return clusters;
}

function haveCommonMember(a: DirectoryFacts, b: DirectoryFacts): boolean {
  return membersOf(a).some(({ id }) => membersOf(b).some((member) => member.id === id));
}

/**
 * Infers which member a directory belongs to, if its own files do not say. That works if the other
 * directories account for all members of the cluster but one.
 *
 * The user is then told to remove that member, so a wrong result would do harm. The function
 * therefore counts every member that any directory lists, and returns undefined if there is any
 * doubt. It also returns undefined if the files do name the member.
 */
export function inferOwner(
  facts: DirectoryFacts,
  examined: readonly ExaminedDirectory[],
): Member | undefined {
  if (identityOf(facts).member !== null) return undefined;

  const cluster = groupByCluster(examined).find(({ directories }) =>
    directories.some((directory) => directory.facts === facts),
  );
  const clusterFacts = (cluster?.directories ?? []).map((directory) => directory.facts);
  const otherOwnerIds = clusterFacts
    .filter((otherFacts) => otherFacts !== facts)
    .map((otherFacts) => identityOf(otherFacts).member);
  if (otherOwnerIds.includes(null)) return undefined;

  const listedIds = new Set(clusterFacts.flatMap(membersOf).map(({ id }) => memberIdText(id)));
  const candidateIds = [...listedIds].filter((id) => !otherOwnerIds.includes(id));
  if (candidateIds.length !== 1) return undefined;
  return membersOf(facts).find(({ id }) => memberIdText(id) === candidateIds[0]);
}

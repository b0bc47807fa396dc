/**
 * Sorts several data directories into their clusters, and finds out whose directory has lost its
 * log. Only the log has the IDs of the member and the cluster, so without it both must be inferred
 * from the other directories.
 */
import { memberIdText, type Member } from "../../storage/membership/member.ts";
import type { DirectoryFacts } from "./read-directory.ts";
import { identityOf, membersOf } from "./rules/membership.ts";
import type { Verdict } from "./verdict.ts";

/** A data directory that has been read and judged. */
export interface Examined {
  readonly facts: DirectoryFacts;
  readonly verdict: Verdict;
}

/** The directories of one cluster. */
export interface ClusterDirectories {
  /** The cluster ID in hexadecimal, or null if none of the directories has a log. */
  readonly id: string | null;
  /** The directories, in the order in which they were named. */
  readonly directories: Examined[];
}

/**
 * Groups directories by their cluster IDs. A directory without that ID joins the cluster with which
 * it has a member in common. If there is no such cluster, or more than one, it forms a new group.
 */
export function groupByCluster(examined: readonly Examined[]): ClusterDirectories[] {
  // The directories with an ID come first, so that their groups exist when the others are placed.
  const hasClusterId = ({ facts }: Examined): boolean => identityOf(facts).cluster !== null;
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
 * Infers the member of a directory whose files do not name it. It is the only member of the cluster
 * to which none of the other directories belongs.
 *
 * Returns undefined if the files do name the member, or if there is any doubt, because the commands
 * that follow from the result remove that member. For the same reason, a member is a candidate if
 * any of the directories lists it.
 */
export function inferOwner(
  facts: DirectoryFacts,
  examined: readonly Examined[],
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

/**
 * Judges several data directories together, for `walnut doctor DIR DIR…`. Each has a "verdict" of
 * its own already, which says what is wrong with its files. This file groups them by their
 * clusters, and compares the members of each cluster. That shows what no single directory can:
 * which member has diverged, and whether a majority is left.
 */
import type { ReplayDependencies } from "../../../../recovery/replay/replay.ts";
import { groupByCluster, type ExaminedDirectory } from "../../../../recovery/verdict/clusters.ts";
import { membersOf } from "../../../../recovery/verdict/rules/membership.ts";
import {
  judgeCluster,
  type ClusterVerdict,
} from "../../../../recovery/verdict/members/judge-cluster.ts";
import {
  readComparison,
  type ComparisonOptions,
} from "../../../../recovery/verdict/members/read-comparison.ts";

/** A path that the user has named, and that has no verdict. */
interface UnreadablePath {
  readonly path: string;
  /** Whether the path does not exist, or is not a data directory. */
  readonly isGone: boolean;
  /** Whether the files of a member were found near the path. */
  readonly isMisplaced?: boolean;
}

export interface TogetherOptions extends ComparisonOptions {
  readonly unreadable: readonly UnreadablePath[];
}

export interface JudgedTogether {
  /** The directories in their given order, with the verdicts that the comparison has revised. */
  readonly examined: readonly ExaminedDirectory[];
  /** The clusters of which several members were named, or may have been. */
  readonly clusters: readonly ClusterVerdict[];
}

/** Compares directories that each have a verdict already, and judges their clusters. */
export async function judgeTogether(
  dependencies: ReplayDependencies,
  examined: readonly ExaminedDirectory[],
  options: TogetherOptions,
): Promise<JudgedTogether> {
  const groups = groupByCluster(examined);

  // 1. Find the paths whose cluster is unknown. Each may belong to a member of any of the clusters.
  //    A directory without a cluster ID is such a path if it lists no members. It is one, too, if
  //    it lists several, and there are other groups.
  const unassigned = groups
    .filter(({ id, directories }) => id === null && directories.length === 1)
    .map(({ directories }) => directories[0]!)
    .filter(({ facts }) => {
      const listedCount = membersOf(facts).length;
      return listedCount === 0 || (listedCount > 1 && groups.length > 1);
    });
  const unknown = [
    ...unassigned.map(({ facts }) => facts.directory),
    ...options.unreadable.map(({ path }) => path),
  ];

  // 2. Choose the groups that have several directories, or that an unknown path may belong to.
  const judgedGroups = groups.filter(({ directories }) => {
    if (directories.length > 1) return true;
    const directory = directories[0]!;
    const hasPeers = directory.verdict.memberCount > 1;
    return unknown.length > 0 && hasPeers && !unassigned.includes(directory);
  });

  // 3. Count the members whose data is gone. With several clusters, nothing shows whose they were.
  const emptyCount = unassigned.filter(({ facts }) => membersOf(facts).length === 0).length;
  const missingCount = options.unreadable.filter(({ isGone }) => isGone).length;
  const gone = judgedGroups.length > 1 ? 0 : emptyCount + missingCount;
  const hasMisplaced =
    examined.some(({ facts }) => facts.elsewhere !== undefined) ||
    options.unreadable.some(({ isMisplaced }) => isMisplaced);

  // 4. Judge each cluster. Several directories of a cluster of one member are copies, which may
  //    have diverged, so their contents are not compared.
  const clusters: ClusterVerdict[] = [];
  for (const group of judgedGroups) {
    const hasSeveralMembers = group.directories.some(({ verdict }) => verdict.memberCount > 1);
    const comparison = hasSeveralMembers
      ? await readComparison(dependencies, group.directories, options)
      : undefined;
    clusters.push(judgeCluster(group, comparison, { unknown, gone, hasMisplaced }));
  }

  const revised = clusters.flatMap(({ members }) => members);
  return {
    examined: examined.map((each) => revised.find(({ facts }) => facts === each.facts) ?? each),
    clusters,
  };
}

/** Judges several directories together: sorts them into clusters, and compares the members of each. */
import type { ReplayDependencies } from "../../../../recovery/replay/replay.ts";
import { groupByCluster, type Examined } from "../../../../recovery/verdict/clusters.ts";
import { membersOf } from "../../../../recovery/verdict/rules/membership.ts";
import {
  judgeCluster,
  type ClusterVerdict,
} from "../../../../recovery/verdict/members/judge-cluster.ts";
import {
  readComparison,
  type ComparisonOptions,
} from "../../../../recovery/verdict/members/read-comparison.ts";

export interface TogetherOptions extends ComparisonOptions {
  /**
   * The paths that were named, but have no verdict. `isGone`: it does not exist, or is no data
   * directory. `isMisplaced`: a member's files lie near it.
   */
  readonly unreadable: readonly {
    readonly path: string;
    readonly isGone: boolean;
    readonly isMisplaced?: boolean;
  }[];
}

export interface JudgedTogether {
  /** The directories in their order, with the revised verdicts. */
  readonly examined: readonly Examined[];
  /** The clusters of which several members were named. */
  readonly clusters: readonly ClusterVerdict[];
}

export async function judgeTogether(
  d: ReplayDependencies,
  examined: readonly Examined[],
  options: TogetherOptions,
): Promise<JudgedTogether> {
  const groups = groupByCluster(examined);
  const unplaced = groups
    .filter(({ id, directories }) => id === null && directories.length === 1)
    .map(({ directories }) => directories[0]!)
    .filter(
      ({ facts }) =>
        membersOf(facts).length === 0 || (membersOf(facts).length > 1 && groups.length > 1),
    );
  // Each of these may be a member of any of the clusters.
  const unknown = [
    ...unplaced.map(({ facts }) => facts.directory),
    ...options.unreadable.map(({ path }) => path),
  ];
  const several = groups.filter(({ directories: [first, ...more] }) => {
    return (
      more.length > 0 ||
      (unknown.length > 0 && !unplaced.includes(first!) && first!.verdict.memberCount > 1)
    );
  });
  const empty = unplaced.filter(({ facts }) => membersOf(facts).length === 0);
  const gone =
    several.length > 1
      ? 0
      : empty.length + options.unreadable.filter(({ isGone }) => isGone).length;
  const hasMisplaced =
    examined.some(({ facts }) => facts.elsewhere !== undefined) ||
    options.unreadable.some(({ isMisplaced }) => isMisplaced);
  const clusters: ClusterVerdict[] = [];
  for (const group of several) {
    // Directories of a cluster of one are copies, which may have gone different ways.
    const isCluster = group.directories.some(({ verdict }) => verdict.memberCount > 1);
    const comparison = isCluster ? await readComparison(d, group.directories, options) : undefined;
    clusters.push(judgeCluster(group, comparison, { unknown, gone, hasMisplaced }));
  }
  const revised = clusters.flatMap(({ members }) => members);
  return {
    examined: examined.map((each) => revised.find(({ facts }) => facts === each.facts) ?? each),
    clusters,
  };
}

/**
 * The check `versions` of `walnut doctor`: whether the members have the same version, and none that
 * is known to lose data. A member of Walnut reports the version of etcd that it acts as. In a
 * cluster that mixes etcd and Walnut, the check also reports their differences (`beside-etcd.ts`).
 */
import { type ClusterView, idsOf, namesOf } from "../cluster-view.ts";
import type { Outcome, Problem } from "../finding.ts";
import { applyProblems, clientProblems, loggedSwitchProblems } from "./beside-etcd.ts";

/** Matches the versions of etcd that may skip committed entries after a crash. 3.5.3 has the fix. */
const UNSAFE_VERSIONS = /^3\.5\.[0-2](?!\d)/;

/**
 * The oldest release of Walnut that this release works beside, and whose reports under `/walnut/`
 * `doctor` can read.
 */
export const PREVIOUS_RELEASE = "0.9.0";

export function checkVersions(cluster: ClusterView): Outcome {
  const versions = [...new Set(cluster.responding.map(({ state }) => state.version))];
  return {
    seen: versions.join(", "),
    findings: [
      ...oldReleaseProblems(cluster),
      ...loggedSwitchProblems(cluster.responding),
      ...unsafeVersionProblems(cluster),
      ...differentVersionProblems(cluster, versions),
      ...mixedClusterProblems(cluster),
    ],
    gaps: cluster.gaps(),
  };
}

function oldReleaseProblems(cluster: ClusterView): Problem[] {
  const members = cluster.responding.filter(
    ({ state: { walnutVersion } }) =>
      walnutVersion !== null && releaseRank(walnutVersion) < releaseRank(PREVIOUS_RELEASE),
  );
  if (members.length === 0) return [];
  return [
    {
      code: "release-too-old",
      severity: "warning",
      members: idsOf(members),
      summary: `A release of Walnut before ${PREVIOUS_RELEASE} runs on ${namesOf(members)}. This release does not work beside it, and may misjudge it.`,
      steps: [
        cluster.checkAgain(
          "Stop all members, upgrade each of them, and start them again. Then check again",
        ),
      ],
    },
  ];
}

/** Returns a number that orders releases by their major and minor versions. */
function releaseRank(release: string): number {
  const [major, minor] = release.split(".");
  return Number(major) * 1000 + Number(minor);
}

function unsafeVersionProblems(cluster: ClusterView): Problem[] {
  const members = cluster.responding.filter(({ state }) => UNSAFE_VERSIONS.test(state.version));
  if (members.length === 0) return [];
  return [
    {
      code: "version-unsafe",
      severity: "warning",
      members: idsOf(members),
      summary: `etcd 3.5.0 to 3.5.2 can lose committed writes in a crash, and runs on ${namesOf(members)}.`,
      steps: [
        cluster.checkAgain("Upgrade to the newest 3.5, one member at a time. Check after each"),
      ],
    },
  ];
}

/**
 * Reports different patch versions as a note, and different minor versions as a warning, because
 * they show an unfinished upgrade.
 */
function differentVersionProblems(cluster: ClusterView, versions: readonly string[]): Problem[] {
  if (versions.length < 2) return [];

  const minorVersions = new Set(versions.map((version) => version.split(".", 2).join(".")));
  const uses = versions.map((version) => {
    const members = cluster.responding.filter(({ state }) => state.version === version);
    return `${version} on ${namesOf(members)}`;
  });
  return [
    {
      code: "versions-differ",
      severity: minorVersions.size > 1 ? "warning" : "note",
      members: idsOf(cluster.responding),
      summary: `The members have different versions: ${uses.join("; ")}.`,
      steps: [
        cluster.checkAgain(
          "Complete the upgrade or the downgrade, one member at a time. Check after each",
        ),
      ],
    },
  ];
}

/** Reports how the members of etcd differ from Walnut, if any member runs Walnut. */
function mixedClusterProblems(cluster: ClusterView): Problem[] {
  const hasWalnutMember = cluster.etcdMembers.length < cluster.responding.length;
  if (!hasWalnutMember) return [];

  // A member whose metrics cannot be read has a `pagesProblem`, and may be Walnut, too.
  const etcdMembers = cluster.etcdMembers.filter(({ state }) => state.pagesProblem === null);
  return [
    ...applyProblems(etcdMembers, cluster, cluster.mayHaveAuth),
    ...clientProblems(etcdMembers, cluster.mayHaveAuth),
  ];
}

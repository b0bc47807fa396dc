/**
 * Finds what can go wrong when Walnut runs beside members of etcd, or takes their place. Both the
 * check `versions` of `walnut doctor` and `walnut check switch` report these problems.
 */
import { isOlderVersion } from "../../../../base/versions/compare.ts";
import { applyDifferences } from "../../../../base/versions/mixed-cluster.ts";
import { listsMembersForAnybody } from "../../../../base/versions/patches.ts";
import { SWITCH_WARNINGS } from "../../../../base/versions/switch-warnings.ts";
import { type RespondingMember, type ClusterView, idsOf, namesOf } from "../cluster-view.ts";
import { type Problem, step } from "../finding.ts";

/** Reports the kinds of entries that these members of etcd would apply differently from Walnut. */
export function applyProblems(
  etcdMembers: readonly RespondingMember[],
  cluster: ClusterView,
  hasAuth: boolean,
): Problem[] {
  // The cluster has the version of its oldest member.
  const versions = cluster.responding.map(({ state }) => state.version);
  const clusterVersion = versions.find(
    (version) => !versions.some((other) => isOlderVersion(other, version)),
  );
  const facts = {
    hasAuth,
    hasNoSpace: cluster.hasAlarm("NOSPACE"),
    hasCorruptAlarm: cluster.hasAlarm("CORRUPT"),
    hasLearner: cluster.hasLearner,
    clusterVersion,
  };

  const membersWithReleases = etcdMembers.map((member) => ({
    ...member,
    release: member.state.version,
  }));
  return applyDifferences(membersWithReleases, facts, describeReleases).map(
    ({ code, severity, members, summary, advice }) => ({
      code,
      severity,
      members: idsOf(members),
      summary,
      steps: [step(advice)],
    }),
  );
}

/** Reports clients that may work with these members of etcd, but would not work with Walnut. */
export function clientProblems(
  etcdMembers: readonly RespondingMember[],
  hasAuth: boolean,
): Problem[] {
  const problems: Problem[] = [];

  const membersWithPublicList = etcdMembers.filter(({ state }) =>
    listsMembersForAnybody(state.version),
  );
  if (hasAuth && membersWithPublicList.length > 0) {
    problems.push({
      code: "member-list-needs-login",
      severity: "warning",
      members: idsOf(membersWithPublicList),
      summary: `${describeReleases(membersWithPublicList)} lists the members without a login. Walnut requires one, as newer releases of etcd do, so a client that asks before it logs in stops working.`,
      steps: [
        step(SWITCH_WARNINGS["member-list-needs-login"].advice),
        step(
          "Let other clients log in before they ask for members, status, alarms or leases, and give the role root to those that compact",
        ),
      ],
    });
  }

  const membersWithV2Clients = etcdMembers.filter(({ state }) => state.v2Requests > 0);
  if (membersWithV2Clients.length > 0) {
    problems.push({
      code: "v2-clients",
      severity: "warning",
      members: idsOf(membersWithV2Clients),
      summary: `Clients have used the v2 API of ${namesOf(membersWithV2Clients)} since etcd was started. Walnut does not serve that API.`,
      steps: [
        step(
          "Move these clients to the v3 API. etcd's metric etcd_http_received_total counts their requests",
        ),
      ],
    });
  }
  return problems;
}

/**
 * Reports the warnings about a switch from etcd that members of Walnut have logged since their
 * start. They are only notes, because their cause may be gone by now.
 */
export function loggedSwitchProblems(members: readonly RespondingMember[]): Problem[] {
  return Object.entries(SWITCH_WARNINGS).flatMap(([code, { message, advice }]): Problem[] => {
    const warningMembers = members.filter(({ state }) => state.switchWarnings.includes(code));
    if (warningMembers.length === 0) return [];
    const summary = `On ${namesOf(warningMembers)}, ${message}.`;
    return [
      { code, severity: "note", members: idsOf(warningMembers), summary, steps: [step(advice)] },
    ];
  });
}

/** Describes members of etcd, for example as `etcd 3.5.9 or 3.5.12 on m1 and m2`. */
function describeReleases(members: readonly RespondingMember[]): string {
  const versions = new Set(members.map(({ state }) => state.version));
  return `etcd ${[...versions].join(" or ")} on ${namesOf(members)}`;
}

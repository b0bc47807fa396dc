/**
 * The part of `walnut doctor`'s check `members` that asks whether members of another cluster take a
 * member of this cluster for their peer.
 *
 * If only one of three members is restored, it becomes a cluster of its own, and every other check
 * finds it healthy. Only the calls of its former peers, which it rejects, show the split.
 */
import type { RejectedPeer } from "../../../../server/reports/host-page.ts";
import { type RespondingMember, type ClusterView, idsOf, namesOf } from "../cluster-view.ts";
import { hostPageOf, isKnown } from "../../../../readers/cluster/facts.ts";
import type { PartialOutcome, Problem } from "../finding.ts";

export function checkRejectedPeers(cluster: ClusterView): PartialOutcome {
  // This finding advises adding the callers to `--endpoints`. A cluster that is there already shows
  // among `strayEndpoints`, which belong to no listed member. It has its own finding, so its calls
  // are not reported.
  const reportedClusterIds = cluster.facts.strayEndpoints.flatMap(({ answer }) =>
    isKnown(answer) ? [answer.clusterId] : [],
  );
  const callersOf = (member: RespondingMember): RejectedPeer[] =>
    (hostPageOf(member)?.rejectedPeers ?? []).filter(
      ({ clusterId }) => !reportedClusterIds.includes(clusterId),
    );

  const called = cluster.responding.filter((member) => callersOf(member).length > 0);
  const notReporting = cluster.responding.filter(cannotReportCallers);
  return {
    findings:
      called.length === 0 ? [] : [callersProblem(cluster, called, called.flatMap(callersOf))],
    gaps: cluster.gaps(({ host }) => host ?? {}, cluster.responding),
    limits:
      notReporting.length === 0
        ? []
        : [`${namesOf(notReporting)}: requests from another cluster are not reported`],
  };
}

/** Whether the member only logs rejected callers, as etcd and earlier releases of Walnut do. */
function cannotReportCallers({ state: { host } }: RespondingMember): boolean {
  return host === null || (isKnown(host) && host.rejectedPeers === undefined);
}

function callersProblem(
  cluster: ClusterView,
  calledMembers: readonly RespondingMember[],
  callers: readonly RejectedPeer[],
): Problem {
  const { clusterId, endpoints } = cluster.facts;
  const descriptions = [
    ...new Set(callers.map((caller) => describeCaller(caller, clusterId))),
  ].sort();
  const areAddressesHidden = callers.some(({ address }) => address === undefined);
  const hint = areAddressesHidden ? " Only root sees the addresses." : "";
  return {
    code: "peers-rejected",
    severity: "warning",
    members: idsOf(calledMembers),
    summary:
      `Members of another cluster keep calling ${namesOf(calledMembers)}, and are rejected: ${descriptions.join("; ")}.${hint} ` +
      "Either the callers are left over, or the cluster is split, as by a `snapshot restore` of only some members. Clients of both sides see different data.",
    steps: [
      {
        title: "Check all endpoints together, to see which members belong to which cluster",
        loses: null,
        template: [
          "# Replace OTHERS with the client URLs of the callers, separated by commas.",
          cluster.commandAt(["doctor"], [...endpoints, "OTHERS"]),
        ],
        commands: [],
      },
    ],
  };
}

function describeCaller(
  { clusterId, address, peerUrl }: RejectedPeer,
  ownClusterId: string | null,
): string {
  const caller = `${address ?? "a caller"}${peerUrl === undefined ? "" : ` (peer URL ${peerUrl})`}`;
  if (clusterId === ownClusterId) return `${caller} has this cluster ID, but another history`;
  return `${caller} has the cluster ID ${clusterId}`;
}

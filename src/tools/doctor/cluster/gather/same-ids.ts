/**
 * Tells two servers with the same IDs from two addresses of one server.
 *
 * The IDs of a cluster and of a member are computed from their peer URLs and the cluster token. So
 * machines that each restore a snapshot with the default flags become separate clusters with equal
 * IDs. A clone of a member's disk has its IDs, too.
 */
import { isKnown } from "../../../../readers/cluster/facts.ts";
import type { Visit } from "../../../../readers/cluster/probe/endpoint-probe.ts";

/** Whether two visits with the same IDs differ in something that one process has only once. */
export function areSeparateServers(a: Visit, b: Visit): boolean {
  return [maybeListedAddresses, maybeStartSeconds].some((maybeFactOf) => {
    const facts = [maybeFactOf(a), maybeFactOf(b)];
    return !facts.includes(undefined) && facts[0] !== facts[1];
  });
}

/** Returns the name and the URLs that the server has for itself in its own member list. */
function maybeListedAddresses({ list, sample }: Visit): string | undefined {
  if (!isKnown(list)) return undefined;
  const self = list.members.find(({ ID }) => ID.toString(16) === sample.id);
  return self && JSON.stringify([self.name, self.peerURLs, self.clientURLs]);
}

/** Returns when the server's process has started. That tells servers with equal settings apart. */
function maybeStartSeconds({ metrics, sample }: Visit): number | undefined {
  if (!isKnown(metrics)) return undefined;
  // Behind a balancer, the metrics may come from another member than the status.
  const isSameMember = metrics.activeLabelValues("etcd_server_id", "server_id").includes(sample.id);
  return isSameMember ? metrics.value("process_start_time_seconds") : undefined;
}

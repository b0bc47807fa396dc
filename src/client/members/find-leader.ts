/** Finds the leader among some endpoints, for a request that only the leader can serve. */
import type { Client } from "../client.ts";

/**
 * Returns an endpoint whose member says that it leads the cluster with this ID, or undefined if
 * there is none. All endpoints are asked at once, so a member that is down does not delay the
 * result.
 */
export function maybeLeaderAmong(
  client: Pick<Client, "status">,
  endpoints: readonly string[],
  clusterId: bigint | undefined,
): Promise<string | undefined> {
  const attempts = endpoints.map(async (endpoint) => {
    const { header, leader } = await client.status(endpoint);
    const isLeader = leader === header?.memberId && header.clusterId === clusterId;
    if (!isLeader) throw new Error(`${endpoint} is not the leader`);
    return endpoint;
  });
  // The errors are dropped, because the caller does the same whatever the reason is.
  return Promise.any(attempts).catch(() => undefined);
}

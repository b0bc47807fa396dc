/** The functions with which a test starts a single server or a cluster. */
import { TestCluster } from "./cluster/cluster.ts";
import { checkOptionNames, type StartEtcdOptions } from "./options.ts";
import { TestEtcd } from "./server.ts";

/**
 * Starts an etcd in memory, on a free port of 127.0.0.1.
 *
 * @throws TypeError for an unknown option, MemberError or PortError if it cannot start
 */
export async function startEtcd(options: StartEtcdOptions = {}): Promise<TestEtcd> {
  checkOptionNames("startEtcd", options);
  return TestEtcd.start(options);
}

/**
 * Starts a cluster in memory, each member on a free port of 127.0.0.1. Resolves when the cluster
 * has a leader.
 *
 * @param size the number of members, from 1 to 7
 * @throws RangeError for another size, TypeError for an unknown option, MemberError if a member
 *   cannot start
 */
export async function startCluster(
  size = 3,
  options: Omit<StartEtcdOptions, "listenClientUrls"> = {},
): Promise<TestCluster> {
  if (!Number.isInteger(size) || size < 1 || size > 7) {
    throw new RangeError(
      `startCluster: ${size} is not a number of members; give 1 to 7, usually 3`,
    );
  }
  checkOptionNames("startCluster", options);
  return TestCluster.start(size, options);
}

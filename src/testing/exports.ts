/**
 * An etcd for tests, in this process and in memory. The exports of `walnut/testing`.
 *
 *     await using etcd = await startEtcd();
 *     await etcd.client.put("greeting", "hello");
 *     await etcd.advance(60_000);
 */
export type { TestCluster } from "./cluster/cluster.js";
export type { TestMember } from "./cluster/cluster-member.js";
export type { Fault } from "./faults/active-faults.js";
export type { FaultOptions, RefusalOptions } from "./faults/faults.js";
export type { LeaseTarget } from "./leases/end-leases.js";
export type { StartEtcdOptions } from "./options.js";
export type { TestEtcd } from "./server.js";
export { startCluster, startEtcd } from "./start.js";

/**
 * etcd's v3 services of a member, as a table of handlers by path: KV, Watch, Lease, Auth, Maintenance, Cluster, Lock
 * and Election with all their methods, and gRPC's Health.
 */
import type { Handler, HandlerTable } from "../../net/grpc/handler.js";
import { authHandlers } from "./auth.js";
import { clusterHandlers } from "./cluster.js";
import { concurrencyHandlers } from "./concurrency.js";
import { healthHandlers } from "./health.js";
import { kvHandlers } from "./kv.js";
import { leaseHandlers } from "./lease.js";
import { maintenanceHandlers } from "./maintenance.js";
import type { ServiceDependencies } from "./request-handling.js";
import { watchHandlers } from "./watch.js";

/** All handlers of the client port. */
export function createHandlers(dependencies: ServiceDependencies): HandlerTable {
  return new Map<string, Handler>([
    ...kvHandlers(dependencies),
    ...watchHandlers(dependencies),
    ...maintenanceHandlers(dependencies),
    ...leaseHandlers(dependencies),
    ...clusterHandlers(dependencies),
    ...authHandlers(dependencies),
    ...concurrencyHandlers(dependencies),
    ...healthHandlers(dependencies),
  ]);
}

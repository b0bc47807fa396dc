/**
 * The gRPC services of a member: all methods of etcd's KV, Watch, Maintenance, Lease, Cluster,
 * Auth, Lock and Election, gRPC's own Health, and Walnut's Log. This is the counterpart of etcd's
 * package `v3rpc`.
 *
 * The handlers are thin. They decode, validate and encode (see `request-handling.ts`), and the
 * member does the work. The JSON gateway calls the same handlers.
 */
import type { Handler, HandlerTable } from "../../../net/grpc/handler.ts";
import { authHandlers } from "./auth.ts";
import { clusterHandlers } from "./cluster.ts";
import { concurrencyHandlers } from "./concurrency.ts";
import { healthHandlers } from "./health.ts";
import { kvHandlers } from "./kv.ts";
import { leaseHandlers } from "./lease.ts";
import { logHandlers } from "./log.ts";
import { maintenanceHandlers } from "./maintenance.ts";
import type { ServiceDependencies } from "../request-handling.ts";
import { watchHandlers } from "./watch.ts";

/** Returns the handlers of all methods, by gRPC path. */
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
    ...logHandlers(dependencies),
  ]);
}

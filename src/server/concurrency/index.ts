/** Locks and elections, built from keys and leases in the same way as by etcd's clients. */
export * from "./errors.js";
export { Elections, type Leadership } from "./elections.js";
export { Locks } from "./locks.js";
export type { Requests } from "./requests.js";

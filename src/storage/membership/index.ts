/** The members of the cluster, and etcd's formats for them. */
export * from "./conf-state-json.js";
export * from "./member.js";
export * from "./membership.js";
export * from "./storage-version.js";

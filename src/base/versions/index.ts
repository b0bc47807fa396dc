/**
 * What etcd 3.5, 3.6 and 3.7 do differently (docs/reference/versions.md). Other modules read these tables, and never compare versions to choose a behaviour.
 *
 * The cluster version decides everything that reaches the log, `db` and other members: `cluster.ts`. The server version decides defaults and answers:
 * `server.ts`, `flags.ts`, `gates.ts`, `answers.ts`. The commands of `etcdctl` and `etcdutl` have a version of their own: `commands.ts`.
 */
export * from "./answers.js";
export * from "./cluster.js";
export * from "./commands.js";
export * from "./compare.js";
export * from "./flags.js";
export * from "./gates.js";
export * from "./mixed-cluster.js";
export * from "./patches.js";
export * from "./server.js";
export * from "./switch-warnings.js";

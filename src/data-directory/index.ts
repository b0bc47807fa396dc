/**
 * The owner of a data directory: the server and every command ask here where its files are and what its `db` says about itself.
 *
 * - `layout.ts`: the paths of the parts.
 * - `database-file.ts`, `database-facts.ts`, `progress.ts`: reading a `db`.
 *
 * The keys of `meta` are named in `mvcc/meta-keys.ts`, because the store below this module writes some of them.
 */
export { META_BUCKET, META_KEYS } from "../mvcc/meta-keys.js";
export * from "./database-facts.js";
export * from "./database-file.js";
export * from "./layout.js";
export * from "./progress.js";

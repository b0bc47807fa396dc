/**
 * A read-only view of the keys of a data directory, a `db` file, a saved snapshot or a running server.
 *
 *   const database = await openDatabase(platform, { path: "/var/lib/etcd" });
 *   for await (const pairs of database.pairs({ prefix })) for (const { key, value } of pairs) …
 *   await database.close();
 */
export type { KeyDifference } from "./compare-keys.js";
export { DatabaseFile, type Version } from "./database-file.js";
export { areUnrelated, type DatabaseDifferences, diffDatabases, type HistoryRelation } from "./diff.js";
export type { KeyHistory } from "./key-sorter.js";
export { type Advice, type AdviceTarget, adviseOnSizes } from "./size-advice.js";
export { FILE_PARTS } from "./file-parts.js";
export { isDamage, maybeSalvage, type OnDamage } from "./salvaged-file.js";
export { measureSizes, type SizesReport } from "./sizes.js";
export type { PrefixPart } from "./prefix-sizes.js";
export { type DatabaseLocation, openDatabase, openPairs } from "./open.js";
export { hasPrefix, type PairOptions, type PairSource } from "./pair-source.js";

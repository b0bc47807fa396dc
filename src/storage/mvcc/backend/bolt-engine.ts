/** The backend's real storage engine: `src/storage/bolt`, configured as etcd configures bbolt. */
import { gibibytes } from "../../../base/units.ts";
import { compactBolt } from "../../bolt/compact/compact.ts";
import { type BoltOptions, openBolt } from "../../bolt/open.ts";
import type { ReadTransaction } from "../../bolt/transaction.ts";
import { BUCKETS } from "./backend.ts";
import type { BoltEngine } from "./bolt-interface.ts";

/**
 * etcd's `InitialMmapSize`, which it uses with its default quota. Walnut maps no memory, but this
 * value also makes the file grow as etcd's file does, by 16 MiB at a time.
 */
const INITIAL_MAP_BYTES = gibibytes(10);

/**
 * The buckets that stay in memory, because their readers cannot wait for the disk. These are all
 * buckets except `key` and `lease`, which may have millions of rows.
 */
const SMALL_BUCKETS: ReadonlySet<string> = new Set(
  Object.values(BUCKETS).filter((name) => name !== BUCKETS.key && name !== BUCKETS.lease),
);

/** Creates an engine that opens files with etcd's settings, except where `options` differ. */
export function makeBoltEngine(options: BoltOptions = {}): BoltEngine {
  return {
    open: async (dependencies, path) => {
      const database = await openBolt(dependencies, path, {
        initialMapBytes: INITIAL_MAP_BYTES,
        // This is bbolt's `NoFreelistSync`: an ordinary commit does not write the free list.
        syncFreeList: false,
        ...options,
      });
      await database
        .makeResident((name) => SMALL_BUCKETS.has(name))
        .catch(async (error: unknown) => {
          await database.close();
          throw error;
        });
      return database;
    },
    // Every read comes from a database that this engine has opened, so it is a bolt transaction.
    // `beside` says that a server is running, so that the copy uses only its idle time.
    compact: (read, dependencies, path, live) =>
      compactBolt(read as ReadTransaction, dependencies, path, { beside: true, ...live }),
  };
}

/** The engine with etcd's settings. */
export const boltEngine: BoltEngine = makeBoltEngine();

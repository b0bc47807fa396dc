/**
 * The part of a `Namespace` that the elections of `walnut/etcd3` use. Their files cannot import
 * that class, because `namespace.ts` imports them.
 */
import type { MultiRangeBuilder } from "../builders/range-builders.ts";
import type { WatchBuilder } from "../watch.ts";
import type { Lease } from "./lease.ts";

/** What an election needs of a namespace. */
export interface ElectionStore {
  readonly prefix: Buffer;
  namespace(prefix: string): ElectionStore;
  getAll(): MultiRangeBuilder;
  lease(ttl: number): Lease;
  watch(): WatchBuilder;
}

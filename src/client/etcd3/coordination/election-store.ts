/** The part of a namespace that elections use. */
import type { MultiRangeBuilder } from "../builders/range-builders.js";
import type { WatchBuilder } from "../watch.js";
import type { Lease } from "./lease.js";

/** What an election needs of a namespace. */
export interface ElectionStore {
  readonly prefix: Buffer;
  namespace(prefix: string): ElectionStore;
  getAll(): MultiRangeBuilder;
  lease(ttl: number): Lease;
  watch(): WatchBuilder;
}

/** The part of a namespace that elections use. */
import type { ComparatorBuilder, comparator } from "../builders/comparator-builder.js";
import type { MultiRangeBuilder, SingleRangeBuilder } from "../builders/range-builders.js";
import type { PutBuilder } from "../builders/write-builders.js";
import type { CompareTarget } from "../rpc/enums.js";
import type { WatchBuilder } from "../watch.js";
import type { Lease } from "./lease.js";

/** What an election needs of a namespace. */
export interface ElectionStore {
  readonly prefix: Buffer;
  namespace(prefix: string): ElectionStore;
  get(key: string): SingleRangeBuilder;
  getAll(): MultiRangeBuilder;
  put(key: string): PutBuilder;
  lease(ttl: number): Lease;
  watch(): WatchBuilder;
  if(
    key: string,
    column: keyof typeof CompareTarget,
    cmp: keyof typeof comparator,
    value: string | number,
  ): ComparatorBuilder;
}

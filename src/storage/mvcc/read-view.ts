/**
 * The reads that the store and a write transaction both offer, so that a range request is applied
 * in the same way inside and outside a transaction. It is the counterpart of etcd's `ReadView`.
 */
import type { RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { CooperativeTask } from "../../base/cooperative-task.ts";
import type { TextKeyRange } from "./key-index/key-index.ts";
import type { EncodedRange, ReadOptions } from "./range/range-query.ts";

export interface RangeOptions {
  /** The main revision to read at. 0 or less means the current revision. */
  readonly revision?: number;
  /** The most key-values to return. 0 or less means no limit. */
  readonly limit?: number;
  /** Whether to return only the count, and no key-values. */
  readonly countOnly?: boolean;
}

export interface RangeResult {
  readonly kvs: KeyValue[];
  /** The number of keys in the range at the requested revision, regardless of the limit. */
  readonly count: number;
  /** The current revision when the read was made. */
  readonly revision: number;
}

/** Reads the store. The view of a write transaction also sees that transaction's own changes. */
export interface ReadView {
  /** The current revision. For a write transaction, it is the revision at which it began. */
  readonly revision: number;
  /** The revision of the last compaction, or -1 if there was none. */
  readonly compactRevision: number;
  /**
   * Reads and decodes the key-values of a range synchronously. It is meant for few keys.
   *
   * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`, `MVCC_CORRUPT`
   */
  range(range: TextKeyRange, options?: RangeOptions): RangeResult;
  /**
   * Reads a range that may have many keys, and leaves the key-values encoded. It returns a
   * cooperative task: a generator that pauses between short steps. The revision is chosen at this
   * call, and the first step must follow at once. Others may write between the steps, but the
   * caller must make compactions wait (`Store.hold`).
   *
   * @throws MvccError as `range` does
   */
  read(
    range: TextKeyRange,
    request: RangeRequest,
    options?: ReadOptions,
  ): CooperativeTask<EncodedRange>;
}

/** A view that offers only `read`, which can pause. */
export type CooperativeView = Pick<ReadView, "read">;

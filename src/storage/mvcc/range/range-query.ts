/**
 * The input and the result of reading a range, and what a request's options mean for that read.
 * `range-reader.ts` explains how a range is read.
 */
import type { Reservation } from "../../../base/platform/byte-budget.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import {
  RangeRequest_SortOrder as Order,
  RangeRequest_SortTarget as Target,
  type RangeRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import type { Backend } from "../backend/backend.ts";
import type { RevisionPin } from "../compaction/revision-pins.ts";
import type { KeyIndex, TextKeyRange } from "../key-index/key-index.ts";
import type { LeaseAttacher } from "../lease-attacher.ts";
import type { RangeRead } from "../requests/request-rules.ts";

/** A loop over the keys of a range pauses after this many keys. */
export const KEYS_PER_STEP = 512;

/** The memory that a range needs for each key that it collects, apart from the key-values. */
export const BYTES_PER_SCANNED_KEY = 64;

/**
 * A response's budget of memory. Key-values that exceed it are not kept, but are read from `db`
 * again while they are sent.
 */
export type KeyValueReservation = Pick<Reservation, "tryKeep" | "giveBack">;

/** The parts of the store that a range reads from. */
export interface RangeSource {
  readonly index: KeyIndex;
  readonly backend: Backend;
  readonly clock: Pick<Clock, "now">;
  /**
   * Knows the lease of each live key. It is undefined if the start has found a key whose lease does
   * not exist, because only the key-value in `db` has the ID of such a lease.
   */
  readonly leases: Pick<LeaseAttacher, "leaseOf"> | undefined;
  /**
   * Pins a revision for a response whose key-values are read from `db` while it is sent. The pin
   * asks compactions to wait for that response (`compaction/revision-pins.ts`).
   */
  pinRevision(revision: number, belongsToWrite: boolean): RevisionPin;
}

/** The options of a range that come from its caller in the member, and not from the client. */
export interface ReadOptions {
  /**
   * Whether the range is one piece of a streamed range (the call `RangeStream`), which is read as a
   * series of ranges with a limit. The limit must be moderate, because memory is allocated for that
   * many keys. A piece needs no exact count. It reports `lastKey`, after which the next piece
   * begins.
   */
  readonly isPiece?: boolean;
  /**
   * The memory reservation for the key-values. If it is missing, the store allows as much memory as
   * the largest response needs, unless the store was opened with `savesMemory`, which reserves
   * none.
   */
  readonly reservation?: KeyValueReservation | undefined;
  /**
   * Whether the range is read inside a write transaction. The client cannot repeat such a read if
   * the response fails, so compactions wait longer for it.
   */
  readonly belongsToWrite?: boolean;
}

/** A range request whose revision the store has already chosen and checked. */
export interface RangeQuery extends ReadOptions {
  readonly range: TextKeyRange;
  /** The revision to read at. */
  readonly revision: number;
  /**
   * Whether that revision is the newest revision of the index when the read begins. The index can
   * then count the keys of the range without visiting them.
   */
  readonly isNewest: boolean;
  /** The revision that the response reports as the current revision. */
  readonly currentRevision: number;
  /** Provides the sort, the filters, the limit, `countOnly`, `keysOnly` and `withoutLeases`. */
  readonly request: RangeRead;
}

/**
 * The key-values of a response, still encoded. They can be read only once, either with `parts` or
 * with `decode`.
 */
export interface EncodedKeyValues {
  /** The number of key-values. */
  readonly length: number;
  /** The total size of all parts. */
  readonly bytes: number;
  /**
   * Yields the key-values as bytes of a `RangeResponse`. Each part consists of whole fields `kvs`,
   * and is valid until the next part is requested.
   */
  parts(): Iterable<Uint8Array>;
  decode(): CooperativeTask<KeyValue[]>;
  /**
   * Lets compactions stop waiting for key-values that are still in `db`. Call it if nobody will
   * read the key-values.
   */
  discard?(): void;
}

/** The result of a range: a `RangeResponse` whose key-values are still encoded. */
export interface EncodedRange {
  readonly keyValues: EncodedKeyValues;
  /** Whether the limit has cut off further key-values. */
  readonly more: boolean;
  /**
   * The number of keys in the range at the revision that was read, regardless of the limit and the
   * filters. For a piece of a stream it may be lower, but not below the number of key-values.
   */
  readonly count: number;
  /** The newest revision when the range began. */
  readonly revision: number;
  /** The key of the last key-value. It is set only for a piece of a stream that has `more`. */
  readonly lastKey?: Uint8Array;
}

/**
 * Returns how many keys a range must collect at most. A sort or a filter needs all keys. Otherwise,
 * one key beyond the limit is enough to show whether there are more.
 */
export function scannedKeysMax(request: RangeRequest): number {
  if (request.countOnly) return 0;
  const isAscending = request.sortOrder === Order.NONE || request.sortOrder === Order.ASCEND;
  const isInKeyOrder = isAscending && request.sortTarget === Target.KEY;
  const canStopAtLimit = request.limit > 0 && !isFiltered(request) && isInKeyOrder;
  return canStopAtLimit ? request.limit + 1 : Infinity;
}

/** Whether the request has a bound on the mod revision or on the create revision. */
export function isFiltered(request: RangeRequest): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  return (
    minModRevision !== 0 ||
    maxModRevision !== 0 ||
    minCreateRevision !== 0 ||
    maxCreateRevision !== 0
  );
}

/**
 * Whether the request asks for a sort. A target other than the key, without an order, means an
 * ascending sort. etcd applies the limit of such a request before it sorts, and so returns the
 * wrong keys. Walnut sorts first. An unknown order or target means no sort.
 */
export function isSorted({ sortOrder, sortTarget }: RangeRequest): boolean {
  if (sortOrder === Order.NONE && sortTarget === Target.KEY) return false;
  const isKnownOrder = sortOrder >= Order.NONE && sortOrder <= Order.DESCEND;
  const isKnownTarget = sortTarget >= Target.KEY && sortTarget <= Target.VALUE;
  return isKnownOrder && isKnownTarget;
}

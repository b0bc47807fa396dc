/**
 * Reads a range of keys. This is the counterpart of etcd's `rangeKeys`, together with the
 * filtering, sorting and limiting that etcd's server does afterwards.
 *
 * A range may have millions of keys, and the member has one thread. So the read is a cooperative
 * task: a generator that pauses between short steps. Writes may happen during its pauses. It has
 * three phases:
 *
 * 1. Scan the key index for each key's revision, and apply the filters (`range-scan.ts`).
 * 2. Sort the keys (`range-sort.ts`), and apply the limit.
 * 3. Read the key-values from `db` (`key-value-loader.ts`). Unlike in etcd, they are not decoded:
 *    the response consists of the bytes that `db` stores.
 *
 * Only a sort by value must load the key-values before it sorts. A range of a few keys skips the
 * phases (`small-range.ts`).
 *
 * Invariants:
 *
 * - All steps see the same revision. Later writes get greater revisions, and the caller holds
 *   compactions back.
 * - The response is the same as etcd's, down to the order of equal elements. `isSorted` describes
 *   an exception.
 * - Memory use follows the size of the response, plus `BYTES_PER_SCANNED_KEY` for each key. Only a
 *   sort by value loads more key-values than it returns. If the key-values exceed the memory that
 *   is reserved for the response, only their sizes are kept, and they are read again while they are
 *   sent.
 */
import {
  RangeRequest_SortOrder as Order,
  RangeRequest_SortTarget as Target,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { KeyValueLoader } from "./key-value-loader.ts";
import { KeyValuesInBlocks, NO_KEY_VALUES } from "./loaded-key-values.ts";
import {
  isSorted,
  type EncodedKeyValues,
  type EncodedRange,
  type RangeQuery,
  type RangeSource,
} from "./range-query.ts";
import { filterAndFillSortFields, scanIndex, type FoundKeys } from "./range-scan.ts";
import {
  identityOrder,
  sortByLoadedValues,
  sortByStoredValues,
  sortWithoutValues,
} from "./range-sort.ts";
import { maybeReadSmallRange } from "./small-range.ts";

/**
 * Reads a range. Nothing is read before the first step.
 *
 * @throws MvccError `MVCC_CORRUPT`
 */
export function* readRange(source: RangeSource, query: RangeQuery): CooperativeTask<EncodedRange> {
  const smallRange = maybeReadSmallRange(source, query);
  if (smallRange !== undefined) return smallRange;
  return yield* readInPhases(source, query);
}

function* readInPhases(source: RangeSource, query: RangeQuery): CooperativeTask<EncodedRange> {
  const { request, currentRevision } = query;

  // 1. Find the keys. The scan filters only by mod revision. A filter by create revision needs a
  //    second pass, and so does a sort by create revision or version (`sortFields`).
  const { found, count } = yield* scanIndex(source.index, query);
  const filtersByCreation = request.minCreateRevision !== 0 || request.maxCreateRevision !== 0;
  if (filtersByCreation || found.sortFields !== undefined) {
    yield* filterAndFillSortFields(source, query, found);
  }
  const more = request.limit > 0 && found.length > request.limit;
  const returnedCount = more ? request.limit : found.length;
  if (found.length === 0) {
    return { keyValues: NO_KEY_VALUES, more, count, revision: currentRevision };
  }

  // A single key needs no sort. This shortcut returns the key-value as it is stored, so it cannot
  // serve `keysOnly`. It returns undefined if the key-value exceeds the reserved memory.
  const loader = new KeyValueLoader(source, query, found);
  if (found.length === 1 && !request.keysOnly) {
    const singleKeyValue = yield* loader.maybeLoadSingle();
    if (singleKeyValue !== undefined) {
      return { keyValues: singleKeyValue, more, count, revision: currentRevision };
    }
  }

  // 2. and 3. Sort the keys, and read the key-values up to the limit.
  let keyValues: EncodedKeyValues;
  if (request.sortTarget === Target.VALUE && isSorted(request)) {
    keyValues = yield* readSortedByValue(source, query, found, loader, returnedCount);
  } else {
    const order = yield* sortWithoutValues(found, request);
    keyValues = yield* loader.load(order.subarray(0, returnedCount));
  }

  // The call `RangeStream` reads a range as a series of pieces with a limit. Its next piece begins
  // after `lastKey`.
  const hasNextPiece = more && query.isPiece === true;
  if (!hasNextPiece) return { keyValues, more, count, revision: currentRevision };
  const lastKey = source.index.keyOf(found.rows[returnedCount - 1]!);
  return { keyValues, more, count, revision: currentRevision, lastKey };
}

/**
 * Returns the first `returnedCount` key-values of a sort by value. It must read all values before
 * it knows which key-values those are.
 */
function* readSortedByValue(
  source: RangeSource,
  { request }: RangeQuery,
  found: FoundKeys,
  loader: KeyValueLoader,
  returnedCount: number,
): CooperativeTask<EncodedKeyValues> {
  const isDescending = request.sortOrder === Order.DESCEND;
  const order = yield* identityOrder(found.length);
  const { blocks, addresses } = yield* loader.loadUnsorted(order);

  // The loader has discarded the blocks if the values exceed the memory that is reserved for them.
  if (blocks.isDiscarded) {
    yield* sortByStoredValues(order, source, found, isDescending);
  } else {
    yield* sortByLoadedValues(order, blocks, addresses, isDescending);
    const returnsAllLoaded = !request.keysOnly && returnedCount === found.length;
    if (returnsAllLoaded) return new KeyValuesInBlocks(blocks, addresses, order);
    // The blocks hold more than the response needs, so free them and load only the response.
    loader.discard(blocks);
  }
  return yield* loader.load(order.subarray(0, returnedCount));
}

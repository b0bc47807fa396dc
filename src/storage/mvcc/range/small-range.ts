/**
 * The fast path for a `Range` request of a few keys, which is read without a pause. A transaction
 * may have thousands of small ranges, and the arrays and steps of the general path
 * (`range-reader.ts`) would cost more than their reads.
 */
import { tryNonBlocking, PageMiss } from "../../bolt/page-miss.ts";
import { BUCKETS } from "../backend/backend.ts";
import { checkedKeyValue } from "./checked-key-value.ts";
import { UNRESERVED_BYTES_MAX } from "./key-value-loader.ts";
import { FewKeyValues, NO_KEY_VALUES } from "./loaded-key-values.ts";
import {
  isFiltered,
  isSorted,
  type EncodedKeyValues,
  type EncodedRange,
  type RangeQuery,
  type RangeSource,
} from "./range-query.ts";
import { REVISION_BYTES, writeRevision } from "../revisions/revision.ts";

/** A range is small if it covers at most this many keys of the index, including deleted keys. */
const SMALL_RANGE_KEYS_MAX = 32;

type FoundKey = readonly [row: number, main: number, sub: number];

/**
 * Reads a small range that has no sort, filter or `keysOnly`, or counts any range at the newest
 * revision. Returns undefined if the range needs the general path: for its options, for its size,
 * or because it would wait for the disk.
 */
export function maybeReadSmallRange(
  source: RangeSource,
  query: RangeQuery,
): EncodedRange | undefined {
  const { index, backend } = source;
  const { range, revision, request, currentRevision } = query;
  // A piece of a `RangeStream` must report its last key, which only the general path does.
  if (query.isPiece === true) return undefined;

  if (request.countOnly) {
    // At an older revision, counting visits every key of the range, and so must be able to pause.
    if (!query.isNewest) return undefined;
    const count = index.countAt(range, revision, true);
    return { keyValues: NO_KEY_VALUES, more: false, count, revision: currentRevision };
  }

  const isPlain = !request.keysOnly && !isFiltered(request) && !isSorted(request);
  // The backend is cold if its reads have been slow lately. The general path then fetches the pages
  // in the background.
  if (!isPlain || backend.isCold) return undefined;

  const foundKeys: FoundKey[] = [];
  const isSmall = index.visitFewAt(range, revision, SMALL_RANGE_KEYS_MAX, (row, main, sub) => {
    foundKeys.push([row, main, sub]);
  });
  if (!isSmall) return undefined;

  const count = foundKeys.length;
  const more = request.limit > 0 && count > request.limit;
  if (more) foundKeys.length = request.limit;
  if (count === 0) return { keyValues: NO_KEY_VALUES, more, count, revision: currentRevision };

  // `tryNonBlocking` returns a `PageMiss` instead of waiting for an uncached page.
  const keyValues = tryNonBlocking(() => maybeCopyKeyValues(source, foundKeys));
  if (keyValues === undefined || keyValues instanceof PageMiss) return undefined;
  return { keyValues, more, count, revision: currentRevision };
}

/**
 * Copies the key-values from `db`. Returns undefined if they are so large that they must be charged
 * to the response's memory reservation.
 */
function maybeCopyKeyValues(
  source: RangeSource,
  foundKeys: readonly FoundKey[],
): EncodedKeyValues | undefined {
  const isSingleKey = foundKeys.length === 1;
  const revisionKey = new Uint8Array(REVISION_BYTES);
  const keyValues: Uint8Array[] = [];
  let bytes = 0;
  for (const [row, main, sub] of foundKeys) {
    writeRevision(revisionKey, main, sub);
    // The last argument says that the page of a single key is read once, and need not be cached.
    const stored = source.backend.getNear(BUCKETS.key, revisionKey, isSingleKey);
    const keyValue = checkedKeyValue(source, stored, row, main, sub);
    bytes += keyValue.length;
    if (bytes > UNRESERVED_BYTES_MAX) return undefined;
    keyValues.push(keyValue);
  }
  return new FewKeyValues(keyValues);
}

/**
 * Finds the keys of a running server that contain a text, for the search field of `walnut open`.
 * etcd's API has no search, so this reads the keys and tests them here. A search proceeds in steps,
 * one for each request of the web page, and each step reads only a limited number of keys.
 */
import { compareBytes, EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { type KeyInterval, intervalOfPrefix, overlaps } from "../../../../base/key-ranges.ts";
import { monotonicNow, wallNow } from "../../../../base/platform/node/real-time.ts";
import type { Client } from "../../../../client/client.ts";
import type { KeyWording } from "../../dependencies.ts";
import { SearchMatches, type SearchRequest } from "../../search-view.ts";
import type { SearchView } from "../../views.ts";
import { KeyScan } from "./key-scan.ts";

/** A step ends at either of these limits. */
const STEP_KEYS_MAX = 200_000;
const STEP_MS_MAX = 1_000;

const PAGE_KEYS_MAX = 1_000;

const ALL_KEYS: KeyInterval = { low: EMPTY_BYTES, high: undefined };

/**
 * Runs one step of a search.
 *
 * @param readableRanges the ranges that the user may read, sorted by their first keys. They may
 *   overlap.
 * @throws RpcError, or the reason of the signal
 */
export async function searchServer(
  wording: KeyWording,
  client: Pick<Client, "range">,
  { text, prefix, from }: SearchRequest,
  signal: AbortSignal,
  readableRanges: readonly KeyInterval[] = [ALL_KEYS],
): Promise<SearchView> {
  const time = wallNow();
  const deadline = monotonicNow() + STEP_MS_MAX;
  const matches = new SearchMatches(wording, text);
  const ranges = disjointRangesFrom(from, readableRanges).filter((range) =>
    overlaps(range, intervalOfPrefix(prefix)),
  );

  for (const range of ranges) {
    const isLastRange = range === ranges.at(-1);
    const scan = new KeyScan(client, prefix, range.low, signal, range.high);
    const searchedBefore = matches.searchedCount;

    // The number of remaining keys is known only in the last range, because a scan counts only the
    // keys of its own range.
    const endStepAt = (nextKey: Uint8Array): SearchView =>
      matches.view(nextKey, isLastRange ? searchedBefore + scan.keyCount : null, time);

    while (scan.nextKey !== undefined) {
      for (const { key } of await scan.readPage(PAGE_KEYS_MAX)) {
        const isSearched = matches.offer(key, false);
        if (!isSearched) return endStepAt(key);
      }

      // At the end of a range, the search continues after that range, unless it was the last.
      const nextKey: Uint8Array | undefined =
        scan.nextKey ?? (isLastRange ? undefined : range.high);
      const isStepOver = matches.searchedCount >= STEP_KEYS_MAX || monotonicNow() >= deadline;
      if (nextKey !== undefined && isStepOver) return endStepAt(nextKey);
    }
  }
  return matches.view(undefined, null, time);
}

/** Trims sorted ranges so that they do not overlap, and have no key before `from`. */
function disjointRangesFrom(from: Uint8Array, ranges: readonly KeyInterval[]): KeyInterval[] {
  const trimmedRanges: KeyInterval[] = [];
  let coveredUntil = from;
  for (const { low, high } of ranges) {
    const start = compareBytes(low, coveredUntil) > 0 ? low : coveredUntil;
    // A range without an end contains all later ranges.
    if (high === undefined) return [...trimmedRanges, { low: start, high }];
    if (compareBytes(start, high) >= 0) continue;

    trimmedRanges.push({ low: start, high });
    coveredUntil = high;
  }
  return trimmedRanges;
}

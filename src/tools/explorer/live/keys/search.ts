/**
 * Finds the keys of a running server that contain a text. The API has no search, so each step reads
 * a bounded number of keys.
 */
import { compareBytes } from "../../../../base/binary/bytes.ts";
import { monotonicNow, wallNow } from "../../../../base/platform/node/real-time.ts";
import type { Client } from "../../../../client/client.ts";
import { overlaps, type KeyInterval, intervalOfPrefix } from "../../../history/key-interval.ts";
import type { Wording } from "../../dependencies.ts";
import { Matches, type SearchRequest } from "../../search-view.ts";
import type { SearchView } from "../../views.ts";
import { KeyScan } from "./key-scan.ts";

/** A step ends after this many keys, or this time. */
const KEYS_MAX = 200_000;
const TIME_MS_MAX = 1_000;
const PAGE_KEYS = 1_000;

const ALL_KEYS: KeyInterval = { low: new Uint8Array(0), high: undefined };

/**
 * @param readable the keys that the user may read, in the order of their beginnings; they may
 *   overlap
 * @throws RpcError; the signal's reason
 */
export async function searchServer(
  wording: Pick<Wording, "key">,
  client: Pick<Client, "range">,
  { text, prefix, from }: SearchRequest,
  signal: AbortSignal,
  readable: readonly KeyInterval[] = [ALL_KEYS],
): Promise<SearchView> {
  const [time, deadline] = [wallNow(), monotonicNow() + TIME_MS_MAX];
  const matches = new Matches(wording, text);
  const spans = partsFrom(from, readable).filter((span) =>
    overlaps(span, intervalOfPrefix(prefix)),
  );
  for (const span of spans) {
    const scan = new KeyScan(client, prefix, span.low, signal, span.high);
    const before = matches.searched;
    const endAt = (next: Uint8Array): SearchView =>
      matches.view(next, span === spans.at(-1) ? before + scan.total : null, time);
    while (scan.from !== undefined) {
      for (const { key } of await scan.next(PAGE_KEYS)) {
        if (!matches.add(key, false)) return endAt(key);
      }
      const next: Uint8Array | undefined =
        scan.from ?? (span === spans.at(-1) ? undefined : span.high);
      if (next !== undefined && (matches.searched >= KEYS_MAX || monotonicNow() >= deadline)) {
        return endAt(next);
      }
    }
  }
  return matches.view(undefined, null, time);
}

/** The parts of the spans from a key on, each without the keys of those before it. */
function partsFrom(from: Uint8Array, spans: readonly KeyInterval[]): KeyInterval[] {
  const parts: KeyInterval[] = [];
  let reached = from;
  for (const { low, high } of spans) {
    const start = compareBytes(low, reached) > 0 ? low : reached;
    if (high === undefined) return [...parts, { low: start, high }];
    if (compareBytes(start, high) >= 0) continue;
    parts.push({ low: start, high });
    reached = high;
  }
  return parts;
}

/** Finds the keys of a running server that contain a text. The API has no search, so each step reads a bounded number of keys. */
import { monotonicNow, wallNow } from "../../../../base/platform/node/real-time.js";
import type { Client } from "../../../../client/index.js";
import type { Wording } from "../../dependencies.js";
import { Matches, type SearchRequest } from "../../search-view.js";
import type { SearchView } from "../../views.js";
import { KeyScan } from "./key-scan.js";

/** A step ends after this many keys, or this time. */
const KEYS_MAX = 200_000;
const TIME_MS_MAX = 1_000;
const PAGE_KEYS = 1_000;

/** @throws RpcError; the signal's reason */
export async function searchServer(
  wording: Pick<Wording, "key">,
  client: Pick<Client, "range">,
  { text, prefix, from }: SearchRequest,
  signal: AbortSignal,
): Promise<SearchView> {
  const [time, deadline] = [wallNow(), monotonicNow() + TIME_MS_MAX];
  const scan = new KeyScan(client, prefix, from, signal);
  const matches = new Matches(wording, text);
  do {
    for (const { key } of await scan.next(PAGE_KEYS)) {
      if (!matches.add(key, false)) return matches.view(key, scan.total, time);
    }
  } while (scan.from !== undefined && matches.searched < KEYS_MAX && monotonicNow() < deadline);
  return matches.view(scan.from, scan.total, time);
}

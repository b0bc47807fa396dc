/**
 * Finds the keys that contain a text, ignoring case, for the search field of `walnut open`. Values
 * are never searched, because the matches would reveal the credentials that the web page masks in
 * them.
 *
 * A search proceeds in steps. Each request returns some matches, and the key at which the next
 * request continues. `live/keys/search.ts` searches a running server in the same way.
 */
import { compareBytes } from "../../base/binary/bytes.ts";
import type { KeyWording } from "./dependencies.ts";
import type { KeyCatalog } from "./key-catalog.ts";
import { nameOf } from "./name.ts";
import { keyParameter } from "./parameters.ts";
import type { SearchView } from "./views.ts";

/** One step returns at most this many keys. */
const MATCHES_MAX = 100;

/** The parameters of one step of a search. */
export interface SearchRequest {
  readonly text: string;
  /** Only the keys with this prefix are searched. */
  readonly prefix: Uint8Array;
  /** The step begins at this key. */
  readonly from: Uint8Array;
}

/** Reads the parameters of a search. Returns undefined if a parameter is invalid. */
export function searchRequestOf(parameters: URLSearchParams): SearchRequest | undefined {
  const text = parameters.get("text") ?? "";
  const prefix = keyParameter(parameters, "key");
  const from = keyParameter(parameters, "from");
  if (text === "" || prefix === undefined || from === undefined) return undefined;
  return { text, prefix, from };
}

/** Collects the matching keys of one step. */
export class SearchMatches {
  readonly #wording: KeyWording;
  readonly #lowerCaseText: string;
  readonly #matches: SearchView["keys"][number][] = [];
  #searchedCount = 0;

  constructor(wording: KeyWording, text: string) {
    this.#wording = wording;
    this.#lowerCaseText = text.toLowerCase();
  }

  /** The number of keys that have been tested, whether they matched or not. */
  get searchedCount(): number {
    return this.#searchedCount;
  }

  /**
   * Tests a key, and keeps it if it matches. Returns false if it matches but the list is full. The
   * key then does not count as searched, and the next step must begin with it.
   */
  offer(key: Uint8Array, isDeleted: boolean): boolean {
    const keyText = Buffer.from(key.buffer, key.byteOffset, key.length).toString();
    if (keyText.toLowerCase().includes(this.#lowerCaseText)) {
      if (this.#matches.length === MATCHES_MAX) return false;
      this.#matches.push({ key: nameOf(this.#wording, key), isDeleted });
    }
    this.#searchedCount++;
    return true;
  }

  /**
   * Returns the result of the step.
   *
   * @param nextKey the first key that was not searched; undefined if the search is complete
   * @param keyCount the number of keys from the beginning of this step to the end of the search;
   *   null if it is not known
   * @param time when a running server was read; null for a file
   */
  view(nextKey: Uint8Array | undefined, keyCount: number | null, time: number | null): SearchView {
    const keys = this.#matches;
    const searched = this.#searchedCount;
    if (nextKey === undefined) return { keys, searched, unsearched: 0, next: null, time };

    const unsearched = keyCount === null ? null : keyCount - searched;
    return { keys, searched, unsearched, next: nameOf(this.#wording, nextKey).id, time };
  }
}

/** Runs one step of a search in a database file. It also finds keys that have been deleted. */
export async function searchCatalog(
  wording: KeyWording,
  catalog: KeyCatalog,
  { text, prefix, from }: SearchRequest,
): Promise<SearchView> {
  const matches = new SearchMatches(wording, text);
  for await (const histories of catalog.histories({ prefix })) {
    for (const { key, isDeletion } of histories) {
      if (compareBytes(key, from) < 0) continue;
      const isSearched = matches.offer(key, isDeletion);
      if (!isSearched) return matches.view(key, null, null);
    }
  }
  return matches.view(undefined, null, null);
}

/** Caches the JSON responses, called views, that `walnut open` has last read for its web page. */

/** The cache holds at most this many characters of JSON. */
const CHARACTERS_MAX = 16 * 1024 * 1024;

/** Maps the address of a view to its JSON, and evicts the least recently used views. */
export class ViewCache {
  /** The most recently used view is last. */
  readonly #jsonByAddress = new Map<string, string>();
  #characters = 0;

  /** Returns the JSON of a view, and marks the view as the most recently used. */
  get(address: string): string | undefined {
    const json = this.#jsonByAddress.get(address);
    if (json === undefined) return undefined;
    this.#jsonByAddress.delete(address);
    this.#jsonByAddress.set(address, json);
    return json;
  }

  /** Adds a view that is not in the cache. */
  add(address: string, json: string): void {
    this.#jsonByAddress.set(address, json);
    this.#characters += json.length;

    for (const [oldestAddress, oldestJson] of this.#jsonByAddress) {
      if (this.#characters <= CHARACTERS_MAX) return;
      this.#jsonByAddress.delete(oldestAddress);
      this.#characters -= oldestJson.length;
    }
  }

  clear(): void {
    this.#jsonByAddress.clear();
    this.#characters = 0;
  }
}

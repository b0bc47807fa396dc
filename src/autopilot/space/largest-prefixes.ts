/**
 * Finds the key prefixes under which most of the data lies, so that an operator knows what to
 * delete. Autopilot logs them when live data fills the quota. The class takes the keys in any
 * order, and needs bounded memory, so its sizes are estimates.
 */
import { counted } from "../../base/display/counted.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { humanBytes } from "../../base/display/human-bytes.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../base/binary/text.ts";

const PREFIX_PARTS_MAX = 4;
const PREFIX_BYTES_MAX = 100;
/** When more prefixes than this are tracked, the half with the fewest bytes is forgotten. */
const PREFIXES_MAX = 4_000;
/** A prefix is listed only if it has at least this share of all bytes. */
const SHARE_MIN = 0.05;
const LISTED_PREFIXES_MAX = 5;
/**
 * Matches the next part of a key, up to and including a `/`. After the last `/`, it matches up to
 * the first digit, so that `job-1` and `job-2` have a common prefix.
 */
const PREFIX_PART = /\/?[^/]+\/|[^/\d]+(?=\d)/y;

interface Usage {
  keys: number;
  bytes: number;
}

export class LargestPrefixes {
  #usageByPrefix = new Map<string, Usage>();
  readonly #total: Usage = { keys: 0, bytes: 0 };

  /** Adds the size of a key to the total, and to each of the key's prefixes. */
  add(key: Uint8Array, bytes: number): void {
    const text = latin1FromBytes(key, 0, Math.min(key.length, PREFIX_BYTES_MAX));
    const usages = [this.#total];
    PREFIX_PART.lastIndex = 0;
    while (usages.length <= PREFIX_PARTS_MAX && PREFIX_PART.test(text)) {
      usages.push(this.#usageOf(text.slice(0, PREFIX_PART.lastIndex)));
    }
    for (const usage of usages) {
      usage.keys++;
      usage.bytes += bytes;
    }
    if (this.#usageByPrefix.size > PREFIXES_MAX) {
      this.#usageByPrefix = new Map(
        sortBySize([...this.#usageByPrefix]).slice(0, PREFIXES_MAX / 2),
      );
    }
  }

  /**
   * Describes the largest prefixes, largest first. If both `/a/` and `/a/b/` are listed, the size
   * of `/a/` excludes the keys under `/a/b/`. Unprintable bytes are escaped.
   */
  describe(): string[] {
    const listed: [string, Usage][] = [];
    const longestFirst = [...this.#usageByPrefix, ["", this.#total] as const].sort(
      ([a], [b]) => b.length - a.length,
    );
    for (const [prefix, usage] of longestFirst) {
      const remainder = { ...usage };
      for (const [, longerUsage] of listed.filter(([longer]) => longer.startsWith(prefix))) {
        remainder.keys -= longerUsage.keys;
        remainder.bytes -= longerUsage.bytes;
      }
      const isLarge = remainder.keys > 0 && remainder.bytes >= SHARE_MIN * this.#total.bytes;
      if (isLarge) listed.push([prefix, remainder]);
    }
    return sortBySize(listed)
      .slice(0, LISTED_PREFIXES_MAX)
      .map(([prefix, { keys, bytes }]) => {
        const name = prefix === "" ? "others" : quoteBytes(bytesFromLatin1(prefix));
        return `${name}: ${humanBytes(bytes)} in ${counted(keys, "key")}`;
      });
  }

  #usageOf(prefix: string): Usage {
    return this.#usageByPrefix.getOrInsert(prefix, { keys: 0, bytes: 0 });
  }
}

function sortBySize(usages: [string, Usage][]): [string, Usage][] {
  return usages.sort(([, a], [, b]) => b.bytes - a.bytes);
}

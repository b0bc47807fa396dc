/**
 * Reads a range of keys from a running server in pages, without their values, for the listings and
 * searches of `walnut open`. All pages are read at one revision, and with serializable reads, which
 * need no quorum.
 *
 * A server counts all keys in the range of a request, however small its limit is. If each page
 * reached to the end of a million keys, each would cost the server up to a million steps. So after
 * the first page, each request covers only a window: the remaining keys that begin like the next
 * key, in their first `#windowPrefixLength` bytes.
 *
 * - After a full page, the window's prefix is one byte shorter than the prefix that the keys of
 *   this page share.
 * - After a window is exhausted, the next window is wider: its prefix is 1, 2, 4, … bytes shorter.
 */
import { compareBytes, concatBytes, equalBytes } from "../../../../base/binary/bytes.ts";
import { EVERYTHING_FROM, prefixEnd, prefixRange } from "../../../../base/key-ranges.ts";
import { monotonicNow } from "../../../../base/platform/node/real-time.ts";
import {
  RangeRequest,
  type RangeResponse,
} from "../../../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../../../base/proto/generated/mvccpb/kv.ts";
import type { Client } from "../../../../client/client.ts";
import { pause } from "../../../../client/timers.ts";

/**
 * After a request that took longer than this, the scan pauses for as long as the request took. That
 * leaves the server half of its time for other clients.
 */
const QUICK_REQUEST_MS_MAX = 20;

/** One pass over the keys. Its methods throw an `RpcError`, or the reason of the signal. */
export class KeyScan {
  readonly #client: Pick<Client, "range">;
  readonly #prefix: Uint8Array;
  /** The `rangeEnd` of the whole scan. It may be `EVERYTHING_FROM`. */
  readonly #end: Uint8Array;
  readonly #signal: AbortSignal;

  #nextKey: Uint8Array | undefined;
  /** The next window has the keys that begin with this many bytes of `#nextKey`. */
  #windowPrefixLength = 0;
  /** The number of bytes by which that prefix is shortened if the window is exhausted. */
  #wideningBytes = 1;

  #revision = 0;
  #keyCount = 0;
  #lastRequestMs = 0;

  /**
   * Prepares a scan of the keys with a prefix.
   *
   * @param from the first key to read. It is ignored if it lacks the prefix.
   * @param end the first key not to read. It is ignored if it is beyond the prefix.
   */
  constructor(
    client: Pick<Client, "range">,
    prefix: Uint8Array,
    from: Uint8Array,
    signal: AbortSignal,
    end?: Uint8Array,
  ) {
    const { key: firstKey, rangeEnd } = prefixRange(prefix);
    const isFromWithinPrefix = from.length > 0 && commonLength(from, prefix) === prefix.length;
    this.#client = client;
    this.#prefix = prefix;
    this.#end = end === undefined ? rangeEnd : earlierEnd(end, rangeEnd);
    this.#signal = signal;
    this.#nextKey = isFromWithinPrefix ? from : firstKey;
  }

  /** The key at which the next page begins; undefined when the scan has ended. */
  get nextKey(): Uint8Array | undefined {
    return this.#nextKey;
  }

  /** The revision of the first response, at which all later requests read. It is 0 before that. */
  get revision(): number {
    return this.#revision;
  }

  /** The number of keys from the beginning of the scan to its end. The first page sets it. */
  get keyCount(): number {
    return this.#keyCount;
  }

  /** Returns up to `limit` further keys. A page may be empty although the scan has not ended. */
  async readPage(limit: number): Promise<readonly KeyValue[]> {
    const key = this.#nextKey;
    if (key === undefined) return [];

    const isFirstRequest = this.#revision === 0;
    const rangeEnd = this.#windowEnd(key);
    const { kvs, more, count } = await this.#range({ key, rangeEnd, limit, keysOnly: true });
    if (isFirstRequest) this.#keyCount = count;

    const lastKey = kvs.at(-1)?.key;
    if (more && lastKey !== undefined) {
      // The page is full. Continue with the smallest key after it, in a window that fits its keys.
      const followingKey = concatBytes([lastKey, Uint8Array.of(0)]);
      this.#moveTo(followingKey, commonLength(kvs[0]!.key, lastKey) - 1);
      this.#wideningBytes = 1;
    } else {
      // The window is exhausted. Continue at its end, in a wider window.
      this.#moveTo(rangeEnd, this.#windowPrefixLength - this.#wideningBytes);
      this.#wideningBytes *= 2;
    }
    return kvs;
  }

  /**
   * Skips the unread keys below a prefix, and returns their number.
   *
   * @param prefix a prefix of the last key that was read. It must end with `/`.
   */
  async skipPrefix(prefix: Uint8Array): Promise<number> {
    const key = this.#nextKey;
    const rangeEnd = prefixEnd(prefix);
    if (key === undefined || compareBytes(key, rangeEnd) >= 0) return 0;

    const { count } = await this.#range({ key, rangeEnd, countOnly: true });
    // The next window covers the prefixes that differ from this one in the byte before the `/`.
    this.#moveTo(rangeEnd, prefix.length - 2);
    this.#wideningBytes = 1;
    return count;
  }

  /** Counts all keys with the scan's prefix, including those before the beginning of the scan. */
  async countWholePrefix(): Promise<number> {
    const { count } = await this.#range({ ...prefixRange(this.#prefix), countOnly: true });
    return count;
  }

  /** Returns the `rangeEnd` of the window that begins at a key. */
  #windowEnd(key: Uint8Array): Uint8Array {
    // A window whose prefix is no longer than the scan's own prefix covers the rest of the scan.
    if (this.#windowPrefixLength <= this.#prefix.length) return this.#end;
    return earlierEnd(this.#end, prefixEnd(key.subarray(0, this.#windowPrefixLength)));
  }

  /** Sets the next window, or ends the scan if `key` is the end of the scan or of all keys. */
  #moveTo(key: Uint8Array, windowPrefixLength: number): void {
    const isEnd = equalBytes(key, this.#end) || equalBytes(key, EVERYTHING_FROM);
    this.#nextKey = isEnd ? undefined : key;
    this.#windowPrefixLength = Math.min(windowPrefixLength, key.length);
  }

  /** Sends a request at the revision of the scan, after a pause if the last request was slow. */
  async #range(fields: Partial<RangeRequest>): Promise<RangeResponse> {
    if (this.#lastRequestMs > QUICK_REQUEST_MS_MAX) await pause(this.#lastRequestMs, this.#signal);

    const startedAt = monotonicNow();
    const request = RangeRequest.create({
      ...fields,
      revision: this.#revision,
      serializable: true,
    });
    const response = await this.#client.range(request, { signal: this.#signal });
    this.#lastRequestMs = monotonicNow() - startedAt;

    if (this.#revision === 0) this.#revision = response.header?.revision ?? 0;
    return response;
  }
}

/** Returns the earlier of two values of `rangeEnd`. `EVERYTHING_FROM` is later than every key. */
function earlierEnd(a: Uint8Array, b: Uint8Array): Uint8Array {
  if (equalBytes(b, EVERYTHING_FROM)) return a;
  if (equalBytes(a, EVERYTHING_FROM)) return b;
  return compareBytes(a, b) < 0 ? a : b;
}

/** Returns the length of the common prefix of two keys. */
function commonLength(a: Uint8Array, b: Uint8Array): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}

/**
 * Reads the key-values of a running server for commands such as `walnut export` and `walnut
 * import`. Each range request fetches one page of keys. All pages are read at the same revision, so
 * the result is consistent while clients keep writing.
 */
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";
import { mebibytes } from "../../base/units.ts";
import { prefixRange } from "../../base/key-ranges.ts";
import { RangeRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { Client } from "../../client/client.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { OnProgress } from "../../storage/bolt/check/check.ts";
import type { ReadOptions, KeyValueSource } from "./key-value-source.ts";

/**
 * A page should have about this size. But a request can limit only the number of keys, so that
 * limit is estimated from the sizes in the previous page.
 */
const PAGE_BYTES_TARGET = mebibytes(2);
const FIRST_PAGE_KEYS = 50;
const PAGE_KEYS_MAX = 1_000;
/** The limit grows at most by this factor from one page to the next. */
const GROWTH_FACTOR_MAX = 4;

export interface ServerReadOptions extends ReadOptions {
  /** Whether `prefix` is a whole key, so that no longer key is read. */
  readonly isWholeKey?: boolean;
}

export class ServerKeyValues implements KeyValueSource {
  readonly name: string;
  readonly revision: number;
  readonly #client: Client;

  private constructor(client: Client, name: string, revision: number) {
    this.#client = client;
    this.name = name;
    this.revision = revision;
  }

  /**
   * Asks the server for its current revision, at which the source will read.
   *
   * @param options The keys that will be read. The request names only these keys, because the user
   *   may have no permission for others.
   * @throws RpcError
   */
  static async open(
    client: Client,
    name: string,
    options: ServerReadOptions = {},
  ): Promise<ServerKeyValues> {
    const range = rangeOf(options);
    const { header } = await client.range(RangeRequest.create({ ...range, countOnly: true }));
    return new ServerKeyValues(client, name, header?.revision ?? 0);
  }

  async *keyValues(
    { revision = this.revision, ...keys }: ServerReadOptions = {},
    onProgress?: OnProgress,
  ): AsyncGenerator<readonly KeyValue[]> {
    const { key: firstKey, rangeEnd } = rangeOf(keys);
    let key = firstKey;
    let limit = FIRST_PAGE_KEYS;
    let keysRead = 0;
    for (;;) {
      const request = RangeRequest.create({ key, rangeEnd, limit, revision });
      const { kvs, more, count } = await this.#client.range(request);
      // `count` is the number of keys in this page and in all later pages.
      onProgress?.(keysRead + kvs.length, keysRead + count);
      keysRead += kvs.length;
      if (kvs.length === 0) return;

      yield kvs;
      if (!more) return;
      key = smallestKeyAfter(kvs.at(-1)!.key);
      limit = nextPageLimit(kvs, limit);
    }
  }

  /** Does nothing, because the client belongs to the caller. */
  close(): Promise<void> {
    return Promise.resolve();
  }
}

function rangeOf({
  prefix = EMPTY_BYTES,
  isWholeKey,
}: ServerReadOptions): Pick<RangeRequest, "key" | "rangeEnd"> {
  return isWholeKey === true ? { key: prefix, rangeEnd: EMPTY_BYTES } : prefixRange(prefix);
}

/** Returns the key with a zero byte appended. */
function smallestKeyAfter(key: Uint8Array): Uint8Array {
  const nextKey = new Uint8Array(key.length + 1);
  nextKey.set(key);
  return nextKey;
}

/** Estimates how many keys fill the next page, if they are as large as the keys of this page. */
function nextPageLimit(page: readonly KeyValue[], limit: number): number {
  let pageBytes = 0;
  for (const { key, value } of page) pageBytes += key.length + value.length;
  const fittingKeys = Math.floor((page.length * PAGE_BYTES_TARGET) / Math.max(pageBytes, 1));
  return Math.max(1, Math.min(fittingKeys, limit * GROWTH_FACTOR_MAX, PAGE_KEYS_MAX));
}

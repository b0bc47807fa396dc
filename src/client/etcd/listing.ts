/**
 * Implements the listings of `etcd.entries` and `etcd.keys`. A range of keys is read page by page,
 * so that no response has to hold a whole large range. All pages are read at the revision of the
 * first page, so together they show one state of the store.
 */
import { concatBytes } from "../../base/binary/bytes.ts";
import { exactNumber } from "../../base/input/exact-integers.ts";
import {
  RangeRequest,
  RangeRequest_SortOrder,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { CallOptions, Connection } from "./connection.ts";
import type { StoredRange } from "./entries.ts";
import type { InvalidValueError } from "./invalid-values.ts";

/** Options of a read. */
export interface ReadOptions extends CallOptions {
  /** Reads the store as it was at this revision; default: the newest. */
  readonly revision?: number | string | undefined;
  /**
   * Lets the member respond from its own data, which may be out of date. Such a read is faster, and
   * also works without a leader.
   */
  readonly serializable?: boolean | undefined;
}

export const READ_OPTIONS = ["revision", "serializable"] as const;

/**
 * Returns the revision for a range request, where 0 means the newest revision.
 *
 * @throws TypeError if the option is not a valid revision
 */
export function revisionOf(options: ReadOptions | undefined): number {
  return exactNumber(options?.revision ?? 0, "revision");
}

/** Options of a read of several keys. */
export interface ListOptions extends ReadOptions {
  /** The maximum number of entries to return; default: all. */
  readonly limit?: number | undefined;
  /** Lists the keys in descending order. */
  readonly reverse?: boolean | undefined;
  /** The number of entries that one request reads; default 1,000. */
  readonly pageSize?: number | undefined;
}

/** Options of a read of several keys with their values. */
export interface EntriesOptions extends ListOptions {
  /** Called for each invalid value, which is then left out. Without it, the read fails. */
  readonly onInvalid?: ((error: InvalidValueError) => void) | undefined;
}

export const LIST_OPTIONS = [...READ_OPTIONS, "limit", "reverse", "pageSize"] as const;

const PAGE_SIZE_DEFAULT = 1_000;

/** A key followed by this byte is the next possible key. */
const ZERO_BYTE = Uint8Array.of(0);

/**
 * The entries or the keys of a range, in the order of the keys. They are read page by page while a
 * loop consumes them. All pages have the revision of the first page, so later changes are not
 * seen.
 */
export class Listing<Item> implements AsyncIterable<Item> {
  /** Starts a new read of the range. Each loop over the listing calls it once. */
  readonly #pages: () => AsyncGenerator<readonly Item[]>;

  constructor(pages: () => AsyncGenerator<readonly Item[]>) {
    this.#pages = pages;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Item, void, undefined> {
    for await (const page of this.#pages()) yield* page;
  }

  /** Reads all pages, and returns their items in one array. */
  async toArray(): Promise<Item[]> {
    const items: Item[] = [];
    for await (const page of this.#pages()) {
      for (const item of page) items.push(item);
    }
    return items;
  }
}

interface Page {
  readonly kvs: readonly KeyValue[];
  /** The revision at which this page and all other pages of the listing are read. */
  readonly revision: number;
}

/**
 * Yields the pages of a range. An empty range has one empty page, unless `limit` is 0. The timeout
 * applies to each page.
 *
 * @throws EtcdError; the signal's reason; RangeError for an invalid `limit` or `pageSize`
 */
export async function* readPages(
  connection: Connection,
  range: StoredRange,
  options: ListOptions & { readonly keysOnly?: boolean },
): AsyncGenerator<Page> {
  const {
    limit = Number.POSITIVE_INFINITY,
    reverse = false,
    pageSize = PAGE_SIZE_DEFAULT,
  } = options;
  const areSizesValid = limit >= 0 && pageSize >= 1;
  if (!areSizesValid) {
    throw new RangeError(`limit ${limit} and pageSize ${pageSize} must be positive`);
  }

  let { key, rangeEnd } = range;
  let revision = revisionOf(options);
  let remainingCount = limit;
  while (remainingCount > 0) {
    const request = {
      ...RangeRequest.create(),
      key,
      rangeEnd,
      revision,
      limit: Math.min(pageSize, remainingCount),
      sortOrder: reverse ? RangeRequest_SortOrder.DESCEND : RangeRequest_SortOrder.NONE,
      serializable: options.serializable ?? false,
      keysOnly: options.keysOnly ?? false,
    };
    const { header, kvs, more } = await connection.read(
      (client, attemptOptions) => client.range(request, attemptOptions),
      options,
    );
    if (revision === 0) revision = header!.revision;
    yield { kvs, revision };
    if (!more) return;

    // Narrow the range to the keys that have not been read yet.
    remainingCount -= kvs.length;
    const lastKey = kvs.at(-1)!.key;
    if (reverse) {
      rangeEnd = lastKey;
    } else {
      key = concatBytes([lastKey, ZERO_BYTE]);
    }
  }
}

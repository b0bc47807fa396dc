/**
 * Records which keys are attached to which lease, in both directions. A hash table finds the lease
 * of a key, and a linked list has the keys of a lease. There may be a million keys, so none of this
 * is an object that the garbage collector has to visit.
 *
 * Each attached key has a row with these fields:
 *
 *     the lease | the address of the key's bytes | the previous and the next row of the same lease
 *
 * A lease is identified here by its row in `LeaseRows`, and not by its ID.
 *
 * Invariants: a key has at most one row. The rows of a lease form a doubly linked list, in which
 * the key that was attached last comes first.
 */
import { ByteHeap, type ImmutableKeySet } from "../../base/collections/byte-heap.ts";
import { invariant } from "../../base/errors.ts";
import { TAG_LEASE_KEYS } from "../../base/proto/fast/lease-keys.ts";
import { bytesFieldSize, writeVarint } from "../../base/proto/fast/varint.ts";
import { NONE, NumberRows } from "./number-rows.ts";
import { hashOf, NO_ROW, RowTable } from "../../base/collections/row-table.ts";
import { KeyList } from "./key-list.ts";

// The fields of a row.
const LEASE = 0;
const KEY_ADDRESS = 1;
const PREVIOUS = 2;
const NEXT = 3;
const WORD_COUNT = 4;

/** The result of `maybeKeyOutside` is cached if the search has passed more keys than this. */
const UNCACHED_SEARCH_KEYS_MAX = 64;
/** The most sets for which results are cached, per lease. */
const CACHED_SETS_MAX = 8;

/** Stores where the list of each lease begins: its first row, or `NONE` for a lease without keys. */
export interface AttachmentLists {
  firstAttachmentOf(lease: number): number;
  setFirstAttachment(lease: number, row: number): void;
}

export class Attachments {
  readonly #rows = new NumberRows(0, WORD_COUNT);
  /** The bytes of all keys. The heap calls back when it has moved a key to another address. */
  readonly #keyBytes = new ByteHeap((row, address) =>
    this.#rows.setWord(row, KEY_ADDRESS, address),
  );
  readonly #rowsByKey = new RowTable((row, bytes, start, end) =>
    this.#keyBytes.equals(this.#rows.word(row, KEY_ADDRESS), bytes, start, end),
  );
  readonly #lists: AttachmentLists;
  /**
   * The cached results of `maybeKeyOutside`, by lease and then by set. Each is the row of a key
   * that is not in the set, or `NONE`. `#link` and `#unlink` keep them right.
   */
  readonly #searchResults = new Map<number, Map<ImmutableKeySet, number>>();

  constructor(lists: AttachmentLists) {
    this.#lists = lists;
  }

  /** The number of attached keys. */
  get size(): number {
    return this.#rows.size;
  }

  /** Returns the lease of a key, or `NONE` if the key is not attached. */
  leaseOf(key: Uint8Array): number {
    const row = this.#find(key);
    return row === NO_ROW ? NONE : this.#rows.word(row, LEASE);
  }

  /** Attaches a key to a lease, and detaches it from any other lease. */
  attach(lease: number, key: Uint8Array): void {
    const existingRow = this.#find(key);
    if (existingRow !== NO_ROW) {
      if (this.#rows.word(existingRow, LEASE) === lease) return;
      this.#unlink(existingRow);
      this.#link(existingRow, lease);
      return;
    }

    const row = this.#rows.allocate();
    this.#rows.setWord(row, KEY_ADDRESS, this.#keyBytes.add(row, key, 0, key.length));
    this.#rowsByKey.add(hashOf(key, 0, key.length), row);
    this.#link(row, lease);
  }

  /** Detaches a key from its lease, if it has one. */
  detach(key: Uint8Array): void {
    const row = this.#find(key);
    if (row !== NO_ROW) this.#remove(row, key);
  }

  /** Returns a copy of the keys of a lease, unsorted. */
  keysOf(lease: number): KeyList {
    const rows = this.#rows;
    const firstRow = this.#lists.firstAttachmentOf(lease);
    let keyCount = 0;
    let byteCount = 0;
    for (let row = firstRow; row !== NONE; row = rows.word(row, NEXT)) {
      keyCount++;
      byteCount += this.#keyBytes.lengthAt(rows.word(row, KEY_ADDRESS));
    }

    const bytes = new Uint8Array(byteCount);
    const bounds = new Float64Array(keyCount + 1);
    let position = 0;
    for (let row = firstRow; row !== NONE; row = rows.word(row, NEXT)) {
      const address = rows.word(row, KEY_ADDRESS);
      bounds[position + 1] = this.#keyBytes.copyTo(address, bytes, bounds[position]!);
      position++;
    }
    return new KeyList(bytes, bounds);
  }

  /**
   * Encodes the keys of a lease as the repeated field `keys` of a `LeaseTimeToLiveResponse`. They
   * are in the order in which they were attached, whereas etcd's order is random.
   */
  encodeKeysOf(lease: number): Uint8Array {
    const rows = this.#rows;
    let lastRow = NONE;
    let byteCount = 0;
    for (let row = this.#lists.firstAttachmentOf(lease); row !== NONE; row = rows.word(row, NEXT)) {
      lastRow = row;
      byteCount += bytesFieldSize(this.#keyBytes.lengthAt(rows.word(row, KEY_ADDRESS)));
    }

    // The list has the newest key first, so walk it backwards.
    const fields = new Uint8Array(byteCount);
    let offset = 0;
    for (let row = lastRow; row !== NONE; row = rows.word(row, PREVIOUS)) {
      const address = rows.word(row, KEY_ADDRESS);
      fields[offset] = TAG_LEASE_KEYS;
      offset = writeVarint(fields, offset + 1, this.#keyBytes.lengthAt(address));
      offset = this.#keyBytes.copyTo(address, fields, offset);
    }
    return fields;
  }

  /**
   * Returns a key of a lease that is not in `set`, or undefined if the set has all its keys.
   *
   * The permission check of each renewal and of each put with a lease asks this. So the result for
   * a lease with many keys is cached, by the identity of the set, which must never change its
   * content.
   */
  maybeKeyOutside(lease: number, set: ImmutableKeySet): Uint8Array | undefined {
    const row = this.#searchResults.get(lease)?.get(set) ?? this.#searchKeyOutside(lease, set);
    return row === NONE ? undefined : this.#keyBytes.copyAt(this.#rows.word(row, KEY_ADDRESS));
  }

  /** Returns the first row whose key is not in the set, or `NONE`. It caches a long search. */
  #searchKeyOutside(lease: number, set: ImmutableKeySet): number {
    let row = this.#lists.firstAttachmentOf(lease);
    let passedCount = 0;
    while (row !== NONE && this.#isKeyInSet(row, set)) {
      row = this.#rows.word(row, NEXT);
      passedCount++;
    }
    if (passedCount <= UNCACHED_SEARCH_KEYS_MAX) return row;

    const results = this.#searchResults.getOrInsertComputed(lease, () => new Map());
    if (results.size === CACHED_SETS_MAX) results.delete(results.keys().next().value!);
    results.set(set, row);
    return row;
  }

  #isKeyInSet(row: number, set: ImmutableKeySet): boolean {
    return this.#keyBytes.isIn(this.#rows.word(row, KEY_ADDRESS), set);
  }

  /** Checks the invariants of this module; for tests. */
  check(): void {
    this.#rows.check();
    this.#keyBytes.check((row) => this.#rows.word(row, KEY_ADDRESS));
    this.#rowsByKey.check((row) => this.#keyBytes.copyAt(this.#rows.word(row, KEY_ADDRESS)));
    invariant(this.#rowsByKey.size === this.#rows.size, "each row is found by its key");
    for (const row of this.#rows.all()) {
      const previous = this.#rows.word(row, PREVIOUS);
      const linkToRow =
        previous === NONE
          ? this.#lists.firstAttachmentOf(this.#rows.word(row, LEASE))
          : this.#rows.word(previous, NEXT);
      invariant(linkToRow === row, "the rows of a lease are a doubly linked list");
    }
  }

  /** Returns the row of a key, or `NO_ROW`. */
  #find(key: Uint8Array): number {
    return this.#rowsByKey.find(hashOf(key, 0, key.length), key, 0, key.length);
  }

  #remove(row: number, key: Uint8Array): void {
    this.#unlink(row);
    this.#rowsByKey.delete(hashOf(key, 0, key.length), row);
    this.#keyBytes.remove(this.#rows.word(row, KEY_ADDRESS));
    this.#rows.release(row);
  }

  /** Puts a row at the front of a lease's list. */
  #link(row: number, lease: number): void {
    const next = this.#lists.firstAttachmentOf(lease);
    this.#rows.setWord(row, LEASE, lease);
    this.#rows.setWord(row, PREVIOUS, NONE);
    this.#rows.setWord(row, NEXT, next);
    if (next !== NONE) this.#rows.setWord(next, PREVIOUS, row);
    this.#lists.setFirstAttachment(lease, row);

    // The new key is the result for each cached set that lacks it.
    const results = this.#searchResults.get(lease);
    if (results === undefined) return;
    for (const set of results.keys()) {
      if (!this.#isKeyInSet(row, set)) results.set(set, row);
    }
  }

  /** Takes a row out of its lease's list. */
  #unlink(row: number): void {
    const lease = this.#rows.word(row, LEASE);
    const previous = this.#rows.word(row, PREVIOUS);
    const next = this.#rows.word(row, NEXT);
    if (previous === NONE) this.#lists.setFirstAttachment(lease, next);
    else this.#rows.setWord(previous, NEXT, next);
    if (next !== NONE) this.#rows.setWord(next, PREVIOUS, previous);

    // Forget the results that name this key. A lease without keys keeps no results at all, because
    // its row may be reused for another lease.
    const results = this.#searchResults.get(lease);
    if (results === undefined) return;
    for (const [set, resultRow] of results) {
      if (resultRow === row) results.delete(set);
    }
    const wasLastKey = previous === NONE && next === NONE;
    if (wasLastKey) this.#searchResults.delete(lease);
  }
}

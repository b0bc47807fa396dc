/**
 * The keys that the requests of a log have written and not deleted, with their leases. Keys beyond
 * a limit of memory are not remembered.
 */
import { RowOrder } from "../../../../base/collections/row-order.ts";
import { hashOf, NO_ROW, RowTable } from "../../../../base/collections/row-table.ts";
import { sortRows } from "../../../../base/collections/sort-rows.ts";
import { runToCompletion } from "../../../../base/cooperative-task.ts";
import { mebibytes } from "../../../../base/units.ts";
import { KeyRows } from "../../../../storage/mvcc/key-index/key-rows.ts";
import type { KeyInterval } from "../../../history/key-interval.ts";

const MEMORY_MAX = mebibytes(100);
/** What a key takes besides its bytes, what its attachment to a lease takes, and what a lease does. */
const [KEY_BYTES, ATTACHMENT_BYTES, LEASE_BYTES] = [72, 100, 250];
/** So many scans of all keys cost about as much as sorting them. */
const SCANS_MAX = 10;

/** Called with each key that is deleted. */
export type OnKey = (key: Uint8Array) => void;

export class LiveKeys {
  /** Whether a key that is not here does not exist. */
  isComplete = true;
  /** Whether it rests on a request whose outcome is not known. */
  isGuessed = false;
  readonly #memoryMax: number;
  readonly #rows = new KeyRows();
  readonly #table = new RowTable((row, bytes, start, end) =>
    this.#rows.hasKey(row, bytes, start, end),
  );
  #keyBytes = 0;
  #scans = 0;
  /** Made only where ranges are deleted often: keeping it doubles the cost of a new key. */
  #order: RowOrder | undefined;
  readonly #leaseOf = new Map<number, bigint>();
  readonly #rowsOf = new Map<bigint, Set<number>>();

  constructor(memoryMax: number = MEMORY_MAX) {
    this.#memoryMax = memoryMax;
  }

  has(key: Uint8Array): boolean {
    return this.#find(key) !== NO_ROW;
  }

  /** Returns whether the key was here. @param lease undefined keeps the key's lease */
  put(key: Uint8Array, lease: bigint | undefined): boolean {
    const hash = hashOf(key, 0, key.length);
    const known = this.#table.find(hash, key, 0, key.length);
    const row = known === NO_ROW ? this.#add(key, hash) : known;
    if (row !== NO_ROW && lease !== undefined) this.#attach(row, lease);
    return known !== NO_ROW;
  }

  /** Returns whether the key was here. */
  delete(key: Uint8Array): boolean {
    const row = this.#find(key);
    if (row !== NO_ROW) this.#remove(row, key);
    return row !== NO_ROW;
  }

  deleteSpan({ low, high }: KeyInterval, onKey: OnKey): void {
    const rows: number[] = [];
    if (++this.#scans > SCANS_MAX) this.#ordered().visit(low, high, (row) => rows.push(row) > 0);
    else {
      const isBelow = (row: number, key: Uint8Array): boolean =>
        this.#rows.compare(row, key, 0, key.length) < 0;
      for (const row of this.#rows.all()) {
        if (!isBelow(row, low) && (high === undefined || isBelow(row, high))) rows.push(row);
      }
    }
    this.#removeAll(rows, onKey);
  }

  revoke(lease: bigint, onKey: OnKey): void {
    this.#removeAll([...(this.#rowsOf.get(lease) ?? [])], onKey);
  }

  #find(key: Uint8Array): number {
    return this.#table.find(hashOf(key, 0, key.length), key, 0, key.length);
  }

  /** Returns false if the memory is used up; something is then forgotten. */
  #hasRoom(): boolean {
    const leases = this.#leaseOf.size * ATTACHMENT_BYTES + this.#rowsOf.size * LEASE_BYTES;
    const hasRoom = this.#keyBytes + leases < this.#memoryMax;
    this.isComplete &&= hasRoom;
    return hasRoom;
  }

  #add(key: Uint8Array, hash: number): number {
    if (!this.#hasRoom()) return NO_ROW;
    const row = this.#rows.add(key, 0, key.length, 0, 0, 0, 0);
    this.#keyBytes += KEY_BYTES + key.length;
    this.#table.add(hash, row);
    this.#order?.add(row, key, 0, key.length);
    return row;
  }

  #attach(row: number, lease: bigint): void {
    const old = this.#leaseOf.size === 0 ? undefined : this.#leaseOf.get(row);
    if (old !== undefined) {
      const rows = this.#rowsOf.get(old)!;
      rows.delete(row);
      if (rows.size === 0) this.#rowsOf.delete(old);
      this.#leaseOf.delete(row);
    }
    if (lease === 0n || !this.#hasRoom()) return;
    this.#leaseOf.set(row, lease);
    this.#rowsOf.set(lease, (this.#rowsOf.get(lease) ?? new Set<number>()).add(row));
  }

  #removeAll(rows: readonly number[], onKey: OnKey): void {
    for (const row of rows) {
      const key = this.#rows.keyOf(row);
      this.#remove(row, key);
      onKey(key);
    }
  }

  #remove(row: number, key: Uint8Array): void {
    this.#attach(row, 0n);
    this.#table.delete(hashOf(key, 0, key.length), row);
    this.#order?.delete(row, key, 0, key.length);
    this.#rows.remove(row);
    this.#keyBytes -= KEY_BYTES + key.length;
  }

  #ordered(): RowOrder {
    if (this.#order !== undefined) return this.#order;
    const rows = Int32Array.from(this.#rows.all());
    runToCompletion(sortRows(rows, (row, at) => this.#rows.wordOf(row, at)));
    this.#order = new RowOrder(this.#rows);
    for (const row of rows) this.#order.append(row);
    return this.#order;
  }
}

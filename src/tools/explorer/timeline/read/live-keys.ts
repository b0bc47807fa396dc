/**
 * Tracks which keys exist while `walnut open` reads a log for its Timeline, and to which leases
 * they are attached. From this, `estimate.ts` tells a creation from an update, and counts the keys
 * that a deletion finds.
 *
 * `LiveKeys` stores no values. Its memory is limited: beyond the limit, new keys are not
 * remembered.
 */
import { RowOrder } from "../../../../base/collections/row-order.ts";
import { hashOf, NO_ROW, RowTable } from "../../../../base/collections/row-table.ts";
import { sortRows } from "../../../../base/collections/sort-rows.ts";
import { runToCompletion } from "../../../../base/cooperative-task.ts";
import type { KeyInterval } from "../../../../base/key-ranges.ts";
import { mebibytes } from "../../../../base/units.ts";
import { KeyRows } from "../../../../storage/mvcc/key-index/key-rows.ts";

const MEMORY_BYTES_MAX = mebibytes(100);

/** Estimates of the memory for a key besides its bytes, for its attachment, and for a lease. */
const KEY_OVERHEAD_BYTES = 72;
const ATTACHMENT_BYTES = 100;
const LEASE_BYTES = 250;

/**
 * The first deletions of ranges scan all keys. This many scans cost about as much as sorting the
 * keys once, so later deletions use the sorted `#order` instead.
 */
const FULL_SCANS_MAX = 10;

const NO_LEASE = 0n;

/** Is called with each key that is deleted. */
type OnDeletedKey = (key: Uint8Array) => void;

export class LiveKeys {
  /**
   * Whether every existing key is here. It becomes false if the log begins with a snapshot, if
   * entries are missing, or if the memory limit is reached.
   */
  isComplete = true;
  /** Whether the set depends on a guess, because the effect of some request is not known. */
  isGuessed = false;

  readonly #memoryBytesMax: number;

  /** Stores the keys outside the garbage-collected heap. The fields below name keys by their rows. */
  readonly #rows = new KeyRows();
  readonly #rowsByHash = new RowTable((row, bytes, start, end) =>
    this.#rows.hasKey(row, bytes, start, end),
  );
  /** The memory that the keys take, including their overhead. */
  #keyBytes = 0;

  #rangeDeletionCount = 0;
  /**
   * The rows in the order of their keys. It is built only if ranges are deleted often, because
   * maintaining it doubles the cost of a new key.
   */
  #order: RowOrder | undefined;

  readonly #leaseByRow = new Map<number, bigint>();
  readonly #rowsByLease = new Map<bigint, Set<number>>();

  constructor(memoryBytesMax: number = MEMORY_BYTES_MAX) {
    this.#memoryBytesMax = memoryBytesMax;
  }

  has(key: Uint8Array): boolean {
    return this.#findRow(key) !== NO_ROW;
  }

  /**
   * Adds a key, and returns whether it was here before.
   *
   * @param lease 0 detaches the key from its lease, and undefined keeps its lease
   */
  put(key: Uint8Array, lease: bigint | undefined): boolean {
    const hash = hashOf(key, 0, key.length);
    const existingRow = this.#rowsByHash.find(hash, key, 0, key.length);
    const row = existingRow === NO_ROW ? this.#addRow(key, hash) : existingRow;
    if (row !== NO_ROW && lease !== undefined) this.#setLease(row, lease);
    return existingRow !== NO_ROW;
  }

  /** Deletes a key, and returns whether it was here. */
  delete(key: Uint8Array): boolean {
    const row = this.#findRow(key);
    if (row === NO_ROW) return false;
    this.#removeRow(row, key);
    return true;
  }

  /** Deletes the keys in `[low, high)`. */
  deleteRange(range: KeyInterval, onDeleted: OnDeletedKey): void {
    this.#rangeDeletionCount++;
    const rows =
      this.#rangeDeletionCount > FULL_SCANS_MAX ? this.#lookUpRows(range) : this.#scanRows(range);
    this.#removeRows(rows, onDeleted);
  }

  /** Deletes the keys that are attached to a lease. */
  revoke(lease: bigint, onDeleted: OnDeletedKey): void {
    // The set is copied, because each removal changes it.
    const rows = [...(this.#rowsByLease.get(lease) ?? [])];
    this.#removeRows(rows, onDeleted);
  }

  #findRow(key: Uint8Array): number {
    return this.#rowsByHash.find(hashOf(key, 0, key.length), key, 0, key.length);
  }

  /** Finds the rows in a range by testing every key. */
  #scanRows({ low, high }: KeyInterval): number[] {
    const rows: number[] = [];
    for (const row of this.#rows.all()) {
      if (this.#isBelow(row, low)) continue;
      if (high === undefined || this.#isBelow(row, high)) rows.push(row);
    }
    return rows;
  }

  #isBelow(row: number, key: Uint8Array): boolean {
    return this.#rows.compare(row, key, 0, key.length) < 0;
  }

  /** Finds the rows in a range through `#order`. */
  #lookUpRows({ low, high }: KeyInterval): number[] {
    this.#order ??= this.#buildOrder();
    const rows: number[] = [];
    this.#order.visit(low, high, (row) => {
      rows.push(row);
      return true;
    });
    return rows;
  }

  #buildOrder(): RowOrder {
    const rows = Int32Array.from(this.#rows.all());
    runToCompletion(sortRows(rows, (row, offset) => this.#rows.wordOf(row, offset)));

    const order = new RowOrder(this.#rows);
    for (const row of rows) order.append(row);
    return order;
  }

  #isMemoryFull(): boolean {
    const leaseBytes =
      this.#leaseByRow.size * ATTACHMENT_BYTES + this.#rowsByLease.size * LEASE_BYTES;
    return this.#keyBytes + leaseBytes >= this.#memoryBytesMax;
  }

  /** Returns the new row, or `NO_ROW` if the memory is full. */
  #addRow(key: Uint8Array, hash: number): number {
    if (this.#isMemoryFull()) {
      this.isComplete = false;
      return NO_ROW;
    }

    // The zeros fill the numbers that the server's key index stores with a key. They are unused
    // here.
    const row = this.#rows.add(key, 0, key.length, 0, 0, 0, 0);
    this.#keyBytes += KEY_OVERHEAD_BYTES + key.length;
    this.#rowsByHash.add(hash, row);
    this.#order?.add(row, key, 0, key.length);
    return row;
  }

  #setLease(row: number, lease: bigint): void {
    this.#detachLease(row);
    if (lease === NO_LEASE) return;
    if (this.#isMemoryFull()) {
      this.isComplete = false;
      return;
    }

    this.#leaseByRow.set(row, lease);
    const rows = this.#rowsByLease.get(lease);
    if (rows === undefined) {
      this.#rowsByLease.set(lease, new Set<number>().add(row));
    } else {
      rows.add(row);
    }
  }

  #detachLease(row: number): void {
    // This check saves a lookup for each put of a log without leases.
    if (this.#leaseByRow.size === 0) return;
    const lease = this.#leaseByRow.get(row);
    if (lease === undefined) return;

    const rows = this.#rowsByLease.get(lease)!;
    rows.delete(row);
    if (rows.size === 0) this.#rowsByLease.delete(lease);
    this.#leaseByRow.delete(row);
  }

  #removeRows(rows: readonly number[], onDeleted: OnDeletedKey): void {
    for (const row of rows) {
      const key = this.#rows.keyOf(row);
      this.#removeRow(row, key);
      onDeleted(key);
    }
  }

  #removeRow(row: number, key: Uint8Array): void {
    this.#detachLease(row);
    this.#rowsByHash.delete(hashOf(key, 0, key.length), row);
    this.#order?.delete(row, key, 0, key.length);
    this.#rows.remove(row);
    this.#keyBytes -= KEY_OVERHEAD_BYTES + key.length;
  }
}

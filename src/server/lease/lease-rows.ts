/**
 * Holds the fields of each lease, as one row of a `NumberRows` table. A cluster may have a million
 * leases. As objects in a `Map`, they would block the event loop whenever the map grows or the
 * garbage collector runs.
 *
 * The other files of this directory refer to a lease by its row number. A hash table finds the row
 * of an ID. It hashes the ID in the form that it has in `db`: 8 bytes, big-endian.
 */
import { invariant } from "../../base/errors.ts";
import { NONE, NumberRows } from "./number-rows.ts";
import { hashOf, NO_ROW, RowTable } from "../../base/collections/row-table.ts";
import { bigintOf, requestIdOf } from "../../base/proto/request-id.ts";
import type { AttachmentLists } from "./attachments.ts";

// The 64-bit fields of a row.
const TTL = 0;
const REMAINING_TTL = 1;
const EXPIRY = 2;
const NUMBER_COUNT = 3;

// The 32-bit fields of a row.
const ID_HIGH = 0;
const ID_LOW = 1;
const FIRST_ATTACHMENT = 2;
const EPOCH = 3;
const PREVIOUS = 4;
const NEXT = 5;
const WORD_COUNT = 6;

/** The epoch of a lease that has never had an expiry on this member. */
export const NO_EPOCH = 0;

export class LeaseRows implements AttachmentLists {
  readonly #rows = new NumberRows(NUMBER_COUNT, WORD_COUNT);
  readonly #rowsById = new RowTable((row, bytes, start) => this.#hasKey(row, bytes, start));
  /** A reused buffer for the ID that is being hashed. */
  readonly #scratchKey = new Uint8Array(8);

  /** The number of leases. */
  get size(): number {
    return this.#rows.size;
  }

  /** All rows that were ever in use are below this number. */
  get end(): number {
    return this.#rows.end;
  }

  /** Whether a row below `end` holds a lease. */
  isUsed(row: number): boolean {
    return this.#rows.isUsed(row);
  }

  /** Returns the row of a lease, or `NONE`. */
  find(id: bigint): number {
    writeLeaseKey(this.#scratchKey, id);
    const row = this.#rowsById.find(hashOf(this.#scratchKey, 0, 8), this.#scratchKey, 0, 8);
    return row === NO_ROW ? NONE : row;
  }

  /** Adds a lease whose ID is not in use, without keys and without an expiry. Returns its row. */
  add(id: bigint, ttlSeconds: number, remainingSeconds: number): number {
    const rows = this.#rows;
    const row = rows.allocate();
    const { high, low } = requestIdOf(id);
    rows.setNumber(row, TTL, ttlSeconds);
    rows.setNumber(row, REMAINING_TTL, remainingSeconds);
    rows.setNumber(row, EXPIRY, Infinity);
    rows.setWord(row, ID_HIGH, high);
    rows.setWord(row, ID_LOW, low);
    rows.setWord(row, FIRST_ATTACHMENT, NONE);
    rows.setWord(row, EPOCH, NO_EPOCH);
    writeLeaseKey(this.#scratchKey, id);
    this.#rowsById.add(hashOf(this.#scratchKey, 0, 8), row);
    return row;
  }

  /** Removes a lease, which must have no keys. */
  remove(row: number): void {
    invariant(this.firstAttachmentOf(row) === NONE, "a lease that is removed has no keys");
    writeLeaseKey(this.#scratchKey, this.idOf(row));
    this.#rowsById.delete(hashOf(this.#scratchKey, 0, 8), row);
    this.#rows.release(row);
  }

  /** Returns the ID of a lease as a signed number, as clients see it. */
  idOf(row: number): bigint {
    const id = { high: this.#rows.word(row, ID_HIGH), low: this.#rows.word(row, ID_LOW) };
    return BigInt.asIntN(64, bigintOf(id));
  }

  /** Returns the granted TTL, in seconds. */
  ttlOf(row: number): number {
    return this.#rows.number(row, TTL);
  }

  /**
   * Returns the seconds that were left at the last checkpoint, or 0 if there was no checkpoint
   * since the last renewal.
   */
  remainingTtlOf(row: number): number {
    return this.#rows.number(row, REMAINING_TTL);
  }

  setRemainingTtl(row: number, seconds: number): void {
    this.#rows.setNumber(row, REMAINING_TTL, seconds);
  }

  /** Returns the row in `Attachments` with which the list of the lease's keys begins, or `NONE`. */
  firstAttachmentOf(row: number): number {
    return this.#rows.word(row, FIRST_ATTACHMENT);
  }

  setFirstAttachment(row: number, attachment: number): void {
    this.#rows.setWord(row, FIRST_ATTACHMENT, attachment);
  }

  // ---- the fields that `LeaseExpiry` owns ----

  /** Returns the time at which the lease expires, in milliseconds of the `LeaseClock`. */
  expiryOf(row: number): number {
    return this.#rows.number(row, EXPIRY);
  }

  setExpiry(row: number, ms: number): void {
    this.#rows.setNumber(row, EXPIRY, ms);
  }

  /** Returns the epoch in which the expiry was set. The expiry is valid only in that epoch. */
  epochOf(row: number): number {
    return this.#rows.word(row, EPOCH);
  }

  setEpoch(row: number, epoch: number): void {
    this.#rows.setWord(row, EPOCH, epoch);
  }

  /** Returns the previous row in the same slot of the timer wheel. A negative value names the slot. */
  previousOf(row: number): number {
    return this.#rows.word(row, PREVIOUS);
  }

  setPrevious(row: number, previous: number): void {
    this.#rows.setWord(row, PREVIOUS, previous);
  }

  /** Returns the next row in the same slot of the timer wheel, or `NONE`. */
  nextOf(row: number): number {
    return this.#rows.word(row, NEXT);
  }

  setNext(row: number, next: number): void {
    this.#rows.setWord(row, NEXT, next);
  }

  /** Checks the invariants of this module; for tests. */
  check(): void {
    this.#rows.check();
    this.#rowsById.check((row) => leaseKey(this.idOf(row)));
    invariant(this.#rowsById.size === this.#rows.size, "each lease is found by its ID");
  }

  /** Whether the ID of a row is the 8 bytes at `start`. */
  #hasKey(row: number, bytes: Uint8Array, start: number): boolean {
    return (
      readWord(bytes, start) === this.#rows.word(row, ID_HIGH) &&
      readWord(bytes, start + 4) === this.#rows.word(row, ID_LOW)
    );
  }
}

/** Returns the key of a lease in `db`. IDs are signed, so negative IDs sort after all others. */
export function leaseKey(id: bigint): Uint8Array {
  const bytes = new Uint8Array(8);
  writeLeaseKey(bytes, id);
  return bytes;
}

function writeLeaseKey(bytes: Uint8Array, id: bigint): void {
  const { high, low } = requestIdOf(id);
  writeWord(bytes, 0, high);
  writeWord(bytes, 4, low);
}

function writeWord(bytes: Uint8Array, offset: number, word: number): void {
  bytes[offset] = word >>> 24;
  bytes[offset + 1] = word >>> 16;
  bytes[offset + 2] = word >>> 8;
  bytes[offset + 3] = word;
}

function readWord(bytes: Uint8Array, offset: number): number {
  return (
    (bytes[offset]! << 24) |
    (bytes[offset + 1]! << 16) |
    (bytes[offset + 2]! << 8) |
    bytes[offset + 3]!
  );
}

/**
 * Measures when leases expire. This is the part of a lease that is not in the log.
 *
 * As in etcd's lessor, only the leader measures time, and is called the primary in that role. On
 * other members, leases never expire. A member becomes the primary through `promote`, and stops
 * being it through `demote`. The primary does not remove an expired lease itself: it must revoke
 * the lease through the log.
 *
 * etcd keeps the expiries in a heap. Here they are in a timer wheel, whose slots each stand for 100
 * ms, and hold a linked list of leases. A renewal does not move its lease, but only sets the new
 * expiry. When the old slot is processed, the lease moves on to a later slot. So a renewal costs a
 * few writes, and a check for expired leases visits only the leases in the slots that have passed.
 * A lease that expires beyond the end of the wheel waits in a slot that is between half a
 * revolution and a whole revolution ahead, and moves on from there.
 *
 * Each promotion begins a new epoch, and a lease's expiry is valid only in the epoch in which it
 * was set. So a demotion need not visit any lease. A promotion must visit all of them, which for a
 * million leases takes longer than one event loop iteration may. It works in slices, and a lease
 * that it has not reached yet does not expire.
 *
 * All times are arguments, in milliseconds of a monotonic clock. A lease is given as its row.
 *
 * Invariants, on the primary:
 *
 * - A lease of the current epoch is in exactly one slot, and any other lease is in none.
 * - A lease's slot is normally not later than its expiry. It can be later if `#link` has skipped
 *   the next slot, if the lease waits for the retry of its revocation, or if a renewal has taken
 *   away the extra time of a promotion.
 * - No lease is returned before it has expired.
 */
import { NONE } from "./number-rows.ts";
import { NO_EPOCH, type LeaseRows } from "./lease-rows.ts";

/** The time for which one slot of the wheel stands. */
const SLOT_MS = 100;
/** The wheel covers 819 s, which few leases exceed. */
const SLOT_COUNT = 8192;
/** The number of rows that one call of `promoteSlice` visits. That takes about 2 ms. */
const PROMOTION_SLICE_ROWS = 16_384;
/**
 * The interval after which an expired lease is returned again if it still exists, because its
 * revocation may have failed. It is the same as in etcd.
 */
export const REVOCATION_RETRY_MS = 3_000;

export class LeaseExpiry {
  readonly #rows: LeaseRows;
  /** The first row in the list of each slot, or `NONE`. */
  readonly #slotHeads = new Int32Array(SLOT_COUNT).fill(NONE);
  /** The current epoch. Each promotion increments it. */
  #epoch = NO_EPOCH;
  #isPrimary = false;
  /**
   * The last slot that has been processed, as an absolute slot: counted from the clock's time 0,
   * without wrapping around. Its position in the wheel is that number modulo `SLOT_COUNT`.
   */
  #lastProcessedSlot = 0;
  /** The extra time that the current promotion gives to each lease. */
  #extendMs = 0;
  /** The row at which the next `promoteSlice` continues. */
  #nextRowToPromote = 0;

  constructor(rows: LeaseRows) {
    this.#rows = rows;
  }

  /** Whether leases expire on this member. */
  get isPrimary(): boolean {
    return this.#isPrimary;
  }

  /**
   * Makes this member the primary. `promoteSlice` then gives each lease its full TTL, or what the
   * last checkpoint has left of it.
   *
   * @param extendMs extra time for each lease, because clients could not renew while there was no
   *   leader
   */
  promote(now: number, extendMs: number): void {
    this.demote();
    this.#isPrimary = true;
    this.#epoch++;
    this.#lastProcessedSlot = Math.floor(now / SLOT_MS);
    this.#extendMs = extendMs;
    this.#nextRowToPromote = 0;
  }

  /** Gives the next slice of the leases their expiry. Returns whether any leases are left. */
  promoteSlice(now: number): boolean {
    const end = Math.min(this.#rows.end, this.#nextRowToPromote + PROMOTION_SLICE_ROWS);
    for (; this.#nextRowToPromote < end; this.#nextRowToPromote++) {
      const row = this.#nextRowToPromote;
      // A lease that was granted or renewed since the promotion already has its expiry.
      if (!this.#rows.isUsed(row) || this.#rows.epochOf(row) === this.#epoch) continue;
      this.#startTimer(row, now + startingSecondsOf(this.#rows, row) * 1000 + this.#extendMs);
    }
    return this.#nextRowToPromote < this.#rows.end;
  }

  /** Stops all leases from expiring on this member. */
  demote(): void {
    if (!this.#isPrimary) return;
    this.#isPrimary = false;
    this.#slotHeads.fill(NONE);
  }

  /** Call this after a lease has been added. */
  onGranted(row: number, now: number): void {
    if (this.#isPrimary) this.#startTimer(row, now + this.#rows.ttlOf(row) * 1000);
  }

  /** Call this before a lease is removed. */
  onRevoked(row: number): void {
    if (this.#isPrimary && this.#rows.epochOf(row) === this.#epoch) this.#unlink(row);
  }

  /**
   * Restarts the time of a lease with `startingSecondsOf`. Call it only on the primary, and only
   * for a lease that has not expired.
   */
  renew(row: number, now: number): void {
    const expiry = now + startingSecondsOf(this.#rows, row) * 1000;
    const isInWheel = this.#rows.epochOf(row) === this.#epoch;
    if (isInWheel) this.#rows.setExpiry(row, expiry);
    else this.#startTimer(row, expiry);
  }

  /**
   * Returns the time until a lease expires. It is negative after the expiry, and `Infinity` for a
   * lease that has no expiry on this member.
   */
  leftMs(row: number, now: number): number {
    if (!this.#isPrimary || this.#rows.epochOf(row) !== this.#epoch) return Infinity;
    return this.#rows.expiryOf(row) - now;
  }

  /**
   * Returns at most `rowsMax` expired leases. The next call returns further ones.
   *
   * A lease is returned again every `REVOCATION_RETRY_MS` for as long as it exists. It may be
   * returned sooner if many leases have expired during a pause that was longer than the wheel.
   */
  expired(now: number, rowsMax: number): number[] {
    const expiredRows: number[] = [];
    if (!this.#isPrimary) return expiredRows;
    this.#processSlots(now, expiredRows, rowsMax);
    // Schedule the retries only now. If the wheel has gone all the way round, `#processSlots` would
    // otherwise have reached these leases a second time.
    for (const row of expiredRows) this.#link(row, now + REVOCATION_RETRY_MS);
    return expiredRows;
  }

  /**
   * Empties the slots whose time has passed, until `expiredRows` has `rowsMax` leases. A lease that
   * has not expired is moved to a later slot.
   */
  #processSlots(now: number, expiredRows: number[], rowsMax: number): void {
    const lastPassedSlot = Math.floor(now / SLOT_MS) - 1;
    // After a pause that was longer than the wheel, process each slot only once.
    if (lastPassedSlot - this.#lastProcessedSlot > SLOT_COUNT) {
      this.#lastProcessedSlot = lastPassedSlot - SLOT_COUNT;
    }

    while (this.#lastProcessedSlot < lastPassedSlot) {
      const slot = (this.#lastProcessedSlot + 1) % SLOT_COUNT;
      while (this.#slotHeads[slot] !== NONE) {
        if (expiredRows.length === rowsMax) return;
        const row = this.#slotHeads[slot]!;
        this.#unlink(row);
        const expiry = this.#rows.expiryOf(row);
        if (expiry <= now) expiredRows.push(row);
        else this.#link(row, expiry);
      }
      this.#lastProcessedSlot++;
    }
  }

  /** Gives a lease its first expiry in this epoch, and puts it into the wheel. */
  #startTimer(row: number, expiry: number): void {
    this.#rows.setEpoch(row, this.#epoch);
    this.#rows.setExpiry(row, expiry);
    this.#link(row, expiry);
  }

  /**
   * Puts a lease at the front of the slot that contains `time`. A slot is processed when its time
   * has passed, so a lease is returned up to one slot late, and never early.
   */
  #link(row: number, time: number): void {
    // The slot after the last processed one may be in the middle of being emptied, so skip it.
    let absoluteSlot = Math.max(Math.floor(time / SLOT_MS), this.#lastProcessedSlot + 2);

    // Leases beyond the end of the wheel are spread over its second half. In a single slot, they
    // would all be processed in one event loop iteration.
    if (absoluteSlot > this.#lastProcessedSlot + SLOT_COUNT) {
      absoluteSlot = this.#lastProcessedSlot + SLOT_COUNT / 2 + (row % (SLOT_COUNT / 2));
    }

    const slot = absoluteSlot % SLOT_COUNT;
    const next = this.#slotHeads[slot]!;
    this.#rows.setPrevious(row, encodeSlot(slot));
    this.#rows.setNext(row, next);
    if (next !== NONE) this.#rows.setPrevious(next, row);
    this.#slotHeads[slot] = row;
  }

  /** Takes a lease out of its slot. */
  #unlink(row: number): void {
    const previous = this.#rows.previousOf(row);
    const next = this.#rows.nextOf(row);
    if (previous < 0) this.#slotHeads[decodeSlot(previous)] = next;
    else this.#rows.setNext(previous, next);
    if (next !== NONE) this.#rows.setPrevious(next, previous);
  }
}

/**
 * Returns the negative value that the first row of a slot has as its previous row. With it,
 * `#unlink` can find the slot.
 */
function encodeSlot(slot: number): number {
  return -1 - slot;
}

function decodeSlot(previous: number): number {
  return -1 - previous;
}

/**
 * Returns the time that a promotion or a renewal gives a lease: what its last checkpoint has left,
 * or else its TTL.
 */
export function startingSecondsOf(rows: LeaseRows, row: number): number {
  const remaining = rows.remainingTtlOf(row);
  return remaining > 0 ? remaining : rows.ttlOf(row);
}

/**
 * A fixed budget of memory for the key-values of one response. A range that exceeds the budget
 * keeps only the sizes of its key-values, and reads them from `db` again while they are sent. So a
 * response that is too large to be sent is never built.
 */
import type { KeyValueReservation } from "./range-query.ts";

export class FixedReservation implements KeyValueReservation {
  #freeBytes: number;

  constructor(bytes: number) {
    this.#freeBytes = bytes;
  }

  /** Takes `bytes` from the reservation. Returns false, and takes nothing, if too few are free. */
  tryKeep(bytes: number): boolean {
    if (bytes > this.#freeBytes) return false;
    this.#freeBytes -= bytes;
    return true;
  }

  /** Returns bytes that `tryKeep` has taken. */
  giveBack(bytes: number): void {
    this.#freeBytes += bytes;
  }
}

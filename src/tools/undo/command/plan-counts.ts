/**
 * Counts the keys in the plan of `walnut undo`. The plan has each key that the requests to undo
 * have changed, with its old value. It may not fit into memory, so its keys are counted one at a
 * time.
 */
import type { ChangeOutline, Doubt } from "../key-history.ts";
import { TransactionSizes } from "../transaction-sizes.ts";
import { type ChangeKind, kindOf } from "./key-lines.ts";

export class PlanCounts {
  readonly byKind: Record<ChangeKind, number> = { deleted: 0, overwritten: 0, created: 0 };
  /** The numbers of uncertain old values, by the reason for the doubt. */
  readonly byDoubt: Record<Doubt, number> = { backup: 0, request: 0 };
  /** The number of keys that were changed again after the requests to undo. */
  changedLater = 0;
  /** The number of keys whose old value is unknown. */
  unknown = 0;
  /** The number of keys whose old value has a lease. */
  leased = 0;
  /** The number of keys that the plan would write or delete. */
  writes = 0;
  /** An estimate of the number of transactions that those writes take. */
  transactions = 0;

  readonly #deletesCreated: boolean;
  readonly #sizes = new TransactionSizes();

  /** @param deletesCreated whether the undo deletes the keys that the requests have created */
  constructor(deletesCreated: boolean) {
    this.#deletesCreated = deletesCreated;
  }

  get total(): number {
    return this.byKind.deleted + this.byKind.overwritten + this.byKind.created;
  }

  add(change: ChangeOutline): void {
    const { key, before, isChangedLater } = change;
    this.byKind[kindOf(change)]++;
    if (isChangedLater) this.changedLater++;

    if (before === "unknown") {
      this.unknown++;
    } else if (before === "missing") {
      if (this.#deletesCreated) this.#addWrite(key.length, 0);
    } else {
      this.#addWrite(key.length, before.valueBytes);
      if (before.lease !== 0n) this.leased++;
      if (before.doubt !== undefined) this.byDoubt[before.doubt]++;
    }
  }

  #addWrite(keyBytes: number, valueBytes: number): void {
    this.writes++;
    const beginsTransaction = this.#sizes.addWrite(keyBytes, valueBytes);
    if (beginsTransaction) this.transactions++;
  }
}

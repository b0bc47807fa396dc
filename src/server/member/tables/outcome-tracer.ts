/**
 * Collects what the entry that is being applied does, for the record of outcomes
 * (`storage/outcomes/`). A member and a replay use the same tracer, so they cannot disagree.
 *
 * The tracer is itself the outcome of the last entry, which is valid until the next entry begins.
 */
import type { Store } from "../../../storage/mvcc/store.ts";
import { WriteTrace } from "../../../storage/mvcc/write-trace.ts";
import type { Outcome as RecordedOutcome } from "../../../storage/outcomes/outcome.ts";
import type { Outcome } from "./outcome.ts";

export class OutcomeTracer implements RecordedOutcome {
  rejection: string | undefined;
  readonly #store: Store;
  readonly #trace = new WriteTrace();
  #revisionBefore: number;

  constructor(store: Store) {
    this.#store = store;
    this.#revisionBefore = store.revision;
    store.setTrace(this.#trace);
  }

  get branches(): readonly boolean[] {
    return this.#trace.branches;
  }

  get foundCounts(): readonly number[] {
    return this.#trace.foundCounts;
  }

  get deletedKeys(): readonly Uint8Array[] | undefined {
    return this.#trace.deletedKeys;
  }

  get hasChanges(): boolean {
    return this.#store.revision > this.#revisionBefore;
  }

  get revision(): number {
    return this.#store.revision;
  }

  beginEntry(): void {
    this.rejection = undefined;
    this.#revisionBefore = this.#store.revision;
    this.#trace.reset();
  }

  /** Notes what the entry's caller is told. */
  onOutcome(outcome: Outcome): void {
    const isRejected = outcome.kind === "rejected" && outcome.wasApplied !== true;
    if (isRejected) this.rejection = outcome.error.code;
  }

  /** Returns the outcome of the last entry in a form that stays valid. */
  copy(): RecordedOutcome {
    return {
      rejection: this.rejection,
      branches: [...this.branches],
      foundCounts: [...this.foundCounts],
      deletedKeys: this.deletedKeys?.slice(),
      hasChanges: this.hasChanges,
      revision: this.revision,
    };
  }
}

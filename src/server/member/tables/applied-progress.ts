/**
 * How far the applier has got in the log, and how much of that `db` has stored.
 *
 * There are two positions. A restart applies the log again from the last raft snapshot, but `db` is
 * usually further ahead. The applied index follows the log. The consistent index, as etcd calls it,
 * is the last entry whose effects are in `db`. It stands still until the applied index has caught
 * up, and from then on the two are equal.
 */
import { uint64Bytes } from "../../../base/binary/bytes.ts";
import type { BucketTable } from "../../../base/collections/bucket-table.ts";
import type { ConfState, Entry } from "../../../base/proto/raft.ts";
import { encodeConfStateJson } from "../../../storage/membership/conf-state-json.ts";
import { META_BUCKET, META_KEYS } from "../../../storage/mvcc/backend/meta-keys.ts";
import type { ApplierStart } from "./applier-contract.ts";

export class AppliedProgress {
  #appliedIndex: number;
  #appliedTerm: number;

  #consistentIndex: number;
  #consistentTerm: number;
  /** The consistent index that the bucket `meta` has. `savedIndex <= consistentIndex`. */
  #savedIndex: number;

  #confState: ConfState;
  #isConfStateUnsaved = false;

  constructor(start: ApplierStart) {
    this.#appliedIndex = start.index;
    this.#appliedTerm = start.term;
    this.#consistentIndex = start.progress.consistentIndex;
    this.#consistentTerm = start.progress.term;
    this.#savedIndex = start.progress.consistentIndex;
    this.#confState = start.confState;
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get appliedTerm(): number {
    return this.#appliedTerm;
  }

  get consistentIndex(): number {
    return this.#consistentIndex;
  }

  /** Raft's configuration after the last applied entry. */
  get confState(): ConfState {
    return this.#confState;
  }

  setConfState(confState: ConfState): void {
    this.#confState = confState;
    this.#isConfStateUnsaved = true;
  }

  /**
   * Records that an entry is applied completely.
   *
   * @param isFresh false if `db` already had the effects of the entry
   */
  advance(entry: Entry, isFresh: boolean): void {
    this.#appliedIndex = entry.index;
    this.#appliedTerm = entry.term;
    if (isFresh) {
      this.#consistentIndex = entry.index;
      this.#consistentTerm = entry.term;
    }
  }

  /** Writes the consistent index, its term and the configuration to `meta`, if they have changed. */
  save(table: Pick<BucketTable, "put">): void {
    if (this.#consistentIndex > this.#savedIndex) {
      table.put(META_BUCKET, META_KEYS.consistentIndex, uint64Bytes(this.#consistentIndex));
      if (this.#consistentTerm > 0) {
        table.put(META_BUCKET, META_KEYS.term, uint64Bytes(this.#consistentTerm));
      }
      this.#savedIndex = this.#consistentIndex;
    }
    if (this.#isConfStateUnsaved) {
      table.put(META_BUCKET, META_KEYS.confState, encodeConfStateJson(this.#confState));
      this.#isConfStateUnsaved = false;
    }
  }
}

/** The log of a member, for autopilot to compare it with other copies of the cluster's history, and to complete it from the backup. */
import type { Entry } from "../../../base/proto/raft.js";
import type { Fork, LogPoint } from "../../../storage/membership/forks.js";
import type { Booted } from "../start/booted.js";

export class StoredLog {
  readonly #booted: Booted;

  constructor(booted: Booted) {
    this.#booted = booted;
  }

  /** The forced starts that the log showed at this start. */
  get forks(): readonly Fork[] {
    return this.#booted.forks;
  }

  get last(): LogPoint {
    return this.#pointAt(this.#booted.storage.lastIndex());
  }

  /** The last stored entry that is known to be committed. */
  get committed(): LogPoint {
    const { node, storage, progress } = this.#booted;
    const known = Math.max(node.basicStatus().commit, progress.consistentIndex, storage.firstIndex() - 1);
    return this.#pointAt(Math.min(known, storage.lastIndex()));
  }

  /** Of the last entry of the snapshot only the term is known, and of earlier ones nothing. */
  maybeEntry(index: number): (LogPoint & Partial<Entry>) | undefined {
    const { storage } = this.#booted;
    if (index < storage.firstIndex() - 1 || index > storage.lastIndex()) return undefined;
    return index < storage.firstIndex() ? this.#pointAt(index) : storage.entries(index, index + 1, Infinity)[0];
  }

  /**
   * Stores entries that the cluster has committed, as if a leader had sent them. Call it only in `onBooted`, and end that start afterwards: only
   * the next one reads them.
   *
   * @param entries at least one; they may replace entries that are not committed
   * @throws WalError, DiskError
   */
  async appendCommitted(entries: readonly Entry[]): Promise<void> {
    const { node, wal } = this.#booted;
    const { term, vote } = node.basicStatus();
    const last = entries.at(-1)!;
    const state = last.term > term ? { term: last.term, vote: 0n } : { term, vote };
    await wal.save({ ...state, commit: last.index }, entries);
  }

  #pointAt(index: number): LogPoint {
    return { index, term: this.#booted.storage.term(index) };
  }
}

/**
 * Finds the entries that a leader's snapshot has replaced, for code that reads a log record by
 * record.
 *
 * A follower may have uncommitted entries that the cluster never commits. If it then receives a
 * snapshot, these entries stay in its file, and its commit index moves past them. They now look
 * committed, although the cluster may have committed other entries at their indexes.
 *
 * Of the entries before a snapshot, only two kinds are certain: the entries that were committed
 * before the snapshot arrived, and all entries up to a last entry that has the snapshot's term.
 */
import type { IndexRange } from "../index-ranges.ts";
import type { ScannedRecord } from "../scan.ts";
import { TermRuns } from "../format/term-runs.ts";

/**
 * Called when a snapshot has replaced or skipped entries.
 *
 * @param range the indexes for which the log has no entry, or no entry that can be trusted
 * @param lastIndex where the log now ends: at the snapshot, or at an entry that was saved with it
 */
type OnReplaced = (range: IndexRange, lastIndex: number) => void;

/** The value of `#lastIndex` and `#lastTerm` while they are unknown. */
const UNKNOWN = 0;

/** Pass each record to `add`, or to the `on…` method of its kind, before you use the record. */
export class ReplacedEntries {
  /**
   * The index up to which no later record can report an entry as replaced: the commit index at the
   * time of the last entry. A newer commit index may still cover replaced entries, because etcd can
   * save the entries and the hard state that arrive with a snapshot before the snapshot's record.
   */
  settledIndex = 0;

  readonly #onReplaced: OnReplaced;
  readonly #terms = new TermRuns();
  #lastIndex = UNKNOWN;
  #lastTerm = UNKNOWN;
  #commit = 0;
  /** The commit index before its last increase. */
  #previousCommit = 0;
  /** A snapshot from the leader that is recorded, but not committed yet. */
  #pendingSnapshot: { readonly index: number; readonly term: number } | undefined;

  constructor(onReplaced: OnReplaced) {
    this.#onReplaced = onReplaced;
  }

  /**
   * Whether a leader's snapshot is recorded, but not committed yet. If the member crashes at that
   * point, it continues without the snapshot.
   */
  get isPending(): boolean {
    return this.#pendingSnapshot !== undefined;
  }

  add(record: ScannedRecord): void {
    if (record.kind === "entry") {
      this.onEntry(record.entry.index, record.entry.term);
    } else if (record.kind === "state") {
      this.onCommit(record.hardState.commit);
    } else if (record.kind === "snapshot") {
      this.onSnapshot(record.snapshot.index, record.snapshot.term);
    } else if (record.kind === "damage") {
      this.onDamage();
    }
  }

  onEntry(index: number, term: number): void {
    // An entry after a pending snapshot continues it. Any other entry shows that it was abandoned.
    const pending = this.#pendingSnapshot;
    this.#pendingSnapshot = undefined;
    if (pending !== undefined && index > pending.index) {
      this.#installSnapshot(pending.index, pending.term);
    } else if (this.#lastIndex !== UNKNOWN && index > this.#lastIndex + 1) {
      // A gap shows a snapshot whose record has not come yet.
      this.#installSnapshot(index - 1, term);
    }

    if (term !== this.#lastTerm || index !== this.#lastIndex + 1) this.#terms.set(index, term);
    this.#lastIndex = index;
    this.#lastTerm = term;
    this.settledIndex = this.#commit;
  }

  /** Takes the commit index of a hard state. */
  onCommit(index: number): void {
    if (index > this.#commit) {
      this.#previousCommit = this.#commit;
      this.#commit = index;
    }
    const pending = this.#pendingSnapshot;
    if (pending !== undefined && index >= pending.index) {
      this.#installSnapshot(pending.index, pending.term);
    }
  }

  onSnapshot(index: number, term: number): void {
    // There is nothing to report if the end of the log is unknown, or if the snapshot covers only
    // entries that are certain to be committed.
    if (this.#lastIndex === UNKNOWN || index <= this.settledIndex) return;
    // A snapshot within the log agrees with it, unless the entry at its index is known to have
    // another term.
    const agreesWithLog = index <= this.#lastIndex && (this.#terms.at(index) ?? term) === term;
    if (agreesWithLog) return;

    this.#pendingSnapshot = { index, term };
    // The hard state that commits the snapshot may have come before its record.
    this.onCommit(this.#commit);
  }

  /** Forgets the end of the log, so that a gap after the damage is not taken for a snapshot. */
  onDamage(): void {
    this.#terms.clear();
    this.#lastIndex = UNKNOWN;
    this.#lastTerm = UNKNOWN;
  }

  /** Lets a leader's snapshot take effect, and reports the indexes that it has replaced. */
  #installSnapshot(index: number, term: number): void {
    const lastCertainIndex = this.#lastCertainIndex(index, term);

    // The log now ends at the snapshot, unless entries that continue the snapshot came before it.
    const hasLaterEntries = this.#lastIndex > index && this.#lastTerm >= term;
    if (!hasLaterEntries) {
      this.#terms.clear();
      this.#lastIndex = index;
      this.#lastTerm = UNKNOWN;
    }
    this.#pendingSnapshot = undefined;

    if (lastCertainIndex < index) {
      this.#onReplaced({ low: lastCertainIndex + 1, high: index }, this.#lastIndex);
    }
  }

  /** Returns the index up to which a snapshot cannot have replaced the entries of this log. */
  #lastCertainIndex(snapshotIndex: number, snapshotTerm: number): number {
    // An entry of the snapshot's term came from the leader that wrote the snapshot's last entry. So
    // that entry and all entries before it are the same as in the snapshot.
    const endsInSnapshotTerm = this.#lastIndex < snapshotIndex && this.#lastTerm === snapshotTerm;
    if (endsInSnapshotTerm) return this.#lastIndex;

    // A commit index that has reached the snapshot came with it, and says nothing of older entries.
    const commitBefore = this.#commit < snapshotIndex ? this.#commit : this.#previousCommit;
    return this.#lastIndex === UNKNOWN ? commitBefore : Math.min(commitBefore, this.#lastIndex);
  }
}

/**
 * Holds the entries of a log until it is known what became of them.
 *
 * A log has an entry before it is committed. Until then, a new leader may overwrite it, or replace
 * it with a snapshot. etcd also writes some entries twice. So each entry waits here, and only what
 * is left in the end is handed over (`final-entries.ts`).
 */
import { EntryType } from "../../../base/proto/raft.ts";
import { TermRuns } from "../../../storage/wal/format/term-runs.ts";
import { ReplacedEntries } from "../../../storage/wal/history/replaced-entries.ts";
import type { IndexRange } from "../../../storage/wal/index-ranges.ts";
import type { Gap, LogEntry } from "./log-entry.ts";

/** An entry whose remaining fields are filled in when it leaves the queue. */
export type QueuedEntry = { -readonly [Field in keyof LogEntry]: LogEntry[Field] };

export class EntryQueue {
  /** The first entry that was read, and the entry with which the log ends so far. */
  firstIndex = 0;
  lastIndex = 0;
  /** The highest commit index in the hard states so far. */
  commitIndex = 0;
  /** If a restore has made the log, this is the index of the restored snapshot. */
  restoredIndex: number | undefined;

  /** The waiting entries, by ascending index. There may be gaps between them. */
  #entries: QueuedEntry[] = [];
  /** The index of the last entry that has left the queue. */
  #takenIndex = 0;
  readonly #terms = new TermRuns();
  readonly #replacedEntries = new ReplacedEntries((range, last) => this.#onReplaced(range, last));
  readonly #onWithdrawn: (range: IndexRange) => void;

  /** Waiting entries that a leader's snapshot has replaced, unless the member had applied them. */
  readonly #replaced = new WeakSet<QueuedEntry>();
  /** Waiting entries that unreadable records may have replaced. No commit index counts for them. */
  readonly #doubtful = new WeakSet<QueuedEntry>();
  /** The damage or the purge since the last entry, and the commit index before it. */
  #interruption: { readonly cause: "damage" | "purge"; readonly commitIndex: number } | undefined;
  /** The causes of the interruptions so far, by the index of the next entry. */
  readonly #causesByNextIndex = new Map<number, Gap["cause"]>();
  #snapshotIndex = 0;
  /** Whether all entries so far add the initial members, as they do until the first election. */
  #isBootstrapping = true;

  /** @param onWithdrawn is called if entries are replaced after they have left the queue */
  constructor(onWithdrawn: (range: IndexRange) => void) {
    this.#onWithdrawn = onWithdrawn;
  }

  get entries(): readonly QueuedEntry[] {
    return this.#entries;
  }

  /** The index up to which no later record of the log can replace an entry. */
  get settledIndex(): number {
    return this.#replacedEntries.settledIndex;
  }

  /** Whether records that were not read, or a leader's snapshot, may replace the last entries. */
  get isEndInDoubt(): boolean {
    return this.#interruption !== undefined || this.#replacedEntries.isPending;
  }

  /**
   * Makes room for the next entry of the log. Returns false if that entry only repeats an earlier
   * one. Otherwise the caller must `push` it.
   */
  prepare(index: number, term: number): boolean {
    this.#replacedEntries.onEntry(index, term);
    if (index <= this.lastIndex) {
      if (index <= this.commitIndex) return false;
      if (index <= this.#takenIndex && this.#terms.at(index) === term) return false;
    }

    const interruption = this.#interruption;
    if (interruption !== undefined) {
      this.#causesByNextIndex.set(index, interruption.cause);
      // Two entries of one term are from one leader, whose log had both.
      if (term !== this.#terms.at(this.lastIndex)) this.#doubtAfter(interruption.commitIndex);
      this.#interruption = undefined;
    }
    if (index <= this.lastIndex) this.#truncate(index - 1);
    return true;
  }

  push(entry: QueuedEntry): void {
    const { index, term, type } = entry;
    if (type === EntryType.normal || term > 1) this.#isBootstrapping = false;
    if (this.firstIndex === 0 || index < this.firstIndex) this.firstIndex = index;
    this.lastIndex = index;
    this.#terms.set(index, term);
    this.#entries.push(entry);
  }

  onCommit(index: number): void {
    this.#replacedEntries.onCommit(index);
    if (index > this.commitIndex) this.commitIndex = index;
  }

  onSnapshot(index: number, term: number): void {
    this.#replacedEntries.onSnapshot(index, term);
    this.#snapshotIndex = Math.max(this.#snapshotIndex, index);
    // Only a restore writes a snapshot right after the entries that add the initial members.
    if (this.#isBootstrapping && index > 0 && index === this.lastIndex) this.restoredIndex = index;
  }

  /** Notes that some records of the log cannot be read. */
  onInterruption(cause: "damage" | "purge"): void {
    this.#replacedEntries.onDamage();
    this.#interruption ??= { cause, commitIndex: this.commitIndex };
  }

  /** Call it at the end of the log. */
  onEnd(): void {
    if (this.#interruption !== undefined) this.#doubtAfter(this.#interruption.commitIndex);
  }

  /** Returns why entries are missing before `nextIndex`. */
  causeOfGapBefore(nextIndex: number): Gap["cause"] {
    const cause = this.#causesByNextIndex.get(nextIndex);
    return cause ?? (this.#snapshotIndex >= nextIndex - 1 ? "snapshot" : "unknown");
  }

  /** Returns how many entries at the head are consecutive, and have an index up to `lastIndex`. */
  countUpTo(lastIndex: number): number {
    const entries = this.#entries;
    const headIndex = entries[0]?.index ?? 0;
    let count = Math.max(0, Math.min(entries.length, lastIndex - headIndex + 1));
    while (count > 0 && entries[count - 1]!.index !== headIndex + count - 1) count--;
    return count;
  }

  /** Removes entries from the head that the member is known to have applied. */
  takeApplied(count: number): QueuedEntry[] {
    const taken = this.#take(count);
    for (const entry of taken) entry.isCommitted = true;
    return taken;
  }

  /** Removes entries from the head, and returns those that were not replaced. */
  takeLogged(count: number, commitIndex: number): QueuedEntry[] {
    const taken = this.#take(count).filter((entry) => !this.#replaced.has(entry));
    for (const entry of taken) {
      entry.isCommitted = entry.index <= commitIndex && !this.#doubtful.has(entry);
    }
    return taken;
  }

  #take(count: number): QueuedEntry[] {
    const taken = this.#entries.splice(0, count);
    this.#takenIndex = taken.at(-1)?.index ?? this.#takenIndex;
    return taken;
  }

  #doubtAfter(commitIndex: number): void {
    for (const entry of this.#entries) {
      if (entry.index > commitIndex) this.#doubtful.add(entry);
    }
  }

  /** Makes the log end at `lastIndex`. */
  #truncate(lastIndex: number): void {
    this.#entries.length = this.#entries.findLastIndex(({ index }) => index <= lastIndex) + 1;
    this.lastIndex = lastIndex;
    this.#withdrawFrom(lastIndex + 1);
  }

  #withdrawFrom(index: number): void {
    if (index > this.#takenIndex) return;
    this.#onWithdrawn({ low: index, high: this.#takenIndex });
    this.#takenIndex = index - 1;
  }

  #onReplaced({ low, high }: IndexRange, lastIndex: number): void {
    for (const entry of this.#entries) {
      if (low <= entry.index && entry.index <= high) this.#replaced.add(entry);
    }
    if (lastIndex < this.lastIndex) this.#truncate(lastIndex);
    this.lastIndex = lastIndex;
    this.#withdrawFrom(low);
  }
}

/**
 * Builds a `LogHistory`, the summary from which a member's start and `walnut doctor` judge a
 * write-ahead log. It is a reader's sink. The log may be damaged.
 *
 * The hard part is to say which entries can be trusted. The log is append-only, so it still has the
 * uncommitted entries that a later leader has replaced. Usually the replacing entries show that.
 * But a snapshot from the leader replaces entries without showing what took their indexes, and
 * damage can hide the replacing entries.
 *
 * Invariant: within each of the summary's ranges of indexes, every entry continues the entry before
 * it. A range ends wherever that is not certain: at a gap, at a snapshot that has replaced entries,
 * and at damage in which a later term may have overwritten uncommitted entries.
 */
import {
  EMPTY_HARD_STATE,
  EntryType,
  type Entry,
  type HardState,
} from "../../../base/proto/raft.ts";
import type { WalSnapshot } from "../../../base/proto/wal.ts";
import type { LogHistory } from "./log-history.ts";
import { IndexRanges, reachFrom } from "../index-ranges.ts";
import type { RecordSink } from "../reading/reader.ts";
import { TermRuns } from "../format/term-runs.ts";

/** At most this many damaged parts of a log are reported. */
export const DAMAGE_COUNT_MAX = 1000;

/**
 * The size of a hard state record with its frame. A snapshot record with its members is larger, so
 * damage of at most this size cannot hide one.
 */
const STATE_FRAME_BYTES_MAX = 40;

/** The fields of a `LogHistory` that follow from the records. The reader supplies the rest. */
type RecordsSummary = Omit<
  LogHistory,
  "allSegments" | "segments" | "metadata" | "damagedTail" | "counts"
>;

export class HistorySink implements RecordSink {
  /** The indexes of the entries that can be trusted. */
  readonly #ranges = new IndexRanges();
  readonly #terms = new TermRuns();
  /** By index, the terms of snapshots that were recorded after the entries that continue them. */
  readonly #lateSnapshotTerms = new Map<number, number>();
  readonly #snapshots: WalSnapshot[] = [];
  readonly #confChanges: Entry[] = [];

  /** The index and the term of the last entry, or of a later snapshot that has taken effect. */
  #lastIndex: number;
  #lastTerm = 0;
  #state: HardState | undefined;
  /**
   * A snapshot from the leader that has not taken effect yet. It does so with a hard state that
   * commits it, or with an entry after it. If the member crashes before that, it continues without
   * the snapshot.
   */
  #pendingSnapshot: WalSnapshot | undefined;
  /** The number of entries with which `snapshot restore` has begun the log; 0 for any other log. */
  #restoredAt = 0;

  /**
   * The number of bytes that could not be read since the last entry. It is infinite after damage of
   * unknown size.
   */
  #damagedBytes = 0;
  /** For each damaged part, the last index before it. */
  readonly #indexesBeforeDamage = new Set<number>();

  /** @param firstIndex the index in the name of the first segment */
  constructor(firstIndex: number) {
    this.#lastIndex = Math.max(0, firstIndex - 1);
  }

  /** The last hard state so far. */
  get hardState(): HardState {
    return this.#state ?? EMPTY_HARD_STATE;
  }

  entry(
    type: EntryType,
    term: number,
    index: number,
    bytes: Uint8Array,
    dataStart: number,
    dataEnd: number,
  ): string | undefined {
    // An entry after a pending snapshot continues it. Any other entry shows that it was abandoned.
    const pending = this.#pendingSnapshot;
    if (pending !== undefined && index > pending.index) this.#installPendingSnapshot();
    this.#pendingSnapshot = undefined;

    if (this.#isAfterDamage || index > this.#lastIndex + 1) this.#dropUncertainEntries(term);
    this.#damagedBytes = 0;

    this.#ranges.add(index);
    if (term !== this.#lastTerm || index !== this.#lastIndex + 1) this.#terms.set(index, term);
    this.#lastIndex = index;
    this.#lastTerm = term;

    // The entry also replaces the configuration changes from its index on.
    const changes = this.#confChanges;
    while (changes.length > 0 && changes.at(-1)!.index >= index) changes.pop();
    if (type !== EntryType.normal) {
      changes.push({ type, term, index, data: bytes.slice(dataStart, dataEnd) });
    }
    return undefined;
  }

  state(state: HardState): void {
    // Damage before a new term may hide the snapshot or the entries that this hard state commits.
    const mayHideNewTerm =
      this.#damagedBytes > STATE_FRAME_BYTES_MAX && state.term > this.#lastTerm;
    if (mayHideNewTerm && !this.#isOnlyMember) this.#dropUncertainEntries(state.term);

    const pending = this.#pendingSnapshot;
    if (pending !== undefined && state.commit >= pending.index) this.#installPendingSnapshot();
    this.#state = state;

    // Elections begin at term 2. Only `snapshot restore` writes a vote in term 1.
    if (state.term === 1 && state.vote !== 0n) this.#restoredAt = state.commit;
  }

  dropAfter(_index: number): void {
    // The call of `snapshot` that follows finds the discarded entries by itself.
  }

  snapshot(snapshot: WalSnapshot): void {
    const { index } = snapshot;
    const { commit } = this.hardState;
    const contradictsLog = this.#contradicts(snapshot);
    this.#snapshots.push(snapshot);

    // etcd may save the committed entries that arrive with a leader's snapshot before the
    // snapshot's record. Those entries stay, and the snapshot replaces only the entries up to its
    // index.
    if (contradictsLog && index < commit) {
      const hasEntryAtIndex = reachFrom(this.#ranges.ranges, index - 1) >= index;
      if (hasEntryAtIndex) this.#ranges.dropUpTo(index);
      this.#lateSnapshotTerms.set(index, snapshot.term);
      return;
    }

    // A snapshot that agrees with the entries, as a member's own snapshots do, changes nothing.
    if (!contradictsLog && index <= this.#lastIndex) return;

    // The entry at the snapshot's index has another term, so the entries after it can never be
    // committed. Opening the log drops them, too.
    if (contradictsLog) {
      this.#ranges.dropAfter(index);
      this.#lastIndex = index;
      this.#lastTerm = this.#terms.at(index)!;
    }
    this.#pendingSnapshot = snapshot;
    // The snapshot takes effect at once if it is committed already, or if the hard state that
    // commits it may have been in the damage before it.
    if (this.#isAfterDamage || index <= commit) this.#installPendingSnapshot();
  }

  /** Notes that a part of the log could not be read. By default, its size is unknown. */
  damage(bytes = Infinity): void {
    // The hard state that commits a pending snapshot may be in the damaged part.
    this.#installPendingSnapshot();
    this.#damagedBytes += Math.max(1, bytes);
    if (this.#indexesBeforeDamage.size < DAMAGE_COUNT_MAX) {
      this.#indexesBeforeDamage.add(this.#lastIndex);
    }
  }

  /** Returns what the records have shown. Call it after the last record. */
  summary(): RecordsSummary {
    const { hardState } = this;
    return {
      hardState,
      ranges: this.#ranges.ranges,
      lastIndex: this.#lastIndex,
      snapshots: this.#snapshots.filter(({ index }) => index <= hardState.commit),
      restoredAt: this.#restoredAt,
      changes: this.#confChanges,
      endsInDamage: this.#isAfterDamage,
      damagedAfter: [...this.#indexesBeforeDamage].sort((a, b) => a - b),
      termAt: (index) => this.#termAt(index),
    };
  }

  #termAt(index: number): number | undefined {
    if (index > this.#lastIndex) return undefined;
    return this.#lateSnapshotTerms.get(index) ?? this.#terms.at(index);
  }

  /** Whether there was damage since the last entry. */
  get #isAfterDamage(): boolean {
    return this.#damagedBytes > 0;
  }

  /** Whether the log so far shows a cluster of one member, whose entries nobody can replace. */
  get #isOnlyMember(): boolean {
    const newestSnapshot = this.#snapshots.findLast(
      ({ index, confState }) => confState !== undefined && index <= this.#lastIndex,
    );
    const { voters = [], learners = [] } = newestSnapshot?.confState ?? {};
    const snapshotIndex = newestSnapshot?.index ?? 0;
    const laterChanges = this.#confChanges.filter(({ index }) => index > snapshotIndex);

    // Without a snapshot, the only change must be entry 1, which adds the first member.
    if (voters.length === 0) return laterChanges.length === 1 && laterChanges[0]!.index === 1;
    return voters.length === 1 && learners.length === 0 && laterChanges.length === 0;
  }

  /** Whether the log has an entry of another term at the snapshot's index. */
  #contradicts({ index, term }: WalSnapshot): boolean {
    if (index <= 0 || index > this.#lastIndex) return false;
    const entryTerm = this.#terms.at(index);
    return entryTerm !== undefined && entryTerm !== term;
  }

  /** Moves the end of the log to the pending snapshot, and drops the entries that it puts in doubt. */
  #installPendingSnapshot(): void {
    const snapshot = this.#pendingSnapshot;
    if (snapshot === undefined) return;
    this.#pendingSnapshot = undefined;

    if (this.#contradicts(snapshot)) {
      // One entry differs from the cluster's, so the entries before it may differ, too. No entry is
      // kept.
      this.#ranges.dropAfter(-1);
    } else {
      const staysOnlyMember = snapshot.confState?.voters.length === 1 && this.#isOnlyMember;
      if (!staysOnlyMember) this.#dropUncertainEntries(snapshot.term);
    }
    this.#terms.set(snapshot.index, snapshot.term);
    this.#lastIndex = snapshot.index;
    this.#lastTerm = snapshot.term;
  }

  /**
   * Drops the uncommitted entries if the log continues in another term after damage, a gap or a
   * leader's snapshot. A later leader may have replaced them there. Within one term they are safe,
   * because a leader writes only one entry for each index.
   */
  #dropUncertainEntries(nextTerm: number): void {
    if (nextTerm !== this.#lastTerm) this.#ranges.dropAfter(this.hardState.commit);
  }
}

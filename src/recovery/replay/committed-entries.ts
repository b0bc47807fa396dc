/**
 * Reads the committed entries of a log, in order, and each index only once. The use of memory does
 * not grow with the log.
 *
 * An entry is written before it is committed, and a new leader may overwrite it until then. So
 * entries wait here until a later record of the log has a commit index that covers them. The last
 * entries usually have no such record. They are returned separately, and the caller decides whether
 * they count.
 */
import { ChunkedBytes } from "../../base/binary/chunked-bytes.ts";
import { mebibytes } from "../../base/units.ts";
import { EntryType, type Entry } from "../../base/proto/raft.ts";
import { ReplayError } from "./errors.ts";
import { ReplacedEntries } from "../../storage/wal/history/replaced-entries.ts";
import type { SnapshotPoint } from "../../storage/wal/arguments.ts";
import type { IndexRange } from "../../storage/wal/index-ranges.ts";
import type { ReadDependencies } from "../../storage/wal/reading/reader.ts";
import { type ScannedRecord, type ScanOptions, scanWal } from "../../storage/wal/scan.ts";

/**
 * A batch is returned when this many entries are committed. It is returned earlier if `BATCH_BYTES`
 * of entries have been read since the last batch.
 */
const BATCH_ENTRIES = 512;
const BATCH_BYTES = mebibytes(1);

/** Where and why no further entries can be read. */
export type LogEnd =
  /** The whole log was read, or it ends with a write that a crash has interrupted. */
  | { readonly kind: "end" }
  /** The log is corrupt at this offset of a segment. */
  | {
      readonly kind: "damaged";
      readonly segment: string;
      readonly offset: number;
      readonly why: string;
    }
  /** The entries from `low` to `high`, both included, are not in the log. */
  | { readonly kind: "gap"; readonly low: number; readonly high: number };

/** What `readCommitted` returns after the last batch. */
export interface LogRest {
  readonly end: LogEnd;
  /**
   * The entries after the last known commit index. If the member is the only voter, they are
   * committed nevertheless, because they are durable.
   */
  readonly uncommitted: readonly Entry[];
  /** Whether the files suggest that a leader has replaced the entries in `uncommitted`. */
  readonly mayBeReplaced: boolean;
  /** The IDs of the member and the cluster, encoded. Undefined if no segment's head has them. */
  readonly metadata: Uint8Array | undefined;
}

export interface CommittedOptions {
  /**
   * The entry after which the reading begins. It is usually the last entry of the base, which is
   * the database that the entries will be applied to. If the log has another term for this entry,
   * the reading fails. The term 0 skips that check.
   */
  readonly after: SnapshotPoint;
  /**
   * An index up to which entries are known to be committed, for example because a `db` has applied
   * them. It counts only once the log has ended without damage. Until then, a later record may
   * overwrite an entry with the entry that was really committed. Pass Infinity if no entry can have
   * been overwritten.
   */
  readonly committedTo?: number;
  readonly onProgress?: (bytesRead: number, bytesTotal: number) => void;
  /**
   * Called if `snapshot restore` has made the log. Such a log begins at entry 1, but does not have
   * all keys: its first entries only add the members, and the snapshot after them brings the keys.
   */
  readonly onRestored?: () => void;
}

/**
 * Yields the committed entries in batches, up to the end of the log, a gap, or damage.
 *
 * @throws WalError `WAL_NOT_FOUND`
 * @throws ReplayError `REPLAY_BASE_MISMATCH` if the log has another term for the entry `after`
 */
export async function* readCommitted(
  dependencies: ReadDependencies,
  walDir: string,
  options: CommittedOptions,
): AsyncGenerator<readonly Entry[], LogRest> {
  const pending = new PendingEntries(options);
  for await (const record of scanWal(dependencies, walDir, scanOptionsOf(options))) {
    pending.add(record);
    if (pending.end !== undefined) break;
    if (pending.hasBatch) yield pending.takeCommitted();
  }

  pending.finish();
  if (pending.committedCount > 0) yield pending.takeCommitted();
  return {
    end: pending.end ?? { kind: "end" },
    uncommitted: pending.remainingEntries,
    mayBeReplaced: pending.mayBeReplaced,
    metadata: pending.metadata,
  };
}

function scanOptionsOf({ after, onProgress }: CommittedOptions): ScanOptions {
  if (onProgress === undefined) return { fromIndex: after.index };
  return {
    fromIndex: after.index,
    onProgress: ({ bytesRead, bytesTotal }) => onProgress(bytesRead, bytesTotal),
  };
}

/** The entries that were read, but not returned yet. */
class PendingEntries {
  /** Set once a record has shown that no further entries can be used. */
  end: LogEnd | undefined;
  metadata: Uint8Array | undefined;
  readonly #options: CommittedOptions;

  /** Consecutive entries. The first `committedCount` of them are committed. */
  #entries: Entry[] = [];
  /** The index that `#entries[0]` has, or will have. */
  #firstIndex: number;
  /** The size of the entries that were added since the last batch. */
  #addedBytes = 0;
  readonly #chunks = new ChunkedBytes();

  /** The highest commit index in the hard states so far. */
  #loggedCommitIndex = 0;
  /** The last entry that counts as committed. It is set when the reading has ended. */
  #finalCommitIndex: number | undefined;
  readonly #replaced = new ReplacedEntries((range) => this.#onReplaced(range));

  /** The index in the last entry record, also if the base has that entry. */
  #lastReadIndex = 0;
  /** Whether all entries so far add the initial members, as they do until the first election. */
  #isBootstrapping = true;
  /** The term that the log has for the entry `after.index`. */
  #loggedBaseTerm: number | undefined;

  constructor(options: CommittedOptions) {
    this.#options = options;
    this.#firstIndex = options.after.index + 1;
  }

  get committedCount(): number {
    const commitIndex = this.#finalCommitIndex ?? this.#replaced.settledIndex;
    return Math.max(0, Math.min(this.#entries.length, commitIndex + 1 - this.#firstIndex));
  }

  get hasBatch(): boolean {
    const entriesNeeded = this.#addedBytes < BATCH_BYTES ? BATCH_ENTRIES : 1;
    return this.committedCount >= entriesNeeded;
  }

  get remainingEntries(): readonly Entry[] {
    return this.#entries;
  }

  /**
   * Whether the remaining entries may have been replaced: by records that could not be read, by a
   * leader's snapshot, or by the history of the base.
   */
  get mayBeReplaced(): boolean {
    const isReadToEnd = this.end === undefined || this.end.kind === "end";
    return !isReadToEnd || this.#replaced.isPending || this.#hasOtherBaseTerm;
  }

  get #hasOtherBaseTerm(): boolean {
    const { term } = this.#options.after;
    return term !== 0 && this.#loggedBaseTerm !== undefined && this.#loggedBaseTerm !== term;
  }

  /** Takes the next record of the log. */
  add(record: ScannedRecord): void {
    this.#replaced.add(record);
    switch (record.kind) {
      case "entry":
        if (this.end === undefined) this.#addEntry(record);
        return;
      case "state":
        this.#loggedCommitIndex = Math.max(this.#loggedCommitIndex, record.hardState.commit);
        return;
      case "snapshot":
        this.#addSnapshot(record.snapshot.index);
        return;
      case "metadata":
        this.metadata ??= record.metadata.slice();
        return;
      case "damage":
        this.#addDamage(record);
        return;
      case "crc":
        return;
    }
  }

  /** Decides which of the remaining entries are committed. Call it after the last record. */
  finish(): void {
    const { committedTo = 0 } = this.#options;
    // `committedTo` says that an index is committed, but not which entry is at that index. The
    // entries read here may have been overwritten by a leader's snapshot, or by records after the
    // damage. In those cases, only the log's own commit index counts.
    const mayBeReplaced =
      committedTo < Infinity && (this.#replaced.isPending || this.end?.kind === "damaged");
    this.#finalCommitIndex = Math.max(this.#loggedCommitIndex, mayBeReplaced ? 0 : committedTo);
  }

  /** Removes the committed entries, and returns them. */
  takeCommitted(): readonly Entry[] {
    this.#checkBaseTerm();
    const count = this.committedCount;
    // The array itself is handed out, so that only the few uncommitted entries are moved.
    const committed = this.#entries;
    this.#entries = committed.splice(count);
    this.#firstIndex += count;
    this.#addedBytes = 0;
    return committed;
  }

  #addEntry({ entry, segment, offset }: Extract<ScannedRecord, { kind: "entry" }>): void {
    const baseIndex = this.#options.after.index;
    const { index } = entry;
    this.#lastReadIndex = index;
    if (entry.type === EntryType.normal || entry.term > 1) this.#isBootstrapping = false;
    if (index === baseIndex) this.#loggedBaseTerm = entry.term;

    // The base has this entry. But like any entry, it overwrites the entries after it.
    if (index <= baseIndex) {
      this.#entries.length = 0;
      return;
    }

    const position = index - this.#firstIndex;
    if (position < 0) {
      // The entry overwrites a committed entry, which raft rules out.
      const why = `committed entry ${index} is written again`;
      this.end = { kind: "damaged", segment, offset, why };
      return;
    }
    if (position > this.#entries.length) {
      this.end = { kind: "gap", low: this.#firstIndex + this.#entries.length, high: index - 1 };
      return;
    }

    if (position < this.#entries.length) this.#entries.length = position;
    this.#addedBytes += entry.data.length;
    // The record's bytes are valid only until the next record is read.
    const data = this.#chunks.copy(entry.data);
    this.#entries.push({ type: entry.type, term: entry.term, index, data });
  }

  /**
   * Detects a log that `snapshot restore` has made. Only a restore writes a snapshot record right
   * after the entries that add the initial members.
   */
  #addSnapshot(index: number): void {
    const followsBootstrap =
      this.#isBootstrapping && this.#lastReadIndex > 0 && index === this.#lastReadIndex;
    if (followsBootstrap) this.#options.onRestored?.();
  }

  #addDamage({ segment, offset, why, verdict }: Extract<ScannedRecord, { kind: "damage" }>): void {
    if (verdict === "torn") {
      this.end = { kind: "end" };
      return;
    }

    // Damage does no harm among the entries that the base has.
    const isWithinBase = this.#lastReadIndex < this.#options.after.index;
    if (!isWithinBase) this.end = { kind: "damaged", segment, offset, why };
  }

  /** Drops the entries that a leader's snapshot has replaced. They leave a gap. */
  #onReplaced({ low, high }: IndexRange): void {
    const baseIndex = this.#options.after.index;
    if (low <= baseIndex && baseIndex <= high) this.#loggedBaseTerm = undefined;
    if (high < this.#firstIndex) return;

    this.#entries.splice(Math.max(0, low - this.#firstIndex));
    this.end = { kind: "gap", low: this.#firstIndex + this.#entries.length, high };
  }

  #checkBaseTerm(): void {
    if (!this.#hasOtherBaseTerm) return;
    const { index, term } = this.#options.after;
    throw new ReplayError(
      "REPLAY_BASE_MISMATCH",
      `the log has entry ${index} with term ${this.#loggedBaseTerm!}, the base with term ${term}: they belong to different clusters, ` +
        "or the cluster was restored from a backup between them. Use a snapshot that was taken after that",
    );
  }
}

/** Describes a gap as a clause: `entry 7 is missing`, or `entries 7 to 9 are missing`. */
export function describeGap({ low, high }: Extract<LogEnd, { kind: "gap" }>): string {
  return low === high ? `entry ${low} is missing` : `entries ${low} to ${high} are missing`;
}

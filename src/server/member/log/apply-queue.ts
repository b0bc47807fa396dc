/**
 * Applies committed entries to the state machine, in log order. In etcd, `EtcdServer.applyAll` does
 * this on a goroutine of its own.
 *
 * The member has one thread, which must also send heartbeats and read requests. So the queue runs
 * for a few milliseconds at a time. It pauses, and later resumes where it stopped, when:
 *
 * - its time slice is over;
 * - the backend has too many changes that are not committed yet;
 * - the next entry changes the membership, and its commit index is not synced yet;
 * - one entry needs a page from the disk, or more than one time slice.
 */
import { SLICE_MS_MAX } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { EntryType, type Entry, type Message } from "../../../base/proto/raft.ts";
import type { RawNode } from "../../../raft/raw-node.ts";
import { loadEntriesNow } from "../../../storage/wal/filed-entry.ts";
import type { WalWriter } from "../../../storage/wal/writer.ts";
import type { Access } from "../access/access.ts";
import type { Ticks } from "../cluster/ticks.ts";
import type { Recorder } from "../incidents/recorder.ts";
import type { LinearizableReads } from "../keys/linearizable-reads.ts";
import { callText } from "../keys/request-text.ts";
import type { SlowRequests } from "../keys/slow-requests.ts";
import type { Snapshotter } from "../snapshots/snapshotter.ts";
import type { AppliedRequests } from "../tables/applied-requests.ts";
import type { CurrentTables } from "../tables/current-tables.ts";
import type { TablesUpdater } from "../tables/tables-updater.ts";
import type { FiledStorage } from "./filed-storage.ts";
import type { RequestIds } from "./request-ids.ts";

/** Applying gets half of an event loop iteration. The other half is for reading requests. */
const APPLY_SLICE_MS = SLICE_MS_MAX / 2;

/** The clock is read once for each batch of entries. A batch ends at either of these limits. */
const BATCH_ENTRIES_MAX = 64;
const BATCH_BYTES_MAX = 256 * 1024;

/**
 * When an entry has to wait for a page, the pages of up to this many later entries are read with
 * it.
 */
const PREFETCH_ENTRIES_MAX = 128;

export interface ApplyQueueDependencies {
  readonly node: RawNode;
  readonly storage: FiledStorage;
  readonly wal: WalWriter;
  readonly clock: Clock;
  readonly currentTables: CurrentTables;
  readonly tablesUpdater: TablesUpdater;

  // These parts react to applied entries, or measure them.
  readonly linearizableReads: LinearizableReads;
  readonly access: Access;
  readonly ticks: Ticks;
  readonly snapshotter: Snapshotter;
  readonly requestIds: RequestIds;
  readonly appliedRequests: AppliedRequests;
  readonly slowRequests: SlowRequests;
  readonly recorder: Recorder | undefined;
}

/** The methods of the `ReadyLoop` that the queue calls. */
export interface ApplyQueueOwner {
  isStopped(): boolean;
  /** Passes on the responses of a message whose entries have all been applied. */
  deliver(responses: readonly Message[]): void;
  /** Runs the Ready loop at the end of this event loop iteration. */
  schedule(): void;
  /** Runs `work` unless the member has stopped. An exception stops the member. */
  guard(work: () => void): void;
  /** Stops the member because of an error. */
  fail(error: unknown): void;
}

/** `interrupted` means that the queue has paused, or that the member has stopped. */
type ApplyResult = "applied" | "interrupted";

export class ApplyQueue {
  readonly #dependencies: ApplyQueueDependencies;
  readonly #owner: ApplyQueueOwner;

  /** Raft's `storageApply` messages, oldest first. */
  readonly #messages: Message[] = [];
  /** Position of the next entry to apply, in the entries of the first message. */
  #nextPosition = 0;
  #isPaused = false;
  #lastClockReading = 0;

  /** A commit index that the WAL has synced, so that a crash cannot lower it. */
  #syncedCommitIndex: number;
  /** The unfinished work of an entry that takes several event loop iterations, if there is one. */
  #longEntry: Promise<void> | undefined;
  /** Raft index of the last entry that had to wait for a page from the disk. */
  #lastPageMissIndex = 0;
  readonly #emptyWaiters: (() => void)[] = [];

  constructor(dependencies: ApplyQueueDependencies, owner: ApplyQueueOwner) {
    this.#dependencies = dependencies;
    this.#owner = owner;
    this.#syncedCommitIndex = dependencies.storage.initialState().hardState.commit;
  }

  get isEmpty(): boolean {
    return this.#messages.length === 0;
  }

  /** Queues a `storageApply` message. Its entries are applied by a later call of `run`. */
  push(message: Message): void {
    this.#messages.push(withLoadedEntries(message));
  }

  /** Called when the WAL has synced a hard state with this commit index. */
  onCommitIndexSynced(index: number): void {
    this.#syncedCommitIndex = index;
  }

  /** Resolves when all queued entries are applied, or when the member stops. */
  whenEmpty(): Promise<void> {
    if (this.isEmpty) return Promise.resolve();
    return new Promise((resolve) => this.#emptyWaiters.push(resolve));
  }

  /**
   * Releases the callers of `whenEmpty`. If an entry is half applied, returns a promise that
   * resolves when the work on that entry has ended.
   */
  stop(): Promise<void> | undefined {
    this.#wakeEmptyWaiters();
    // `#pauseUntil` reports a failure of the entry, so it can be ignored here.
    return this.#longEntry?.catch(() => undefined);
  }

  /** Applies queued entries for one time slice. If some are left, the queue resumes by itself. */
  run(): void {
    if (this.#isPaused) return;
    this.#lastClockReading = this.#dependencies.clock.now();
    const deadline = this.#lastClockReading + APPLY_SLICE_MS;

    while (!this.isEmpty) {
      const message = this.#messages[0]!;
      if (this.#applyEntries(message.entries, deadline) === "interrupted") return;
      this.#messages.shift();
      this.#nextPosition = 0;
      this.#reportApplied(message);
    }
    this.#wakeEmptyWaiters();
  }

  #applyEntries(entries: readonly Entry[], deadline: number): ApplyResult {
    while (this.#nextPosition < entries.length) {
      const backendHasSpace = this.#dependencies.currentTables.tables.backend.whenWritable();
      if (backendHasSpace !== undefined) return this.#pauseUntil(backendHasSpace);

      const isSliceOver = this.#lastClockReading >= deadline;
      if (isSliceOver) return this.#pauseUntil(this.#dependencies.clock.yield());

      if (this.#applyBatch(entries, deadline) === "interrupted") return "interrupted";
    }
    return "applied";
  }

  /** Applies the entries up to the next clock reading, beginning at `#nextPosition`. */
  #applyBatch(entries: readonly Entry[], deadline: number): ApplyResult {
    const start = this.#nextPosition;
    const end = batchEnd(entries, start);
    // A started entry may run past the end of the slice, so that few entries have to be split.
    const entryDeadline = deadline + APPLY_SLICE_MS;

    for (let position = start; position < end; position++) {
      if (this.#owner.isStopped()) return "interrupted";
      const entry = entries[position]!;

      const changesMembership = entry.type !== EntryType.normal;
      if (changesMembership && entry.index > this.#syncedCommitIndex) {
        this.#recordBatchTime(entries, start, position);
        this.#nextPosition = position;
        return this.#pauseUntil(this.#syncCommitIndex(entry.index));
      }

      const remainder = this.#dependencies.tablesUpdater.apply(
        entry,
        entryDeadline,
        this.#prefetchPages,
      );
      if (remainder !== undefined) {
        this.#recordBatchTime(entries, start, position);
        this.#nextPosition = position + 1;
        return this.#pauseUntil(this.#finishLongEntry(remainder, entries, position));
      }
    }

    this.#nextPosition = end;
    this.#recordBatchTime(entries, start, end);
    return "applied";
  }

  /** Pauses the queue, and runs it again after `event`. If `event` rejects, the member stops. */
  #pauseUntil(event: Promise<void>): "interrupted" {
    this.#isPaused = true;
    event.then(
      () => {
        this.#isPaused = false;
        this.#owner.guard(() => this.run());
      },
      (error: unknown) => this.#owner.fail(error),
    );
    return "interrupted";
  }

  /**
   * Syncs the commit index of a membership change before the change is applied.
   *
   * Other commit indexes need no sync: if a crash loses one, a quorum commits the entries again.
   * But a member that forgets a membership change asks the old members for votes, and those may
   * have left for good.
   */
  async #syncCommitIndex(index: number): Promise<void> {
    const { wal, storage } = this.#dependencies;
    // The save that carries this commit index may still be queued behind earlier writes.
    while (!this.#owner.isStopped() && storage.initialState().hardState.commit < index) {
      await wal.sync();
    }
    if (!this.#owner.isStopped()) await wal.sync();
    this.#syncedCommitIndex = Math.max(this.#syncedCommitIndex, index);
  }

  /** Waits for an entry that takes several event loop iterations, and records how long it took. */
  async #finishLongEntry(
    remainder: Promise<void>,
    entries: readonly Entry[],
    position: number,
  ): Promise<void> {
    const { clock, recorder, requestIds } = this.#dependencies;
    const { data, index } = entries[position]!;
    const startedAt = clock.now();

    // Every member applies the entry, but only the member that received the request reports it.
    const describeRequest = (): string | undefined =>
      requestIds.isOwn(data) ? callText(data) : undefined;
    const reportSlowRequest = recorder?.beginLongEntry(describeRequest);

    this.#longEntry = remainder;
    try {
      await remainder;
    } finally {
      this.#longEntry = undefined;
    }

    // If the entry waited for a page, the disk was slow and the request is not to blame.
    const waitedForDisk = this.#lastPageMissIndex === index;
    if (!waitedForDisk) reportSlowRequest?.();
    this.#recordTime(entries, position, position + 1, clock.now() - startedAt);
  }

  /**
   * Called when the current entry needs a page from the disk. Each such wait costs at least one
   * event loop iteration, so the entry's first wait also reads the pages of the entries after it.
   */
  readonly #prefetchPages = async (): Promise<void> => {
    const index = this.#dependencies.currentTables.appliedIndex + 1;
    if (this.#lastPageMissIndex === index) return;
    this.#lastPageMissIndex = index;

    const currentEntries = this.#messages[0]!.entries;
    const position = index - currentEntries[0]!.index;
    const upcoming = currentEntries.slice(position + 1, position + PREFETCH_ENTRIES_MAX);
    for (const { entries } of this.#messages.slice(1, PREFETCH_ENTRIES_MAX)) {
      upcoming.push(...entries.slice(0, PREFETCH_ENTRIES_MAX - upcoming.length));
    }
    await this.#dependencies.tablesUpdater.fetchAhead(upcoming);
  };

  /** Tells raft and the other parts of the member that all entries of a message are applied. */
  #reportApplied(message: Message): void {
    const { currentTables, ticks, linearizableReads, access, snapshotter } = this.#dependencies;
    this.#owner.deliver(message.responses);
    if (this.#dependencies.node.hasReady()) this.#owner.schedule();

    // An applied entry is committed, even if the write of its commit index has not ended yet.
    currentTables.onCommitted(currentTables.appliedIndex);
    // A membership change may have made this member the only voter.
    if (ticks.maybeCampaignAlone()) this.#owner.schedule();
    // Resume the reads that wait for these entries, and the calls whose tokens they have created.
    linearizableReads.onApplied();
    access.onApplied();
    // Only a slow follower can still need the data of these entries, so it may leave the memory.
    this.#dependencies.storage.onApplied(message.entries);
    snapshotter.onApplied(message.entries);
  }

  /** Charges the time since the last clock reading to the entries in `[start, end)`. */
  #recordBatchTime(entries: readonly Entry[], start: number, end: number): void {
    if (end === start) return;
    const startedAt = this.#lastClockReading;
    this.#lastClockReading = this.#dependencies.clock.now();
    this.#recordTime(entries, start, end, this.#lastClockReading - startedAt);
  }

  #recordTime(entries: readonly Entry[], start: number, end: number, tookMs: number): void {
    this.#dependencies.appliedRequests.onTime(tookMs);
    this.#dependencies.slowRequests.onApplied(entries, start, end, tookMs);
  }

  #wakeEmptyWaiters(): void {
    if (this.#emptyWaiters.length === 0) return;
    for (const resolve of this.#emptyWaiters.splice(0)) resolve();
  }
}

/**
 * Returns the message with the data of all its entries in memory. The data is normally there
 * already. Only a start on a WAL that is too large for the memory leaves it in the segments.
 */
function withLoadedEntries(message: Message): Message {
  const entries = loadEntriesNow(message.entries);
  return entries === message.entries ? message : { ...message, entries };
}

/** Returns the position after the last entry of the batch that begins at `start`. */
function batchEnd(entries: readonly Entry[], start: number): number {
  const limit = Math.min(start + BATCH_ENTRIES_MAX, entries.length);
  let end = start;
  let bytes = 0;
  while (end < limit && bytes < BATCH_BYTES_MAX) {
    bytes += entries[end]!.data.length;
    end++;
  }
  return end;
}

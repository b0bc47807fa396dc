/**
 * Keeps a mirror (`etcd.mirror`, a copy of a range of keys in memory) up to date. The copied
 * entries are the mirror's _contents_. The follower reads the range, and then watches the changes
 * after the revision of that read.
 *
 * The danger is a watch that looks healthy, while the contents lack some changes. The watch may
 * still be catching up, the cluster may have been restored or replaced, or an older etcd may have
 * left out a deletion. So each time the server confirms the watch, the follower proves that it is
 * in sync:
 *
 * 1. It reads the cluster's newest revision, which becomes its _sync target_. If the cluster has
 *    another ID, or is behind the mirror, the history has diverged.
 * 2. It applies events until the contents have reached the target. The range may have no event at
 *    that revision, so the follower also requests progress responses.
 * 3. It compares its number of keys with the server's number at the same revision.
 *
 * If the history has diverged, the numbers differ, or the server cancels the watch, the follower
 * reads the whole range again.
 *
 * Invariant: the contents are always those of the range at one revision. The values of a response
 * are decoded first, and then all of them are applied without an `await` in between.
 */
import { backoffMs } from "../../../base/backoff.ts";
import {
  WatchCreateRequest,
  type WatchResponse,
} from "../../../base/proto/generated/etcdserverpb/watch.ts";
import { pause, startTimer, stopTimer, type Timer } from "../../timers.ts";
import { UnreachableError } from "../../unreachable.ts";
import { Watch } from "../../watches/watch.ts";
import { asEtcdError, cancellationError, EtcdError, hasCode } from "../errors.ts";
import type { ListOptions } from "../listing.ts";
import type { Change } from "../watcher.ts";
import { MirrorContents } from "./contents.ts";
import type { MirrorSource } from "./source.ts";

/** The pause after a failure doubles between these limits, until the mirror is in sync again. */
const BACKOFF = { firstMs: 50, maxMs: 5_000 };

/** Progress requests are repeated, because a server drops those that it cannot serve at once. */
const PROGRESS_INTERVAL_MS = 100;

/** The options of the follower's reads. Aborting the signal ends the follower. */
type FollowerOptions = ListOptions & { readonly signal: AbortSignal };

interface FollowerListener<Value> {
  /** Called when the contents have a new revision. The list of changes may be empty. */
  onAdvanced(changes: readonly Change<Value>[]): void;
  /** Called each time the follower has proved that it is in sync. */
  onSynced(): void;
  /** Called for each failure, even if the follower was not in sync before. */
  onFailed(error: Error): void;
}

export class RangeFollower<Value> {
  /** The current contents. Each read of the whole range replaces this object. */
  contents = new MirrorContents<Value>();

  readonly #source: MirrorSource<Value>;
  readonly #options: FollowerOptions;
  readonly #listener: FollowerListener<Value>;

  /** Whether the whole range must be read before the next watch starts. */
  #needsFullRead = true;
  /**
   * The cluster's ID at the last read of its newest revision. Is undefined before the first such
   * read.
   */
  #clusterId: bigint | undefined;
  #retryCount = 0;

  /** The running watch. Is undefined between two watches. */
  #watch: Watch | undefined;
  /** The highest revision that a sync target or a caller of `advanceTo` waits for. */
  #wantedRevision = 0;
  #progressTimer: Timer | undefined;

  constructor(
    source: MirrorSource<Value>,
    options: FollowerOptions,
    listener: FollowerListener<Value>,
  ) {
    this.#source = source;
    this.#options = options;
    this.#listener = listener;
  }

  /**
   * Reads the whole range and replaces the contents, if they are missing or cannot be trusted.
   *
   * @throws EtcdError; the signal's reason
   */
  async readIfNeeded(): Promise<void> {
    while (this.#needsFullRead) {
      const replacement = await this.#source
        .readAll(this.contents, this.#options)
        .catch(ignoreCompaction);
      this.#options.signal.throwIfAborted();
      // If a compaction has overtaken the read between two pages, the read starts again.
      if (replacement === undefined) continue;

      const changes = replacement.changes();
      this.contents = replacement.contents;
      this.#needsFullRead = false;
      // The wanted revision may belong to the history before a restore.
      this.#wantedRevision = 0;
      this.#listener.onAdvanced(changes);
    }
  }

  /** Follows the range until the signal is aborted. Never rejects: the listener gets each error. */
  async run(): Promise<void> {
    const { signal } = this.#options;
    while (!signal.aborted) {
      try {
        await this.readIfNeeded();
        await this.#runWatch();
      } catch (error) {
        this.#reportFailure(error);
      }
      await pause(backoffMs(BACKOFF, this.#retryCount), signal);
      this.#retryCount++;
    }
  }

  /**
   * Makes the contents reach a revision soon, even if that revision has not changed the range. The
   * listener's `onAdvanced` shows when they have reached it.
   */
  advanceTo(revision: number): void {
    if (revision <= this.#wantedRevision) return;
    this.#wantedRevision = revision;
    this.#requestProgress();
  }

  /** Requests progress now and at intervals, until the contents have the wanted revision. */
  #requestProgress(): void {
    stopTimer(this.#progressTimer);
    if (this.#watch === undefined || this.contents.revision >= this.#wantedRevision) return;
    this.#watch.requestProgress();
    this.#progressTimer = startTimer(PROGRESS_INTERVAL_MS, () => this.#requestProgress());
  }

  /** Watches the range from the revision after the contents, until that watch ends or fails. */
  async #runWatch(): Promise<void> {
    const { signal } = this.#options;
    const { connection, range } = this.#source;
    const request = {
      ...WatchCreateRequest.create(),
      ...range,
      startRevision: this.contents.revision + 1,
      fragment: true,
      progressNotify: true,
    };
    const watch = new Watch(request, connection.mirrorWatches);
    const closeWatch = (): void => watch.close();
    signal.throwIfAborted();
    signal.addEventListener("abort", closeWatch);
    this.#watch = watch;

    try {
      await this.#processUpdates(watch);
    } finally {
      signal.removeEventListener("abort", closeWatch);
      closeWatch();
      this.#watch = undefined;
      stopTimer(this.#progressTimer);
    }
  }

  async #processUpdates(watch: Watch): Promise<void> {
    /** The revision that the contents must reach. Is undefined while no proof is under way. */
    let syncTarget: number | undefined;
    for (;;) {
      const update = await watch.read();
      if (update === undefined) return;

      if (update instanceof Error) {
        // The connection is lost. The watch reconnects by itself, and is then confirmed again.
        this.#reportFailure(interruptionError(update));
      } else if (update.canceled) {
        this.#startOver(cancellationError(update, watch.next));
      } else if (update.created) {
        // The watch of a quiet range may resume at a later revision than the contents have.
        const seenRevision = Math.max(watch.resumedAt - 1, this.contents.revision);
        syncTarget = await this.#readSyncTarget(seenRevision);
      } else if (update.mayBeEarly === true) {
        await this.#verifyProgress(update.header!.revision);
      } else {
        await this.#applyResponse(update);
      }

      while (syncTarget !== undefined && this.contents.revision >= syncTarget) {
        const isConfirmed = await this.#confirmSync();
        if (isConfirmed) {
          syncTarget = undefined;
        } else {
          syncTarget = await this.#readSyncTarget(this.contents.revision);
        }
      }
    }
  }

  /**
   * Handles a progress response that may have overtaken events up to its revision. The contents
   * advance to that revision only if a higher revision than theirs is awaited, and a read shows
   * that the range has not changed.
   */
  async #verifyProgress(revision: number): Promise<void> {
    if (this.contents.revision >= Math.min(revision, this.#wantedRevision)) return;
    const isUnchanged = await this.#source
      .isUnchangedAt(revision, this.contents, this.#options)
      .catch(ignoreCompaction);
    this.#options.signal.throwIfAborted();
    // Without the proof, the contents stay behind, and the timer requests progress again.
    if (isUnchanged !== true) return;

    this.contents.revision = revision;
    this.#listener.onAdvanced([]);
  }

  /** Applies the events of a response. A response without events only advances the revision. */
  async #applyResponse({ events, header }: WatchResponse): Promise<void> {
    // `#verifyProgress` can advance the contents past a key that was created and deleted again. The
    // events of that key still arrive, and are dropped here.
    const newEvents = events.filter(({ kv }) => kv!.modRevision > this.contents.revision);
    const updates = await this.#source.decodeEvents(newEvents);
    this.#options.signal.throwIfAborted();

    const changes = updates.flatMap((update) => this.contents.apply(update) ?? []);
    // While a watch catches up, the header is ahead of the events.
    const revision = events.at(-1)?.kv!.modRevision ?? header!.revision;
    this.contents.revision = Math.max(this.contents.revision, revision);
    this.#listener.onAdvanced(changes);
  }

  /**
   * Returns the cluster's newest revision, and requests progress up to that revision.
   *
   * It also checks that the history has not diverged. The watch would not show that: a server
   * accepts a watch of a revision that it has not reached, and then stays silent.
   *
   * @param seenRevision the last revision for which the watch will deliver no events
   */
  async #readSyncTarget(seenRevision: number): Promise<number> {
    const { clusterId, revision } = await this.#source.readHead(this.#options);
    const isOtherCluster = this.#clusterId !== undefined && clusterId !== this.#clusterId;
    this.#clusterId = clusterId;
    if (isOtherCluster || revision < seenRevision) {
      const detail = `the cluster was restored or replaced: it is at revision ${revision}, the mirror at ${seenRevision}`;
      this.#startOver(new EtcdError("REVISION_COMPACTED", detail));
    }

    this.#wantedRevision = Math.max(this.#wantedRevision, revision);
    this.#requestProgress();
    return revision;
  }

  /**
   * Compares the number of keys with the server's, and reports that the mirror is in sync if they
   * are equal. The comparison finds most restores after which the cluster has already passed the
   * mirror's revision. It also finds a deletion at the revision of a compaction, which older
   * versions of etcd leave out of a watch.
   *
   * @returns false if the keys cannot be counted, because their revision was compacted meanwhile
   */
  async #confirmSync(): Promise<boolean> {
    const { revision, storedCount } = this.contents;
    const count = await this.#source.countKeys(revision, this.#options).catch(ignoreCompaction);
    this.#options.signal.throwIfAborted();
    if (count === undefined) return false;
    if (count !== storedCount) {
      const detail = `changes are missing: the server has ${count} keys at revision ${revision}, the mirror ${storedCount}`;
      this.#startOver(new EtcdError("REVISION_COMPACTED", detail));
    }

    this.#retryCount = 0;
    this.#listener.onSynced();
    return true;
  }

  /** Throws `reason` to end the watch, and makes `run` read the whole range again. */
  #startOver(reason: EtcdError): never {
    this.#needsFullRead = true;
    throw reason;
  }

  #reportFailure(error: unknown): void {
    if (this.#options.signal.aborted) return;
    this.#listener.onFailed(asEtcdError(error, true) as Error);
  }
}

/** Returns the error that a mirror reports when its watch has lost the connection. */
function interruptionError(cause: Error): EtcdError {
  const reason = cause instanceof UnreachableError ? cause.reason : cause.message;
  const detail = `the watch of the mirror is interrupted: ${reason}`;
  return new EtcdError("NOT_CONNECTED", detail, { cause });
}

/** A handler for `Promise.catch` that turns the read of a compacted revision into undefined. */
function ignoreCompaction(error: unknown): undefined {
  if (hasCode(error, "REVISION_COMPACTED")) return undefined;
  throw error;
}

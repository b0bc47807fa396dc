/**
 * One Watch call of a client, with its watchers: the counterpart of etcd's `serverWatchStream`. It
 * carries out the client's requests, and passes the events of the store's watchers to its
 * receiver.
 *
 * Invariants:
 *
 * - The creation response is the first response of a watcher, and nothing follows its end.
 * - A watcher gets events only while its caller may read its keys. etcd checks that only when the
 *   watcher is created.
 * - Progress is reported only for watchers that have caught up (`ProgressReporter`).
 *
 * A watcher that needs a compacted revision has ended. But as in etcd, its ID stays in use until
 * the client cancels it, and until then no progress is reported for the stream as a whole.
 */
import { CodedError } from "../../../base/errors.ts";
import type { Log } from "../../../base/platform/log.ts";
import type { WatchId } from "../../../base/proto/watch-id.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { MvccError } from "../../../storage/mvcc/errors.ts";
import {
  type RevisionRange,
  revisionsOf,
  type WatchEvents,
} from "../../../storage/mvcc/watch/packed-events.ts";
import {
  equalOptions,
  Watcher,
  type WatcherOptions,
  type WatchReceiver,
} from "../../../storage/mvcc/watch/watcher.ts";
import type { Watchers } from "../../../storage/mvcc/watch/watchers.ts";
import type { CallContext } from "../contract.ts";
import type { FutureWatchers } from "./future-watchers.ts";
import type { PermissionReview, ReviewedStream } from "./permission-review.ts";
import {
  ProgressReporter,
  type ProgressReporterDependencies,
  type ProgressReporterOwner,
} from "./progress-reporter.ts";
import { RequestQueue, type RequestQueueOwner } from "./request-queue.ts";
import {
  NO_WATCH_ID,
  type WatchCreation,
  type WatchNotice,
  type WatchPermission,
  type WatchStream,
  type WatchStreamReceiver,
} from "./watch-contract.ts";

/** The reasons to reject a watcher that other modules have no error for. */
class WatchError extends CodedError<"WATCH_RANGE_EMPTY" | "WATCH_ID_TAKEN"> {
  override readonly name = "WatchError";
}

/** What all streams of a member share. */
export interface SharedByStreams {
  readonly dependencies: ProgressReporterDependencies & { readonly log?: Log };
  /** The store's watchers, of all streams. */
  readonly watchers: Watchers;
  readonly futureWatchers: FutureWatchers;
  readonly review: Pick<PermissionReview, "isRunning">;
  /** The open streams. A stream removes itself when it closes. */
  readonly streams: Set<ServerWatchStream>;
}

/** The fields in which notices differ. The flags are false by default. */
type NoticeFields = Pick<WatchNotice, "watchId"> &
  Partial<Pick<WatchNotice, "created" | "canceled" | "rejection">>;

export class ServerWatchStream
  implements WatchStream, WatchReceiver, ReviewedStream, ProgressReporterOwner, RequestQueueOwner
{
  /** The active watchers, and the compacted watchers that the client has not canceled yet. */
  readonly watchersById = new Map<WatchId, Watcher>();
  /**
   * The name of the client, by which the store's watchers share their time fairly among clients. It
   * is set with the first watcher, when the user is known.
   */
  client: string | undefined;
  /** Called when the stream closes. `WatchStreams` sets it if the stream requires a leader. */
  onClose: (() => void) | undefined;

  readonly #shared: SharedByStreams;
  readonly #watchers: Watchers;
  readonly #receiver: WatchStreamReceiver;
  readonly #context: CallContext;
  readonly #permission: WatchPermission;
  readonly #requests: RequestQueue;
  readonly #progress: ProgressReporter;

  /** The next candidate for the ID of a watcher whose client has chosen none. */
  #nextWatchId = 0;
  /**
   * The options of the last watcher. Watchers with equal options share one object, because the
   * garbage collector has to copy everything that thousands of new watchers keep.
   */
  #lastOptions: WatcherOptions | undefined;
  #isClosed = false;

  constructor(
    shared: SharedByStreams,
    receiver: WatchStreamReceiver,
    context: CallContext,
    permission: WatchPermission,
  ) {
    this.#shared = shared;
    this.#watchers = shared.watchers;
    this.#receiver = receiver;
    this.#context = context;
    this.#permission = permission;
    this.#requests = new RequestQueue(this, receiver);
    this.#progress = new ProgressReporter(shared.dependencies, shared.watchers, this);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  // ---- calls of the API, which `WatchStream` describes ----

  create(request: WatchCreation): void {
    this.#requests.submit(() => this.#checkAndAdd(request));
  }

  cancel(watchId: WatchId): void {
    this.#requests.submit(() => this.#cancelWatcher(watchId));
  }

  requestProgress(): void {
    this.#requests.submit(() => this.#progress.reportStream());
  }

  resume(): void {
    this.#watchers.resume(this);
  }

  reread(
    watcher: Watcher,
    revisions: RevisionRange,
    done: (events: WatchEvents | undefined) => void,
  ): void {
    this.#watchers.reread(watcher, revisions, done);
  }

  *keys(): Iterable<string> {
    for (const watcher of this.watchersById.values()) {
      if (watcher.state !== "compacted") yield watcher.range.key;
    }
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#progress.stop();
    for (const watcher of this.watchersById.values()) this.#removeFromStore(watcher);
    this.watchersById.clear();
    this.#shared.streams.delete(this);
    this.onClose?.();
  }

  // ---- calls of the member ----

  /** Closes the stream, and tells the receiver why. */
  end(error: unknown): void {
    if (this.#isClosed) return;
    this.close();
    this.#receiver.onEnd(error);
  }

  /** See `WatchStreams.keepResumable`. */
  keepResumable(compactRevision: number): void {
    this.#progress.keepResumable(compactRevision);
  }

  /** Sends a progress notification. Only the `ProgressReporter` may decide that this is safe. */
  sendProgress(watchId: WatchId): void {
    this.#sendNotice({ watchId });
  }

  /**
   * Cancels the watchers that have lost their permission. The stream stays open even if its user
   * was deleted, because `etcd grpc-proxy` does not tell its clients that a stream has ended.
   */
  *review(): CooperativeTask<void> {
    for (const watcher of this.watchersById.values()) {
      // The client of a compacted watcher already knows that the watcher has ended.
      if (watcher.state !== "compacted") this.#cancelIfDenied(watcher);
      yield;
    }
  }

  // ---- calls of the store's watchers, which `WatchReceiver` describes ----

  get isReady(): boolean {
    return this.#receiver.isReady;
  }

  onEvents(watcher: Watcher, events: WatchEvents, revision: number): void {
    // Permissions have changed, and the review may not have reached this watcher yet.
    if (this.#shared.review.isRunning) {
      const wasDenied = this.#cancelIfDenied(watcher);
      if (wasDenied) return;
    }
    if (watcher.options.reportsProgress) this.#progress.onEvents(watcher);
    watcher.resumesAt = revisionsOf(events).to + 1;
    this.#receiver.onEvents(watcher, events, revision);
  }

  /** Charges the time for reading the history to the client. */
  onScanned(watcher: Watcher, tookMs: number): void {
    this.#context.share?.charge(tookMs, watcher.range.key);
  }

  onTooLarge(revision: number): void {
    this.#shared.dependencies.log?.warn(
      "canceled a watcher, because the events of one revision do not fit into the memory limit",
      { revision, client: this.client?.trim() },
    );
  }

  onCompacted(watcher: Watcher, compactRevision: number): void {
    this.#receiver.onNotice({
      revision: 0,
      watchId: watcher.id,
      created: false,
      canceled: true,
      compactRevision,
      rejection: undefined,
    });
  }

  // ---- creation and cancellation ----

  /** Carries out a creation request. Returns a promise if it waits for the permission check. */
  #checkAndAdd(request: WatchCreation): void | Promise<void> {
    let pendingCheck: void | Promise<void>;
    try {
      // The client sees only the first error, so the checks are in etcd's order.
      if (request.startRevision < 0) {
        throw new MvccError("MVCC_COMPACTED", `revision ${request.startRevision} is negative`);
      }
      pendingCheck = this.#permission.mayWatch(request.span);
    } catch (error) {
      this.#rejectCreation(error);
      return;
    }

    if (pendingCheck === undefined) {
      this.#addWatcher(request);
      return;
    }
    return pendingCheck.then(
      () => this.#addIfStillPermitted(request),
      (error: unknown) => this.#rejectCreation(error),
    );
  }

  /** Checks once more, because an entry may have changed the permissions since the first check. */
  #addIfStillPermitted(request: WatchCreation): void {
    if (this.#isClosed) return;
    const denial = this.#permission.maybeDenial(request.span);
    if (denial === undefined) {
      this.#addWatcher(request);
    } else {
      this.#rejectCreation(denial);
    }
  }

  /** Creates a watcher whose permission is checked, and sends the creation response. */
  #addWatcher(request: WatchCreation): void {
    if (this.#isClosed) return;
    let watcher: Watcher;
    try {
      watcher = this.#makeWatcher(request);
    } catch (error) {
      this.#rejectCreation(error);
      return;
    }

    const { startRevision } = request;
    this.client ??= this.#context.share?.client;
    this.#watchers.add(watcher);
    watcher.resumesAt = startRevision === 0 ? this.#watchers.revision : startRevision;
    this.watchersById.set(watcher.id, watcher);
    if (request.reportsProgress) this.#progress.startInterval();
    this.#shared.futureWatchers.onCreated(watcher);
    this.#sendNotice({ watchId: watcher.id, created: true });
  }

  /** @throws WatchError if the range is empty, or the requested ID is in use */
  #makeWatcher(request: WatchCreation): Watcher {
    const { span: keyRange, watchId: requestedId } = request;
    // An undefined end means a single key, and an empty end means all keys from the first key on.
    const hasUpperBound = keyRange.end !== undefined && keyRange.end !== "";
    if (hasUpperBound && keyRange.key >= keyRange.end) {
      throw new WatchError(
        "WATCH_RANGE_EMPTY",
        "the end of the range is not greater than its start",
      );
    }
    if (requestedId !== 0 && this.watchersById.has(requestedId)) {
      throw new WatchError(
        "WATCH_ID_TAKEN",
        `watch ID ${requestedId} is already in use in this stream`,
      );
    }

    if (this.#lastOptions === undefined || !equalOptions(this.#lastOptions, request)) {
      this.#lastOptions = request;
    }
    const watchId = requestedId === 0 ? this.#takeUnusedId() : requestedId;
    return new Watcher(watchId, keyRange, this, this.#lastOptions);
  }

  #takeUnusedId(): number {
    while (this.watchersById.has(this.#nextWatchId)) this.#nextWatchId++;
    const watchId = this.#nextWatchId;
    this.#nextWatchId++;
    return watchId;
  }

  /** Tells the client that no watcher was created. An error without a code is thrown again. */
  #rejectCreation(error: unknown): void {
    if (!(error instanceof CodedError)) throw error;
    if (this.#isClosed) return;
    this.#sendNotice({ watchId: NO_WATCH_ID, created: true, canceled: true, rejection: error });
  }

  /** @param denial the reason, if the watcher has lost its permission */
  #cancelWatcher(watchId: WatchId, denial?: Error): void {
    const watcher = this.watchersById.get(watchId);
    if (watcher === undefined) return;
    this.watchersById.delete(watchId);
    this.#progress.onCanceled(watcher);
    this.#removeFromStore(watcher);
    this.#sendNotice({ watchId, canceled: true, rejection: denial });
  }

  #removeFromStore(watcher: Watcher): void {
    this.#watchers.cancel(watcher);
    this.#shared.futureWatchers.onCanceled(watcher);
  }

  /** Cancels a watcher if its caller may no longer read its keys. Returns whether it has done so. */
  #cancelIfDenied(watcher: Watcher): boolean {
    const denial = this.#permission.maybeDenial(watcher.range);
    if (denial === undefined) return false;
    this.#cancelWatcher(watcher.id, denial);
    return true;
  }

  /** Sends a response without events, at the store's current revision. */
  #sendNotice(fields: NoticeFields): void {
    const { revision } = this.#watchers;
    // Spreading `fields` instead would take most of the time of creating a watcher.
    const { watchId, created = false, canceled = false, rejection } = fields;
    this.#receiver.onNotice({
      revision,
      watchId,
      created,
      canceled,
      compactRevision: 0,
      rejection,
    });
  }
}

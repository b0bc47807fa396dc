/**
 * A single watcher: which keys it watches, who receives its events, and how far it has got.
 * `watchers.ts` explains how watchers are served, and describes their states.
 */
import type { WatchId } from "../../../base/proto/watch-id.ts";
import type { TextKeyRange } from "../key-index/key-index.ts";
import type { WatchEvents } from "./packed-events.ts";
import type { WatchEvent } from "./watch-event.ts";

/**
 * Receives the events of any number of watchers. It is usually a client's watch stream. Its methods
 * must not throw, because they are called in the middle of the store's work.
 */
export interface WatchReceiver {
  /**
   * Whether the receiver accepts more events. When this changes back to true, the receiver must
   * call `Watchers.resume`.
   */
  readonly isReady: boolean;
  /**
   * Identifies the client. Clients take turns at scans of the history, however many receivers each
   * client has. The value must not change once the receiver has a watcher.
   */
  readonly client?: string | undefined;
  /** Reports the duration of one step of a scan that was begun for this watcher. */
  onScanned?(watcher: Watcher, ms: number): void;
  /**
   * Delivers a watcher's events of one revision. A watcher that was behind may get the events of
   * several revisions at once, in order.
   *
   * @param revision the revision for the header of the response. It is the store's revision, except
   *   that the events of a large transaction come with the revision of that transaction.
   */
  onEvents(watcher: Watcher, events: WatchEvents, revision: number): void;
  /**
   * Reports that the changes before `compactRevision` are compacted, and that the watcher has not
   * received all of them. The watcher has ended, and receives nothing after this call.
   */
  onCompacted(watcher: Watcher, compactRevision: number): void;
  /**
   * Is called just before `onCompacted`, if the real cause is that the events of `revision` do not
   * fit into memory.
   */
  onTooLarge?(revision: number): void;
}

/** The options of a watcher, apart from its keys. Only the receiver acts on the last two. */
export interface WatcherOptions {
  /** The first revision to report. 0 means the revision after the current revision. */
  readonly startRevision: number;
  /** etcd's filter `NOPUT`. */
  readonly withoutPuts: boolean;
  /** etcd's filter `NODELETE`. */
  readonly withoutDeletes: boolean;
  /** Whether events include the previous key-value (etcd's `prev_kv`). */
  readonly withPrevious: boolean;
  /** Whether events that are too large for one message may be split (etcd's `fragment`). */
  readonly inFragments: boolean;
  /** Whether progress is reported while there are no events (etcd's `progress_notify`). */
  readonly reportsProgress: boolean;
}

export function equalOptions(a: WatcherOptions, b: WatcherOptions): boolean {
  return (
    a.startRevision === b.startRevision &&
    a.withoutPuts === b.withoutPuts &&
    a.withoutDeletes === b.withoutDeletes &&
    a.withPrevious === b.withPrevious &&
    a.inFragments === b.inFragments &&
    a.reportsProgress === b.reportsProgress
  );
}

export type WatcherState =
  /** The watcher has received everything, and gets new events at once. */
  | "synced"
  /** The watcher waits for the events of a transaction that is too large to send at once. */
  | "delayed"
  /** The watcher waits in the queue for a scan of the history. */
  | "unsynced"
  /** The watcher waits until its receiver is ready again. */
  | "stalled"
  /** The watcher has ended, because its next events are compacted or too large. */
  | "compacted"
  /** The watcher was cancelled, or has not been added yet. */
  | "cancelled";

export class Watcher {
  /** The ID that the receiver has given to the watcher. */
  readonly id: WatchId;
  readonly range: TextKeyRange;
  readonly receiver: WatchReceiver;
  readonly options: WatcherOptions;
  /**
   * The revision from which the client would watch again after a broken connection. The receiver
   * sets it, and may send a progress notification once a compaction has passed it
   * (`server/member/watches/progress-reporter.ts`).
   */
  resumesAt = 0;

  // Only `Watchers` and its parts change the fields below.

  /**
   * The first revision of which the watcher may not have received all changes, like etcd's
   * `minRev`. For a synced watcher, it advances only when one of its keys changes.
   */
  nextRevision = 0;
  state: WatcherState = "cancelled";
  /**
   * Why the watcher last fell behind: the server has postponed its events, or its receiver was
   * full. It is first set when a write leaves the watcher behind, and is never cleared. Starting at
   * a past revision does not set it, and neither does a replacement of the store. Compactions wait
   * only for a watcher that has such a reason. Despite its name, the field is not limited to the
   * state `delayed`.
   */
  delayedBy: "server" | "receiver" | undefined = undefined;
  /** The events that are being collected for the watcher from the transaction that has just ended. */
  pendingEvents: WatchEvent[] | undefined = undefined;

  constructor(id: WatchId, range: TextKeyRange, receiver: WatchReceiver, options: WatcherOptions) {
    this.id = id;
    this.range = range;
    this.receiver = receiver;
    this.options = options;
  }

  /** Whether an event passes the watcher's filters. It does not check the key or the revision. */
  wants(event: WatchEvent): boolean {
    return event.deleted ? !this.options.withoutDeletes : !this.options.withoutPuts;
  }
}

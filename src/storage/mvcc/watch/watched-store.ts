/**
 * What the watchers need from the `Store`, whose comments describe these methods and fields in
 * detail.
 */
import type { NeedsHistory } from "../compaction/compaction-waits.ts";
import type { Observer } from "../store-observer.ts";
import type { HistoryVisitor } from "../store.ts";
import type { Watcher } from "./watcher.ts";

/** The part of the store that a scan of the history reads. */
export interface History {
  readonly revision: number;
  readonly compactRevision: number;
  /** Visits the changes from the revision (`from`, `fromSub`) on, until `visit` returns false. */
  visitHistory(from: number, visit: HistoryVisitor, fromSub?: number): void;
  /** Returns the encoded key-value that a key had before a revision, unless it is compacted. */
  keyValueBefore(
    key: string,
    revision: number,
    compactRevision?: number,
    isOneOfMany?: boolean,
  ): Uint8Array | undefined;
  /** Makes compactions above a revision wait, until the returned function is called. */
  hold(revision: number): () => void;
}

export interface WatchedStore extends History {
  /**
   * The revision from which `db` still has the whole history. It is below `compactRevision` while a
   * compaction waits for watchers.
   */
  readonly completeFrom: number;
  /** Whether the open transaction has so many changes that they are not kept in memory. */
  readonly isInLargeTransaction: boolean;
  /** Sets the observer to which the store reports each write transaction. */
  setObserver(observer: Observer | undefined): void;
  /** Sets the function that a compaction calls to learn whether it should wait for watchers. */
  delayCompactions(needsHistory: NeedsHistory | undefined): void;
}

/**
 * Keeps compactions from removing the changes from `firstRevision` on, and their previous
 * key-values. Finding a previous key-value is a read at the revision before its change, so the hold
 * begins one revision earlier. Returns the function that releases the hold.
 */
export function holdHistoryFrom(history: History, firstRevision: number): () => void {
  // A hold of 0 would mean the current revision.
  return history.hold(Math.max(1, firstRevision - 1));
}

/**
 * Returns the oldest revision that a watcher may still be given. That is normally the compact
 * revision. But a compaction waits for a watcher that was synced and has fallen behind, so such a
 * watcher may read all history that has not been removed yet.
 */
export function compactRevisionFor(store: WatchedStore, watcher: Watcher): number {
  // `delayedBy` is undefined until a write has left the watcher behind for the first time.
  return watcher.delayedBy === undefined ? store.compactRevision : store.completeFrom;
}

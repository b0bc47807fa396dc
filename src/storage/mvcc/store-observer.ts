/**
 * How the store tells the watchers about changes. etcd wraps its store in a `watchableStore` for
 * that purpose; Walnut's store calls one observer.
 *
 * The observer normally gets the changes of a transaction as objects. A large transaction, such as
 * the deletion of a million keys, would cause long garbage collections that way. So beyond
 * `KEPT_CHANGES_MAX` changes, the observer gets only the changed keys, one at a time, and later
 * reads the changes from the history in `db`.
 */
import { WATCH_SCAN_ROWS_MAX } from "../../base/limits.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";

/** A transaction with more changes than this is large, and does not keep them in memory. */
export const KEPT_CHANGES_MAX = WATCH_SCAN_ROWS_MAX;

/** A put or a deletion. The `kv` of a deletion has only the key and the mod revision. */
export interface Change {
  readonly deleted: boolean;
  readonly kv: KeyValue;
}

/**
 * Is notified of each write transaction that has changed something. Its methods must not write to
 * the store, and must not throw.
 */
export interface Observer {
  /** Called instead of `onTransaction` after `Store.putSingle`, the most frequent write. */
  onPut(kv: KeyValue): void;
  /**
   * Called when a transaction has ended. `Store.keyValueBefore` returns what a changed key had
   * before.
   *
   * @param changes in the order of their sub revisions. For a large transaction it is undefined,
   *   and `Store.visitHistory` has the changes
   */
  onTransaction(revision: number, changes: readonly Change[] | undefined): void;
  /**
   * Called with each changed key of a large transaction, before that transaction ends. It must not
   * keep `key`.
   */
  onLargeChange?(key: Uint8Array): void;
  /**
   * Whether the observer will read this key's previous key-value when the key changes. A writer can
   * then load that key-value beforehand, because the observer cannot wait for the disk.
   */
  needsPrevious?(key: Uint8Array): boolean;
}

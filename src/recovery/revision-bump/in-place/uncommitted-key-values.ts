/**
 * A member that is forced to continue alone keeps its whole log, also the entries that may never
 * have been committed. The lost majority may have overwritten those entries, and used their
 * revisions for other values of the same keys.
 *
 * A client may have read such a value. If it then compares the key's mod revision, the compare
 * would succeed although the value differs. So when the member's revision jumps ahead
 * (`bump-if-noted.ts`), this file puts these keys again, which gives them new mod revisions.
 */
import { latin1FromBytes, utf8FromText } from "../../../base/binary/text.ts";
import { encodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { WriteTransaction } from "../../../storage/bolt/transaction.ts";
import { BUCKETS } from "../../../storage/mvcc/backend/backend.ts";
import { revisionBytes } from "../../../storage/mvcc/revisions/revision.ts";
import type { AppliedEntry } from "../../replay/replay.ts";

export class UncommittedKeyValues {
  /** The last entry that is known to be committed. */
  readonly #commitIndex: number;
  /** The keys that later entries have put and not deleted, in the order of their last changes. */
  readonly #keyValuesByKey = new Map<string, KeyValue>();

  constructor(commitIndex: number) {
    this.#commitIndex = commitIndex;
  }

  /** Takes each entry of the replay. */
  onEntry({ entry, changes }: AppliedEntry): void {
    if (entry.index <= this.#commitIndex) return;
    for (const { key, after } of changes()) {
      const keyText = latin1FromBytes(key);
      // Deleting the key first moves it to the end of the map's order.
      this.#keyValuesByKey.delete(keyText);
      if (after !== undefined) this.#keyValuesByKey.set(keyText, after);
    }
  }

  /**
   * Adds the row of an ordinary put for each key, with one revision each, from `firstRevision` on.
   * A key keeps its value, its lease and its create revision, which orders the waiters for a lock.
   *
   * @returns the revision after the last of these rows
   */
  putAgain(transaction: WriteTransaction, firstRevision: number): number {
    const rows = transaction.createBucketIfNotExists(utf8FromText(BUCKETS.key));
    let modRevision = firstRevision;
    for (const keyValue of this.#keyValuesByKey.values()) {
      const row = encodeKeyValue({ ...keyValue, modRevision, version: keyValue.version + 1 });
      rows.put(revisionBytes(modRevision, 0), row);
      modRevision++;
    }
    return modRevision;
  }
}

/**
 * Gives new revisions to the keys that a member has from entries which may never have been
 * committed.
 *
 * A member that is forced to continue alone keeps its whole log. But the lost majority may have
 * overwritten the last entries, and given their revisions to other values of the same keys. A
 * client that has read such a value holds a mod revision that now seems to match, although its
 * compare must fail. So the revision bump puts these keys again.
 */
import { latin1FromBytes, utf8FromText } from "../../base/binary/text.ts";
import { encodeKeyValue } from "../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { WriteTransaction } from "../../storage/bolt/transaction.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { revisionBytes } from "../../storage/mvcc/revisions/revision.ts";
import type { AppliedEntry } from "../replay/replay.ts";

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

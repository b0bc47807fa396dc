/**
 * Lists the keys that an entry has changed during a replay of the log (`replay.ts`). The changes
 * are not recorded while the entry is applied. They are read from the store's history, and only if
 * a caller asks for them.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import type { Store } from "../../storage/mvcc/store.ts";
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";

/** A change that an entry has really made to one key. */
export interface KeyChange {
  readonly key: Uint8Array;
  /** The revision of the change. */
  readonly revision: number;
  /** The key-value after the change, or undefined if the key was deleted. */
  readonly after: KeyValue | undefined;
  /** The key-value before that revision, or undefined if the key did not exist. */
  readonly before: KeyValue | undefined;
}

/** Changes are read from the history in batches, because one entry may have millions. */
const BATCH_CHANGES_MAX = 256;

/** Yields the changes of a revision, in the order in which they were made. */
export function* changesAt(store: Store, revision: number): Generator<KeyChange> {
  let nextSub = 0;
  for (;;) {
    const batch: { readonly isDeleted: boolean; readonly kv: KeyValue }[] = [];
    store.visitHistory(
      revision,
      (main, isDeleted, value, start, end, sub) => {
        if (main !== revision) return false;
        batch.push({ isDeleted, kv: decodeKeyValue(value.subarray(start, end)) });
        nextSub = sub + 1;
        return batch.length < BATCH_CHANGES_MAX;
      },
      nextSub,
    );

    for (const { isDeleted, kv } of batch) {
      const encodedBefore = store.keyValueBefore(latin1FromBytes(kv.key), revision);
      yield {
        key: kv.key,
        revision,
        after: isDeleted ? undefined : kv,
        before: encodedBefore === undefined ? undefined : decodeKeyValue(encodedBefore),
      };
    }
    if (batch.length < BATCH_CHANGES_MAX) return;
  }
}

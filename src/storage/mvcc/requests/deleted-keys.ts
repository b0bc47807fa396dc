/**
 * Tells which keys the operations of a transaction would have deleted so far, without running those
 * operations. The last operation that touches a key decides: a put undoes earlier deletions.
 *
 * A transaction is checked before it runs. A put with `ignore_value` or `ignore_lease` needs its
 * key to exist, so the check must know whether an earlier operation deletes it.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import type { RequestOp } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { TextKeyRange } from "../key-index/key-index.ts";
import { keyRangeOf } from "./requests.ts";
import { WatcherGroups } from "../watch/watcher-groups.ts";

interface Deletion {
  readonly range: TextKeyRange;
  /** The number of deletions before this deletion. */
  readonly position: number;
}

export class DeletedKeys {
  /** `WatcherGroups` is used here only as an index that finds the ranges that contain a key. */
  readonly #deletions = new WatcherGroups<Deletion>();
  /** For each key that has been put, the number of deletions before its last put. */
  readonly #deletionsBeforePut = new Map<string, number>();

  /** Records the next operation. Only puts and deletions matter. */
  add({ request }: RequestOp): void {
    const deletionCount = this.#deletions.size;
    if (request?.$case === "requestPut") {
      this.#deletionsBeforePut.set(latin1FromBytes(request.value.key), deletionCount);
    } else if (request?.$case === "requestDeleteRange") {
      const range = keyRangeOf(request.value.key, request.value.rangeEnd);
      if (!isEmptyRange(range)) this.#deletions.add({ range, position: deletionCount });
    }
  }

  /** Whether a recorded deletion covers the key, and no later operation puts the key again. */
  has(keyBytes: Uint8Array): boolean {
    const key = latin1FromBytes(keyBytes);
    const undoneCount = this.#deletionsBeforePut.get(key) ?? 0;
    return this.#deletions.watchersOf(key).some(({ position }) => position >= undoneCount);
  }
}

/** Whether a range is empty. An undefined `end` means one key, and "" means no upper bound. */
function isEmptyRange({ key, end }: TextKeyRange): boolean {
  return end !== undefined && end !== "" && end <= key;
}

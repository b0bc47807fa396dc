/**
 * What the store has done for one request: the branches that it took, and the keys that its writes
 * found. The response does not say all of that, and is not even built in full unless a client waits
 * for it. `Outcome` in `storage/outcomes/outcome.ts` describes the fields.
 *
 * One trace serves all requests in turn, so that a put allocates nothing for it.
 */
import { kibibytes } from "../../base/units.ts";

/** The deleted keys of a request are kept if they have at most this size together. */
const DELETED_KEY_BYTES_MAX = kibibytes(2);

export class WriteTrace {
  readonly branches: boolean[] = [];
  readonly foundCounts: number[] = [];
  readonly #deletedKeys: Uint8Array[] = [];
  #deletedKeyBytes = 0;

  get deletedKeys(): readonly Uint8Array[] | undefined {
    return this.#deletedKeyBytes > DELETED_KEY_BYTES_MAX ? undefined : this.#deletedKeys;
  }

  /** Notes a deleted key that the request does not name. It keeps a copy. */
  addDeletedKey(key: Uint8Array): void {
    this.#deletedKeyBytes += key.length;
    if (this.#deletedKeyBytes <= DELETED_KEY_BYTES_MAX) this.#deletedKeys.push(new Uint8Array(key));
  }

  reset(): void {
    // Setting `length` would free an array's storage, which the next request allocates again.
    while (this.branches.length > 0) this.branches.pop();
    while (this.foundCounts.length > 0) this.foundCounts.pop();
    while (this.#deletedKeys.length > 0) this.#deletedKeys.pop();
    this.#deletedKeyBytes = 0;
  }
}

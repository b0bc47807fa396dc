/**
 * A change of one key, as watchers receive it. All watchers that get the change together share one
 * object. The event looks up its previous key-value, and encodes itself, when the first watcher
 * needs that, and keeps the result for the other watchers.
 */
import { encodeEvent, eventSize } from "../../../base/proto/fast/watch-responses.ts";
import { tryNonBlocking, PageMiss } from "../../bolt/page-miss.ts";

/**
 * Looks up the encoded key-value that a key had before a revision. Returns undefined if the key did
 * not exist then, or if that key-value is compacted.
 */
export type FindPrevious = (key: string, revision: number) => Uint8Array | undefined;

/**
 * The outcome of looking up a previous key-value. An error is kept and thrown later, so that it
 * reaches only the watchers that want the previous key-value, and not the write.
 */
type PreviousLookup = { readonly keyValue: Uint8Array | undefined } | { readonly error: unknown };

export class WatchEvent {
  /** The key, as text with one character for each byte. */
  readonly key: string;
  /** The main revision of the change. */
  readonly revision: number;
  readonly deleted: boolean;
  /** The new, encoded `KeyValue`. For a deletion, it has only the key and the mod revision. */
  readonly keyValue: Uint8Array;
  /** Whether this put has created the key. No previous key-value is looked up then. */
  readonly isCreation: boolean;
  readonly #findPrevious: FindPrevious;

  // These fields are undefined until they are first needed.
  #encodedWithoutPrevious: Uint8Array | undefined;
  #encodedWithPrevious: Uint8Array | undefined;
  #previousLookup: PreviousLookup | undefined;

  constructor(
    key: string,
    revision: number,
    isDeletion: boolean,
    keyValue: Uint8Array,
    isCreation: boolean,
    findPrevious: FindPrevious,
  ) {
    this.key = key;
    this.revision = revision;
    this.deleted = isDeletion;
    this.keyValue = keyValue;
    this.isCreation = isCreation;
    this.#findPrevious = findPrevious;
  }

  /**
   * The encoded key-value that the key had before this change, if there is any. Reading it may wait
   * for the disk, unless `tryPrevious` has succeeded before.
   *
   * @throws the error of the first lookup, each time it is read
   */
  get previous(): Uint8Array | undefined {
    if (this.isCreation) return undefined;
    this.#previousLookup ??= this.#lookUpPrevious();
    if ("error" in this.#previousLookup) throw this.#previousLookup.error;
    return this.#previousLookup.keyValue;
  }

  /** Returns the encoded `mvccpb.Event`. Watchers share these bytes, so nobody may change them. */
  encoded(withPrevious: boolean): Uint8Array {
    if (withPrevious && !this.isCreation) {
      this.#encodedWithPrevious ??= encodeEvent(this.deleted, this.keyValue, this.previous);
      return this.#encodedWithPrevious;
    }
    this.#encodedWithoutPrevious ??= encodeEvent(this.deleted, this.keyValue, undefined);
    return this.#encodedWithoutPrevious;
  }

  /** Returns the length of `encoded(withPrevious)`, without encoding the event. */
  size(withPrevious: boolean): number {
    return eventSize(this.deleted, this.keyValue, withPrevious ? this.previous : undefined);
  }

  /**
   * Looks up the previous key-value, unless that would wait for the disk. In that case it returns a
   * `PageMiss`, which says when the page has been fetched. Any other failure is thrown later, by
   * `previous`.
   *
   * @param missCount how many page misses in a row the caller has had. From `MISSES_MAX` on
   *   (`bolt/page-miss.ts`), the lookup waits for the disk, so that the caller is certain to make
   *   progress.
   */
  tryPrevious(missCount = 0): PageMiss | undefined {
    if (this.isCreation || this.#previousLookup !== undefined) return undefined;
    const lookup = tryNonBlocking(() => this.#lookUpPrevious(), missCount);
    if (lookup instanceof PageMiss) return lookup;
    this.#previousLookup = lookup;
    return undefined;
  }

  #lookUpPrevious(): PreviousLookup {
    try {
      return { keyValue: this.#findPrevious(this.key, this.revision) };
    } catch (error) {
      // A page miss is no failure: the lookup is repeated when the page has arrived.
      if (error instanceof PageMiss) throw error;
      return { error };
    }
  }
}

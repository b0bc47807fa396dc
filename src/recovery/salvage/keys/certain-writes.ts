/**
 * When a salvage cannot rebuild lost revisions exactly, it guesses their changes from the log
 * entries that made them, called a window (`guess-rows.ts`). This file finds the keys whose last
 * write in the window cannot have failed, whatever the lost data was. A plain put or deletion is
 * such a write. A transaction is one if its condition is proven to have held
 * (docs/internals/salvage.md, "Writes with a condition").
 *
 * The caller must rule out that a missing permission or an alarm has made an entry fail.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { hasKey } from "../../../base/key-ranges.ts";
import type { PutRequest, TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { evaluateAll, type KeyFacts, UNKNOWN_KEY } from "../../inference/compares.ts";
import type { RequestEntry } from "../log/requests.ts";

/** Follows the entries of one window. Keys are latin1 text. */
export class CertainWrites {
  /** The kind of each key's last write so far. A key is missing if that write may have failed. */
  readonly lastWrites = new Map<string, "put" | "deletion">();
  /** The keys that any entry so far may have deleted. */
  readonly possiblyDeletedKeys = new Set<string>();

  /** The keys that any entry so far may have put. */
  readonly #possiblyPutKeys = new Set<string>();
  /** The index of the last grant of each lease in the window. */
  readonly #grantIndexes = new Map<bigint, number>();
  readonly #hasLease: (id: bigint) => boolean;
  readonly #provenFactsBefore: (key: string) => KeyFacts;

  /**
   * @param entries all entries of the window
   * @param hasLease whether a lease exists after the window
   * @param provenFactsBefore returns what is proven of a key before the window
   */
  constructor(
    entries: readonly RequestEntry[],
    hasLease: (id: bigint) => boolean,
    provenFactsBefore: (key: string) => KeyFacts,
  ) {
    for (const { request, index } of entries) {
      if (request.leaseGrant !== undefined) this.#grantIndexes.set(request.leaseGrant.ID, index);
    }
    this.#hasLease = hasLease;
    this.#provenFactsBefore = provenFactsBefore;
  }

  /**
   * Adds the next entry of the window.
   *
   * @param deletedKeys the keys that the entry may delete
   */
  add(entry: RequestEntry, deletedKeys: readonly string[]): void {
    const isCertain = this.#hasCertainlyWritten(entry);

    for (const key of deletedKeys) {
      this.possiblyDeletedKeys.add(key);
      if (isCertain) this.lastWrites.set(key, "deletion");
      else this.lastWrites.delete(key);
    }

    for (const put of entry.puts) {
      const key = latin1FromBytes(put.key);
      this.#possiblyPutKeys.add(key);
      // A transaction may both put a key and delete a range without an end that contains it, in
      // either order.
      const isLastWrite = isCertain && !entry.deletions.some((range) => hasKey(range, put.key));
      if (isLastWrite) this.lastWrites.set(key, "put");
      else this.lastWrites.delete(key);
    }
  }

  /** Whether all writes of an entry have been carried out. A revocation never counts as certain. */
  #hasCertainlyWritten({ request, puts, index }: RequestEntry): boolean {
    if (request.leaseRevoke !== undefined) return false;
    if (request.txn !== undefined && !this.#runsAllWrites(request.txn)) return false;
    return puts.every((put) => this.#cannotFail(put, index));
  }

  /** A put fails if its lease is missing, or if it keeps the value or lease of a missing key. */
  #cannotFail({ ignoreValue, ignoreLease, lease }: PutRequest, index: number): boolean {
    if (ignoreValue || ignoreLease) return false;
    if (lease === 0n) return true;
    const isGrantedEarlier = (this.#grantIndexes.get(lease) ?? 0) < index;
    return isGrantedEarlier && this.#hasLease(lease);
  }

  /**
   * Whether a transaction only writes if it succeeds, only reads if it fails, and is proven to have
   * succeeded.
   */
  #runsAllWrites({ compare, success, failure }: TxnRequest): boolean {
    const successOnlyWrites = success.every(
      ({ request }) => request?.$case === "requestPut" || request?.$case === "requestDeleteRange",
    );
    const failureOnlyReads = failure.every(({ request }) => request?.$case === "requestRange");
    if (!successOnlyWrites || !failureOnlyReads) return false;
    return evaluateAll(compare, (key) => this.#provenFactsNow(latin1FromBytes(key))) === true;
  }

  /** What was proven of a key before the window holds until an entry may have changed the key. */
  #provenFactsNow(key: string): KeyFacts {
    const mayHaveChanged = this.#possiblyPutKeys.has(key) || this.possiblyDeletedKeys.has(key);
    return mayHaveChanged ? UNKNOWN_KEY : this.#provenFactsBefore(key);
  }
}

/**
 * Says which requests can have made a revision. Since its last compaction, `db` has a row for each
 * key that a revision has changed. This file keeps a signature of those rows for each revision, and
 * computes the same signature from the writes of a request.
 *
 * Different writes can have one signature. That is harmless, since an equal signature proves
 * nothing. Only a different one does.
 */
import { crc32cSigned } from "../../../base/binary/crc32c.ts";
import { hasKey } from "../../../base/key-ranges.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { isPut } from "../../../base/proto/txn-walk.ts";
import type { DatabaseRow } from "../../../storage/data-directory/database-rows.ts";
import type { RequestPath } from "./request-paths.ts";

/** These two signatures fit any revision, and any revision that has only deleted keys. */
export const ANY_CHANGE = 0;
const ANY_DELETION = 1;
/** Every other signature has this bit. */
const SPECIFIC = 2;

/** Beyond this many revisions that only delete, any range may have had their keys. */
const DELETED_KEYS_MAX = 50_000;

const HAS_CREATED = 1;
const HAS_UPDATED = 2;

export class StoredHistory {
  /** The revisions after this one, up to `lastRevision`, are known. */
  readonly baseRevision: number;
  readonly lastRevision: number;

  // These arrays have an element for each known revision.
  /** The sum of the hashes of the puts, or without a put, the hash of the first deleted key. */
  readonly #hashes: Int32Array;
  readonly #putFlags: Uint8Array;
  readonly #deletedCounts: Uint32Array;
  readonly #firstDeletedKeys = new Map<number, Uint8Array>();
  /** An element is 1 if the revision that is so far before `lastRevision` has created a key. */
  readonly #creations: Uint8Array;

  /** @param revisionCount how many of the last revisions the entries of the log can have made */
  constructor(lastRevision: number, compactRevision: number, revisionCount: number) {
    const baseRevision = Math.max(compactRevision, lastRevision - revisionCount - 1, 0);
    this.#creations = new Uint8Array(revisionCount);
    this.baseRevision = baseRevision;
    this.lastRevision = lastRevision;
    this.#hashes = new Int32Array(lastRevision - baseRevision);
    this.#putFlags = new Uint8Array(this.#hashes.length);
    this.#deletedCounts = new Uint32Array(this.#hashes.length);
  }

  /** Adds the next row of the database. */
  add({ revision, isTombstone, keyValue }: DatabaseRow): void {
    const age = this.lastRevision - keyValue.createRevision;
    if (!isTombstone && age < this.#creations.length) this.#creations[age] = 1;

    const slot = this.#maybeSlot(revision);
    if (slot === undefined) return;
    const hasPuts = this.#putFlags[slot] !== 0;
    if (!isTombstone) {
      this.#hashes[slot] = (hasPuts ? this.#hashes[slot]! : 0) + hashOfPut(keyValue);
      this.#putFlags[slot]! |= keyValue.version === 1 ? HAS_CREATED : HAS_UPDATED;
      return;
    }

    this.#deletedCounts[slot]!++;
    if (hasPuts || this.#deletedCounts[slot] !== 1) return;
    this.#hashes[slot] = crc32cSigned(0, keyValue.key);
    if (this.#firstDeletedKeys.size < DELETED_KEYS_MAX) {
      this.#firstDeletedKeys.set(revision, new Uint8Array(keyValue.key));
    }
  }

  /** Whether writes with a signature can have made a revision. */
  fitsSignature(revision: number, signature: number): boolean {
    const slot = this.#maybeSlot(revision);
    if (slot === undefined || signature === ANY_CHANGE) return true;
    if (signature === ANY_DELETION) return this.#putFlags[slot] === 0;
    return signature === (this.#hashes[slot]! | SPECIFIC);
  }

  /** Like `fitsSignature`, but it also checks the deletions of the path. */
  fitsPath(revision: number, path: RequestPath): boolean {
    const slot = this.#maybeSlot(revision);
    if (slot === undefined || path.isSummary) return true;
    if (!this.fitsSignature(revision, signatureOf(path))) return false;
    if (this.#deletedCounts[slot] === 0) return path.writes.some(isPut);

    const key = this.#firstDeletedKeys.get(revision);
    return path.writes.some(
      (write) => !isPut(write) && (key === undefined || "ID" in write || hasKey(write, key)),
    );
  }

  /** Returns the number of keys that each write has found, if the path has made the revision. */
  foundCounts(revision: number, { writes }: RequestPath): (number | undefined)[] {
    const slot = this.#maybeSlot(revision);
    if (slot === undefined) {
      const hasCreatedKey = this.#creations[this.lastRevision - revision] === 1;
      return hasCreatedKey && writes.length === 1 ? [0] : [];
    }
    const deletedCount = this.#deletedCounts[slot]!;
    const isCountClear = deletedCount === 0 || writes.filter((write) => !isPut(write)).length === 1;
    return writes.map((write) => {
      if (!isPut(write)) return isCountClear ? deletedCount : undefined;
      if (this.#putFlags[slot] === HAS_CREATED) return 0;
      return this.#putFlags[slot] === HAS_UPDATED ? 1 : undefined;
    });
  }

  #maybeSlot(revision: number): number | undefined {
    const isKnown = revision > this.baseRevision && revision <= this.lastRevision;
    return isKnown ? revision - this.baseRevision - 1 : undefined;
  }
}

/** Returns a hash of what a put stores. */
export function hashOfPut(put: Pick<KeyValue, "key" | "value" | "lease">): number {
  const seed = put.lease === 0n ? 1 : Number(BigInt.asUintN(31, put.lease));
  return crc32cSigned(crc32cSigned(seed, put.key), put.value);
}

/** Returns the signature of a revision that a path has made. */
export function signatureOf({ writes, isSummary }: RequestPath): number {
  const puts = writes.filter(isPut);
  if (isSummary || puts.some((put) => put.ignoreValue || put.ignoreLease)) return ANY_CHANGE;
  if (puts.length > 0) return puts.reduce((sum, put) => (sum + hashOfPut(put)) | 0, 0) | SPECIFIC;

  const [write] = writes;
  const deletesOneKey = writes.length === 1 && "rangeEnd" in write! && write.rangeEnd.length === 0;
  return deletesOneKey ? crc32cSigned(0, write.key) | SPECIFIC : ANY_DELETION;
}

/**
 * The checksum of etcd's `HashKV` call, by which members check that they hold the same history.
 *
 * The hash is a CRC-32C over the name of the bucket `key`, and over the key and the value of each
 * row up to the requested revision. Members compact in the background, each at its own pace, and
 * yet their hashes must agree. So two kinds of rows are left out:
 *
 * - Rows up to the compact revision that a read at the requested revision does not see. One member
 *   may already have deleted them, and another not yet.
 * - A tombstone at the compact revision itself. etcd up to 3.5.15 deletes that tombstone, and later
 *   versions keep it.
 *
 * Walnut differs from etcd if a read at the requested revision sees no key at all. etcd then covers
 * whatever its compaction has not deleted yet, so its hash changes until the compaction ends.
 * Walnut covers the rows that will be left at the end.
 */
import { bytesFromLatin1 } from "../../../base/binary/text.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import { runInSlices } from "../../../base/platform/slices.ts";
import { BUCKETS, type Backend } from "../backend/backend.ts";
import type { KeyValueVisitor } from "../backend/bolt-interface.ts";
import { scanBucket } from "../backend/bucket-scan.ts";
import { compactedError, futureRevisionError } from "../errors.ts";
import type { IndexScans } from "../compaction/index-scans.ts";
import { KeyValueChecksum } from "./key-value-checksum.ts";
import { RevisionSet } from "../revisions/revision-set.ts";
import { isTombstoneKey, mainOf, subOf } from "../revisions/revision.ts";

/** The result of `HashKV` on a running store. */
export interface KeyValueHash {
  readonly hash: number;
  /** The compact revision that the hash starts from, or -1 if there had been no compaction. */
  readonly compactRevision: number;
  /** The store's revision when the hash was taken, which may be above the requested revision. */
  readonly currentRevision: number;
}

/** The hash that a compaction has computed of the rows that it scanned. All members get the same. */
export interface StoredHash {
  /** The revision of the compaction. */
  readonly revision: number;
  /** The revision of the compaction before it, or -1 if there was none. */
  readonly compactRevision: number;
  readonly hash: number;
}

/** The current revision and the compact revision of a store. */
export interface StoreRevisions {
  readonly revision: number;
  readonly compactRevision: number;
}

interface HistoryHashesDependencies {
  readonly clock: Clock;
  readonly backend: Backend;
  readonly indexScans: IndexScans;
}

/** The hashes of this many compactions are remembered, as in etcd. */
const STORED_HASHES_MAX = 10;

const KEY_BUCKET_NAME = bytesFromLatin1(BUCKETS.key);

/**
 * Serves `HashKV` for a running store, and remembers the hashes of its last compactions. It is the
 * counterpart of etcd's `HashStorage`.
 */
export class HistoryHashes {
  readonly #dependencies: HistoryHashesDependencies;
  #stored: StoredHash[] = [];

  constructor(dependencies: HistoryHashesDependencies) {
    this.#dependencies = dependencies;
  }

  /** The hashes of the last compactions, by ascending revision. */
  get stored(): readonly StoredHash[] {
    return this.#stored;
  }

  /** Remembers the hash of a compaction, and forgets the oldest hash if there are too many. */
  add(hash: StoredHash): void {
    this.#stored.push(hash);
    this.#stored.sort((a, b) => a.revision - b.revision);
    if (this.#stored.length > STORED_HASHES_MAX) {
      this.#stored = this.#stored.slice(-STORED_HASHES_MAX);
    }
  }

  /**
   * Returns the stored hash if a recent compaction was at the requested revision. Otherwise it
   * computes the hash from `db`, in time slices.
   *
   * @param requested 0 means the current revision
   * @param store is read again after the wait for a read transaction, so it must be the store
   *   itself and not a copy of its revisions
   * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`
   */
  async hashKv(requested: number, store: StoreRevisions): Promise<KeyValueHash> {
    const { backend, clock } = this.#dependencies;

    // 0 means the current revision, even after a compaction at revision 0.
    const stored = this.#stored.find(({ revision }) => revision === requested);
    if (stored !== undefined && requested > 0) {
      const { hash, compactRevision } = stored;
      return { hash, compactRevision, currentRevision: store.revision };
    }
    checkHashedRevision(requested, store);

    // The store may change before the read begins. So its revisions are checked again and recorded
    // at that very moment, and the index scan is queued ahead of any later compaction.
    let revision = requested;
    let compactRevision = 0;
    let currentRevision = 0;
    let keep: Promise<RevisionSet | undefined> | undefined;
    const read = await backend.pin(() => {
      checkHashedRevision(requested, store);
      currentRevision = store.revision;
      compactRevision = store.compactRevision;
      if (requested === 0) revision = currentRevision;
      keep = this.#collectCoveredRevisions(revision, compactRevision);
    });

    try {
      const hasher = new HistoryHasher(compactRevision, revision, await keep!);
      const bucket = read.bucket(KEY_BUCKET_NAME)!;
      await runInSlices(scanBucket(bucket, hasher.add, undefined, hasher.flush), clock);
      return { hash: hasher.hash, compactRevision, currentRevision };
    } finally {
      read.end();
    }
  }

  /** Returns the `keep` set for a `HistoryHasher`, or undefined if nothing has been compacted. */
  async #collectCoveredRevisions(
    revision: number,
    compactRevision: number,
  ): Promise<RevisionSet | undefined> {
    if (compactRevision <= 0) return undefined;
    const keep = new RevisionSet();
    await this.#dependencies.indexScans.collectVisible(revision, compactRevision, keep);
    return keep;
  }
}

/**
 * Checks that the revision that `HashKV` asks for is neither compacted nor in the future.
 *
 * @throws MvccError `MVCC_COMPACTED`, `MVCC_FUTURE_REVISION`
 */
export function checkHashedRevision(requested: number, store: StoreRevisions): void {
  const { revision, compactRevision } = store;
  if (requested > 0 && requested < compactRevision) {
    throw compactedError(requested, compactRevision);
  }
  if (requested > revision) throw futureRevisionError(requested, revision);
}

/**
 * Computes the hash from the rows of the bucket `key`, which it must be given in order. It is the
 * counterpart of etcd's `kvHasher`.
 */
export class HistoryHasher {
  readonly #compactRevision: number;
  readonly #revision: number;
  readonly #keep: RevisionSet | undefined;
  readonly #checksum = new KeyValueChecksum();

  /**
   * @param revision the last main revision that the hash covers
   * @param keep up to `compactRevision`, only the revisions in this set are covered. Undefined
   *   covers them all
   */
  constructor(compactRevision: number, revision: number, keep: RevisionSet | undefined) {
    this.#compactRevision = compactRevision;
    this.#revision = revision;
    this.#keep = keep;
    this.#checksum.addBytes(KEY_BUCKET_NAME);
  }

  get hash(): number {
    return this.#checksum.value;
  }

  /**
   * Adds a row, unless the hash leaves it out. Returns false for a row above the hash's revision.
   * The row's bytes must not change before the next `flush`.
   */
  readonly add: KeyValueVisitor = (key, keyStart, keyEnd, value, valueStart, valueEnd) => {
    const main = mainOf(key, keyStart);
    if (main > this.#revision) return false;
    if (main <= this.#compactRevision) {
      if (this.#keep?.has(main, subOf(key, keyStart)) === false) return true;
      if (main === this.#compactRevision && isTombstoneKey(key, keyStart, keyEnd)) return true;
    }
    this.#checksum.add(key, keyStart, keyEnd, value, valueStart, valueEnd);
    return true;
  };

  /** Checksums the rows that were added. A scan calls this at the end of each leaf. */
  readonly flush = (): void => this.#checksum.flush();
}

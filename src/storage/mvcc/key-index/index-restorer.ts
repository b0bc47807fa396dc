/**
 * When the store opens, this class rebuilds what is kept only in memory: the key index, and which
 * keys are attached to which lease. It scans the bucket `key` once, in the order of the revisions,
 * and checks each row on the way. It is the counterpart of the scan in etcd's `store.restore`.
 *
 * In this file, a row is an entry of that bucket: a revision with its key-value.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import type { Log } from "../../../base/platform/log.ts";
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { BUCKETS, type Backend } from "../backend/backend.ts";
import type { KeyValueVisitor } from "../backend/bolt-interface.ts";
import { scanBucket } from "../backend/bucket-scan.ts";
import type { KeyIndex } from "./key-index.ts";
import type { LeaseAttacher } from "../lease-attacher.ts";
import { misplacedRowError, RevisionSequence } from "../revisions/revision-sequence.ts";
import {
  FIRST_REVISION,
  isTombstoneKey,
  mainOf,
  revisionBytes,
  subOf,
} from "../revisions/revision.ts";
import { readStoredRevision } from "../revisions/stored-revision.ts";

/** How far the scan has come. */
export interface RestoreProgress {
  /** The number of rows that have been read. */
  readonly revisions: number;
  /** The main revision of the last row that has been read. */
  readonly main: number;
}

export class IndexRestorer {
  readonly #index: KeyIndex;
  readonly #backend: Backend;
  readonly #leases: LeaseAttacher;
  /**
   * Detects a lost write from the order of the rows. A gap between revisions only suggests such a
   * loss, but a revision that goes back proves it.
   */
  readonly #sequence: RevisionSequence;
  /** The key-value of the current row. It is reused, so that a row allocates nothing. */
  readonly #keyValue = new StoredKeyValue();
  /** The keys whose newest revision so far names a lease that does not exist, with that lease. */
  readonly #missingLeaseByKey = new Map<string, bigint>();

  #rowCount = 0;
  #lastRevision = FIRST_REVISION;
  #largestKeyValueBytes = 0;

  /**
   * @param compactRevision the revision of the last compaction that was requested, or 0 if there
   *   was none
   */
  constructor(index: KeyIndex, backend: Backend, leases: LeaseAttacher, compactRevision: number) {
    this.#index = index;
    this.#backend = backend;
    this.#leases = leases;
    this.#sequence = new RevisionSequence(compactRevision);
  }

  get progress(): RestoreProgress {
    return { revisions: this.#rowCount, main: this.#lastRevision };
  }

  /** The main revision of the last row, or that of a new store if there are no rows. */
  get lastRevision(): number {
    return this.#lastRevision;
  }

  get largestKeyValueBytes(): number {
    return this.#largestKeyValueBytes;
  }

  /** The number of keys that name a lease that does not exist. */
  get missingLeaseKeyCount(): number {
    return this.#missingLeaseByKey.size;
  }

  /**
   * Returns the scan as a cooperative task.
   *
   * @throws MvccError `MVCC_CORRUPT`, from a step
   */
  scan(): CooperativeTask<void> {
    const firstKey = revisionBytes(FIRST_REVISION, 0);
    return scanBucket(this.#backend.reader(BUCKETS.key), this.#restoreRow, firstKey);
  }

  /** Logs what the scan has found that is suspicious, but no reason to reject the file. */
  logFindings(log: Log): void {
    for (const lease of this.#missingLeaseByKey.values()) {
      log.error("failed to attach a lease", { "lease-id": lease });
    }
    if (this.#sequence.firstGap !== undefined) {
      log.warn(
        "db lacks some revisions: unless its keys came from `etcdctl migrate`, the disk has lost a write, so compare this member with another one or a backup",
        { "before-revision": this.#sequence.firstGap },
      );
    }
  }

  /** Checks one row of the bucket `key`, and replays its change into the index and the leases. */
  readonly #restoreRow: KeyValueVisitor = (rowKey, start, end, value, valueStart, valueEnd) => {
    const { path } = this.#backend;
    const keyValue = this.#keyValue;
    readStoredRevision(path, rowKey, start, end, value, valueStart, valueEnd, keyValue);

    const main = mainOf(rowKey, start);
    const sub = subOf(rowKey, start);
    this.#sequence.advance(main, sub, valueEnd - valueStart);
    if (this.#sequence.hasGoneBack) throw misplacedRowError(path, main, sub);
    this.#lastRevision = main;
    this.#largestKeyValueBytes = Math.max(this.#largestKeyValueBytes, valueEnd - valueStart);

    const { bytes, keyStart, keyEnd, createRevision, version, lease } = keyValue;
    if (isTombstoneKey(rowKey, start, end)) {
      this.#index.restoreTombstone(bytes, keyStart, keyEnd, main, sub);
    } else {
      this.#index.restorePut(bytes, keyStart, keyEnd, main, sub, createRevision, version);
    }

    // While no lease is involved, the view of the key need not be created.
    const mayChangeAttachment =
      lease !== 0n || this.#leases.hasAttachedKeys || this.#missingLeaseByKey.size > 0;
    if (mayChangeAttachment) this.#restoreAttachment(bytes.subarray(keyStart, keyEnd), lease);
    this.#rowCount++;
  };

  /**
   * Attaches a key to the lease of its current row, and undoes what its earlier rows have done. An
   * old revision may well name a lease that has been revoked since; only the newest one counts.
   */
  #restoreAttachment(key: Uint8Array, lease: bigint): void {
    const missingLeaseByKey = this.#missingLeaseByKey;
    if (missingLeaseByKey.size > 0) missingLeaseByKey.delete(latin1FromBytes(key));

    if (lease === 0n) {
      this.#leases.detach(key);
      return;
    }
    const isAttached = this.#leases.attach(lease, key);
    if (isAttached) return;
    this.#leases.detach(key);
    missingLeaseByKey.set(latin1FromBytes(key), lease);
  }
}

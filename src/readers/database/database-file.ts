/**
 * A read-only view of an etcd database file, for `walnut export`, `diff`, `sizes` and `open`. A
 * version is one stored change of a key, and a row is a version that is not decoded yet. The file
 * can be read in two orders:
 *
 * - `rows` and `versions` yield every stored change in the order of the revisions, which is how the
 *   file indexes them.
 * - `histories` and `keyValues` yield each key once, in the order of the keys. A server gets that
 *   order from its key index, which needs memory for every key. The view instead scans the file and
 *   sorts the keys externally (`key-sorter.ts`).
 *
 * Memory is bounded, whatever the size of the file. All results come in batches of at most 1,000
 * versions and about 1 MiB, with at least one version each. A batch stays valid after the next
 * batch has been read.
 *
 * If the caller passes `onDamage`, the view survives damaged pages. At the first damage it salvages
 * the readable rows into a temporary copy (`salvaged-file.ts`), and continues in that copy. It does
 * so only once: damage in the copy is an error. The original file is never written.
 */
import { bytesFromLatin1, latin1FromBytes } from "../../base/binary/text.ts";
import { hasPrefix } from "../../base/key-ranges.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import { AlarmMember, AlarmType } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { mebibytes } from "../../base/units.ts";
import type { OnProgress } from "../../storage/bolt/check/check.ts";
import { type BoltFileReport, boltStats } from "../../storage/bolt/check/offline.ts";
import type { BoltDatabase } from "../../storage/bolt/database.ts";
import { openBolt } from "../../storage/bolt/open.ts";
import type { ReadTransaction } from "../../storage/bolt/transaction.ts";
import { databasePoint } from "../../storage/data-directory/database-facts.ts";
import type { AppliedIndex } from "../../storage/data-directory/progress.ts";
import { MEMBERS_BUCKET, MEMBERS_REMOVED_BUCKET } from "../../storage/membership/buckets.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import { compactedError, futureRevisionError, MvccError } from "../../storage/mvcc/errors.ts";
import { mainOf, revisionBytes } from "../../storage/mvcc/revisions/revision.ts";
import { BufferCollector } from "./buffer-collector.ts";
import { BATCH_BYTES_MAX, KeyBucket, type VersionRevision, type VersionRow } from "./key-bucket.ts";
import { type KeyHistory, KeySorter, type SorterLimits } from "./key-sorter.ts";
import { oneFileDisk } from "./one-file-disk.ts";
import type { ReadOptions, KeyValueSource } from "./key-value-source.ts";
import { isDamage, maybeSalvage, type OnDamage } from "./salvaged-file.ts";
import type { StableFile } from "./stable-file.ts";

/** One change of a key, decoded. A deletion has only its key and its revision. */
export interface Version extends VersionRevision {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: number;
  /** Counts the puts of the key, from 1 for the put that has created it. It is 0 for a deletion. */
  readonly version: number;
  /** The ID of the key's lease, or 0 if it has none. */
  readonly lease: bigint;
}

export interface VersionOptions extends ReadOptions {
  /** The first revision to read. */
  readonly from?: number;
}

export interface DatabaseFileDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  /** The directory for sorted keys that do not fit into memory, and for a salvaged copy. */
  readonly temporaryDirectory: string;
  /** Smaller memory limits for sorting, for tests. */
  readonly sorterLimits?: SorterLimits;
  /** If this is given, a damaged file is read as far as possible. Otherwise damage is an error. */
  readonly onDamage?: OnDamage;
}

/** A bolt file with the one read transaction that serves all reads of it. */
interface OpenBoltFile {
  readonly file: DiskFile;
  readonly database: BoltDatabase;
  readonly transaction: ReadTransaction;
  readonly keyBucket: KeyBucket;
}

/**
 * Batches of key-values are smaller than batches of rows. Formatting key-values causes many garbage
 * collections, and each of them copies the batch.
 */
const BATCH_KEY_VALUES_MAX = 128;
const PAGE_CACHE_BYTES = mebibytes(16);

const META_BUCKET = bytesFromLatin1("meta");
const ALARM_BUCKET = bytesFromLatin1("alarm");

/** Says how far the history of a database reaches, such as `revision 12, never compacted`. */
export function historyText({
  revision,
  compactRevision,
  isCompactionKnown,
}: Pick<DatabaseFile, "revision" | "compactRevision" | "isCompactionKnown">): string {
  if (!isCompactionKnown) return "revision unknown, older versions cannot be read";
  if (compactRevision === 0) return `revision ${revision}, never compacted`;
  return `revision ${revision}, compacted up to ${compactRevision}`;
}

export class DatabaseFile implements KeyValueSource {
  readonly name: string;
  readonly revision: number;
  /**
   * The revision of the last compaction, or 0 if there was none. Versions that were already
   * replaced or deleted at this revision may be missing.
   */
  readonly compactRevision: number;
  /**
   * False if damage has made the revision of the last compaction unreadable. Only the newest
   * versions can then be read, and `revision` is only an upper bound.
   */
  readonly isCompactionKnown: boolean;
  /** The last log entry whose effects the database has. */
  readonly applied: AppliedIndex;
  /** Whether this is a copy of a database that a running server has open. */
  readonly isInUse: boolean;

  readonly #dependencies: DatabaseFileDependencies;
  readonly #collector: BufferCollector;
  readonly #original: OpenBoltFile;
  /**
   * A copy of the readable rows of `#original`, made when a read finds damage. It serves all later
   * reads.
   */
  #salvagedCopy: OpenBoltFile | undefined;
  /** The one attempt to make that copy. It resolves to whether there is a copy. */
  #salvageAttempt: Promise<boolean> | undefined;
  /** The sorters of unfinished reads, so that `close` can free their temporary files. */
  readonly #sorters = new Set<KeySorter>();

  private constructor(
    dependencies: DatabaseFileDependencies,
    name: string,
    isInUse: boolean,
    original: OpenBoltFile,
    collector: BufferCollector,
  ) {
    this.#dependencies = dependencies;
    this.#collector = collector;
    this.#original = original;
    this.name = name;
    this.isInUse = isInUse;

    const { transaction } = original;
    const point = databasePoint(transaction);
    this.revision = point.revision;
    this.compactRevision = point.compactRevision;
    // Only a salvaged copy can have this key. It says that the copy's compact revision is a
    // stand-in for the real one, which could not be read.
    this.isCompactionKnown =
      transaction.bucket(META_BUCKET)?.get(META_KEYS.unknownCompaction) === undefined;
    this.applied = { consistentIndex: point.consistentIndex, term: point.term };
  }

  /**
   * Opens a view of a file, and takes ownership of the file. The file is closed when the view is
   * closed, or when this call fails.
   *
   * @param name The name of the file in messages.
   * @throws BoltError if the file is not a database, or is damaged and cannot be salvaged.
   */
  static async open(
    dependencies: DatabaseFileDependencies,
    name: string,
    { file, isInUse }: StableFile,
  ): Promise<DatabaseFile> {
    try {
      const collector = new BufferCollector();
      const original = await openBoltFile(dependencies, name, file, collector);
      return new DatabaseFile(dependencies, name, isInUse, original, collector);
    } catch (error) {
      let copy: DiskFile | undefined;
      try {
        if (isDamage(error)) copy = await maybeSalvage(dependencies, name, file);
      } finally {
        await file.close();
      }
      if (copy === undefined) throw error;

      // Open the copy without `onDamage`, so that damage in the copy is an error.
      const { onDamage: _, ...strictDependencies } = dependencies;
      return DatabaseFile.open(strictDependencies, name, { file: copy, isInUse });
    }
  }

  /**
   * A disk on which every path opens this view's file, for code that needs a `Disk`. It never opens
   * a copy that was salvaged after `open`.
   */
  get asDisk(): Disk {
    return oneFileDisk(this.#original.file);
  }

  /** Whether the alarm NOSPACE is active, so that the cluster rejects writes. */
  get hasSpaceAlarm(): boolean {
    let isActive = false;
    this.#current.transaction.bucket(ALARM_BUCKET)?.forEach(undefined, undefined, (key) => {
      isActive ||= AlarmMember.decode(key).alarm === AlarmType.NOSPACE;
    });
    return isActive;
  }

  /**
   * Returns the IDs of all members, including removed members, as they are stored. Returns an empty
   * list if their buckets are damaged.
   */
  memberIds(): string[] {
    const ids: string[] = [];
    try {
      for (const bucketName of [MEMBERS_BUCKET, MEMBERS_REMOVED_BUCKET]) {
        const bucket = this.#current.transaction.bucket(bytesFromLatin1(bucketName));
        bucket?.forEach(undefined, undefined, (id) => {
          ids.push(latin1FromBytes(id));
        });
      }
    } catch (error) {
      if (isDamage(error)) return [];
      throw error;
    }
    return ids;
  }

  /** Yields the stored versions from a revision on, in the order of the revisions. */
  async *versions({ from = 0, prefix }: VersionOptions = {}): AsyncGenerator<readonly Version[]> {
    for await (const rows of this.rows(from)) {
      const versions = rows
        .map((row) => this.decode(row))
        .filter(({ key }) => hasPrefix(key, prefix));
      if (versions.length > 0) yield versions;
    }
  }

  /** Yields the stored versions of all keys from a revision on, without decoding them. */
  async *rows(from = 0): AsyncGenerator<readonly VersionRow[]> {
    const boltFile = this.#current;
    let lastRow: VersionRow | undefined;
    try {
      for (const batch of boltFile.keyBucket.rowsFrom(revisionBytes(from, 0))) {
        lastRow = batch.at(-1);
        yield batch;
      }
    } catch (error) {
      await this.#salvageOrRethrow(error, boltFile);
      // Continue in the salvaged copy, after the last row that the caller has received.
      const resumeAt =
        lastRow === undefined
          ? revisionBytes(from, 0)
          : revisionBytes(lastRow.modRevision, lastRow.sub + 1);
      yield* this.#current.keyBucket.rowsFrom(resumeAt);
    }
  }

  /**
   * Decodes a row that `rows` has yielded.
   *
   * @throws WireError if the row is damaged.
   */
  decode({ stored, ...revision }: VersionRow): Version {
    const { key, value, createRevision, version, lease } = decodeKeyValue(stored);
    return { key, value, ...revision, createRevision, version, lease };
  }

  /**
   * Yields each key with the number and size of its stored versions, in the order of the keys.
   * Deleted keys are included.
   *
   * @param onProgress Called with the revision that the scan has reached, before the first batch.
   */
  async *histories(
    options: ReadOptions = {},
    onProgress: (revision: number, lastRevision: number) => void = () => undefined,
  ): AsyncGenerator<readonly KeyHistory[]> {
    const { revision = this.revision } = options;
    this.#checkIsReadable(revision);

    const boltFile = this.#current;
    try {
      yield* this.#scanAndSort(options, revision, onProgress);
    } catch (error) {
      // The scan reads all pages before the first batch, so starting again repeats no key.
      await this.#salvageOrRethrow(error, boltFile, onProgress);
      yield* this.#scanAndSort(options, revision, onProgress);
    }
  }

  async *keyValues(
    options: ReadOptions = {},
    onProgress?: OnProgress,
  ): AsyncGenerator<readonly KeyValue[]> {
    let batch: KeyHistory[] = [];
    let batchBytes = 0;
    for await (const histories of this.histories(options, onProgress)) {
      for (const history of histories) {
        if (history.isDeletion) continue;

        const isTooLarge = batch.length > 0 && batchBytes + history.newestBytes > BATCH_BYTES_MAX;
        if (batch.length === BATCH_KEY_VALUES_MAX || isTooLarge) {
          yield this.#current.keyBucket.readNewestVersions(batch);
          this.#collector.countBytesRead(batchBytes);
          batch = [];
          batchBytes = 0;
        }
        batch.push(history);
        batchBytes += history.newestBytes;
      }
    }
    if (batch.length > 0) yield this.#current.keyBucket.readNewestVersions(batch);
  }

  /** Reads the newest version of a key that `histories` has yielded. Undefined if it is deleted. */
  newest(history: Pick<KeyHistory, "main" | "sub" | "isDeletion">): KeyValue | undefined {
    if (history.isDeletion) return undefined;
    return this.#current.keyBucket.maybeReadVersion(history.main, history.sub);
  }

  /**
   * Reads the whole file, and reports its size, its buckets, its free pages and any damage. If the
   * file gets salvaged, the sizes describe the copy, and the problems describe the original.
   */
  async pages(onProgress?: OnProgress): Promise<BoltFileReport> {
    const measure = (): Promise<BoltFileReport> => {
      const disk = oneFileDisk(this.#current.file);
      return boltStats({ disk, clock: this.#dependencies.clock }, this.name, onProgress);
    };

    const report = await measure();
    if (report.problems.length === 0) return report;
    const isSalvaged = await this.#salvage(onProgress);
    if (!isSalvaged) return report;
    return { ...(await measure()), problems: report.problems };
  }

  async close(): Promise<void> {
    this.#original.transaction.end();
    this.#salvagedCopy?.transaction.end();
    for (const sorter of this.#sorters) await sorter.close();
    await closeBoltFile(this.#original);
    if (this.#salvagedCopy !== undefined) await closeBoltFile(this.#salvagedCopy);
  }

  /** The file that serves new reads. */
  get #current(): OpenBoltFile {
    return this.#salvagedCopy ?? this.#original;
  }

  /** Throws unless the file has the complete state at `revision`. */
  #checkIsReadable(revision: number): void {
    if (revision > this.revision) throw futureRevisionError(revision, this.revision);
    if (revision >= this.compactRevision) return;

    if (this.isCompactionKnown) throw compactedError(revision, this.compactRevision);
    throw new MvccError(
      "MVCC_CORRUPT",
      `${this.name} is damaged: it has only the newest versions, not revision ${revision}`,
    );
  }

  /**
   * Feeds all selected versions into a sorter, and yields the sorted keys. The scan runs in bounded
   * steps, and lets the event loop run between them.
   */
  async *#scanAndSort(
    options: ReadOptions,
    lastRevision: number,
    onProgress: OnProgress,
  ): AsyncGenerator<readonly KeyHistory[]> {
    const { disk, clock, temporaryDirectory, sorterLimits } = this.#dependencies;
    const sorter = new KeySorter(disk, temporaryDirectory, sorterLimits);
    this.#sorters.add(sorter);
    try {
      // This is the encoded revision at which the next step begins, or undefined after the last
      // row.
      let nextStart: Uint8Array | undefined = revisionBytes(0, 0);
      while (nextStart !== undefined) {
        nextStart = this.#current.keyBucket.scanIntoSorter(sorter, nextStart, options);
        await sorter.spillIfNeeded();
        if (nextStart !== undefined) onProgress(mainOf(nextStart), lastRevision);
        await clock.yield();
      }
      yield* sorter.sorted();
    } finally {
      this.#sorters.delete(sorter);
      await sorter.close();
    }
  }

  /**
   * Handles the error of a read. If it returns, the read can be repeated in the salvaged copy.
   *
   * @param failedFile The file in which the read has begun.
   * @throws The error itself, unless it is damage of the original and the salvage succeeds.
   */
  async #salvageOrRethrow(
    error: unknown,
    failedFile: OpenBoltFile,
    onProgress?: OnProgress,
  ): Promise<void> {
    const isDamageOfOriginal = isDamage(error) && failedFile === this.#original;
    if (!isDamageOfOriginal) throw error;
    const isSalvaged = await this.#salvage(onProgress);
    if (!isSalvaged) throw error;
  }

  /**
   * Switches to a salvaged copy. Resolves to false if the caller has passed no `onDamage`, or if
   * nothing can be salvaged. All reads share one attempt.
   */
  #salvage(onProgress?: OnProgress): Promise<boolean> {
    this.#salvageAttempt ??= this.#openSalvagedCopy(onProgress);
    return this.#salvageAttempt;
  }

  async #openSalvagedCopy(onProgress?: OnProgress): Promise<boolean> {
    const copy = await maybeSalvage(this.#dependencies, this.name, this.#original.file, onProgress);
    if (copy === undefined) return false;
    this.#salvagedCopy = await openBoltFile(this.#dependencies, this.name, copy, this.#collector);
    return true;
  }
}

/**
 * Opens a file as a bolt database, and begins a read transaction.
 *
 * @throws BoltError if the file is no database, or if the pages that hold its revision are damaged.
 */
async function openBoltFile(
  dependencies: DatabaseFileDependencies,
  name: string,
  file: DiskFile,
  collector: BufferCollector,
): Promise<OpenBoltFile> {
  const options = { readOnly: true, loadFreeList: false, cacheBytes: PAGE_CACHE_BYTES };
  const database = await openBolt({ ...dependencies, disk: oneFileDisk(file) }, name, options);
  const transaction = database.beginRead();
  try {
    // Read the revision once here, where a failure can still close the database.
    databasePoint(transaction);
  } catch (error) {
    transaction.end();
    await database.close();
    throw error;
  }

  const { pageSize } = database;
  const keyBucket = new KeyBucket({ name, file, pageSize, transaction }, collector);
  return { file, database, transaction, keyBucket };
}

async function closeBoltFile({ database, file }: OpenBoltFile): Promise<void> {
  await database.close();
  await file.close();
}

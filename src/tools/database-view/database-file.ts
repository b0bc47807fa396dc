/**
 * A database file, read only: its versions in the order of their revisions, as they are stored, and
 * its keys in the order of the keys.
 *
 * Memory is bounded whatever the size of the file. Everything comes in batches of at most 1,000
 * versions and about 1 MiB (at least one version); a batch remains valid after the next one was
 * read.
 */
import { mebibytes } from "../../base/units.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../base/binary/text.ts";
import { MEMBERS_BUCKET, MEMBERS_REMOVED_BUCKET } from "../../storage/membership/buckets.ts";
import { ELEMENT_BYTES } from "../../storage/bolt/format/format.ts";
import type { OnProgress } from "../../storage/bolt/check/check.ts";
import type { BoltDatabase } from "../../storage/bolt/database.ts";
import { type BoltFileReport, boltStats } from "../../storage/bolt/check/offline.ts";
import { openBolt } from "../../storage/bolt/open.ts";
import type { ReadTransaction } from "../../storage/bolt/transaction.ts";
import { databasePoint } from "../../storage/data-directory/database-facts.ts";
import type { AppliedIndex } from "../../storage/data-directory/progress.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import { compactedError, futureRevisionError, MvccError } from "../../storage/mvcc/errors.ts";
import {
  isRevisionKey,
  isTombstoneKey,
  mainOf,
  revisionBytes,
  subOf,
} from "../../storage/mvcc/revisions/revision.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import { StoredKeyValue } from "../../base/proto/fast/stored-key-value.ts";
import { bytesFieldSize, varint64Size, varintSize } from "../../base/proto/fast/varint.ts";
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import { AlarmMember, AlarmType } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { BufferCollector } from "./buffer-collector.ts";
import { type KeyHistory, KeySorter, type SorterLimits } from "./key-sorter.ts";
import { oneFileDisk } from "./one-file-disk.ts";
import { hasPrefix, type PairOptions, type PairSource } from "./pair-source.ts";
import { type LocatedRow, maybeOffsetOf, readRows } from "./row-reader.ts";
import { isDamage, maybeSalvage, type OnDamage } from "./salvaged-file.ts";
import type { StableFile } from "./stable-file.ts";

/** When a key was changed. */
interface VersionRevision {
  /** The transaction that made the change, and the position of the change in it, from 0. */
  readonly modRevision: number;
  readonly sub: number;
  readonly isDeletion: boolean;
}

/** One change of a key, as it is stored: an encoded `KeyValue`. */
export interface VersionRow extends VersionRevision {
  readonly stored: Uint8Array;
}

/** One change of a key. Of a deletion only key and revision are known. */
export interface Version extends VersionRevision {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly createRevision: number;
  /** Number of changes since the key was created; 0 for a deletion. */
  readonly version: number;
  /** 0 for none. */
  readonly lease: bigint;
}

export interface VersionOptions extends PairOptions {
  /** The first revision to read. */
  readonly from?: number;
}

/** Everything that an open file needs. */
export interface DatabaseFileDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  readonly temporaryFolder: string;
  /** See `KeySorter`. */
  readonly sorterLimits?: SorterLimits;
  /** With it, a damaged file is read as far as that is possible. Without it, damage is an error. */
  readonly onDamage?: OnDamage;
}

/** An open bolt file. */
interface Opened {
  readonly file: DiskFile;
  readonly database: BoltDatabase;
  readonly read: ReadTransaction;
}

/** @throws BoltError, also for damage in the pages that `databasePoint` reads */
async function openPages(
  d: DatabaseFileDependencies,
  name: string,
  file: DiskFile,
): Promise<Opened> {
  const options = { readOnly: true, loadFreeList: false, cacheBytes: CACHE_BYTES };
  const database = await openBolt({ ...d, disk: oneFileDisk(file) }, name, options);
  const read = database.beginRead();
  try {
    databasePoint(read);
    return { file, database, read };
  } catch (error) {
    read.end();
    await database.close();
    throw error;
  }
}

const BATCH_VERSIONS = 1_000;
/** Fewer, because formatting pairs causes many garbage collections, and each copies the batch. */
const BATCH_PAIRS = 128;
const BATCH_BYTES = mebibytes(1);
const CACHE_BYTES = mebibytes(16);
/** Revisions, and their bytes, that are scanned between two calls of `onProgress`. */
const SCAN_ROWS = 20_000;
const SCAN_BYTES = mebibytes(16);
/**
 * A value that is read out of the order of the file takes a page of its own, of this size or a
 * larger one.
 */
const PAGE_BYTES = 4096;

const KEY_BUCKET = bytesFromLatin1("key");
const META_BUCKET = bytesFromLatin1("meta");
const ALARM_BUCKET = bytesFromLatin1("alarm");

/** The revision of a database, and how far its history reaches back. */
export function historyText({
  revision,
  compactRevision,
  isCompactionKnown,
}: Pick<DatabaseFile, "revision" | "compactRevision" | "isCompactionKnown">): string {
  if (!isCompactionKnown) return "revision unknown, older versions cannot be read";
  return `revision ${revision}, ${compactRevision === 0 ? "never compacted" : `compacted up to ${compactRevision}`}`;
}

export class DatabaseFile implements PairSource {
  readonly name: string;
  readonly revision: number;
  /** Versions that a read at this revision does not see may be missing; 0 without a compaction. */
  readonly compactRevision: number;
  /**
   * False if damage has hidden the last compaction. Only the newest versions can then be read, and
   * `revision` is only an upper bound.
   */
  readonly isCompactionKnown: boolean;
  /** The last entry of the log whose effects it has. */
  readonly applied: AppliedIndex;
  /** Whether this is a copy of a database that a running server has open. */
  readonly isInUse: boolean;
  readonly #d: DatabaseFileDependencies;
  /**
   * The original, and after it the copy of what is left of it, once damage was found. The last one
   * is read.
   */
  readonly #opened: Opened[];
  #salvaging: Promise<boolean> | undefined;
  readonly #sorters = new Set<KeySorter>();
  readonly #collector = new BufferCollector();

  private constructor(d: DatabaseFileDependencies, name: string, isInUse: boolean, opened: Opened) {
    this.#d = d;
    this.name = name;
    this.isInUse = isInUse;
    this.#opened = [opened];
    const point = databasePoint(opened.read);
    this.compactRevision = point.compactRevision;
    this.isCompactionKnown =
      opened.read.bucket(META_BUCKET)?.get(META_KEYS.unknownCompaction) === undefined;
    this.revision = point.revision;
    this.applied = { consistentIndex: point.consistentIndex, term: point.term };
  }

  /**
   * Takes over an open file: it is closed with the view, or when this fails.
   *
   * @param name of the file, for messages
   * @throws BoltError for a file that is not a database, or damaged
   */
  static async open(
    d: DatabaseFileDependencies,
    name: string,
    stable: StableFile,
  ): Promise<DatabaseFile> {
    const { file, isInUse } = stable;
    try {
      return new DatabaseFile(d, name, isInUse, await openPages(d, name, file));
    } catch (error) {
      let copy: DiskFile | undefined;
      try {
        if (isDamage(error)) copy = await maybeSalvage(d, name, file);
      } finally {
        await file.close();
      }
      if (copy === undefined) throw error;
      const { onDamage: _, ...strict } = d;
      return DatabaseFile.open(strict, name, { file: copy, isInUse });
    }
  }

  /** A disk on which every path is the file as it was opened. */
  get view(): Disk {
    return oneFileDisk(this.#opened[0]!.file);
  }

  get #read(): ReadTransaction {
    return this.#opened.at(-1)!.read;
  }

  get #file(): DiskFile {
    return this.#opened.at(-1)!.file;
  }

  /** Goes on with what is left of the file. Returns false if that is not wanted, or not possible. */
  #salvage(onProgress?: OnProgress): Promise<boolean> {
    this.#salvaging ??= this.#openSalvagedCopy(onProgress);
    return this.#salvaging;
  }

  async #openSalvagedCopy(onProgress?: OnProgress): Promise<boolean> {
    const copy = await maybeSalvage(this.#d, this.name, this.#file, onProgress);
    if (copy !== undefined) this.#opened.push(await openPages(this.#d, this.name, copy));
    return copy !== undefined;
  }

  /**
   * After this the failed read can be repeated. @param read the transaction in which it failed @throws
   * the error otherwise
   */
  async #recoverFrom(
    error: unknown,
    read: ReadTransaction,
    onProgress?: OnProgress,
  ): Promise<void> {
    if (!isDamage(error) || read !== this.#opened[0]!.read || !(await this.#salvage(onProgress))) {
      throw error;
    }
  }

  /** All stored versions from a revision on, in the order of the revisions. */
  async *versions({ from = 0, prefix }: VersionOptions = {}): AsyncGenerator<readonly Version[]> {
    for await (const rows of this.rows(from)) {
      const versions = rows
        .map((row) => this.decode(row))
        .filter(({ key }) => hasPrefix(key, 0, key.length, prefix));
      if (versions.length > 0) yield versions;
    }
  }

  /** The same, without decoding what is stored. */
  async *rows(from = 0): AsyncGenerator<readonly VersionRow[]> {
    const read = this.#read;
    let last: VersionRow | undefined;
    try {
      for (const batch of this.#rowsFrom(revisionBytes(from, 0))) {
        last = batch.at(-1);
        yield batch;
      }
    } catch (error) {
      await this.#recoverFrom(error, read);
      yield* this.#rowsFrom(
        last === undefined ? revisionBytes(from, 0) : revisionBytes(last.modRevision, last.sub + 1),
      );
    }
  }

  *#rowsFrom(from: Uint8Array): Generator<readonly VersionRow[]> {
    const bucket = this.#read.bucket(KEY_BUCKET);
    if (bucket === undefined) return;
    let next: Uint8Array | undefined = from;
    while (next !== undefined) {
      const start: Uint8Array = next;
      const batch: VersionRow[] = [];
      let bytes = 0;
      next = undefined;
      bucket.forEach(start, undefined, (key, stored) => {
        if (
          batch.length === BATCH_VERSIONS ||
          (batch.length > 0 && bytes + stored.length > BATCH_BYTES)
        ) {
          next = key.slice();
          return false;
        }
        bytes += stored.length;
        if (!isRevisionKey(key)) throw this.#corrupt("a key that is not a revision");
        // A restore that raised the revision has left an empty row.
        if (stored.length > 0) {
          batch.push({
            modRevision: mainOf(key),
            sub: subOf(key),
            isDeletion: isTombstoneKey(key),
            stored,
          });
        }
        return true;
      });
      if (batch.length > 0) yield batch;
      this.#collector.note(bytes);
    }
  }

  /** @throws WireError for a damaged row */
  decode({ stored, ...revision }: VersionRow): Version {
    const { key, value, createRevision, version, lease } = decodeKeyValue(stored);
    return { key, value, ...revision, createRevision, version, lease };
  }

  /**
   * The number and size of the stored versions of each key, deleted ones included, in the order of
   * the keys.
   */
  async *histories(
    options: PairOptions = {},
    onProgress: (revision: number, last: number) => void = () => undefined,
  ): AsyncGenerator<readonly KeyHistory[]> {
    const { revision = this.revision } = options;
    if (revision > this.revision) throw futureRevisionError(revision, this.revision);
    if (revision < this.compactRevision) {
      if (this.isCompactionKnown) throw compactedError(revision, this.compactRevision);
      throw new MvccError(
        "MVCC_CORRUPT",
        `${this.name} is damaged: it has only the newest versions, not revision ${revision}`,
      );
    }
    const read = this.#read;
    try {
      yield* this.#sortedHistories(options, revision, onProgress);
    } catch (error) {
      // All pages are read before the first history is returned.
      await this.#recoverFrom(error, read, onProgress);
      yield* this.#sortedHistories(options, revision, onProgress);
    }
  }

  async *#sortedHistories(
    options: PairOptions,
    revision: number,
    onProgress: OnProgress,
  ): AsyncGenerator<readonly KeyHistory[]> {
    const sorter = new KeySorter(this.#d.disk, this.#d.temporaryFolder, this.#d.sorterLimits);
    this.#sorters.add(sorter);
    try {
      let next: Uint8Array | undefined = revisionBytes(0, 0);
      while (next !== undefined) {
        next = this.#collect(sorter, next, options);
        await sorter.relieve();
        if (next !== undefined) onProgress(mainOf(next), revision);
        await this.#d.clock.yield();
      }
      yield* sorter.sorted();
    } finally {
      this.#sorters.delete(sorter);
      await sorter.close();
    }
  }

  async *pairs(
    options: PairOptions = {},
    onProgress?: OnProgress,
  ): AsyncGenerator<readonly KeyValue[]> {
    let batch: KeyHistory[] = [];
    let bytes = 0;
    for await (const histories of this.histories(options, onProgress)) {
      for (const history of histories) {
        if (history.isDeletion) continue;
        if (
          batch.length === BATCH_PAIRS ||
          (batch.length > 0 && bytes + history.newestBytes > BATCH_BYTES)
        ) {
          yield this.#newestOf(batch);
          this.#collector.note(bytes);
          batch = [];
          bytes = 0;
        }
        batch.push(history);
        bytes += history.newestBytes;
      }
    }
    if (batch.length > 0) yield this.#newestOf(batch);
  }

  /** The newest version of a key that `histories` has returned; undefined for a deletion. */
  newest(history: Pick<KeyHistory, "main" | "sub" | "isDeletion">): KeyValue | undefined {
    if (history.isDeletion) return undefined;
    const row = this.#read.bucket(KEY_BUCKET)?.getNear(revisionBytes(history.main, history.sub));
    this.#collector.note(PAGE_BYTES + (row?.length ?? 0));
    return row === undefined ? undefined : decodeKeyValue(row);
  }

  /**
   * Whether a member has rejected writes because its quota was reached, and the alarm is still
   * active.
   */
  get hasSpaceAlarm(): boolean {
    let isActive = false;
    this.#read.bucket(ALARM_BUCKET)?.forEach(undefined, undefined, (key) => {
      isActive ||= AlarmMember.decode(key).alarm === AlarmType.NOSPACE;
    });
    return isActive;
  }

  /** The IDs of the members, former ones included, as they are stored. None if damage hides them. */
  memberIds(): string[] {
    const ids: string[] = [];
    try {
      for (const name of [MEMBERS_BUCKET, MEMBERS_REMOVED_BUCKET]) {
        this.#read
          .bucket(bytesFromLatin1(name))
          ?.forEach(undefined, undefined, (id) => void ids.push(latin1FromBytes(id)));
      }
    } catch (error) {
      if (isDamage(error)) return [];
      throw error;
    }
    return ids;
  }

  /**
   * Size of the file, of its buckets and of its free pages, and the damage found. Reads the whole
   * file.
   */
  async pages(onProgress?: OnProgress): Promise<BoltFileReport> {
    const measure = (): Promise<BoltFileReport> =>
      boltStats({ disk: oneFileDisk(this.#file), clock: this.#d.clock }, this.name, onProgress);
    const report = await measure();
    if (report.problems.length === 0 || !(await this.#salvage(onProgress))) return report;
    return { ...(await measure()), problems: report.problems };
  }

  async close(): Promise<void> {
    for (const { read } of this.#opened) read.end();
    for (const sorter of this.#sorters) await sorter.close();
    for (const { database, file } of this.#opened) {
      await database.close();
      await file.close();
    }
  }

  /** Adds versions to the sorter; returns the key of the first one that is left. */
  #collect(
    sorter: KeySorter,
    from: Uint8Array,
    { prefix, revision }: PairOptions,
  ): Uint8Array | undefined {
    const pair = new StoredKeyValue();
    const { pageSize } = this.#opened.at(-1)!.database;
    let [rows, scanned] = [0, 0];
    let next: Uint8Array | undefined;
    this.#read
      .bucket(KEY_BUCKET)
      ?.forEachLent(from, (bytes, start, end, value, valueStart, valueEnd) => {
        if (rows++ === SCAN_ROWS || scanned >= SCAN_BYTES) {
          next = bytes.slice(start, end);
          return false;
        }
        scanned += valueEnd - valueStart;
        if (valueStart === valueEnd) return true; // left by a restore that raised the revision
        if (!isRevisionKey(bytes, start, end)) throw this.#corrupt("a key that is not a revision");
        if (revision !== undefined && mainOf(bytes, start) > revision) return false;
        pair.read(value, valueStart, valueEnd);
        if (!hasPrefix(pair.bytes, pair.keyStart, pair.keyEnd, prefix)) return true;
        const isDeletion = isTombstoneKey(bytes, start, end);
        const stored = ELEMENT_BYTES + end - start + valueEnd - valueStart;
        const valueBytes = isDeletion ? 0 : valueBytesOf(pair, valueEnd - valueStart);
        sorter.add(
          pair.bytes,
          pair.keyStart,
          pair.keyEnd,
          mainOf(bytes, start),
          subOf(bytes, start),
          isDeletion,
          stored,
          valueBytes,
          maybeOffsetOf(bytes, start, pageSize),
        );
        return true;
      });
    this.#collector.note(scanned);
    return next;
  }

  /** Reads the newest versions of keys that are not deleted. */
  #newestOf(histories: readonly KeyHistory[]): readonly KeyValue[] {
    const rows = histories.every(
      (history): history is KeyHistory & LocatedRow => history.offset !== undefined,
    )
      ? readRows(this.#file, histories)
      : histories.map(({ main, sub }) =>
          this.#read.bucket(KEY_BUCKET)!.get(revisionBytes(main, sub)),
        );
    return rows.map((row) => {
      if (row === undefined) throw this.#corrupt("a revision that was there before is missing");
      return decodeKeyValue(row);
    });
  }

  #corrupt(what: string): MvccError {
    return new MvccError(
      "MVCC_CORRUPT",
      `${this.name}: the bucket key has ${what}; run 'walnut db check' on the file`,
    );
  }
}

/** Size of the value in an encoded pair of `size` bytes. */
function valueBytesOf(pair: StoredKeyValue, size: number): number {
  const integer = (value: number): number => (value === 0 ? 0 : 1 + varintSize(value));
  const others =
    bytesFieldSize(pair.keyEnd - pair.keyStart) +
    integer(pair.createRevision) +
    integer(pair.modRevision) +
    integer(pair.version) +
    (pair.lease === 0n ? 0 : 1 + varint64Size(pair.lease));
  const field = size - others;
  if (field <= 0) return 0;
  for (let prefix = 1; ; prefix++) {
    if (varintSize(field - 1 - prefix) <= prefix) return field - 1 - prefix;
  }
}

/**
 * Reads the bucket `key` of an etcd database for `DatabaseFile`, the read-only view behind `walnut
 * export`, `diff` and `sizes`. The bucket has one row for each version of a key. The key of a row
 * is the revision of the change, and its value is an encoded `KeyValue`. So a scan of the bucket
 * returns the history in the order in which it happened.
 *
 * All reads are synchronous, and each is bounded, so that the caller can pause between them.
 */
import { bytesFromLatin1 } from "../../base/binary/text.ts";
import { hasPrefix } from "../../base/key-ranges.ts";
import type { DiskFile } from "../../base/platform/disk.ts";
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import { StoredKeyValue } from "../../base/proto/fast/stored-key-value.ts";
import { bytesFieldSize, varint64Size, varintSize } from "../../base/proto/fast/varint.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import { mebibytes } from "../../base/units.ts";
import { ELEMENT_BYTES } from "../../storage/bolt/format/format.ts";
import type { ReadTransaction } from "../../storage/bolt/transaction.ts";
import { MvccError } from "../../storage/mvcc/errors.ts";
import {
  isRevisionKey,
  isTombstoneKey,
  mainOf,
  revisionBytes,
  subOf,
} from "../../storage/mvcc/revisions/revision.ts";
import type { BufferCollector } from "./buffer-collector.ts";
import type { KeyHistory, KeySorter } from "./key-sorter.ts";
import type { ReadOptions } from "./key-value-source.ts";
import { type LocatedRow, maybeOffsetOf, readRows } from "./row-reader.ts";

/** Identifies one change of a key. */
export interface VersionRevision {
  /** The revision of the transaction that made the change. */
  readonly modRevision: number;
  /** The position of the change in that transaction, counted from 0. */
  readonly sub: number;
  readonly isDeletion: boolean;
}

/** One change of a key, not yet decoded. */
export interface VersionRow extends VersionRevision {
  /** The encoded `KeyValue`, as it is in the file. */
  readonly stored: Uint8Array;
}

/** The open file whose bucket is read. */
export interface KeyBucketSource {
  /** The name of the file in messages. */
  readonly name: string;
  readonly file: DiskFile;
  readonly pageSize: number;
  readonly transaction: ReadTransaction;
}

const KEY_BUCKET = bytesFromLatin1("key");

/** A batch ends at either of these limits. It has at least one row, however large that is. */
const BATCH_ROWS_MAX = 1_000;
export const BATCH_BYTES_MAX: number = mebibytes(1);

/** One call of `scanIntoSorter` ends at either of these limits. */
const SCAN_ROWS_MAX = 20_000;
const SCAN_BYTES_MAX = mebibytes(16);

/**
 * Looking up a single row reads a whole page. The `BufferCollector` is told that this many bytes
 * were read, which is the usual size of a page.
 */
const PAGE_BYTES_USUAL = 4096;

export class KeyBucket {
  readonly #source: KeyBucketSource;
  readonly #collector: BufferCollector;

  constructor(source: KeyBucketSource, collector: BufferCollector) {
    this.#source = source;
    this.#collector = collector;
  }

  /** Yields the rows in batches, beginning at the encoded revision `from`. */
  *rowsFrom(from: Uint8Array): Generator<readonly VersionRow[]> {
    const bucket = this.#source.transaction.bucket(KEY_BUCKET);
    if (bucket === undefined) return;

    let nextStart: Uint8Array | undefined = from;
    while (nextStart !== undefined) {
      const start: Uint8Array = nextStart;
      const batch: VersionRow[] = [];
      let batchBytes = 0;
      nextStart = undefined;

      bucket.forEach(start, undefined, (key, stored) => {
        const isTooLarge = batch.length > 0 && batchBytes + stored.length > BATCH_BYTES_MAX;
        if (batch.length === BATCH_ROWS_MAX || isTooLarge) {
          nextStart = key.slice();
          return false;
        }

        batchBytes += stored.length;
        if (!isRevisionKey(key)) throw this.#corruptionError("a key that is not a revision");
        // A restore with a revision bump leaves an empty row, which is not a version of any key.
        if (stored.length === 0) return true;
        batch.push({
          modRevision: mainOf(key),
          sub: subOf(key),
          isDeletion: isTombstoneKey(key),
          stored,
        });
        return true;
      });

      if (batch.length > 0) yield batch;
      this.#collector.countBytesRead(batchBytes);
    }
  }

  /**
   * Adds a bounded number of versions to the sorter, beginning at the encoded revision `from`.
   * Returns the revision at which the next call must begin, or undefined at the end.
   *
   * This visits every row of the file. To allocate nothing for a row, it reads the row in place, as
   * offsets into a borrowed view of its leaf page.
   */
  scanIntoSorter(
    sorter: KeySorter,
    from: Uint8Array,
    { prefix, revision }: ReadOptions,
  ): Uint8Array | undefined {
    const { transaction, pageSize } = this.#source;
    const bucket = transaction.bucket(KEY_BUCKET);
    const keyValue = new StoredKeyValue();
    let scannedRows = 0;
    let scannedBytes = 0;
    let nextStart: Uint8Array | undefined;

    // The row's key, a revision, is `leaf[start, end)`. Its value is `row[rowStart, rowEnd)`.
    bucket?.forEachLent(from, (leaf, start, end, row, rowStart, rowEnd) => {
      if (scannedRows === SCAN_ROWS_MAX || scannedBytes >= SCAN_BYTES_MAX) {
        nextStart = leaf.slice(start, end);
        return false;
      }
      const rowBytes = rowEnd - rowStart;
      scannedRows++;
      scannedBytes += rowBytes;

      // A restore with a revision bump leaves an empty row, which is not a version of any key.
      if (rowBytes === 0) return true;
      if (!isRevisionKey(leaf, start, end)) {
        throw this.#corruptionError("a key that is not a revision");
      }
      if (revision !== undefined && mainOf(leaf, start) > revision) return false;

      keyValue.read(row, rowStart, rowEnd);
      if (!hasPrefix(keyValue.bytes, prefix, keyValue.keyStart, keyValue.keyEnd)) return true;

      const isDeletion = isTombstoneKey(leaf, start, end);
      const storedBytes = ELEMENT_BYTES + (end - start) + rowBytes;
      const valueBytes = isDeletion ? 0 : valueBytesOf(keyValue, rowBytes);
      sorter.add(
        keyValue.bytes,
        keyValue.keyStart,
        keyValue.keyEnd,
        mainOf(leaf, start),
        subOf(leaf, start),
        isDeletion,
        storedBytes,
        valueBytes,
        maybeOffsetOf(leaf, start, pageSize),
      );
      return true;
    });

    this.#collector.countBytesRead(scannedBytes);
    return nextStart;
  }

  /** Looks up the version that was put at a revision. */
  maybeReadVersion(main: number, sub: number): KeyValue | undefined {
    const row = this.#source.transaction.bucket(KEY_BUCKET)?.getNear(revisionBytes(main, sub));
    this.#collector.countBytesRead(PAGE_BYTES_USUAL + (row?.length ?? 0));
    return row === undefined ? undefined : decodeKeyValue(row);
  }

  /**
   * Reads the newest version of each key that the sorter has yielded. None of the keys may be
   * deleted. If the scan has recorded the offsets of all rows, they are read from there, which is
   * faster than searching the tree.
   */
  readNewestVersions(histories: readonly KeyHistory[]): readonly KeyValue[] {
    const { file, transaction } = this.#source;
    const lookUp = ({ main, sub }: KeyHistory): Uint8Array | undefined =>
      transaction.bucket(KEY_BUCKET)!.get(revisionBytes(main, sub));
    const rows = histories.every(hasOffset) ? readRows(file, histories) : histories.map(lookUp);

    return rows.map((row) => {
      if (row === undefined) {
        throw this.#corruptionError("a revision that was there before is missing");
      }
      return decodeKeyValue(row);
    });
  }

  #corruptionError(finding: string): MvccError {
    return new MvccError(
      "MVCC_CORRUPT",
      `${this.#source.name}: the bucket key has ${finding}; run 'walnut db check' on the file`,
    );
  }
}

function hasOffset(history: KeyHistory): history is KeyHistory & LocatedRow {
  return history.offset !== undefined;
}

/**
 * Computes the length of the value in an encoded `KeyValue`, by subtracting the sizes of all other
 * fields from the size of the whole message.
 */
function valueBytesOf(keyValue: StoredKeyValue, encodedBytes: number): number {
  const otherFieldsBytes =
    bytesFieldSize(keyValue.keyEnd - keyValue.keyStart) +
    integerFieldSize(keyValue.createRevision) +
    integerFieldSize(keyValue.modRevision) +
    integerFieldSize(keyValue.version) +
    (keyValue.lease === 0n ? 0 : 1 + varint64Size(keyValue.lease));
  const fieldBytes = encodedBytes - otherFieldsBytes;
  if (fieldBytes <= 0) return 0;

  // The field consists of a tag byte, the length as a varint, and the value. Try each size of that
  // varint until the remaining length fits into it.
  for (let lengthBytes = 1; ; lengthBytes++) {
    const valueBytes = fieldBytes - 1 - lengthBytes;
    if (varintSize(valueBytes) <= lengthBytes) return valueBytes;
  }
}

/** Returns the size of a tag and a varint. Protobuf leaves out a field whose value is 0. */
function integerFieldSize(value: number): number {
  return value === 0 ? 0 : 1 + varintSize(value);
}

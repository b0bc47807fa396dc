/**
 * The key index knows the revisions of each key. A read asks it which revision to fetch from `db`,
 * and a compaction asks it which revisions must stay. It is the counterpart of etcd's `treeIndex`
 * together with its `keyIndex` objects.
 *
 * The history of a key is an ascending list of revisions, in which a deletion is a tombstone. The
 * puts between two tombstones are a generation. The first put of a generation sets the create
 * revision, and each put increments the version. Unlike etcd, the index keeps these two numbers
 * only for the newest revision of a key. For earlier revisions, they are read from `db`.
 *
 *     put 5   put 7   delete 9   put 12     list: 5 7 9t 12   created 12, version 1
 *     compact at 8                          list: 7 9t 12     a read at 8 sees 7
 *     compact at 9                          list: 9t 12       the tombstone stays
 *     compact at 10                         list: 12          the tombstone is removed
 *
 * A compaction keeps a tombstone at exactly its own revision, as in etcd 3.5.16 and later, so that
 * a watcher that starts at this revision sees the deletion.
 *
 * With an object for each key, garbage collections would pause the member for longer the more keys
 * it has. So a key is only a row number, and its data is in four structures that hold nothing but
 * numbers and bytes, and grow block by block. A put of an existing key leaves no object behind for
 * the collector to trace.
 *
 *     KeyRows         the newest revision, create revision and version of a row, and its key
 *     RevisionLists   the earlier revisions of a row
 *     RowTable        a hash table that finds the row of a key
 *     KeyOrder        the rows sorted by key, for ranges; it is built only when it is needed
 *
 * A tombstone has no flag. Its sub revision is stored as `-1 - sub`, which is always negative.
 * Names call this form `storedSub`.
 *
 * Invariants:
 *
 * - The revisions of a key ascend strictly.
 * - Two tombstones are never adjacent. A list may begin with a tombstone after a compaction.
 * - A key without revisions is not in the index.
 * - `KeyRows` and `RowTable` hold the same rows, and so does `KeyOrder` once it is built.
 *
 * A key with one revision takes 40 bytes for its row, its own bytes with a header of 8, about 14
 * bytes in the table and about 6 in the order. Each earlier revision takes 16 to 48 bytes more.
 */
import { bytesFromLatin1, latin1FromBytes, NATIVE_BYTES_MIN } from "../../../base/binary/text.ts";
import { allocateInMemory, type Allocate } from "../../../base/collections/allocate.ts";
import type { RowOrder } from "../../../base/collections/row-order.ts";
import { hashOf, NO_ROW, RowTable } from "../../../base/collections/row-table.ts";
import { invariant } from "../../../base/errors.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { KeyOrder } from "./key-order.ts";
import { KeyRows } from "./key-rows.ts";
import { NO_LIST, NO_REVISION, RevisionLists } from "./revision-lists.ts";
import type { RevisionSet } from "../revisions/revision-set.ts";
import { describeRevision } from "../revisions/revision.ts";
import { type TextKeyRange, upperBoundOf } from "./text-key-range.ts";

export { NO_ROW } from "../../../base/collections/row-table.ts";
export type { TextKeyRange } from "./text-key-range.ts";

/** Receives the row of a key, and the revision of the put that a read of this key sees. */
export type KeyVisitor<Result> = (row: number, main: number, sub: number) => Result;

/**
 * Where a scan of all keys continues: at a key, or at a row number. A scan begins with the empty
 * string.
 */
export type ScanPosition = string | number;

/**
 * A slice is a part of a scan of all keys: the rows that one call of `compactSlice` or `keepSlice`
 * processes.
 */
interface Slice {
  readonly rows: Iterable<number>;
  /** Where the next slice begins. Undefined if this is the last slice. */
  readonly next: ScanPosition | undefined;
}

/** The size of a slice, in a scan that goes by row numbers. */
const ROWS_PER_SLICE = 1_024;

export class KeyIndex {
  readonly #rows: KeyRows;
  readonly #lists: RevisionLists;
  readonly #table: RowTable;
  readonly #order: KeyOrder;
  #liveCount = 0;
  /** The scratch buffer in which `findText` converts its key to bytes. */
  #keyScratch = new Uint8Array(256);

  /**
   * @param allocate provides the memory of the four structures
   * @param unsortedKeysMax how many new keys may wait to be sorted into the order together. Sorting
   *   them blocks the event loop, so a server leaves this at 0.
   */
  constructor(allocate: Allocate = allocateInMemory, unsortedKeysMax = 0) {
    this.#rows = new KeyRows(allocate);
    this.#lists = new RevisionLists(allocate);
    this.#table = new RowTable(
      (row, bytes, start, end) => this.#rows.hasKey(row, bytes, start, end),
      allocate,
    );
    this.#order = new KeyOrder(this.#rows, allocate, unsortedKeysMax);
  }

  /** The number of keys that exist at the newest revision. */
  get liveCount(): number {
    return this.#liveCount;
  }

  /** The number of all keys in the index, including deleted keys that are not compacted yet. */
  get size(): number {
    return this.#rows.size;
  }

  /** The memory for the bytes of keys and for earlier revisions. Only these two can shrink. */
  get blockBytes(): number {
    return this.#rows.keyBytes + this.#lists.slabBytes;
  }

  /** Returns the row of the key `bytes[start, end)`, or `NO_ROW`. A deleted key may have a row. */
  find(bytes: Uint8Array, start = 0, end = bytes.length): number {
    return this.#table.find(hashOf(bytes, start, end), bytes, start, end);
  }

  /** Like `find`, for a key that is text with one character for each byte. */
  findText(key: string): number {
    const size = key.length;
    if (size > this.#keyScratch.length) this.#keyScratch = new Uint8Array(size * 2);

    // A call into native code pays off only for a long key.
    if (size >= NATIVE_BYTES_MIN) {
      Buffer.from(this.#keyScratch.buffer).write(key, "latin1");
    } else {
      for (let i = 0; i < size; i++) this.#keyScratch[i] = key.charCodeAt(i);
    }
    return this.find(this.#keyScratch, 0, size);
  }

  /** Whether the key exists at the newest revision. */
  isLive(row: number): boolean {
    // "Marked" is `RowOrder`'s word for the rows that it counts, which here are the live keys.
    return this.#rows.isMarked(row);
  }

  /** The main revision of the key's newest change. */
  mainOf(row: number): number {
    return this.#rows.mainOf(row);
  }

  /** The sub revision of the key's newest change. For a tombstone, this is `-1 - sub`. */
  subOf(row: number): number {
    return this.#rows.subOf(row);
  }

  /** The create revision of a live key. The result means nothing for a deleted key. */
  createRevisionOf(row: number): number {
    return this.#rows.createRevisionOf(row);
  }

  /** The version of a live key. The result means nothing for a deleted key. */
  versionOf(row: number): number {
    return this.#rows.versionOf(row);
  }

  /** Returns a copy of the key. */
  keyOf(row: number): Uint8Array {
    return this.#rows.keyOf(row);
  }

  /** Returns a view of the key, which is valid until any key is added or removed. */
  viewOf(row: number): Uint8Array {
    return this.#rows.viewOf(row);
  }

  keyLength(row: number): number {
    return this.#rows.keyLength(row);
  }

  /** Whether the row's key is `bytes[start, end)`. */
  hasKey(row: number, bytes: Uint8Array, start: number, end: number): boolean {
    return this.#rows.hasKey(row, bytes, start, end);
  }

  /**
   * Records a put of the key `bytes[start, end)`, like etcd's `treeIndex.Put`. Returns the key's
   * row, from which the caller can read the new create revision and version.
   */
  put(bytes: Uint8Array, start: number, end: number, main: number, sub: number): number {
    const hash = hashOf(bytes, start, end);
    const row = this.#table.find(hash, bytes, start, end);
    if (row === NO_ROW) return this.#addRow(hash, bytes, start, end, main, sub, main, 1);

    const wasLive = this.isLive(row);
    this.#appendRevision(row, main, sub);
    if (wasLive) {
      this.#rows.setGeneration(row, this.createRevisionOf(row), this.versionOf(row) + 1);
    } else {
      this.#rows.setGeneration(row, main, 1);
      this.#order.onLivenessChanged(row, bytes, start, end, true);
    }
    return row;
  }

  /**
   * Records the deletion of a live key, like etcd's `treeIndex.Tombstone`.
   *
   * @param key the row's key. A caller that already has the key passes it, so that it is not
   *   copied.
   */
  tombstone(row: number, main: number, sub: number, key = this.keyOf(row)): void {
    invariant(this.isLive(row), "a key that is deleted exists");
    this.#appendRevision(row, main, storedSubOfTombstone(sub));
    this.#order.onLivenessChanged(row, key, 0, key.length, false);
  }

  /**
   * Records a put that was read from `db`, with the create revision and version of its value.
   *
   * Call it only before the order is built. Sorting all keys at the end is several times faster
   * than inserting each key into the order.
   */
  restorePut(
    bytes: Uint8Array,
    start: number,
    end: number,
    main: number,
    sub: number,
    createRevision: number,
    version: number,
  ): void {
    const hash = hashOf(bytes, start, end);
    const row = this.#table.find(hash, bytes, start, end);
    if (row === NO_ROW) {
      this.#addRow(hash, bytes, start, end, main, sub, createRevision, version);
    } else {
      this.#appendRevision(row, main, sub);
      this.#rows.setGeneration(row, createRevision, version);
    }
  }

  /**
   * Records a deletion that was read from `db`. Call it only before the order is built. The key
   * need not be in the index, because a compaction may have removed the put before the deletion. If
   * the key is already deleted in the index, the call does nothing.
   */
  restoreTombstone(bytes: Uint8Array, start: number, end: number, main: number, sub: number): void {
    const hash = hashOf(bytes, start, end);
    const row = this.#table.find(hash, bytes, start, end);
    if (row === NO_ROW) {
      // A deleted key has no create revision and no version, so both are 0.
      this.#addRow(hash, bytes, start, end, main, storedSubOfTombstone(sub), 0, 0);
    } else if (this.isLive(row)) {
      this.#appendRevision(row, main, storedSubOfTombstone(sub));
    }
  }

  /**
   * Sorts all keys. The index must not change between the steps. Without this call, the keys are
   * sorted when a range first needs their order, and that blocks the event loop.
   */
  buildOrder(): CooperativeTask<RowOrder> {
    return this.#order.build();
  }

  /**
   * Calls `callback` with the row of each key of the range, in key order, until it returns false.
   * This includes deleted keys that are not compacted yet.
   */
  visitRows(range: TextKeyRange, callback: (row: number) => boolean): void {
    if (range.end === undefined) {
      const row = this.findText(range.key);
      if (row !== NO_ROW) callback(row);
      return;
    }
    this.#order.allRows().visit(bytesFromLatin1(range.key), upperBoundOf(range), callback);
  }

  /**
   * Calls `callback` for each key of the range that exists at `revision`, in key order, until it
   * returns false. etcd's `treeIndex.Revisions` collects the same revisions in a list.
   */
  visitAt(range: TextKeyRange, revision: number, callback: KeyVisitor<boolean>): void {
    if (range.end === undefined) {
      const row = this.findText(range.key);
      if (row !== NO_ROW) this.#visitRowAt(row, revision, callback);
      return;
    }
    const order = this.#order.allRows();
    order.visit(bytesFromLatin1(range.key), upperBoundOf(range), (row) =>
      this.#visitRowAt(row, revision, callback),
    );
  }

  /**
   * Like `visitAt`, for one slice of a range that has an `end`. Keys may be added and removed
   * between two slices. The callback still sees the state at `revision`, unless the index is
   * compacted beyond that revision.
   *
   * @param firstKey where the slice begins, within the range
   * @param keysMax how many keys of the index to examine, whether or not they exist at `revision`
   * @returns the first key of the next slice, or undefined if this was the last slice
   */
  visitSliceAt(
    firstKey: string,
    range: TextKeyRange,
    revision: number,
    keysMax: number,
    callback: KeyVisitor<void>,
  ): string | undefined {
    const visitKey: KeyVisitor<boolean> = (row, main, sub) => {
      callback(row, main, sub);
      return true;
    };
    let examinedCount = 0;
    let nextKey: string | undefined;

    const order = this.#order.rowsCovering(range);
    order.visit(bytesFromLatin1(firstKey), upperBoundOf(range), (row) => {
      examinedCount++;
      if (examinedCount <= keysMax) return this.#visitRowAt(row, revision, visitKey);
      nextKey = latin1FromBytes(this.keyOf(row));
      return false;
    });
    return nextKey;
  }

  /**
   * Like `visitAt`, but gives up after examining `keysMax` keys of the index. Returns whether it
   * has covered the whole range.
   */
  visitFewAt(
    range: TextKeyRange,
    revision: number,
    keysMax: number,
    callback: KeyVisitor<void>,
  ): boolean {
    const visitKey: KeyVisitor<boolean> = (row, main, sub) => {
      callback(row, main, sub);
      return true;
    };
    let examinedCount = 0;
    this.visitRows(range, (row) => {
      examinedCount++;
      if (examinedCount > keysMax) return false;
      return this.#visitRowAt(row, revision, visitKey);
    });
    return examinedCount <= keysMax;
  }

  /**
   * Counts the keys of the range that exist at `revision`, like etcd's `treeIndex.CountRevisions`.
   *
   * @param isNewest whether `revision` is the newest revision of the index. The keys then need not
   *   be visited, because the order keeps a count of the live keys in each of its chunks.
   */
  countAt(range: TextKeyRange, revision: number, isNewest: boolean): number {
    if (isNewest && range.end !== undefined) {
      return this.#order.allRows().countMarked(bytesFromLatin1(range.key), upperBoundOf(range));
    }
    let count = 0;
    this.visitAt(range, revision, () => {
      count++;
      return true;
    });
    return count;
  }

  /**
   * Estimates the number of keys in the range, including deleted keys that are not compacted yet.
   * The estimate is never too low.
   */
  estimateCount(range: TextKeyRange): number {
    if (range.end === undefined) return 1;
    return this.#order.allRows().estimateCount(bytesFromLatin1(range.key), upperBoundOf(range));
  }

  /**
   * Compacts one slice of the keys at `revision`, and removes the keys that have no revision left.
   * All slices together do the work of etcd's `treeIndex.Compact`.
   *
   * @param keptRevisions receives the revisions up to `revision` that must stay in `db`
   * @returns the position of the next slice, or undefined if this was the last slice
   */
  compactSlice(
    position: ScanPosition,
    revision: number,
    keptRevisions: RevisionSet,
  ): ScanPosition | undefined {
    const { rows, next } = this.#sliceAt(position);
    for (const row of rows) {
      const hasRevisionsLeft = this.#compactRow(row, revision, keptRevisions);
      if (!hasRevisionsLeft) this.#removeRow(row);
    }
    return next;
  }

  /**
   * Adds to `keptRevisions` the puts that a read at `revision` sees, for one slice of the keys. It
   * does not change the index. All slices together do the work of etcd's `treeIndex.Keep`.
   *
   * @returns the position of the next slice, or undefined if this was the last slice
   */
  keepSlice(
    position: ScanPosition,
    revision: number,
    keptRevisions: RevisionSet,
  ): ScanPosition | undefined {
    const { rows, next } = this.#sliceAt(position);
    const keepRevision: KeyVisitor<boolean> = (_row, main, sub) => {
      keptRevisions.add(main, sub);
      return true;
    };
    for (const row of rows) this.#visitRowAt(row, revision, keepRevision);
    return next;
  }

  /** Checks the invariants of the index and of its structures. Only tests call it. */
  check(): void {
    const keyOf = (row: number): Uint8Array => this.keyOf(row);
    this.#rows.check();
    this.#table.check(keyOf);
    const order = this.#order.allRows();
    order.check(keyOf);
    invariant(this.#table.size === this.#rows.size, "the table holds all rows");
    invariant(order.size === this.#rows.size, "the order holds all rows");
    invariant(order.marked === this.#liveCount, "the live keys are counted");

    const rows = [...this.#rows.all()];
    this.#lists.check(rows.map((row) => this.#rows.listOf(row)));
    for (const row of rows) {
      invariant(this.find(this.keyOf(row)) === row, "a row is found by its key");
      invariant(
        this.#lists.lastUpTo(this.#rows.listOf(row), -1) === NO_REVISION,
        "revisions are not negative",
      );
    }
  }

  /** Adds the key `bytes[start, end)` with its first revision, and returns the new row. */
  #addRow(
    hash: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    main: number,
    storedSub: number,
    createRevision: number,
    version: number,
  ): number {
    const row = this.#rows.add(bytes, start, end, main, storedSub, createRevision, version);
    this.#table.add(hash, row);
    if (isPut(storedSub)) this.#liveCount++;
    this.#order.add(row, bytes, start, end);
    return row;
  }

  #removeRow(row: number): void {
    const key = this.#rows.viewOf(row);
    const isGoneFromOrder = this.#order.delete(row, key);
    const isGoneFromTable = this.#table.delete(hashOf(key, 0, key.length), row);
    invariant(
      isGoneFromOrder && isGoneFromTable,
      "the structures of the key index hold the same rows",
    );
    this.#lists.free(this.#rows.listOf(row));
    this.#rows.remove(row);
  }

  /** Gives a row a new newest revision. The revision that it replaces moves to the row's list. */
  #appendRevision(row: number, main: number, storedSub: number): void {
    const lastMain = this.mainOf(row);
    const lastStoredSub = this.subOf(row);
    const isAscending =
      main > lastMain || (main === lastMain && plainSub(storedSub) > plainSub(lastStoredSub));
    invariant(isAscending, () => {
      const revision = describeRevision(main, plainSub(storedSub));
      return `revision ${revision} after ${describeRevision(lastMain, plainSub(lastStoredSub))}`;
    });

    const list = this.#lists.append(this.#rows.listOf(row), lastMain, lastStoredSub);
    this.#rows.setList(row, list);
    this.#rows.setRevision(row, main, storedSub);

    if (isPut(lastStoredSub)) this.#liveCount--;
    if (isPut(storedSub)) this.#liveCount++;
  }

  /**
   * Calls `callback` if the row's key exists at `revision`. Returns whether the scan continues:
   * that is the callback's result, or true if the key does not exist.
   */
  #visitRowAt(row: number, revision: number, callback: KeyVisitor<boolean>): boolean {
    const newestMain = this.mainOf(row);
    if (newestMain <= revision) {
      const newestSub = this.subOf(row);
      if (!isPut(newestSub)) return true;
      return callback(row, newestMain, newestSub);
    }

    // The key has changed since `revision`, so search its earlier revisions.
    const address = this.#lists.lastUpTo(this.#rows.listOf(row), revision);
    if (address === NO_REVISION) return true;
    const storedSub = this.#lists.subAt(address);
    if (!isPut(storedSub)) return true;
    return callback(row, this.#lists.mainAt(address), storedSub);
  }

  /**
   * Removes the revisions of a key that no read at `revision` or later can see, like etcd's
   * `keyIndex.compact`. At most one revision up to `revision` stays, and is added to
   * `keptRevisions`.
   *
   * @returns whether the key still has any revision
   */
  #compactRow(row: number, revision: number, keptRevisions: RevisionSet): boolean {
    const newestMain = this.mainOf(row);
    const list = this.#rows.listOf(row);

    // If the key has not changed since `revision`, none of its earlier revisions is needed.
    if (newestMain <= revision) {
      const newestSub = this.subOf(row);
      if (list !== NO_LIST) {
        this.#lists.free(list);
        this.#rows.setList(row, NO_LIST);
      }
      const wasDeletedEarlier = !isPut(newestSub) && newestMain < revision;
      if (wasDeletedEarlier) return false;
      keptRevisions.add(newestMain, plainSub(newestSub));
      return true;
    }

    // Otherwise, cut the list at the last change up to `revision`.
    const address = this.#lists.lastUpTo(list, revision);
    if (address === NO_REVISION) return true;
    const storedSub = this.#lists.subAt(address);
    const isKept = isPut(storedSub) || this.#lists.mainAt(address) === revision;
    if (isKept) keptRevisions.add(this.#lists.mainAt(address), plainSub(storedSub));
    this.#rows.setList(row, this.#lists.removeBefore(list, address, !isKept));
    return true;
  }

  /**
   * Returns the slice of a scan of all keys that begins at `position`.
   *
   * If the order is built, the scan follows it, because removing adjacent keys from the order is
   * cheap. Otherwise the scan goes by row numbers, and stays with them even if the order is built
   * in the meantime.
   */
  #sliceAt(position: ScanPosition): Slice {
    if (typeof position === "number") return this.#sliceFromRow(position);
    // Without an order, the only position that is a string is the beginning of the scan.
    if (!this.#order.isBuilt) return this.#sliceFromRow(0);

    const rows = this.#order.allRows().chunkFrom(bytesFromLatin1(position));
    const lastRow = rows.at(-1);
    if (lastRow === undefined) return { rows, next: undefined };
    // Appending a zero byte gives the smallest key after the last key of the slice.
    return { rows, next: `${latin1FromBytes(this.keyOf(lastRow))}\0` };
  }

  #sliceFromRow(firstRow: number): Slice {
    const end = Math.min(firstRow + ROWS_PER_SLICE, this.#rows.end);
    const rows: number[] = [];
    for (let row = firstRow; row < end; row++) {
      if (this.#rows.isInUse(row)) rows.push(row);
    }
    return { rows, next: end < this.#rows.end ? end : undefined };
  }
}

/** Whether a stored sub revision belongs to a put, and not to a tombstone. */
function isPut(storedSub: number): boolean {
  return storedSub >= 0;
}

function storedSubOfTombstone(sub: number): number {
  return -1 - sub;
}

/** Converts a stored sub revision back to the sub revision that `db` has. */
function plainSub(storedSub: number): number {
  return isPut(storedSub) ? storedSub : -1 - storedSub;
}

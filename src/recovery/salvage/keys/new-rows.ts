/**
 * Produces the bucket `key` of the database that a salvage writes (`../salvage.ts`). It reads the
 * surviving rows (puts and deletions) once more, and inserts the rows that `fill-holes.ts` has
 * found for the missing revisions. It leaves out the rows that `ledger.ts` has marked as dropped.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import { revisionBytes, tombstoneBytes } from "../../../storage/mvcc/revisions/revision.ts";
import type { KnownRows } from "../file/known-rows.ts";
import type { StoredProgress } from "../file/root.ts";
import { isHole } from "../file/substitutes.ts";
import type { Row } from "../row.ts";
import type { HoleFiller } from "./fill-holes.ts";
import type { Ledger } from "./ledger.ts";

/**
 * Yields the keys and values of the new bucket `key`, in order. A value may be a borrowed view,
 * which is valid only until the next row is requested.
 *
 * @param filler must have run
 * @param newCompaction if given, the rows are compacted at this revision. Otherwise they are the
 *   rows that the damaged state had
 */
export function* newRows(
  knownRows: KnownRows,
  filler: HoleFiller,
  progress: StoredProgress,
  newCompaction: number | undefined,
): Generator<readonly [Uint8Array, Uint8Array]> {
  const filter = new RowFilter(filler.ledger, progress, newCompaction);
  for (const item of knownRows.read()) {
    const rows = isHole(item) ? filler.rowsInHole(item) : [item];
    for (const row of rows) {
      if (!filter.keeps(row)) continue;
      const { main, sub } = row;
      yield [row.isDeletion ? tombstoneBytes(main, sub) : revisionBytes(main, sub), row.stored];
    }
  }
}

/** Decides which rows are written. */
class RowFilter {
  readonly #ledger: Ledger;
  readonly #progress: StoredProgress;
  readonly #newCompaction: number | undefined;
  /** A reused decoder. */
  readonly #keyValue = new StoredKeyValue();

  constructor(ledger: Ledger, progress: StoredProgress, newCompaction: number | undefined) {
    this.#ledger = ledger;
    this.#progress = progress;
    this.#newCompaction = newCompaction;
  }

  keeps(row: Row): boolean {
    const isRevisionBump = row.stored.length === 0;
    if (isRevisionBump) return true;
    if (this.#ledger.droppedRows.has(row.main, row.sub)) return false;
    if (this.#newCompaction === undefined) return this.#wasInDamagedState(row);
    return this.#survivesCompaction(row, this.#newCompaction);
  }

  #survivesCompaction(row: Row, compactRevision: number): boolean {
    if (row.main > compactRevision) return true;
    // Drop a row if the versions of its key that follow it are lost. etcd counts a key's versions
    // from its first row, so it would count wrong if this row stayed.
    if (this.#ledger.rowsBeforeLostVersions.has(row.main, row.sub)) return false;
    return this.#isVisibleAt(row, compactRevision);
  }

  #wasInDamagedState(row: Row): boolean {
    // Without its newest row, a dropped key would get an older value. So all its rows must go.
    if (this.#ledger.droppedRows.size > 0 && this.#belongsToDroppedKey(row)) return false;

    const { scheduledCompaction, finishedCompaction } = this.#progress;
    const { main, trust } = row;
    if (trust === "stored" || trust === "certain" || main > scheduledCompaction) return true;

    // The row was found outside the tree, and is from before the last compaction. Keep it only if
    // that compaction would have kept it. A compaction may keep the deletions at its own revision.
    // Deletions after the last finished compaction are needed, too, because their puts may still be
    // in the file.
    if (row.isDeletion) return main > finishedCompaction || main === scheduledCompaction;
    return this.#isVisibleAt(row, scheduledCompaction);
  }

  /** Whether a read of the row's key at `revision` returns this row. */
  #isVisibleAt(row: Row, revision: number): boolean {
    const keyValue = this.#keyValue;
    keyValue.read(row.stored);
    const key = latin1FromBytes(keyValue.bytes, keyValue.keyStart, keyValue.keyEnd);

    let isVisible = false;
    this.#ledger.keyIndex.visitAt({ key, end: undefined }, revision, (_, main, sub) => {
      isVisible = main === row.main && sub === row.sub;
      return isVisible;
    });
    return isVisible;
  }

  #belongsToDroppedKey({ stored }: Row): boolean {
    const ledger = this.#ledger;
    const keyValue = this.#keyValue;
    keyValue.read(stored);
    const slot = ledger.keyIndex.find(keyValue.bytes, keyValue.keyStart, keyValue.keyEnd);
    // The index still has the dropped rows, but `exists` is false if the newest row is dropped. So
    // the two disagree exactly if the key's newest row is a put that is dropped.
    return ledger.keyIndex.isLive(slot) && !ledger.exists(slot);
  }
}

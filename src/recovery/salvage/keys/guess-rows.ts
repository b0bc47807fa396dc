/**
 * Guesses lost rows (puts and deletions) in the salvage of a damaged `db` (`../salvage.ts`). They
 * belong in a hole, which is a range of revisions that no intact page has. The hole's window is the
 * part of the log that made these revisions. Usually the rows are rebuilt exactly from its entries.
 * That can fail, for example because the outcome of one transaction is unknown.
 *
 * The entries still show which keys they may have changed, and these keys become suspects in the
 * ledger, which records how certain each key is. Some keys also get a guessed row, at a made-up
 * revision within the hole:
 *
 * - A key gets the value of its last put if it has no certain row, or if that put cannot have
 *   failed.
 * - A key is deleted if its last write is a deletion that cannot have failed.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { hasKey } from "../../../base/key-ranges.ts";
import { decodeKeyValue, encodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { PutRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { NO_ROW } from "../../../storage/mvcc/key-index/key-index.ts";
import type { Revision } from "../../../storage/mvcc/revisions/revision.ts";
import type { StoredProgress } from "../file/root.ts";
import { encodeTombstone, type EntryContext } from "../log/rebuild.ts";
import type { RequestEntry } from "../log/requests.ts";
import type { LogWindow } from "../log/windows.ts";
import type { Row } from "../row.ts";
import { CertainWrites } from "./certain-writes.ts";
import type { Ledger } from "./ledger.ts";

/** A hole that could not be rebuilt from its window. */
export interface LostHole {
  readonly window: LogWindow;
  /**
   * The rows of the window that intact pages have, followed by this hole's remnants, which are rows
   * that cannot be trusted, such as those of damaged pages.
   */
  readonly windowRows: readonly Row[];
  /** The hole's last main revision, or an upper bound for it. */
  readonly lastLostRevision: number;
  /** Whether this is the last hole of its window. Only that hole gets guessed rows. */
  readonly isLastHole: boolean;
  /** The revision of the first guessed row, or undefined if the hole can take none. */
  readonly freeRevision: Revision | undefined;
}

/** The last put of a key in a window. */
interface LastPut {
  readonly put: PutRequest;
  readonly entryIndex: number;
}

/**
 * Marks the suspects of a hole in the ledger, and returns the guessed rows, which the caller must
 * add. The ledger must have all rows before the hole, and the hole's remnants.
 */
export function guessRows(
  ledger: Ledger,
  progress: StoredProgress,
  context: EntryContext,
  hole: LostHole,
): Row[] {
  return new RowGuesser(ledger, progress, context, hole).run();
}

/** Returns a function that tells whether a put has exactly the key, value and lease of this row. */
export function putMatcherFor({ stored, isDeletion }: Row): (put: PutRequest) => boolean {
  const { key, value, lease } = decodeKeyValue(stored);
  return (put) =>
    !isDeletion && equalBytes(put.key, key) && equalBytes(put.value, value) && put.lease === lease;
}

/** Holds the state of one call of `guessRows`. Keys are latin1 text. */
class RowGuesser {
  readonly #ledger: Ledger;
  readonly #hole: LostHole;
  /**
   * Whether the window has all entries of the hole, because it begins at an anchor: an entry whose
   * revision is known.
   */
  readonly #hasAllEntries: boolean;
  /** Whether the window has all entries, and a lost row can have replaced a row in the ledger. */
  readonly #mayReplaceRows: boolean;
  /** Whether to look for writes that cannot have failed. If not, `#certainWrites` stays empty. */
  readonly #usesCertainWrites: boolean;
  readonly #certainWrites: CertainWrites;
  /** The last of the `windowRows` of each key. */
  readonly #windowRowsByKey: ReadonlyMap<string, Row>;
  readonly #guessedRows: Row[] = [];

  constructor(ledger: Ledger, progress: StoredProgress, context: EntryContext, hole: LostHole) {
    const { window, windowRows, lastLostRevision } = hole;
    this.#ledger = ledger;
    this.#hole = hole;
    this.#hasAllEntries = window.afterRevision !== undefined;
    this.#mayReplaceRows = this.#hasAllEntries && lastLostRevision > progress.finishedCompaction;

    // A guessed row may replace a certain row only if the window ends with the last applied entry.
    // Otherwise a later entry with a condition would put the guess in doubt. The key would then be
    // reported as `lost`, which is worse than keeping its old value as `stale`.
    const isAtEndOfLog = window.lastIndex === progress.appliedIndex;
    this.#usesCertainWrites = isAtEndOfLog && !context.mayBeRejected;
    this.#certainWrites = new CertainWrites(window.entries, context.hasLease, (key) =>
      ledger.provenFactsAfter(window.afterRevision ?? 0, key),
    );

    this.#windowRowsByKey = new Map(
      windowRows.map((row) => [latin1FromBytes(decodeKeyValue(row.stored).key), row]),
    );
  }

  run(): Row[] {
    const lastPuts = new Map<string, LastPut>();
    for (const entry of this.#hole.window.entries) {
      for (const put of entry.puts) {
        lastPuts.set(latin1FromBytes(put.key), { put, entryIndex: entry.index });
      }
      if (this.#mayReplaceRows) this.#followEntry(entry);
    }

    for (const [key, lastPut] of lastPuts) this.#decideLastPut(key, lastPut);
    this.#addCertainDeletions();
    return this.#guessedRows;
  }

  /** Suspects the existing keys that an entry may have deleted, and notes its certain writes. */
  #followEntry(entry: RequestEntry): void {
    const ledger = this.#ledger;
    const deletedKeys = this.#keysDeletedBy(entry);
    if (this.#usesCertainWrites) this.#certainWrites.add(entry, deletedKeys);
    for (const key of deletedKeys) {
      if (ledger.exists(ledger.keyIndex.findText(key))) this.#suspect(key);
    }
  }

  /** Returns the keys that an entry may delete. Of a range or a lease, only the ledger's keys count. */
  #keysDeletedBy({ deletions, request }: RequestEntry): string[] {
    const ledger = this.#ledger;
    const keys = deletions.flatMap((range) => {
      if (range.rangeEnd.length === 0) return [latin1FromBytes(range.key)];
      return ledger.keysMatching((key) => hasKey(range, key));
    });
    if (request.leaseRevoke === undefined) return keys;
    return keys.concat(ledger.keysOfLease(request.leaseRevoke.ID));
  }

  /** Turns the last put of a key into a guessed row, or only suspects the key. */
  #decideLastPut(key: string, lastPut: LastPut): void {
    const ledger = this.#ledger;
    const { isLastHole, freeRevision } = this.#hole;
    const slot = ledger.keyIndex.findText(key);
    const windowRow = this.#windowRowsByKey.get(key);

    const isPutInPages = windowRow !== undefined && putMatcherFor(windowRow)(lastPut.put);
    const isPutCertain =
      this.#certainWrites.lastWrites.get(key) === "put" && windowRow?.isDeletion !== true;
    const keepsCertainRow = slot !== NO_ROW && !ledger.doubts.has(slot) && !isPutCertain;

    if (keepsCertainRow || isPutInPages || !isLastHole) {
      // A key that the ledger shows as deleted may exist, because a lost put may have created it
      // again. That holds even if the hole is older than the last finished compaction, which may
      // have removed the deletion and kept only that put.
      const mayBeCreatedAgain = this.#hasAllEntries && !ledger.exists(slot);
      if (slot !== NO_ROW && (this.#mayReplaceRows || mayBeCreatedAgain)) this.#suspect(key);
    } else if (freeRevision === undefined || lastPut.put.ignoreValue) {
      // There is no revision, or no value, for a guess.
      this.#suspect(key);
    } else {
      const isUpdate =
        isPutCertain && ledger.exists(slot) && !this.#certainWrites.possiblyDeletedKeys.has(key);
      this.#addPutRow(lastPut, freeRevision, isUpdate ? slot : NO_ROW);
    }
  }

  /** @param updatedSlot the key whose versions the row continues, or `NO_ROW` to create the key */
  #addPutRow({ put, entryIndex }: LastPut, freeRevision: Revision, updatedSlot: number): void {
    const { keyIndex } = this.#ledger;
    const { main } = freeRevision;
    const sub = freeRevision.sub + this.#guessedRows.length;
    const createsKey = updatedSlot === NO_ROW;
    const stored = encodeKeyValue({
      key: put.key,
      value: put.value,
      lease: put.lease,
      createRevision: createsKey ? main : keyIndex.createRevisionOf(updatedSlot),
      modRevision: main,
      version: createsKey ? 1 : keyIndex.versionOf(updatedSlot) + 1,
    });
    this.#guessedRows.push({ main, sub, isDeletion: false, stored, trust: "guessed", entryIndex });
  }

  /** Deletes each key whose last write is a certain deletion, unless a page still has a deletion. */
  #addCertainDeletions(): void {
    const ledger = this.#ledger;
    const { freeRevision } = this.#hole;
    if (freeRevision === undefined) return;

    for (const [key, write] of this.#certainWrites.lastWrites) {
      const isDeletedInPages = this.#windowRowsByKey.get(key)?.isDeletion === true;
      if (write !== "deletion" || isDeletedInPages) continue;
      if (!ledger.hasCertainPut(ledger.keyIndex.findText(key))) continue;
      this.#guessedRows.push({
        main: freeRevision.main,
        sub: freeRevision.sub + this.#guessedRows.length,
        isDeletion: true,
        stored: encodeTombstone(key),
        trust: "guessed",
      });
    }
  }

  #suspect(key: string): void {
    this.#ledger.suspectChange(key, this.#hole.lastLostRevision);
  }
}

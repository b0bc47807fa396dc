/**
 * The main pass in the salvage of a damaged `db` (`../salvage.ts`). It reads every surviving row
 * (put or deletion) into the ledger, which records how certain each key is. On the way it fills the
 * holes: the ranges of revisions that no intact page has. For that it uses each hole's window,
 * which is the part of the log that made these revisions.
 *
 * If the rows of a hole can be rebuilt from the log (`log/rebuild.ts`), the hole gets exactly the
 * rows that it had. Otherwise its revisions count as lost, and it gets only what is left in damaged
 * pages, and what the log suggests (`guess-rows.ts`).
 */
import type { Allocate } from "../../../base/collections/allocate.ts";
import { ELEMENT_BYTES } from "../../../storage/bolt/format/format.ts";
import { type Revision, REVISION_BYTES } from "../../../storage/mvcc/revisions/revision.ts";
import type { KnownRows } from "../file/known-rows.ts";
import { hasTree, type State } from "../file/state.ts";
import { isHole, type Hole } from "../file/substitutes.ts";
import { rebuildRows, type EntryContext } from "../log/rebuild.ts";
import { mayWrite } from "../log/requests.ts";
import type { LogWindow } from "../log/windows.ts";
import type { Pace } from "../pace.ts";
import type { LostRevisions } from "../report.ts";
import {
  compareRevisions,
  contains,
  copyRow,
  isBefore,
  lastMainOf,
  laterOf,
  OPEN_END,
  revisionAfter,
  revisionId,
  transactionAfter,
  type RevisionRange,
  type Row,
} from "../row.ts";
import { guessRows, putMatcherFor } from "./guess-rows.ts";
import { Ledger } from "./ledger.ts";

/** The least space that a row takes in a leaf. */
const ROW_BYTES_MIN = ELEMENT_BYTES + REVISION_BYTES;

export class HoleFiller {
  readonly ledger: Ledger;
  /** The numbers of rows that were not in the tree, for `SalvageReport.found`. */
  readonly foundCounts = { inPages: 0, inLog: 0 };

  readonly #state: State;
  readonly #knownRows: KnownRows;
  readonly #context: EntryContext;
  /** The rows that were put into each hole, by the `revisionId` of the hole's beginning. */
  readonly #rowsByHole = new Map<string, Row[]>();

  constructor(
    state: State,
    knownRows: KnownRows,
    context: EntryContext,
    allocate: Allocate | undefined,
  ) {
    this.ledger = new Ledger(state, allocate);
    this.#state = state;
    this.#knownRows = knownRows;
    this.#context = context;
  }

  /** Fills the ledger and the holes. Call it once. */
  async run(windows: readonly LogWindow[], pace: Pace): Promise<void> {
    let position = 0;
    // The rows and holes of the current window are held back until it ends. Its replay needs the
    // ledger as it was before the window, and is checked against all rows of the window.
    let heldItems: (Row | Hole)[] = [];

    for (const item of this.#knownRows.read()) {
      const revision = isHole(item) ? item.from : item;
      while (position < windows.length && isAfterWindow(revision, windows[position]!)) {
        this.#addWindow(windows[position]!, heldItems);
        heldItems = [];
        position++;
      }

      const isInWindow =
        position < windows.length && !isBefore(revision, firstRevisionOf(windows[position]!));
      if (isInWindow) heldItems.push(isHole(item) ? item : copyRow(item));
      else if (isHole(item)) this.#addLostHole(item, undefined, []);
      else this.#addRow(item);
      if (pace.isDue()) await pace.pause("keys", revision.main, this.#state.revision);
    }

    if (position < windows.length) this.#addWindow(windows[position]!, heldItems);
    this.ledger.finish(this.#state.gaps);
  }

  /** Returns the rows that `run` has put into a hole, in order. */
  rowsInHole(hole: RevisionRange): readonly Row[] {
    return this.#rowsByHole.get(revisionId(hole.from)) ?? [];
  }

  #addRow(row: Row): void {
    if (row.entryIndex !== undefined) this.foundCounts.inLog++;
    else if (row.trust !== "stored") this.foundCounts.inPages++;
    this.ledger.add(row);
  }

  /** Tries to rebuild the holes of a window, and adds all its rows and holes to the ledger. */
  #addWindow(window: LogWindow, items: readonly (Row | Hole)[]): void {
    const { ledger } = this;
    const windowRows = items.filter((item): item is Row => !isHole(item));
    const keysBefore = ledger.keysAfter(window.afterRevision ?? 0);
    const rebuilt = rebuildRows(window, windowRows, keysBefore, this.#context);

    for (const item of items) {
      if (!isHole(item)) {
        this.#addRow(item);
      } else if (!window.holes.some((hole) => isSameHole(hole, item))) {
        this.#addLostHole(item, undefined, []);
      } else if (rebuilt === undefined) {
        this.#addLostHole(item, window, windowRows);
      } else {
        const rebuiltRows = rebuilt.rows.filter((row) => contains(item, row));
        this.#putIntoHole(item, rebuiltRows);
      }
    }

    // An unfinished compaction may not have removed the puts of these deleted keys yet. If the rows
    // of their deletion were in a hole, the keys are back.
    for (const [key, deletionRevision] of rebuilt?.deletedWithoutRow ?? []) {
      if (ledger.hasCertainPut(ledger.keyIndex.findText(key))) {
        ledger.suspectChange(key, deletionRevision);
      }
    }
  }

  #putIntoHole(hole: RevisionRange, rows: readonly Row[]): void {
    for (const row of rows) this.#addRow(row);
    this.#rowsByHole.set(revisionId(hole.from), [...this.rowsInHole(hole), ...rows]);
  }

  /**
   * Adds a hole that cannot be rebuilt.
   *
   * @param windowRows the rows of the hole's window that intact pages have
   */
  #addLostHole(
    hole: RevisionRange,
    window: LogWindow | undefined,
    windowRows: readonly Row[],
  ): void {
    // 1. Take what is left in damaged pages. A put in the log with the same content confirms a row.
    const loggedPuts = window?.entries.flatMap((entry) => entry.puts) ?? [];
    const remnants = this.#knownRows.remnantsIn(hole).map((row): Row => {
      const isConfirmed = loggedPuts.some(putMatcherFor(row));
      return isConfirmed ? { ...row, trust: "certain" } : row;
    });
    this.#putIntoHole(hole, remnants);

    // 2. Guess further rows from the log. They all go into the last hole of the window.
    const high = hole.to === OPEN_END ? this.#revisionMax(hole, window) : lastMainOf(hole);
    if (window !== undefined) {
      const isLastHole = isSameHole(window.holes.at(-1)!, hole);
      const guessedRows = guessRows(this.ledger, this.#state, this.#context, {
        window,
        windowRows: [...windowRows, ...remnants],
        lastLostRevision: high,
        isLastHole,
        freeRevision: isLastHole ? maybeFreeRevision(hole, remnants, high) : undefined,
      });
      this.#putIntoHole(hole, guessedRows);
    }

    // 3. Record the loss. If the revision at which the window begins is known, the window has all
    //    entries of the hole, and so names every key that may have changed.
    const low = Math.min(hole.from.main, high);
    const areKeysNamed = window?.afterRevision !== undefined;
    const lost: LostRevisions = { low, high, areKeysNamed };
    const isOpenEnded = hole.to === OPEN_END && !areKeysNamed && high > low;
    this.ledger.addLost(isOpenEnded ? { ...lost, isOpenEnded } : lost);
  }

  /**
   * Returns an upper bound for the last revision of a hole without an end. The new database
   * continues from this bound, so that no client sees one revision with two contents.
   */
  #revisionMax({ from }: RevisionRange, window: LogWindow | undefined): number {
    // Each entry of the window has made at most one revision.
    if (window?.afterRevision !== undefined) {
      return Math.max(from.main, window.afterRevision + window.entries.filter(mayWrite).length);
    }

    // Each revision after the last compaction had a row. Those rows were in the damaged pages if
    // these are all leaves, and otherwise anywhere in the file.
    const state = this.#state;
    const { file, leafDepth } = state;
    const { pages } = state.gaps.at(-1)!;
    const areAllLeaves = pages.length > 0 && pages.every(({ depth }) => depth === leafDepth);
    const pageCount = areAllLeaves ? pages.length : file.pages;
    const rowCountMax = Math.floor((pageCount * file.pageSize) / ROW_BYTES_MIN);

    // Without a tree the last compaction is unknown, and the number of entries stands in for it.
    const compactRevision = hasTree(state) ? state.scheduledCompaction : state.appliedIndex;
    return Math.max(from.main, compactRevision) + rowCountMax;
  }
}

function firstRevisionOf({ afterRevision, holes }: LogWindow): Revision {
  return afterRevision === undefined ? holes[0]!.from : transactionAfter(afterRevision);
}

function isAfterWindow({ main }: Revision, { lastRevision }: LogWindow): boolean {
  return lastRevision !== undefined && main > lastRevision;
}

/** Each read of the known rows makes new objects for its holes, so holes are compared by position. */
function isSameHole(a: RevisionRange, b: RevisionRange): boolean {
  return compareRevisions(a.from, b.from) === 0;
}

/**
 * Guessed rows need revisions that no other row has. Returns the first of them: as late in the hole
 * as possible, and after the rows from its damaged pages (`remnants`). Returns undefined if that
 * would be the main revision of the row after the hole, where no sub revision is free.
 */
function maybeFreeRevision(
  hole: RevisionRange,
  remnants: readonly Row[],
  lastLostRevision: number,
): Revision | undefined {
  const lastRemnant = remnants.at(-1);
  const earliest = lastRemnant === undefined ? hole.from : revisionAfter(lastRemnant);
  const lastTransaction = { main: Math.min(lastLostRevision, hole.to.main - 1), sub: 0 };
  const revision = laterOf(earliest, lastTransaction);
  return revision.main < hole.to.main ? revision : undefined;
}

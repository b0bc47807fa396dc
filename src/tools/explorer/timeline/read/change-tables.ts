/**
 * Keeps the changes of the Timeline of `walnut open` together with their parts (`change.ts`). A
 * filter can select some keys of a transaction, and only its parts show which keys it has.
 */
import { ChangeTable } from "./change-table.ts";
import { addPart, type Change } from "./change.ts";

/** Close it after use. */
export class ChangeTables {
  readonly changes: ChangeTable;
  /** The parts of the changes that have several. A change with one part stands for that part. */
  readonly #parts: ChangeTable;

  /** The first part of the change that is being built, and the number of its parts so far. */
  #firstPart: Change | undefined;
  #partCount = 0;

  /** @param directory where the temporary files are created */
  constructor(directory: string) {
    this.changes = new ChangeTable(directory);
    this.#parts = new ChangeTable(directory);
  }

  /** Adds a part to the change that will be pushed next. */
  addPart(change: Change, part: Change): void {
    addPart(change, part);
    this.#partCount++;
    if (this.#partCount === 1) this.#firstPart = part;
    if (this.#partCount === 2) this.#parts.push(this.#firstPart!);
    if (this.#partCount >= 2) this.#parts.push(part);
  }

  push(change: Change): void {
    this.changes.push(change);
    this.#partCount = 0;
  }

  *partsOf(change: Change): Generator<Change> {
    // Only a change with a prefix can have several parts, so most changes need no search.
    const start = change.isPrefix ? this.#parts.countBelow("index", change.index) : 0;
    const end = change.isPrefix ? this.#parts.countBelow("index", change.index + 1) : 0;
    if (start === end) yield change;
    for (let position = start; position < end; position++) yield this.#parts.get(position);
  }

  /** Removes the changes from an index on, including one that is being built. */
  removeFrom(index: number): void {
    for (const table of [this.changes, this.#parts]) {
      table.truncate(table.countBelow("index", index));
    }
    this.#partCount = 0;
  }

  close(): void {
    this.changes.close();
    this.#parts.close();
  }
}

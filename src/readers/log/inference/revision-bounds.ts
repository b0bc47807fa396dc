/**
 * Works out the revision after each entry, by counting.
 *
 * An entry raises the revision by one if it changes a key. For many entries, the request shows
 * whether it does. For some, the revision after them is known. Counting forwards and backwards from
 * those gives the lowest and the highest possible revision for every entry. Where the two meet,
 * they also show which of the other entries have changed a key.
 */
import type { Truth } from "../../../recovery/inference/compares.ts";
import type { StoredHistory } from "./stored-history.ts";

/** The log and the database do not fit together, so that nothing that was inferred can be trusted. */
export class Contradiction extends Error {
  readonly position: number;

  constructor(position: number) {
    super(`the evidence on the entry at position ${position} is contradictory`);
    this.position = position;
  }
}

const MAY_CHANGE = 0;
const CHANGES = 1;
const CHANGES_NOTHING = 2;

/**
 * The entries before which the revision may have jumped ahead (`recovery/revision-bump/`), and the
 * highest revision that a jump can have reached. None of these entries changes a key.
 */
export interface PossibleBumps {
  readonly positions: ReadonlySet<number>;
  readonly revisionMax: number;
}

/** All arrays are indexed by position. Each method only ever narrows what is known. */
export class RevisionBounds {
  readonly #low: Float64Array;
  readonly #high: Float64Array;
  readonly #effects: Uint8Array;
  /** The signature of the revision that an entry would make (`stored-history.ts`). */
  readonly #signatures: Int32Array;
  readonly #history: StoredHistory;
  readonly #bumps: PossibleBumps;

  constructor(entryCount: number, history: StoredHistory, bumps: PossibleBumps) {
    this.#low = new Float64Array(entryCount + 1).fill(1);
    this.#high = new Float64Array(entryCount + 1).fill(Infinity);
    this.#effects = new Uint8Array(entryCount + 1);
    this.#signatures = new Int32Array(entryCount + 1);
    this.#history = history;
    this.#bumps = bumps;
    for (const position of bumps.positions) this.#effects[position] = CHANGES_NOTHING;
  }

  get hasBumps(): boolean {
    return this.#bumps.positions.size > 0;
  }

  low(position: number): number {
    return this.#low[position]!;
  }

  high(position: number): number {
    return this.#high[position]!;
  }

  /** Returns the revision after an entry, or undefined if the bounds leave a choice. */
  exact(position: number): number | undefined {
    return this.low(position) === this.high(position) ? this.low(position) : undefined;
  }

  /** Returns the bounds of the revision that an entry has made, if it has made one. */
  madeBy(position: number): readonly [low: number, high: number] {
    return [Math.max(this.low(position), this.low(position - 1) + 1), this.high(position)];
  }

  /** Whether an entry has changed a key. */
  hasChanges(position: number): Truth {
    const effect = this.#effects[position];
    if (effect !== MAY_CHANGE) return effect === CHANGES;
    if (this.high(position) <= this.low(position - 1)) return false;
    return this.low(position) > this.high(position - 1) ? true : undefined;
  }

  /** Whether the revision may have jumped just before an entry. */
  mayBump(position: number): boolean {
    const { positions, revisionMax } = this.#bumps;
    return this.low(position - 1) < revisionMax && positions.has(position);
  }

  setChanges(position: number, hasChanges: boolean): void {
    if (this.hasChanges(position) === !hasChanges) throw new Contradiction(position);
    this.#effects[position] = hasChanges ? CHANGES : CHANGES_NOTHING;
  }

  setSignature(position: number, signature: number): void {
    this.#signatures[position] = signature;
  }

  /** Notes that the revision after an entry is within these bounds. */
  narrow(position: number, low: number, high: number): void {
    if (low > this.low(position)) this.#low[position] = low;
    if (high < this.high(position)) this.#high[position] = high;
    if (this.low(position) > this.high(position)) throw new Contradiction(position);
  }

  /** Spreads what is known to all entries. */
  solve(): void {
    const lastPosition = this.#low.length - 1;
    for (let position = lastPosition; position > 0; position--) this.#countBackwards(position);
    for (let position = 1; position <= lastPosition; position++) this.countForwards(position);
    for (let position = lastPosition; position > 0; position--) this.#countBackwards(position);
  }

  /** Narrows the revision after an entry by the revision before it. */
  countForwards(position: number): void {
    const highBefore = this.high(position - 1);
    let high = this.#canMake(position, highBefore + 1) ? highBefore + 1 : highBefore;
    if (this.mayBump(position)) high = Math.max(high, this.#bumps.revisionMax);

    let low = this.low(position - 1);
    if (this.#effects[position] === CHANGES) {
      [low] = this.madeBy(position);
      while (!this.#canMake(position, low)) low++;
    }
    this.narrow(position, low, high);
  }

  /** Narrows the revision before an entry by the revision after it. */
  #countBackwards(position: number): void {
    const lowAfter = this.low(position);
    let low = this.#canMake(position, lowAfter) ? lowAfter - 1 : lowAfter;
    if (this.mayBump(position) && low <= this.#bumps.revisionMax) low = 1;

    let high = this.high(position);
    if (this.#effects[position] === CHANGES) {
      while (!this.#canMake(position, high)) high--;
      this.narrow(position, lowAfter, high);
      high--;
    }
    this.narrow(position - 1, low, high);
  }

  #canMake(position: number, revision: number): boolean {
    if (this.#effects[position] === CHANGES_NOTHING) return false;
    return this.#history.fitsSignature(revision, this.#signatures[position]!);
  }
}

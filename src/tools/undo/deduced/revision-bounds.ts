/**
 * Works out the revision after each entry of a log whose beginning is purged. `walnut undo` cannot
 * replay such a log, and infers from these revisions which requests took effect (`deduce.ts`).
 *
 * An entry raises the revision by one if it changes a key. For most entries, the request shows
 * whether it does. For some entries, the revision after them is known, and these entries are called
 * anchors. Counting forwards and backwards from the anchors gives the lowest and the highest
 * possible revision for every entry.
 *
 * Entries are numbered by their position: 1 is the first entry, and 0 is the state before it.
 */

/** Whether an entry has changed a key, and so has raised the revision. */
export type Effect = "no" | "yes" | "maybe";

/** Where the revision of an anchor comes from. The most reliable source is listed first. */
export type AnchorKind =
  /** The entry is at the consistent index of a database, and the revision is that database's. */
  | "database"
  /** A database has a row with the value that the entry wrote, and the revision is that row's. */
  | "row"
  /** A later request has compared the mod revision of a key that the entry wrote. */
  | "compare";

/** The ranks of the anchors as they are stored. An anchor with a higher rank is more reliable. */
const RANKS: Readonly<Record<AnchorKind, number>> = { compare: 1, row: 2, database: 3 };
const NO_ANCHOR = 0;

const EFFECT_CODES: Readonly<Record<Effect, number>> = { no: 0, yes: 1, maybe: 2 };

/**
 * Collects what one pass through the log has found out about revisions. All arrays are indexed by
 * position.
 */
export class RevisionEvidence {
  readonly #effects: Uint8Array;
  readonly #anchorRanks: Uint8Array;
  readonly #anchorRevisions: Float64Array;
  /**
   * An element is 1 if an anchor shows that the entry itself has made the revision, and no earlier
   * entry.
   */
  readonly #hasMadeRevision: Uint8Array;

  constructor(entryCount: number) {
    this.#effects = new Uint8Array(entryCount + 1).fill(EFFECT_CODES.maybe);
    this.#anchorRanks = new Uint8Array(entryCount + 1);
    this.#anchorRevisions = new Float64Array(entryCount + 1);
    this.#hasMadeRevision = new Uint8Array(entryCount + 1);
  }

  setEffect(position: number, effect: Effect): void {
    this.#effects[position] = EFFECT_CODES[effect];
  }

  /** Notes the revision after an entry, unless a more reliable anchor contradicts it. */
  addAnchor(position: number, revision: number, kind: AnchorKind): void {
    const rank = RANKS[kind];
    const knownRank = this.#anchorRanks[position]!;
    const isSameRevision = revision === this.#anchorRevisions[position];
    if (rank < knownRank && !isSameRevision) return;

    // The last applied entry of a database need not have changed a key.
    const wasKnownAsMaker = isSameRevision && this.#hasMadeRevision[position] === 1;
    this.#hasMadeRevision[position] = kind !== "database" || wasKnownAsMaker ? 1 : 0;
    this.#anchorRanks[position] = Math.max(rank, knownRank);
    this.#anchorRevisions[position] = revision;
  }

  /**
   * Computes the bounds that follow from the evidence.
   *
   * @param startRevisionMin a revision that the cluster had reached before the first entry
   */
  solve(startRevisionMin = 1): RevisionBounds {
    const effects = this.#effects.slice();
    const lastPosition = effects.length - 1;
    const riseMin = (position: number): number => (effects[position] === EFFECT_CODES.yes ? 1 : 0);
    const riseMax = (position: number): number => (effects[position] === EFFECT_CODES.no ? 0 : 1);

    // 1. Pin the bounds at the anchors.
    const low = new Float64Array(effects.length).fill(1);
    const high = new Float64Array(effects.length).fill(Infinity);
    for (const position of this.#selectAnchors(effects)) {
      low[position] = this.#anchorRevisions[position]!;
      high[position] = this.#anchorRevisions[position]!;
    }

    // 2. Spread the upper bounds forwards, and then backwards.
    for (let i = 1; i <= lastPosition; i++) {
      high[i] = Math.min(high[i]!, high[i - 1]! + riseMax(i));
    }
    for (let i = lastPosition; i > 0; i--) {
      high[i - 1] = Math.min(high[i - 1]!, high[i]! - riseMin(i));
    }

    // 3. Spread the lower bounds in the same way.
    low[0] = Math.min(high[0]!, Math.max(low[0]!, startRevisionMin));
    for (let i = 1; i <= lastPosition; i++) {
      low[i] = Math.max(low[i]!, low[i - 1]! + riseMin(i));
    }
    for (let i = lastPosition; i > 0; i--) {
      low[i - 1] = Math.max(low[i - 1]!, low[i]! - riseMax(i));
    }
    return new RevisionBounds(low, high, effects);
  }

  /**
   * Returns the positions of anchors that agree with each other, and corrects `effects` to fit.
   *
   * It goes backwards from the last database. An anchor fits if the entries between it and the next
   * anchor can account for the difference of their revisions. If it does not fit, its kind
   * decides:
   *
   * - A compare is dropped, because a client can compare with any number.
   * - A row is kept if it shows fewer revisions than expected, since some request was then
   *   rejected.
   * - A database is always kept.
   *
   * Where an anchor is kept although it does not fit, the effects that contradict it become
   * `maybe`.
   */
  #selectAnchors(effects: Uint8Array): number[] {
    const lastDatabase = this.#anchorRanks.lastIndexOf(RANKS.database);
    const start = lastDatabase < 0 ? effects.length - 1 : lastDatabase;
    const anchors: number[] = [];

    // The entries after `position`, up to the next anchor, have raised the revision by this much.
    let riseMin = 0;
    let riseMax = 0;

    for (let position = start; position >= 0; position--) {
      const rank = this.#anchorRanks[position]!;
      if (rank !== NO_ANCHOR) {
        const next = anchors.at(-1);
        const revision = this.#anchorRevisions[position]!;
        const rise = next === undefined ? 0 : this.#anchorRevisions[next]! - revision;
        const fits = next === undefined || (rise >= riseMin && rise <= riseMax);
        const showsRejection = rank === RANKS.row && rise >= 0 && rise < riseMin;

        if (fits || showsRejection || rank === RANKS.database) {
          if (!fits) this.#doubtEffects(effects, position + 1, next, rise < riseMin ? "yes" : "no");
          if (this.#hasMadeRevision[position] === 1) effects[position] = EFFECT_CODES.yes;
          anchors.push(position);
          riseMin = 0;
          riseMax = 0;
        }
      }

      if (effects[position] === EFFECT_CODES.yes) riseMin++;
      if (effects[position] !== EFFECT_CODES.no) riseMax++;
    }
    return anchors;
  }

  /**
   * Replaces every occurrence of `effect` with `maybe`, from the position `first` to the anchor at
   * `last`. That anchor keeps its effect if it is known to have made its revision.
   */
  #doubtEffects(effects: Uint8Array, first: number, last: number, effect: Effect): void {
    const code = EFFECT_CODES[effect];
    for (let position = first; position <= last; position++) {
      const isProven = position === last && this.#hasMadeRevision[position] === 1;
      if (effects[position] === code && !isProven) effects[position] = EFFECT_CODES.maybe;
    }
  }
}

/**
 * The lowest and the highest possible revision after each entry. Neither bound ever decreases from
 * one position to the next.
 */
export class RevisionBounds {
  readonly #low: Float64Array;
  readonly #high: Float64Array;
  readonly #effects: Uint8Array;

  constructor(low: Float64Array, high: Float64Array, effects: Uint8Array) {
    this.#low = low;
    this.#high = high;
    this.#effects = effects;
  }

  low(position: number): number {
    return this.#low[position]!;
  }

  /** Returns the highest possible revision, which is Infinity if the log has no anchor. */
  high(position: number): number {
    return this.#high[position]!;
  }

  /** Returns the revision after an entry, or undefined if the bounds leave a choice. */
  exact(position: number): number | undefined {
    return this.#low[position] === this.#high[position] ? this.#low[position] : undefined;
  }

  /** Whether an entry has changed a key. Returns undefined if the revisions do not show that. */
  hasChanged(position: number): boolean | undefined {
    if (this.low(position) > this.high(position - 1)) return true;
    if (this.high(position) <= this.low(position - 1)) return false;
    const isKnownChange = this.#effects[position] === EFFECT_CODES.yes;
    return isKnownChange && this.exact(position) !== undefined ? true : undefined;
  }

  /** Whether these bounds have an exact revision that the other bounds lack or contradict. */
  isBetterThan(other: RevisionBounds): boolean {
    return this.#low.some((_, position) => {
      const revision = this.exact(position);
      return revision !== undefined && revision !== other.exact(position);
    });
  }

  /**
   * Returns the positions between which a revision was made. At `first` it may have been reached,
   * and at `last` it has certainly been reached. A position that does not exist is -1.
   */
  positionsOf(revision: number): { readonly first: number; readonly last: number } {
    return {
      first: this.#high.findIndex((high) => high >= revision),
      last: this.#low.findIndex((low) => low >= revision),
    };
  }
}

/**
 * Holds what the passes have proved about consecutive entries, in a few bytes for each entry. With
 * an entry's request, that gives its outcome.
 */
import { isPut } from "../../../base/proto/txn-walk.ts";
import { type KnownOutcome, OPEN_OUTCOME, type Statements } from "../entries/known-outcome.ts";
import { type Mark, maybeRejectionOf } from "./marks.ts";
import { hasPath, isOnePath, REJECTION, type RequestPath } from "./request-paths.ts";
import { Contradiction, type PossibleBumps, RevisionBounds } from "./revision-bounds.ts";
import { RevisionRuns } from "./revision-runs.ts";
import type { StoredHistory } from "./stored-history.ts";

type FoundCounts = Statements["foundCounts"];

const ALL_PATHS = -1;
const OPEN_COUNT = -1;

/** All arrays are indexed by position. */
export class Evidence {
  readonly history: StoredHistory;
  readonly bounds: RevisionBounds;
  readonly runs: RevisionRuns;
  /** The paths that each entry may have taken, as a bit mask. */
  readonly #paths: Int32Array;
  /** The paths on which each entry may have changed a key, and those on which it may not have. */
  readonly #changingPaths: Int32Array;
  readonly #idlePaths: Int32Array;
  readonly #likelyPaths: Uint8Array;
  /** What the writes found if the entry has changed a key, as far as the known keys show it. */
  readonly #firstFoundCounts: Int8Array;
  readonly #longFoundCounts = new Map<number, FoundCounts>();

  constructor(entryCount: number, history: StoredHistory, bumps: PossibleBumps) {
    this.history = history;
    this.bounds = new RevisionBounds(entryCount, history, bumps);
    this.runs = new RevisionRuns(entryCount);
    this.#paths = new Int32Array(entryCount + 1).fill(ALL_PATHS);
    this.#changingPaths = this.#paths.slice();
    this.#idlePaths = this.#paths.slice();
    this.#likelyPaths = new Uint8Array(entryCount + 1);
    this.#firstFoundCounts = new Int8Array(entryCount + 1).fill(OPEN_COUNT);
  }

  pathsAt(position: number): number {
    return this.#paths[position]!;
  }

  /** Rules out all paths of an entry that are not in the mask. */
  keepPaths(position: number, mask: number): void {
    this.#paths[position]! &= mask;
    if (this.#paths[position] === 0) throw new Contradiction(position);
  }

  /** Keeps the paths in two masks: those that may have changed a key, and those that may not. */
  keepPathsByEffect(position: number, changingPaths: number, idlePaths: number): void {
    this.#changingPaths[position] = changingPaths;
    this.#idlePaths[position] = idlePaths;
    this.keepPaths(position, changingPaths | idlePaths);
    this.#matchPathsAndEffect(position);
  }

  /** Whether anything about an entry is open, apart from what its writes have found. */
  isOpen(position: number): boolean {
    const { bounds } = this;
    return (
      !isOnePath(this.pathsAt(position)) ||
      bounds.exact(position) === undefined ||
      bounds.hasChanges(position) === undefined
    );
  }

  setLikely(position: number, path: number, hasChanges: boolean): void {
    this.#likelyPaths[position] = path;
    this.runs.setLikelyChange(position, hasChanges);
  }

  setFoundCounts(position: number, counts: FoundCounts): void {
    this.#firstFoundCounts[position] = counts[0] ?? OPEN_COUNT;
    if (counts.findLastIndex((count) => count !== undefined) > 0) {
      this.#longFoundCounts.set(position, counts);
    }
  }

  /** Spreads what is known to all entries, and returns the number of questions that stay open. */
  solve(): number {
    const end = this.#paths.length;
    for (let position = 1; position < end; position++) this.#matchPathsAndEffect(position);
    this.bounds.solve();
    this.runs.narrow(this.bounds);
    this.bounds.solve();

    let openCount = 0;
    for (let position = 1; position < end; position++) {
      this.#matchPathsAndEffect(position);
      if (this.bounds.exact(position) === undefined) openCount++;
      if (!isOnePath(this.pathsAt(position))) openCount++;
    }
    return openCount;
  }

  outcomeAt(position: number, paths: readonly RequestPath[], mark: Mark): KnownOutcome {
    const mask = this.pathsAt(position) & ((1 << paths.length) - 1);
    const hasChanges = this.bounds.hasChanges(position);
    const revision = this.bounds.exact(position);
    const bounds = [this.bounds.low(position), this.bounds.high(position)] as const;
    const revisionBounds = revision === undefined ? bounds : undefined;
    const known = { ...statementsOf(paths, mask, mark), hasChanges, revision, revisionBounds };
    if (!isOnePath(mask)) {
      const likelyMask = (1 << this.#likelyPaths[position]!) & mask;
      const presumed = statementsOf(paths, likelyMask === 0 ? likeliestOf(mask) : likelyMask, mark);
      return { ...known, presumed };
    }

    // The lowest bit is the only one.
    const path = paths[31 - Math.clz32(mask)]!;
    const foundCounts = path.isSummary ? [] : this.#foundCounts(position, path);
    const hasDeletedNothing = path.writes.every((write, i) => isPut(write) || foundCounts[i] === 0);
    return { ...known, foundCounts, deletedKeys: hasDeletedNothing ? [] : undefined };
  }

  /** The paths of an entry show whether it has changed a key, and the other way round. */
  #matchPathsAndEffect(position: number): void {
    const changingPaths = this.#changingPaths[position]!;
    const idlePaths = this.#idlePaths[position]!;
    const hasChanges = this.bounds.hasChanges(position);
    if (hasChanges !== undefined) this.keepPaths(position, hasChanges ? changingPaths : idlePaths);

    const mask = this.pathsAt(position);
    if ((mask & changingPaths) === 0) this.bounds.setChanges(position, false);
    if ((mask & idlePaths) === 0) this.bounds.setChanges(position, true);
  }

  #foundCounts(position: number, path: RequestPath): FoundCounts {
    const hasChanges = this.bounds.hasChanges(position);
    if (hasChanges === false) return path.writes.map(() => 0);

    const revision = hasChanges === true ? this.bounds.exact(position) : undefined;
    const stored = revision === undefined ? [] : this.history.foundCounts(revision, path);
    const first = this.#firstFoundCounts[position]!;
    const inferred = this.#longFoundCounts.get(position) ?? (first === OPEN_COUNT ? [] : [first]);
    return path.writes.map((write, i) => {
      const deletesOnlyOneKey =
        path.writes.length === 1 && "rangeEnd" in write && write.rangeEnd.length === 0;
      return deletesOnlyOneKey && hasChanges === true ? 1 : (stored[i] ?? inferred[i]);
    });
  }
}

/** Returns the paths that a mark allows. */
export function pathsOfMark(mark: Mark, paths: readonly RequestPath[]): number {
  if (maybeRejectionOf(mark) !== undefined) return 1 << REJECTION;
  const all = (1 << paths.length) - 1;
  return mark === "unknown" || mark === "admitted" ? all : all & ~(1 << REJECTION);
}

/** Returns what a mark alone says about an entry. */
export function outcomeOfMark(mark: Mark, paths: readonly RequestPath[]): KnownOutcome {
  const mask = pathsOfMark(mark, paths);
  const known = statementsOf(paths, mask, mark);
  return isOnePath(mask)
    ? known
    : { ...known, presumed: statementsOf(paths, likeliestOf(mask), mark) };
}

/** Without better knowledge, a request was applied, and its compares were true. */
function likeliestOf(mask: number): number {
  const applied = mask & ~(1 << REJECTION);
  return applied & -applied;
}

/** Returns what all paths in the mask have in common. */
function statementsOf(paths: readonly RequestPath[], mask: number, mark: Mark): Statements {
  const possible = paths.filter((_, path) => hasPath(mask, path));
  const first = possible[0]!;
  const branches: boolean[] = [];
  for (const [i, { holds }] of first.conditions.entries()) {
    if (possible.some(({ conditions }) => conditions[i]?.holds !== holds)) break;
    branches.push(holds);
  }

  let verdict: Statements["verdict"] = "applied";
  if (hasPath(mask, REJECTION)) verdict = possible.length === 1 ? "rejected" : "unknown";

  let hasChanges: boolean | undefined;
  if (possible.every(({ writes }) => writes.length === 0)) hasChanges = false;
  if (possible.every((path) => !path.isSummary && path.writes.some(isPut))) hasChanges = true;
  return { ...OPEN_OUTCOME, verdict, rejection: maybeRejectionOf(mark), branches, hasChanges };
}

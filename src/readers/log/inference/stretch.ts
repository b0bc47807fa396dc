/**
 * Infers the outcomes of one stretch of a log, which is a sequence of entries without a gap.
 * Revisions can be counted only within a stretch.
 *
 * The caller does all I/O, and calls the methods in this order: `survey` for each entry, `prepare`,
 * `addRow` for each row of the database, and then for each pass `beginPass`, `follow` for each
 * entry, and `endPass`.
 */
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { REVISION_BUMP } from "../../../recovery/revision-bump/revision-bump.ts";
import type { DatabasePoint } from "../../../storage/data-directory/database-facts.ts";
import type { DatabaseRow } from "../../../storage/data-directory/database-rows.ts";
import type { KnownOutcome, Statements } from "../entries/known-outcome.ts";
import { Evidence, outcomeOfMark } from "./evidence.ts";
import { KnownKeys } from "./known-keys.ts";
import { LogPass } from "./log-pass.ts";
import type { Mark } from "./marks.ts";
import { pathsOf } from "./request-paths.ts";
import type { PossibleBumps } from "./revision-bounds.ts";
import { StoredHistory } from "./stored-history.ts";

type Request = Partial<InternalRaftRequest>;

/** Another pass is worth its time if the last one has closed at least this share of the entries. */
const PROGRESS_MIN = 1 / 10_000;
const PASSES_MAX = 8;

export class Stretch {
  readonly firstIndex: number;
  lastIndex: number;
  /** Whether the store was empty before the first entry. */
  startsEmpty: boolean;
  /** Whether another pass may show more. It is false if the member has recorded every entry. */
  needsPass = false;

  #keys: KnownKeys;
  /** The first position of each term, with that term. */
  readonly #termStarts = new Map<number, number>();
  #lastTerm = 0;
  #recordedRevision = 0;

  #evidence: Evidence | undefined;
  #databasePosition = -1;
  #pass: LogPass | undefined;
  #passCount = 0;
  #openCount = Infinity;

  constructor(firstIndex: number, keysMax: number) {
    this.firstIndex = firstIndex;
    this.lastIndex = firstIndex - 1;
    this.startsEmpty = firstIndex === 1;
    this.#keys = new KnownKeys(keysMax);
  }

  get keyCount(): number {
    return this.#keys.size;
  }

  has(index: number): boolean {
    return index >= this.firstIndex && index <= this.lastIndex;
  }

  /** Adds the next entry. */
  survey(term: number, request: Request, recorded: Statements | undefined): void {
    this.lastIndex++;
    if (term !== this.#lastTerm) this.#termStarts.set(this.#positionOf(this.lastIndex), term);
    this.#lastTerm = term;
    this.#keys.addKeysOf(request);
    if (recorded === undefined) this.needsPass = true;
    else this.#recordedRevision = recorded.revision!;
  }

  /**
   * Takes the revisions of the databases that end within the stretch or just before it.
   *
   * @param databases all databases, oldest first
   * @returns the database whose rows are wanted
   */
  prepare<Database extends DatabasePoint>(databases: readonly Database[]): Database | undefined {
    const entryCount = this.#positionOf(this.lastIndex);
    const own = databases.filter((database) => this.#endsHere(database));
    const [oldest] = own;

    let history = new StoredHistory(0, 0, 0);
    this.#databasePosition = -1;
    if (oldest !== undefined) {
      const { revision, compactRevision, consistentIndex } = oldest;
      this.#databasePosition = this.#positionOf(consistentIndex);
      history = new StoredHistory(revision, compactRevision, this.#databasePosition);
    }

    this.#evidence = new Evidence(entryCount, history, this.#possibleBumps(own.at(-1)));
    const { bounds } = this.#evidence;
    if (this.startsEmpty) bounds.narrow(0, 1, 1);
    for (const { consistentIndex, revision, compactRevision } of own) {
      const mayBeJustBumped = revision >= REVISION_BUMP && revision === compactRevision;
      bounds.narrow(this.#positionOf(consistentIndex), mayBeJustBumped ? 1 : revision, revision);
    }
    return oldest;
  }

  addRow(row: DatabaseRow): void {
    const { history } = this.#evidence!;
    history.add(row);
    this.#keys.addRow(row, history.baseRevision);
  }

  /** This method and the next two throw a `Contradiction`. */
  beginPass(): void {
    if (this.#passCount === 0) this.#evidence!.bounds.solve();
    this.#passCount++;
    this.#pass = new LogPass(this.#evidence!, this.#keys, this.#databasePosition);
  }

  follow(request: Request, mark: Mark, recorded: Statements | undefined): void {
    this.#pass!.follow(request, mark, recorded);
  }

  endPass(): void {
    const evidence = this.#evidence!;
    const openCount = evidence.solve();
    const progress = (this.#openCount - openCount) / this.#positionOf(this.lastIndex);
    this.#openCount = openCount;
    if (openCount === 0 || progress < PROGRESS_MIN || this.#passCount === PASSES_MAX) this.#end();
    else this.#keys.keepKeysOf((position) => evidence.isOpen(position));
  }

  /** Forgets all that was inferred. */
  giveUp(): void {
    this.#evidence = undefined;
    this.#end();
  }

  outcomeOf(index: number, request: Request, mark: Mark): KnownOutcome {
    const paths = pathsOf(request);
    return (
      this.#evidence?.outcomeAt(this.#positionOf(index), paths, mark) ?? outcomeOfMark(mark, paths)
    );
  }

  #end(): void {
    this.needsPass = false;
    this.#pass = undefined;
    this.#keys = new KnownKeys(0);
  }

  #positionOf(index: number): number {
    return index - this.firstIndex + 1;
  }

  /** With another term, the database has applied another entry than the log has at its index. */
  #endsHere({ consistentIndex, term }: DatabasePoint): boolean {
    const position = this.#positionOf(consistentIndex);
    if (!this.has(consistentIndex)) return position === 0;
    const [, loggedTerm] = [...this.#termStarts].findLast(([start]) => start <= position)!;
    return term === 0 || term === loggedTerm;
  }

  /**
   * A member bumps its revision only while it is stopped, and so before the first entry of a term.
   * A bump leads to a very high revision, and compacts the history up to there.
   */
  #possibleBumps(newest: DatabasePoint | undefined): PossibleBumps {
    const knownRevision = Math.max(newest?.revision ?? 0, this.#recordedRevision);
    if (knownRevision > 0 && knownRevision < REVISION_BUMP) {
      return { positions: new Set(), revisionMax: 0 };
    }
    const positions = new Set(this.#termStarts.keys().drop(1));
    const isBeforeDatabase = (position: number): boolean =>
      position <= this.#positionOf(newest?.consistentIndex ?? 0);
    const revisionMax = positions.values().every(isBeforeDatabase)
      ? newest?.compactRevision
      : undefined;
    return { positions, revisionMax: revisionMax ?? Infinity };
  }
}

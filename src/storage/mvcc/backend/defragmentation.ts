/**
 * Writes the new file of an online defragmentation: a copy of `db` without free pages, made while
 * reads and writes continue. `defragmenter.ts` then replaces `db` with that copy.
 *
 * The copy starts from a read transaction, so it falls behind while it is written. The backend
 * records the changes that the copy misses (`missed-changes.ts`). The copy then catches up in up to
 * three phases, each of which slows the clients down more:
 *
 * 1. The copy applies changes in the background, with long pauses.
 * 2. If that is too slow, it applies changes in every event loop iteration.
 * 3. The backend's commits are suspended, and the copy applies the rest. Writers soon have to wait
 *    in this phase, so a defragmentation ends under any load.
 *
 * Changes that are made after the copy's last commit stay recorded in `MissedChanges`. The backend
 * applies them to its first batch in the new file.
 */
import { SLICE_MS_MAX } from "../../../base/limits.ts";
import { BackgroundPacer } from "../../../base/platform/background-pacer.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type {
  BoltDatabase,
  BoltDependencies,
  BoltEngine,
  BoltRead,
  BoltWrite,
} from "./bolt-interface.ts";
import type { CurrentBuckets, MissedChanges } from "./missed-changes.ts";

/** The numbers of applied changes at which a copy that has not caught up enters its next phase. */
export interface DefragmentationLimits {
  /** After this many changes, the copy stops making long pauses. */
  readonly appliedInBackgroundMax?: number;
  /** After this many changes in total, commits are suspended although the copy is still behind. */
  readonly appliedBeforeSuspensionMax?: number;
}

const APPLIED_IN_BACKGROUND_MAX = 2_000_000;
const APPLIED_BEFORE_SUSPENSION_MAX = 10_000_000;

/** The number of changes that are applied between two readings of the clock. */
const CHANGES_PER_STEP = 256;

/**
 * The number of changes in one transaction of the copy. Planning a single commit of all changes
 * that a long copy has missed would block the event loop.
 */
const CHANGES_PER_COMMIT = 2048;

/**
 * The background phase pauses for 3 ms after each millisecond of work. Applying a change takes an
 * eighth of the time of a put, so a quarter of the event loop's time is enough to catch up.
 */
const PAUSE_PER_MS = 3;

/** The running backend that is copied. */
export interface CopySource {
  /** The changes since the copy's read transaction began. More are added all the time. */
  readonly missed: MissedChanges;
  /** The backend's newest state. */
  readonly current: CurrentBuckets;
  /** Returns the number of the backend's puts so far, so that the copy can leave time for them. */
  readonly countWrites: () => number;
  /** Resolves when no commit of the backend is running, and none will start. */
  suspendCommits(): Promise<void>;
  /**
   * Returns a promise for the end of a change that takes several event loop iterations
   * (`Backend.beginLongChange`), or undefined if no such change is being written.
   */
  longChange(): Promise<void> | undefined;
  /**
   * Runs the commit hook, which writes the consistent index, and then calls `copy.applyAll` without
   * a pause.
   */
  finish(copy: CopyUpdater): void;
}

/**
 * Writes the copy to `path`, and ends `read`. When this resolves, the copy is durable and closed,
 * and the backend's commits are suspended.
 */
export async function writeDefragmentedCopy(
  dependencies: BoltDependencies,
  engine: BoltEngine,
  path: string,
  read: BoltRead,
  source: CopySource,
  limits: DefragmentationLimits,
): Promise<void> {
  const { clock } = dependencies;
  const { missed, current, countWrites } = source;

  // 1. Copy what the read sees, and the revisions that are appended meanwhile.
  try {
    await engine.compact(read, dependencies, path, {
      writes: countWrites,
      appended: missed.appendedKeySource(current, countWrites),
    });
  } finally {
    read.end();
  }

  const database = await engine.open(dependencies, path);
  try {
    // 2. Apply the missed changes while the backend still commits.
    const copy = new CopyUpdater(database, missed, current);
    await catchUp(copy, clock, limits);

    // 3. Suspend commits, and apply what was changed during the backend's last commit. If `catchUp`
    //    has reached its limits, more is left. The copy must not end with half of a long change.
    await source.suspendCommits();
    do {
      await source.longChange();
      await applySlice(copy, clock);
    } while (!copy.hasCaughtUp || source.longChange() !== undefined);

    // 4. Commit the last changes together with their consistent index.
    source.finish(copy);
    await copy.commit();

    // 5. Commit once more. The file's other meta page still describes the transaction before step
    //    4, which may have keys that are ahead of its consistent index, and yet has a valid page
    //    checksum. This commit overwrites that meta page, so that no start can fall back to it. It
    //    also writes the free list. The backend opens the file while its commits are suspended, and
    //    without a free list it would have to walk the whole tree to find the free pages.
    await database.beginWrite().commit({ freeList: true });
  } finally {
    await database.close();
  }
}

/** Applies missed changes until the copy has caught up, or until both limits are reached. */
async function catchUp(
  copy: CopyUpdater,
  clock: Clock,
  limits: DefragmentationLimits,
): Promise<void> {
  const inBackgroundMax = limits.appliedInBackgroundMax ?? APPLIED_IN_BACKGROUND_MAX;
  const beforeSuspensionMax = limits.appliedBeforeSuspensionMax ?? APPLIED_BEFORE_SUSPENSION_MAX;

  const pacer = new BackgroundPacer(clock, { pausePerMs: PAUSE_PER_MS });
  while (!copy.hasCaughtUp && copy.appliedCount < inBackgroundMax) {
    await copy.step();
    if (pacer.isSliceOver) await pacer.pause();
  }

  while (!copy.hasCaughtUp && copy.appliedCount < beforeSuspensionMax) {
    await applySlice(copy, clock);
  }
}

/**
 * Applies changes for one time slice, and then yields to the event loop unless the copy has caught
 * up. At this pace, changes are applied faster than clients can make them.
 */
async function applySlice(copy: CopyUpdater, clock: Clock): Promise<void> {
  const deadline = clock.now() + SLICE_MS_MAX / 2;
  do {
    await copy.step();
  } while (!copy.hasCaughtUp && clock.now() < deadline);
  if (!copy.hasCaughtUp) await clock.yield();
}

/** Applies the missed changes to the copy, in a series of write transactions. */
export class CopyUpdater {
  /** The number of changes that have been applied so far. */
  appliedCount = 0;
  /** Whether the last step has run out of changes. */
  hasCaughtUp = false;

  readonly #database: BoltDatabase;
  readonly #missed: MissedChanges;
  readonly #current: CurrentBuckets;
  #transaction: BoltWrite;
  /** The number of changes in `#transaction`. */
  #uncommittedCount = 0;

  constructor(database: BoltDatabase, missed: MissedChanges, current: CurrentBuckets) {
    this.#database = database;
    this.#missed = missed;
    this.#current = current;
    this.#transaction = database.beginWrite();
  }

  /**
   * Applies up to `CHANGES_PER_STEP` changes, and commits if the transaction has become large. The
   * backend may record new changes before this resolves.
   */
  async step(): Promise<void> {
    const pageReads = this.#missed.prefetch(this.#transaction, this.#current, CHANGES_PER_STEP);
    for (const pageRead of pageReads) await pageRead;

    const count = this.#apply(CHANGES_PER_STEP);
    if (this.#uncommittedCount >= CHANGES_PER_COMMIT) {
      await this.commit();
      this.#transaction = this.#database.beginWrite();
    }
    this.hasCaughtUp = count < CHANGES_PER_STEP;
  }

  /** Applies all remaining changes synchronously. */
  applyAll(): void {
    this.#apply(Infinity);
  }

  /** Commits the transaction, and resolves when the applied changes are durable. */
  async commit(): Promise<void> {
    this.#uncommittedCount = 0;
    await this.#transaction.commit();
  }

  /** Applies up to `changesMax` changes, and returns their number. */
  #apply(changesMax: number): number {
    const count = this.#missed.applyTo(this.#transaction, this.#current, changesMax);
    this.#uncommittedCount += count;
    this.appliedCount += count;
    return count;
  }
}

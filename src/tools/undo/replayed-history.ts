/**
 * Makes an exact key history by a replay.
 *
 * The replay starts with a copy of a database, the base, which has the history of the keys since
 * its last compaction. The log's later entries are then applied to that copy with the server's own
 * code. So the steps are the cluster's revisions, and no value is in doubt.
 */
import type { CodedError } from "../../base/errors.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { BaseFile } from "../../recovery/replay/base-files.ts";
import { copyBase } from "../../recovery/replay/base.ts";
import { describeEnd } from "../../recovery/replay/replay-to.ts";
import {
  type AppliedEntry,
  replay,
  type ReplayDependencies,
  type ReplayProgress,
  type ReplayTarget,
} from "../../recovery/replay/replay.ts";
import { StateMachine } from "../../recovery/replay/state-machine.ts";
import type { Store } from "../../storage/mvcc/store.ts";
import {
  FIRST_CHANGE_REVISION,
  type HistoryPosition,
  type KeyState,
  type LocatedRequests,
  type Points,
  type KeyHistory,
} from "./key-history.ts";

/** What to replay. At least one of `walDir` and `base` must be given. */
export interface ReplayedOptions {
  /** The directory of the log. If it is undefined, only the history in the base is used. */
  readonly walDir: string | undefined;
  /** The database to start from. If it is undefined, the replay begins at entry 1. */
  readonly base: BaseFile | undefined;
  /**
   * The first and the last request to undo, each as an index or a revision. If they are undefined,
   * the key history has all available changes.
   */
  readonly points: Points | undefined;
  /** The newest entry that a database has applied. The entries up to there are committed. */
  readonly committedTo: number;
  /** The path of the scratch store. The caller removes the file. */
  readonly scratch: string;
  readonly onProgress: (progress: ReplayProgress) => void;
}

/** Whether a base is old enough, so that a replay from it can include the first point. */
export function isOldEnough(
  { consistentIndex, compactRevision }: BaseFile,
  points: Points | undefined,
): boolean {
  if (points === undefined) return true;
  const { from } = points;

  // A database does not record which entry has made a revision, so the replay must apply the entry.
  // A consistent index of 0 does not show where in the log the database ends.
  if ("index" in from) return consistentIndex > 0 && consistentIndex < from.index;
  return compactRevision < from.revision;
}

/**
 * Makes the key history, and calls `visit` with it if it contains the points. The key history is
 * valid until `visit` has ended.
 *
 * @returns undefined if `visit` was called, and otherwise a text that says where the history ends
 * @throws ReplayError if the log does not continue the base
 * @throws BoltError, MvccError if the base is damaged
 */
export async function withReplayedHistory(
  dependencies: ReplayDependencies,
  options: ReplayedOptions,
  visit: (keyHistory: KeyHistory, located: LocatedRequests | undefined) => Promise<void>,
): Promise<string | undefined> {
  const { walDir, base, points, committedTo, scratch, onProgress } = options;
  const oldestRevision = Math.max(FIRST_CHANGE_REVISION, (base?.compactRevision ?? 0) + 1);
  const keptPoints: Points = points ?? { from: { revision: oldestRevision }, to: "end" };
  const finder = new PointFinder(keptPoints, base, committedTo);

  let isVisited = false;
  const visitStore = async (store: Store): Promise<void> => {
    const located = finder.locate(store.revision);
    if (located === undefined) return;
    isVisited = true;
    const memoryLimit = dependencies.memoryLimitBytes?.();
    const keyHistory = new ReplayedHistory(store, located.steps.first, finder.indexes, memoryLimit);
    await visit(keyHistory, points === undefined ? undefined : located);
  };

  if (walDir === undefined) {
    await withCopyOfBase(dependencies, base!, options, visitStore);
    return isVisited ? undefined : `${base!.name} ends with revision ${base!.revision}`;
  }

  const replayed = await replay(dependencies, {
    walDir,
    ...(base === undefined ? {} : { base: base.path }),
    database: scratch,
    // With `continues`, the target only marks where the replay begins to keep the history.
    to: keptPoints.from,
    // The rest of the log shows which keys were changed again.
    continues: true,
    committedTo,
    onEntry: (applied) => finder.onEntry(applied),
    onEnd: visitStore,
    onProgress,
  });
  return isVisited ? undefined : describeEnd(replayed);
}

/** Opens a scratch copy of the base, without applying any entry, and calls `visit` with its store. */
async function withCopyOfBase(
  dependencies: ReplayDependencies,
  base: BaseFile,
  { scratch, onProgress }: ReplayedOptions,
  visit: (store: Store) => Promise<void>,
): Promise<void> {
  await copyBase(dependencies.disk, base.path, scratch, (bytesDone, bytesTotal) =>
    onProgress({ phase: "base", bytesDone, bytesTotal }),
  );
  const machine = await StateMachine.open(dependencies, scratch);
  try {
    machine.expectReads();
    await visit(machine.tables.store);
  } finally {
    await machine.close();
  }
}

/** A key history whose store has the cluster's own key-values and revisions. */
class ReplayedHistory implements KeyHistory {
  readonly store: Store;
  readonly memoryLimitBytes: number | undefined;
  readonly firstStep: number;
  /** The index of the entry that has made each step from `firstStep` on, as far as it is known. */
  readonly #indexes: readonly number[];

  constructor(
    store: Store,
    firstStep: number,
    indexes: readonly number[],
    memoryLimitBytes: number | undefined,
  ) {
    this.store = store;
    this.memoryLimitBytes = memoryLimitBytes;
    this.firstStep = firstStep;
    this.#indexes = indexes;
  }

  stateOf(keyValue: KeyValue | undefined): KeyState {
    if (keyValue === undefined) return "missing";
    const { value, lease, modRevision } = keyValue;
    return { value, valueBytes: value.length, lease, revision: modRevision, doubt: undefined };
  }

  stateBefore(_key: Uint8Array, _step: number, oldKeyValue: KeyValue | undefined): KeyState {
    return this.stateOf(oldKeyValue);
  }

  historyPositionOf(step: number): HistoryPosition {
    return { index: this.#indexes[step - this.firstStep], revision: step };
  }
}

/** Watches a replay, and notes the entries and the revisions that belong to the two points. */
class PointFinder {
  /**
   * The index of the entry that has made each revision between the points. The list stays empty
   * unless the first point is an index.
   */
  readonly indexes: number[] = [];
  readonly #points: Points;
  readonly #committedTo: number;
  #appliedIndex: number;

  // These fields are set when the replay passes the first point.
  #firstStep: number | undefined;
  #from: HistoryPosition | undefined;
  #rejection: CodedError<string> | undefined;

  // These fields are set when the replay passes the last point.
  #lastStep: number | undefined;
  #to: HistoryPosition | undefined;

  constructor(points: Points, base: BaseFile | undefined, committedTo: number) {
    this.#points = points;
    this.#committedTo = committedTo;
    this.#appliedIndex = base?.consistentIndex ?? 0;
  }

  onEntry(applied: AppliedEntry): void {
    const { entry, revision, hasChanges, rejection } = applied;
    const { index } = entry;
    const { from, to } = this.#points;
    this.#appliedIndex = index;

    if (isAtPoint(applied, from)) {
      // If the entry has changed no key, the steps begin with the next revision.
      this.#firstStep = hasChanges ? revision : revision + 1;
      this.#from = { index, revision: hasChanges ? revision : undefined };
      this.#rejection = rejection;
    }

    const isBetweenPoints = this.#firstStep !== undefined && this.#lastStep === undefined;
    if (isBetweenPoints && hasChanges && "index" in from) this.indexes.push(index);

    if (to !== "end" && isAtPoint(applied, to)) {
      this.#lastStep = revision;
      this.#to = { index, revision: hasChanges ? revision : undefined };
    }
  }

  /**
   * Returns the requests between the points, or undefined if the store lacks one of the points. A
   * point that the replay has not passed may still be a revision in the history of the base.
   */
  locate(newestRevision: number): LocatedRequests | undefined {
    const first = this.#firstStep ?? this.#maybeStoredStep(this.#points.from, newestRevision);
    const last = this.#lastStep ?? this.#maybeStoredStep(this.#points.to, newestRevision);
    if (first === undefined || last === undefined) return undefined;
    return {
      steps: { first, last },
      from: this.#from ?? { index: undefined, revision: first },
      to: this.#to ?? { index: undefined, revision: last },
      rejection: this.#rejection,
      isIncomplete: false,
    };
  }

  /** Returns the step of a point that is a revision or the end, if the store has reached it. */
  #maybeStoredStep(point: Points["to"], newestRevision: number): number | undefined {
    if (point === "end") {
      const hasAllCommittedEntries = this.#appliedIndex >= this.#committedTo;
      return hasAllCommittedEntries ? newestRevision : undefined;
    }
    return "revision" in point && point.revision <= newestRevision ? point.revision : undefined;
  }
}

/** Whether an applied entry has the point's index, or has made the point's revision. */
function isAtPoint({ entry, revision, hasChanges }: AppliedEntry, point: ReplayTarget): boolean {
  if ("index" in point) return point.index === entry.index;
  return hasChanges && point.revision === revision;
}

/**
 * The exact timeline: the history of a database, continued by a replay of the log. Its steps are
 * the cluster's revisions.
 */
import type { CodedError } from "../../base/errors.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { Store } from "../../storage/mvcc/store.ts";
import { copyBase } from "../../recovery/replay/base.ts";
import {
  type AppliedEntry,
  replay,
  type ReplayDependencies,
  type ReplayProgress,
} from "../../recovery/replay/replay.ts";
import type { BaseFile } from "../../recovery/replay/base-files.ts";
import { describeEnd } from "../../recovery/replay/replay-to.ts";
import { StateMachine } from "../../recovery/replay/state-machine.ts";
import type { KeyState, Located, HistoryPosition, Points, Timeline } from "./timeline.ts";

/** An empty database has revision 1, so this is that of the first change. */
const FIRST_CHANGE = 2;

export interface ReplayedOptions {
  /** Undefined to use only the history of the base. */
  readonly walDir: string | undefined;
  /** Undefined to begin at entry 1. */
  readonly base: BaseFile | undefined;
  /** The points that will be located; undefined to keep all history. */
  readonly points: Points | undefined;
  /** The newest entry that some database has applied. */
  readonly committedTo: number;
  readonly scratch: string;
  readonly onProgress: (progress: ReplayProgress) => void;
}

/** Whether a timeline that starts from the base can have the first point. */
export function precedes(
  { consistentIndex, compactRevision }: BaseFile,
  points: Points | undefined,
): boolean {
  if (points === undefined) return true;
  const { from } = points;
  return "index" in from
    ? consistentIndex > 0 && consistentIndex < from.index
    : compactRevision < from.revision;
}

/**
 * Calls `visit` with the timeline, if it has the points.
 *
 * @returns why it does not have them; undefined if `visit` was called
 * @throws ReplayError if the log does not continue the base; errors of a damaged base
 */
export async function withReplayedTimeline(
  d: ReplayDependencies,
  options: ReplayedOptions,
  visit: (timeline: Timeline, located: Located | undefined) => Promise<void>,
): Promise<string | undefined> {
  const { walDir, base, points, committedTo, scratch, onProgress } = options;
  const oldest = Math.max(FIRST_CHANGE, (base?.compactRevision ?? 0) + 1);
  const finder = new PointFinder(
    points ?? { from: { revision: oldest }, to: "end" },
    base,
    committedTo,
  );
  let isVisited = false;
  const onEnd = async (store: Store): Promise<void> => {
    const located = finder.locate(store.revision);
    if (located === undefined) return;
    isVisited = true;
    await visit(
      new ReplayedTimeline(store, located.steps.first, finder.indexes, d.memoryLimitBytes?.()),
      points === undefined ? undefined : located,
    );
  };
  if (walDir === undefined) {
    await copyBase(d.disk, base!.path, scratch, (bytesDone, bytesTotal) =>
      onProgress({ phase: "base", bytesDone, bytesTotal }),
    );
    const machine = await StateMachine.open(d, scratch);
    try {
      machine.expectReads();
      await onEnd(machine.tables.store);
    } finally {
      await machine.close();
    }
    return isVisited ? undefined : `${base!.name} ends with revision ${base!.revision}`;
  }
  const replayed = await replay(d, {
    walDir,
    ...(base === undefined ? {} : { base: base.path }),
    database: scratch,
    to: points?.from ?? { revision: oldest },
    continues: true, // the rest of the log shows which keys were changed again
    committedTo,
    onEntry: (applied) => finder.onEntry(applied),
    onEnd,
    onProgress,
  });
  return isVisited ? undefined : describeEnd(replayed);
}

class ReplayedTimeline implements Timeline {
  readonly store: Store;
  readonly memoryLimitBytes: number | undefined;
  readonly firstStep: number;
  readonly #indexes: readonly number[];

  /** @param indexes the entries that made the steps from `firstStep` on, as far as they are known */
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

  stateOf(pair: KeyValue | undefined): KeyState {
    if (pair === undefined) return "missing";
    const { value, lease, modRevision } = pair;
    return { value, valueBytes: value.length, lease, revision: modRevision, doubt: undefined };
  }

  stateBefore(_key: Uint8Array, _step: number, oldPair: KeyValue | undefined): KeyState {
    return this.stateOf(oldPair);
  }

  placeOf(step: number): HistoryPosition {
    return { index: this.#indexes[step - this.firstStep], revision: step };
  }
}

/** Notes the revisions of the entries that the points name, and the entries of the revisions. */
class PointFinder {
  /**
   * The entry of each revision between the points. It stays empty unless the first point is an
   * entry.
   */
  readonly indexes: number[] = [];
  readonly #points: Points;
  readonly #committedTo: number;
  #first: number | undefined;
  #last: number | undefined;
  #from: HistoryPosition | undefined;
  #to: HistoryPosition | undefined;
  #refusal: CodedError<string> | undefined;
  #index: number;

  constructor(points: Points, base: BaseFile | undefined, committedTo: number) {
    this.#points = points;
    this.#committedTo = committedTo;
    this.#index = base?.consistentIndex ?? 0;
  }

  onEntry({ entry: { index }, revision, hasChanges, rejection }: AppliedEntry): void {
    const { from, to } = this.#points;
    this.#index = index;
    const isAt = (point: Points["from"]): boolean =>
      "index" in point ? point.index === index : hasChanges && point.revision === revision;
    if (isAt(from)) {
      this.#first = hasChanges ? revision : revision + 1;
      this.#from = { index, revision: hasChanges ? revision : undefined };
      this.#refusal = rejection;
    }
    const isBetweenPoints = this.#first !== undefined && this.#last === undefined;
    if (isBetweenPoints && hasChanges && "index" in from) this.indexes.push(index);
    if (to !== "end" && isAt(to)) {
      this.#last = revision;
      this.#to = { index, revision: hasChanges ? revision : undefined };
    }
  }

  /** Undefined if a point was not passed. */
  locate(newest: number): Located | undefined {
    const { from, to } = this.#points;
    const stored = (point: Points["from"]): number | undefined =>
      "revision" in point && point.revision <= newest ? point.revision : undefined;
    const end = this.#index >= this.#committedTo ? newest : undefined;
    const first = this.#first ?? stored(from);
    const last = this.#last ?? (to === "end" ? end : stored(to));
    if (first === undefined || last === undefined) return undefined;
    return {
      steps: { first, last },
      from: this.#from ?? { index: undefined, revision: first },
      to: this.#to ?? { index: undefined, revision: last },
      refusal: this.#refusal,
      isIncomplete: false,
    };
  }
}

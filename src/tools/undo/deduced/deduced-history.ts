/**
 * Presents the seeds and the changes of a log (`deduce.ts`) as a key history (`../key-history.ts`).
 *
 * The key history's store has a record of what is known after each change (`known-keys.ts`),
 * instead of the cluster's value. Each record has a revision of that store to itself, which is
 * called a step. The steps come in this order:
 *
 * 1. the rows of the backup, and then the rows of the database from before the log (the seeds);
 * 2. the deletions between the backup and the log, whose revisions are not known;
 * 3. the changes that the entries of the log have made.
 *
 * The backup is a database that ends before the log begins. The part of the history between the two
 * is called the gap.
 */
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { BaseFile } from "../../../recovery/replay/base-files.ts";
import { ReplayError } from "../../../recovery/replay/errors.ts";
import type { ReplayTarget } from "../../../recovery/replay/replay.ts";
import { overlapsPrefix } from "../../../storage/mvcc/key-index/text-ranges.ts";
import type { Store } from "../../../storage/mvcc/store.ts";
import {
  FIRST_CHANGE_REVISION,
  keyValueAt,
  type HistoryPosition,
  type KeyState,
  type LocatedRequests,
  type Points,
  type Steps,
  type KeyHistory,
} from "../key-history.ts";
import { decodeRecord } from "./known-keys.ts";
import type { BlindDeletion, LogChanges } from "./log-changes.ts";
import type { Seeds } from "./seeds.ts";
import { type DeductionSources, indexAt, positionIn, type Stretch } from "./sources.ts";

export class DeducedHistory implements KeyHistory {
  readonly store: Store;
  readonly memoryLimitBytes: number | undefined;
  readonly firstStep: number = FIRST_CHANGE_REVISION;
  /** The database from before the log, if one was used. */
  readonly backup: BaseFile | undefined;
  /** The committed entries that were followed. */
  readonly stretch: Stretch;
  /** Whether the outcome of some write is not known. */
  readonly hasOpenOutcomes: boolean;

  /** The compact revision of the database that gave the seeds, or Infinity without a database. */
  readonly #compactRevision: number;
  readonly #seeds: Seeds;
  readonly #changes: LogChanges;

  constructor(
    { stretch, database, backup }: DeductionSources,
    changes: LogChanges,
    memoryLimitBytes: number | undefined,
  ) {
    this.store = changes.keys.store;
    this.memoryLimitBytes = memoryLimitBytes;
    this.backup = backup;
    this.hasOpenOutcomes = changes.hasDoubts;
    this.stretch = { first: stretch.first, last: indexAt(stretch, changes.position) };
    this.#compactRevision = database?.compactRevision ?? Infinity;
    this.#seeds = changes.seeds;
    this.#changes = changes;
  }

  stateOf(keyValue: KeyValue | undefined): KeyState {
    // A deletion leaves a record, too. So a key without a record is unknown, and not missing.
    if (keyValue === undefined) return "unknown";
    const { exists, value, lease, doubt, revision } = decodeRecord(keyValue);
    if (value === undefined) return exists ? "unknown" : "missing";
    return { value, valueBytes: value.length, lease, doubt, revision: revision || undefined };
  }

  stateBefore(key: Uint8Array, step: number, oldKeyValue: KeyValue | undefined): KeyState {
    // `previous` is what the change has revealed about the state before it. `doubt` is set if the
    // change may not have happened, and then there may be nothing to put back.
    const { previous, doubt } = decodeRecord(keyValueAt(this.store, key, step)!);
    const isSeed = this.#changes.positionOf(step) === 0;
    const changeDoubt = doubt === "request" ? doubt : undefined;

    // A key that was deleted and created again between the backup and the log did have a value.
    const wasRecreatedInGap = isSeed && oldKeyValue !== undefined;
    if (previous === "missing" && !wasRecreatedInGap) {
      return changeDoubt === undefined ? "missing" : "unknown";
    }

    const state = this.stateOf(oldKeyValue);
    if (state === "unknown") return state;
    if (state === "missing") {
      const isCertain = (changeDoubt ?? decodeRecord(oldKeyValue!).doubt) === undefined;
      return isCertain || isSeed ? state : "unknown";
    }
    return {
      ...state,
      doubt: previous === "confirmed" ? changeDoubt : (state.doubt ?? changeDoubt),
    };
  }

  historyPositionOf(step: number): HistoryPosition {
    const position = this.#changes.positionOf(step);
    if (position > 0) {
      return {
        index: indexAt(this.stretch, position),
        revision: this.#changes.revisionAt(position),
      };
    }
    return { index: undefined, revision: this.#seeds.revisions[step - this.firstStep] };
  }

  gapAround(step: number): Steps | undefined {
    if (this.backup === undefined) return undefined;
    const first = this.#lastSeedStepUpTo(this.backup.revision) + 1;
    const { last } = this.#seeds.deletions;
    return step >= first && step <= last ? { first, last } : undefined;
  }

  /**
   * Finds the steps between the first and the last request to undo. Each of these two points is an
   * index or a revision, and may be a revision from before the log.
   *
   * @param prefix the prefix of the keys that matter, with one character for each byte
   * @throws ReplayError `REPLAY_NOT_REACHED` if a point is outside the key history, or if it is not
   *   certain which entry has made a revision
   */
  locate({ from, to }: Points, prefix: string): LocatedRequests {
    // 1. Find the positions. A range that begins at a purged entry is cut to the log.
    const lastPosition = to === "end" ? this.#changes.position : this.#positionOf(to);
    const beginsAtPurgedEntry = "index" in from && from.index < this.stretch.first;
    if (beginsAtPurgedEntry && lastPosition === 0) {
      throw notReachedError(`entry ${from.index}`, this.#describeStretch());
    }
    const firstPosition = beginsAtPurgedEntry ? 1 : this.#positionOf(from);

    // 2. Find the steps. A revision from before the log is looked up among the seeds.
    const fromRevisionBeforeLog = maybeRevisionBeforeLog(from, firstPosition);
    const toRevisionBeforeLog = maybeRevisionBeforeLog(to, lastPosition);
    const stepBefore =
      fromRevisionBeforeLog === undefined
        ? this.#changes.lastStepUpTo(firstPosition - 1)
        : this.#lastSeedStepUpTo(fromRevisionBeforeLog - 1);
    const last =
      toRevisionBeforeLog === undefined
        ? this.#changes.lastStepUpTo(lastPosition)
        : this.#lastSeedStepUpTo(toRevisionBeforeLog);

    // 3. The deletions between the backup and the log have no known revisions. So they count only
    //    if the range covers that whole gap.
    const revisionAfterBackup = (this.backup?.revision ?? 0) + 1;
    const coversGap =
      fromRevisionBeforeLog !== undefined &&
      fromRevisionBeforeLog <= revisionAfterBackup &&
      toRevisionBeforeLog === undefined;
    const first = stepBefore + 1;
    const steps = coversGap ? { first, last } : { first, last, ignored: this.#seeds.deletions };

    // 4. Decide whether the requests may have changed keys that the steps do not have.
    const beginsInCompactedHistory =
      fromRevisionBeforeLog !== undefined && fromRevisionBeforeLog <= this.#compactRevision;
    const isCoveredByBackup = coversGap && this.backup !== undefined;
    const lacksRequests = beginsAtPurgedEntry || (beginsInCompactedHistory && !isCoveredByBackup);
    const blindDeletions = this.#changes.blindDeletions.filter(
      ({ position, range }) =>
        position >= firstPosition &&
        position <= lastPosition &&
        (range === undefined || overlapsPrefix(range, prefix)),
    );

    return {
      steps,
      from: this.#describePoint(firstPosition, fromRevisionBeforeLog),
      to: this.#describePoint(lastPosition, toRevisionBeforeLog),
      rejection: undefined,
      isIncomplete: lacksRequests || blindDeletions.length > 0,
      unlistedCount: lacksRequests ? undefined : maybeCountKeys(blindDeletions),
    };
  }

  #describePoint(position: number, revisionBeforeLog: number | undefined): HistoryPosition {
    if (revisionBeforeLog !== undefined) return { index: undefined, revision: revisionBeforeLog };
    const revision = this.#changes.revisionAt(position);
    const hasChanged = position > 0 && (revision ?? 0) > this.#changes.highRevisions[position - 1]!;
    return { index: indexAt(this.stretch, position), revision: hasChanged ? revision : undefined };
  }

  /** Returns the step of the last seed up to a revision, or `firstStep - 1` if there is none. */
  #lastSeedStepUpTo(revision: number): number {
    return this.firstStep + this.#seeds.revisions.findLastIndex((seeded) => seeded <= revision);
  }

  /**
   * Returns the position of the entry that a point names. That is 0 for a revision from before the
   * log, and for the entry just before the log's first entry.
   */
  #positionOf(point: ReplayTarget): number {
    if ("index" in point) {
      const position = positionIn(this.stretch, point.index);
      if (position >= 0 && point.index <= this.stretch.last) return position;
      throw notReachedError(`entry ${point.index}`, this.#describeStretch());
    }

    const name = `revision ${point.revision}`;
    // The revision may have been reached at `first`, and has certainly been reached at `last`. Each
    // is -1 if there is no such position.
    const { lowRevisions, highRevisions } = this.#changes;
    const first = highRevisions.findIndex((high) => high >= point.revision);
    const last = lowRevisions.findIndex((low) => low >= point.revision);
    if (first < 0) throw notReachedError(name, `the last one is ${highRevisions.at(-1)}`);
    if (first !== last) throw notReachedError(name, this.#describeCandidates(first, last));
    return first;
  }

  /** Tells the user which entries may have made a revision. */
  #describeCandidates(firstPosition: number, lastPosition: number): string {
    const low = indexAt(this.stretch, Math.max(1, firstPosition));
    const high = lastPosition < 0 ? this.stretch.last : indexAt(this.stretch, lastPosition);
    const entries = low === high ? `entry ${low}` : `one of the entries ${low} to ${high}`;
    const olderEntry = firstPosition === 0 ? ", or one before the log," : "";
    return `${entries}${olderEntry} made it, and the source does not show more: \`walnut log DIR --from ${low} --to ${high}\` shows them; give the index of an entry instead`;
  }

  #describeStretch(): string {
    const { first, last } = this.stretch;
    if (first > last) {
      return "a database has no log entries: give a revision, or the data directory of a member";
    }
    const advice = first > 1 ? "; for an older request, give its revision" : "";
    return `the log has the entries ${first} to ${last} as committed${advice}`;
  }
}

/** Returns the revision of a point, if the point is a revision from before the log. */
function maybeRevisionBeforeLog(point: Points["to"], position: number): number | undefined {
  if (position !== 0 || point === "end") return undefined;
  return "revision" in point ? point.revision : undefined;
}

/** Returns the number of keys without a record that deletions have found, if it is known. */
function maybeCountKeys(deletions: readonly BlindDeletion[]): number | undefined {
  const counts = deletions.map(({ keyCount }) => keyCount).filter((count) => count !== undefined);
  return counts.length === deletions.length ? counts.reduce((a, b) => a + b, 0) : undefined;
}

function notReachedError(pointName: string, reason: string): ReplayError {
  return new ReplayError("REPLAY_NOT_REACHED", `${pointName} cannot be reached: ${reason}`);
}

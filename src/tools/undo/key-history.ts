/**
 * A key history lists the changes of keys in their order, so that `walnut undo` can look up what a
 * key was before a request. `find-plan.ts` explains the two ways in which a key history is made:
 * the log is replayed, or else its effects are deduced.
 *
 * The changes are kept in a scratch MVCC store, since they may not fit into memory. In a replayed
 * key history, the steps are the cluster's revisions. In a deduced key history they are not, and
 * `KeyHistory.historyPositionOf` translates them where it can.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import type { CodedError } from "../../base/errors.ts";
import { decodeKeyValue } from "../../base/proto/fast/key-value.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { ReplayTarget } from "../../recovery/replay/replay.ts";
import type { Store } from "../../storage/mvcc/store.ts";

/** An empty store has revision 1, so its first change makes revision 2. */
export const FIRST_CHANGE_REVISION = 2;

/** Rows are read in batches of this size, because a single step may have millions of them. */
const BATCH_ROWS = 256;

/** Why a deduced value may differ from the value that the key really had. */
export type Doubt =
  /** The value is from a backup, and the log does not have all entries since that backup. */
  | "backup"
  /**
   * The outcome of a request on this key is open. So the key may have had another value, or the
   * request that is undone may not have changed it.
   */
  | "request";

/**
 * A version of a key whose value may be left out, because the values of all keys may not fit into
 * memory.
 */
export interface VersionOutline {
  readonly value?: Uint8Array;
  /** The size of the value. */
  readonly valueBytes: number;
  readonly lease: bigint;
  /** The mod revision in the cluster, or undefined if it is not known. */
  readonly revision: number | undefined;
  /** Undefined if the value is certain. */
  readonly doubt: Doubt | undefined;
}

/** A version of a key, with its value. */
export interface Version extends VersionOutline {
  readonly value: Uint8Array;
}

/**
 * The state of a key at some step. It is `missing` if the key did not exist. It is `unknown` if the
 * log and the databases neither have the value nor show that the key was missing.
 */
export type KeyState<Value = Version> = Value | "missing" | "unknown";

/**
 * The requests that the user has selected. Each point is the index of an entry or a revision, and
 * both points are included.
 */
export interface Points {
  readonly from: ReplayTarget;
  readonly to: ReplayTarget | "end";
}

/**
 * The index of an entry, and the revision that the entry has made. A field is undefined if it is
 * not known. The revision is also undefined if the entry has changed no key.
 */
export interface HistoryPosition {
  readonly index: number | undefined;
  readonly revision: number | undefined;
}

/** The steps from `first` to `last`, both included. The range is empty if `first > last`. */
export interface Steps {
  readonly first: number;
  readonly last: number;
  /** Steps that are ignored, because it is not known whether they belong to the selected requests. */
  readonly ignored?: Steps;
  /** Whether a filter leaves a change out of the undo, so that its key keeps it (`exceptions.ts`). */
  readonly isExcepted?: (row: HistoryRow) => boolean;
}

/** The selected requests, as they were found in a key history. */
export interface LocatedRequests {
  /** The steps that the requests have made. */
  readonly steps: Steps;
  readonly from: HistoryPosition;
  readonly to: HistoryPosition;
  /** The error with which the first request was rejected, if that is known. */
  readonly rejection: CodedError<string> | undefined;
  /** Whether the requests may also have changed keys that the steps do not have. */
  readonly isIncomplete: boolean;
  /** The number of those keys, if it is known. */
  readonly unlistedCount?: number | undefined;
}

export interface KeyHistory {
  /** The scratch store. Its key-values must be interpreted with `stateOf`. */
  readonly store: Store;
  /** The memory limit of this process, or undefined if it is not known. */
  readonly memoryLimitBytes: number | undefined;
  /** The store has every change from this step on, and the state just before this step. */
  readonly firstStep: number;

  /**
   * Returns the state that a key-value of the store stands for.
   *
   * @param keyValue undefined if the store has no key-value for the key at that step
   */
  stateOf(keyValue: KeyValue | undefined): KeyState;

  /**
   * Returns the state of a key before a step that has changed it. This is the key's old value. It
   * can be more exact than `stateOf`, because a change may reveal something about the state
   * before.
   *
   * @param oldKeyValue what the store had for the key just before the step
   */
  stateBefore(key: Uint8Array, step: number, oldKeyValue: KeyValue | undefined): KeyState;

  /** Returns the entry and the cluster's revision that belong to a step. */
  historyPositionOf(step: number): HistoryPosition;

  /**
   * If the step lies in the gap between a backup and the beginning of the log, returns all steps of
   * that gap. Their order is not the order of the requests.
   */
  gapAround?(step: number): Steps | undefined;
}

/** The net effect of a range of steps on one key. An undo writes `before` over `after`. */
export interface KeyChange<Value = Version> {
  readonly key: Uint8Array;
  readonly before: KeyState<Value>;
  readonly after: KeyState<Value>;
  /** The steps that are undone for this key. The first step has changed the key. */
  readonly steps: Steps;
  /** Whether a step after these steps has changed or deleted the key again. */
  readonly isChangedLater: boolean;
  /** The revision of the key's newest change in the key history, if it is known. */
  readonly newestRevision: number | undefined;
}

/** A change whose values may be left out. */
export type ChangeOutline = KeyChange<VersionOutline>;

/** One change of one key in the scratch store. */
export interface HistoryRow {
  readonly step: number;
  readonly key: Uint8Array;
  /** Undefined for a tombstone. */
  readonly keyValue: KeyValue | undefined;
}

/**
 * Returns the key-value that the store has for a key after a step. The compact revision is ignored,
 * because the store keeps all changes from `firstStep` on.
 */
export function keyValueAt(store: Store, key: Uint8Array, step: number): KeyValue | undefined {
  const encoded = store.keyValueBefore(latin1FromBytes(key), step + 1, 0);
  return encoded === undefined ? undefined : decodeKeyValue(encoded);
}

/** Yields all rows from the first to the last step, in the order in which they were written. */
export function* rowsIn(store: Store, { first, last }: Steps): Generator<HistoryRow> {
  let nextStep = first;
  let nextSubRevision = 0;
  for (;;) {
    const rows: HistoryRow[] = [];
    store.visitHistory(
      nextStep,
      (step, isTombstone, bytes, start, end, subRevision) => {
        if (step > last) return false;
        const keyValue = decodeKeyValue(bytes.subarray(start, end));
        rows.push({ step, key: keyValue.key, keyValue: isTombstone ? undefined : keyValue });
        nextStep = step;
        nextSubRevision = subRevision + 1;
        return rows.length < BATCH_ROWS;
      },
      nextSubRevision,
    );
    yield* rows;
    if (rows.length < BATCH_ROWS) return;
  }
}

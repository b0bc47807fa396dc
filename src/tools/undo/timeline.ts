/**
 * The changes of keys in their order, in a scratch store. A revision of that store is called a step here: it is the cluster's revision only if
 * the log could be replayed.
 */
import type { CodedError } from "../../base/errors.js";
import { decodeKeyValue } from "../../base/proto/fast/key-value.js";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.js";
import { latin1FromBytes } from "../../base/binary/text.js";
import type { Store } from "../../storage/mvcc/index.js";
import type { ReplayTarget } from "../../recovery/replay/index.js";

/** Why a value may not be the one that the key had. */
export type Doubt =
  /** It is from a backup, and the log does not have all entries since then. */
  | "backup"
  /** It is from a request that may have been rejected, or whose conditions may not have been met. */
  | "request";

/** A value of a key. */
export interface Version {
  readonly value: Uint8Array;
  readonly lease: bigint;
  /** Its mod revision in the cluster; undefined if that is not known. */
  readonly revision: number | undefined;
  readonly doubt: Doubt | undefined;
}

/** `unknown`: neither the log nor a database has the value, or says that there was none. */
export type KeyState = Version | "missing" | "unknown";

/** Requests from one point to another, both included. */
export interface Points {
  readonly from: ReplayTarget;
  readonly to: ReplayTarget | "end";
}

/** An entry, and the revision that it made; each is undefined if it is not known, or there is none. */
export interface HistoryPosition {
  readonly index: number | undefined;
  readonly revision: number | undefined;
}

/** The steps from `first` to `last`; none if `first > last`. */
export interface Steps {
  readonly first: number;
  readonly last: number;
  /** Steps whose changes are left out, because it is not known whether they belong here. */
  readonly except?: Steps;
}

/** The steps between two points. */
export interface Located {
  readonly steps: Steps;
  readonly from: HistoryPosition;
  readonly to: HistoryPosition;
  /** Why the first request was rejected. */
  readonly refusal: CodedError<string> | undefined;
  /** Whether the requests may have changed keys that no step has. */
  readonly isIncomplete: boolean;
}

export interface Timeline {
  readonly store: Store;
  /** The store has every change from this step on, and the pairs before it. */
  readonly firstStep: number;
  /** The state that a pair of the store stands for; undefined is a deletion. */
  stateOf(pair: KeyValue | undefined): KeyState;
  /** The state before a step that changed the key. */
  stateBefore(key: Uint8Array, step: number): KeyState;
  placeOf(step: number): HistoryPosition;
  /** For a step between a backup and the log: all such steps. Their order is not that of the requests. */
  gapAround?(step: number): Steps | undefined;
}

/** What some steps did to a key, taken together. */
export interface KeyChange {
  readonly key: Uint8Array;
  readonly before: KeyState;
  readonly after: KeyState;
  /** The first step that changed the key, and the last step that counts. */
  readonly steps: Steps;
  /** Whether a later step changed or deleted it again. */
  readonly isChangedLater: boolean;
  /** The revision of its newest change; undefined if that is not known. */
  readonly newestRevision: number | undefined;
}

/** A change in the store. `pair` is undefined for a deletion. */
export interface Row {
  readonly step: number;
  readonly key: Uint8Array;
  readonly pair: KeyValue | undefined;
}

/** Rows that are read at a time: one step may have millions. */
const ROWS_AT_ONCE = 256;

/** The pair of the store after a step. Compactions are ignored: the history is held from `firstStep` on. */
export function pairAt(store: Store, key: Uint8Array, step: number): KeyValue | undefined {
  const stored = store.pairBefore(latin1FromBytes(key), step + 1, 0);
  return stored === undefined ? undefined : decodeKeyValue(stored);
}

/** The changes of the store in some steps, in the order in which they were made. */
export function* rowsIn(store: Store, { first, last }: Steps): Generator<Row> {
  for (let from = first, fromSub = 0; ;) {
    const rows: Row[] = [];
    store.visitHistory(
      from,
      (step, deleted, value, start, end, sub) => {
        if (step > last) return false;
        const pair = decodeKeyValue(value.subarray(start, end));
        [from, fromSub] = [step, sub + 1];
        return rows.push({ step, key: pair.key, pair: deleted ? undefined : pair }) < ROWS_AT_ONCE;
      },
      fromSub,
    );
    yield* rows;
    if (rows.length < ROWS_AT_ONCE) return;
  }
}

/** Each wanted key that the steps changed, once, in the order of the first changes. Keys that they created and deleted again are left out. */
export function* changesIn(
  timeline: Timeline,
  steps: Steps,
  wants: (key: Uint8Array) => boolean,
): Generator<KeyChange> {
  const { first, last, except } = steps;
  const deleted = new Set<string>();
  for (const { step, key, pair } of rowsIn(timeline.store, steps)) {
    if (!wants(key) || (except !== undefined && step >= except.first && step <= except.last)) continue;
    const previous = step === first ? undefined : pairAt(timeline.store, key, step - 1);
    const isFirst = previous === undefined ? !deleted.has(latin1FromBytes(key)) : previous.modRevision < first;
    // Only a key that is created again has to be remembered.
    if (pair === undefined && step < last && timeline.store.newestChangeOf(key)! > step)
      deleted.add(latin1FromBytes(key));
    if (!isFirst) continue;
    const change = changeOf(timeline, key, { first: step, last });
    if (!isSameState(change.before, change.after)) yield change;
  }
}

/** @param steps the first of them changed the key */
export function changeOf(timeline: Timeline, key: Uint8Array, steps: Steps): KeyChange {
  const { store } = timeline;
  const newest = store.newestChangeOf(key) ?? steps.first;
  return {
    key,
    before: timeline.stateBefore(key, steps.first),
    after: timeline.stateOf(pairAt(store, key, steps.last)),
    steps,
    isChangedLater: newest > steps.last,
    newestRevision: timeline.placeOf(newest).revision,
  };
}

function isSameState(a: KeyState, b: KeyState): boolean {
  if (typeof a === "string" || typeof b === "string") return a === "missing" && b === "missing";
  return a.revision !== undefined && a.revision === b.revision;
}

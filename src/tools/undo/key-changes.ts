/**
 * Sums up for `walnut undo` what a range of steps did to each key.
 *
 * However often the steps have changed a key, only two states matter for an undo: the state before
 * the key's first change, which is its old value, and the state after the last step.
 */
import { bytesFromLatin1, latin1FromBytes } from "../../base/binary/text.ts";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.ts";
import type { Store } from "../../storage/mvcc/store.ts";
import { withOldKeyValues, type KeySteps } from "./old-key-values.ts";
import {
  keyValueAt,
  rowsIn,
  type ChangeOutline,
  type KeyChange,
  type KeyState,
  type Steps,
  type KeyHistory,
  type HistoryRow,
  type VersionOutline,
} from "./key-history.ts";

type KeyPredicate = (key: Uint8Array) => boolean;

/**
 * Yields one change for each wanted key that the steps have changed, in the order of the keys'
 * first changes. A key that the steps have created and deleted again is left out.
 */
export function* changesIn(
  keyHistory: KeyHistory,
  steps: Steps,
  isWanted: KeyPredicate,
): Generator<KeyChange> {
  const { store, memoryLimitBytes } = keyHistory;
  const keys = withOldKeyValues(store, keyStepsIn(store, steps, isWanted), memoryLimitBytes);
  for (const { key, first, last, oldKeyValue } of keys) {
    const change = describeChange(keyHistory, key, { first, last }, oldKeyValue);
    if (!isSameState(change.before, change.after)) yield change;
  }
}

/**
 * Calls `map` for each change that `changesIn` yields, and returns the results in that order.
 *
 * The calls themselves come in the order in which the old values lie in the store's file. The keys
 * of one deletion are scattered over the file, and the file may be larger than the memory.
 */
export function mapChangesIn<Result extends object>(
  keyHistory: KeyHistory,
  steps: Steps,
  isWanted: KeyPredicate,
  map: (change: KeyChange) => Result,
): Result[] {
  const { store } = keyHistory;

  // The file is sorted by revision, and the key index has the revision of each old value. A key
  // without an old value is sorted by its first change.
  const keys = Array.from(keyStepsIn(store, steps, isWanted), ({ key, first, last }, position) => {
    const keyText = latin1FromBytes(key);
    const { main, sub } = store.revisionBefore(keyText, first) ?? { main: first, sub: 0 };
    return { keyText, first, last, position, main, sub };
  });
  keys.sort((a, b) => a.main - b.main || a.sub - b.sub);

  const results = keys.map((): Result | undefined => undefined);
  for (const { keyText, first, last, position } of keys) {
    const change = changeOf(keyHistory, bytesFromLatin1(keyText), { first, last });
    if (!isSameState(change.before, change.after)) results[position] = map(change);
  }
  return results.filter((result) => result !== undefined);
}

/** Returns what the steps did to one key. The first of the steps must have changed that key. */
export function changeOf(keyHistory: KeyHistory, key: Uint8Array, steps: Steps): KeyChange {
  return describeChange(keyHistory, key, steps, keyValueAt(keyHistory.store, key, steps.first - 1));
}

/** Returns a copy of a change without its values. The copy keeps no page of the store in memory. */
export function outlineOf(change: KeyChange): ChangeOutline {
  const { key, before, after } = change;
  return {
    ...change,
    key: new Uint8Array(key),
    before: withoutValue(before),
    after: withoutValue(after),
  };
}

/** Yields each wanted key that the steps have changed, with the steps that are undone for it. */
function* keyStepsIn(store: Store, steps: Steps, isWanted: KeyPredicate): Generator<KeySteps> {
  if (steps.isExcepted !== undefined) {
    yield* lastRunsIn(store, steps, steps.isExcepted, isWanted);
    return;
  }
  for (const { key, step } of firstRowsIn(store, steps, isWanted)) {
    yield { key, first: step, last: steps.last };
  }
}

/**
 * Yields the last run of each wanted key. A run is a sequence of the key's changes with no excepted
 * change between them. Undoing an earlier run would also revert the excepted change after it.
 */
function* lastRunsIn(
  store: Store,
  steps: Steps,
  isExcepted: (row: HistoryRow) => boolean,
  isWanted: KeyPredicate,
): Generator<KeySteps> {
  const runsByKey = new Map<string, { first: number; last: number; hasEnded: boolean }>();
  for (const row of rowsIn(store, steps)) {
    const { step, key } = row;
    if (!isWanted(key) || isIgnored(steps, step)) continue;
    const keyText = latin1FromBytes(key);
    const run = runsByKey.get(keyText);
    if (isExcepted(row)) {
      if (run !== undefined) run.hasEnded = true;
    } else if (run === undefined || run.hasEnded) {
      runsByKey.set(keyText, { first: step, last: step, hasEnded: false });
    } else {
      run.last = step;
    }
  }

  for (const [keyText, { first, last }] of runsByKey) {
    yield { key: bytesFromLatin1(keyText), first, last };
  }
}

/**
 * Yields the first row of each wanted key within the steps.
 *
 * There may be millions of keys, so this keeps no set of all keys that it has seen. A row is the
 * first if the key's previous version is older than the steps. That test fails only for a key that
 * is deleted and then created again, so only such keys are remembered.
 */
function* firstRowsIn(store: Store, steps: Steps, isWanted: KeyPredicate): Generator<HistoryRow> {
  const { first, last } = steps;
  const recreatedKeys = new Set<string>();
  for (const row of rowsIn(store, steps)) {
    const { step, key, keyValue } = row;
    if (!isWanted(key) || isIgnored(steps, step)) continue;

    const keyText = latin1FromBytes(key);
    const previous = step === first ? undefined : store.revisionBefore(keyText, step);
    const isFirstRow = previous === undefined ? !recreatedKeys.has(keyText) : previous.main < first;

    // A row without a key-value is a deletion.
    const mayBeRecreated =
      keyValue === undefined && step < last && store.newestChangeOf(key)! > step;
    if (mayBeRecreated) recreatedKeys.add(keyText);
    if (isFirstRow) yield row;
  }
}

/**
 * Whether a step is left out because it is not known to belong to the selected requests. Only a key
 * history that was deduced from an incomplete log has such steps (`deduced/deduce.ts`).
 */
function isIgnored({ ignored }: Steps, step: number): boolean {
  return ignored !== undefined && step >= ignored.first && step <= ignored.last;
}

function describeChange(
  keyHistory: KeyHistory,
  key: Uint8Array,
  steps: Steps,
  oldKeyValue: KeyValue | undefined,
): KeyChange {
  const { store } = keyHistory;
  const newestStep = store.newestChangeOf(key) ?? steps.first;
  return {
    key,
    before: keyHistory.stateBefore(key, steps.first, oldKeyValue),
    after: keyHistory.stateOf(keyValueAt(store, key, steps.last)),
    steps,
    isChangedLater: newestStep > steps.last,
    newestRevision: keyHistory.historyPositionOf(newestStep).revision,
  };
}

/** Whether two states are known to be the same: both are missing, or both have one revision. */
function isSameState(a: KeyState, b: KeyState): boolean {
  if (typeof a === "string" || typeof b === "string") return a === "missing" && b === "missing";
  return a.revision !== undefined && a.revision === b.revision;
}

function withoutValue(state: KeyState): KeyState<VersionOutline> {
  if (typeof state === "string") return state;
  const { valueBytes, lease, revision, doubt } = state;
  return { valueBytes, lease, revision, doubt };
}

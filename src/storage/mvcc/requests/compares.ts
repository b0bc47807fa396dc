/**
 * Evaluates the compares of a transaction, which choose between its `success` and its `failure`
 * operations. It is the counterpart of etcd's `applyCompares`.
 *
 * A compare is true if it is true for every key in its range. If the range has no keys, the compare
 * is evaluated on a key-value of zeros, except that a compare of values is then false.
 *
 * etcd reads the key-values for every compare. Most compares only ask for a revision or a version,
 * and Walnut evaluates those from the key index, without reading `db`.
 */
import { compareBytes, EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import {
  type Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { untilRead } from "../../bolt/page-miss.ts";
import { keyValuesIn } from "../range/deferred-key-values.ts";
import type { CooperativeView } from "../read-view.ts";
import { keyRangeOf, wholeRangeRequest } from "./requests.ts";
import type { KeyRevisions, Store } from "../store.ts";

/** The key-value that stands for a key that does not exist. */
const ZERO_KEY_VALUE: KeyValue = {
  key: EMPTY_BYTES,
  createRevision: 0,
  modRevision: 0,
  version: 0,
  value: EMPTY_BYTES,
  lease: 0n,
};

/**
 * Returns whether all compares are true. The task may pause, but it evaluates all compares at the
 * revision that the store had when the task began.
 *
 * @param view reads the key-values for compares that have a `range_end`. If other requests may
 *   write while the task pauses, it must stay at one revision (`Store.frozenView`), and the caller
 *   must make compactions wait (`Store.hold`)
 */
export function* evaluateCompares(
  store: Store,
  compares: readonly Compare[],
  view: CooperativeView = store,
): CooperativeTask<boolean> {
  const { revision } = store;
  for (const compare of compares) {
    const isSingleKey = compare.rangeEnd.length === 0;

    // The index has the create revision and the version only of a key's newest state.
    const isStoreUnchanged = store.revision === revision && store.pendingChanges === 0;
    const resultFromIndex = isStoreUnchanged ? maybeEvaluateInIndex(store, compare) : undefined;
    if (resultFromIndex !== undefined) {
      if (!resultFromIndex) return false;
      if (!isSingleKey) yield;
      continue;
    }

    const evaluation = isSingleKey
      ? evaluateKeyCompare(store, revision, compare)
      : evaluateCompareInSteps(view, compare);
    const isTrue = yield* evaluation;
    if (!isTrue) return false;
    yield;
  }
  return true;
}

/**
 * Evaluates a compare on the newest state, from the key index alone. Returns undefined if the
 * compare needs `db`, or if its range has many keys.
 */
function maybeEvaluateInIndex(store: Store, compare: Compare): boolean | undefined {
  if (!isTargetInIndex(compare)) return undefined;

  // etcd's metrics count each compare as a range.
  if (compare.rangeEnd.length === 0) {
    store.counts.ranges++;
    return isTrueForRevisions(compare, store.keyRevisionsOf(compare.key) ?? ZERO_KEY_VALUE);
  }

  const keys = store.maybeKeyRevisionsIn(keyRangeOf(compare.key, compare.rangeEnd));
  if (keys === undefined) return undefined;
  store.counts.ranges++;
  if (keys.length === 0) return isTrueWithoutKeys(compare);
  return keys.every((revisions) => isTrueForRevisions(compare, revisions));
}

/**
 * Evaluates a compare of a single key by reading its key-value at `revision` from `db`. If the page
 * is not cached, `untilRead` pauses the task until it has arrived.
 */
function* evaluateKeyCompare(
  store: Store,
  revision: number,
  compare: Compare,
): CooperativeTask<boolean> {
  store.counts.ranges++;
  // The state at `revision` is the state before `revision + 1`. The last argument overrides the
  // compact revision: a compaction may have been requested since, but has not removed `revision`.
  const stored = yield* untilRead(() =>
    store.keyValueBefore(latin1FromBytes(compare.key), revision + 1, revision),
  );
  if (stored === undefined) return isTrueWithoutKeys(compare);
  return isTrueFor(compare, decodeKeyValue(stored));
}

/** Evaluates any compare by reading all key-values of its range. */
export function* evaluateCompareInSteps(
  view: CooperativeView,
  compare: Compare,
): CooperativeTask<boolean> {
  const keysOnly = compare.target !== Compare_CompareTarget.VALUE;
  const range = keyRangeOf(compare.key, compare.rangeEnd);
  const { keyValues } = yield* view.read(range, wholeRangeRequest(compare, keysOnly));

  for (const part of keyValues.parts()) {
    for (const kv of keyValuesIn(part)) {
      if (!isTrueFor(compare, kv)) return false;
    }
    yield;
  }
  return keyValues.length > 0 || isTrueWithoutKeys(compare);
}

function isTargetInIndex({ target }: Compare): boolean {
  return (
    target === Compare_CompareTarget.CREATE ||
    target === Compare_CompareTarget.MOD ||
    target === Compare_CompareTarget.VERSION
  );
}

/** Evaluates a compare whose range has no keys. */
function isTrueWithoutKeys(compare: Compare): boolean {
  return compare.target !== Compare_CompareTarget.VALUE && isTrueFor(compare, ZERO_KEY_VALUE);
}

/** Evaluates a compare whose target is in the index, for one key. */
function isTrueForRevisions(
  compare: Compare,
  { createRevision, modRevision, version }: KeyRevisions,
): boolean {
  return isTrueFor(compare, {
    key: EMPTY_BYTES,
    createRevision,
    modRevision,
    version,
    value: EMPTY_BYTES,
    lease: 0n,
  });
}

/** Evaluates a compare for one key-value, like etcd's `compareKV`. */
function isTrueFor(compare: Compare, kv: KeyValue): boolean {
  const order = compareWithOperand(compare, kv);
  switch (compare.result) {
    case Compare_CompareResult.EQUAL:
      return order === 0;
    case Compare_CompareResult.NOT_EQUAL:
      return order !== 0;
    case Compare_CompareResult.GREATER:
      return order > 0;
    case Compare_CompareResult.LESS:
      return order < 0;
    default:
      // A compare with an unknown operator is true, as in etcd.
      return true;
  }
}

/**
 * Returns a negative number, 0 or a positive number if the target field of `kv` is less than, equal
 * to or greater than the compare's operand. An operand whose kind does not match the target counts
 * as zero or as empty. An unknown target counts as equal, as in etcd.
 */
function compareWithOperand(compare: Compare, kv: KeyValue): number {
  const operand = compare.targetUnion;
  switch (compare.target) {
    case Compare_CompareTarget.VALUE:
      return compareBytes(kv.value, operand?.$case === "value" ? operand.value : EMPTY_BYTES);
    case Compare_CompareTarget.CREATE:
      return kv.createRevision - (operand?.$case === "createRevision" ? operand.value : 0);
    case Compare_CompareTarget.MOD:
      return kv.modRevision - (operand?.$case === "modRevision" ? operand.value : 0);
    case Compare_CompareTarget.VERSION:
      return kv.version - (operand?.$case === "version" ? operand.value : 0);
    case Compare_CompareTarget.LEASE: {
      const lease = operand?.$case === "lease" ? operand.value : 0n;
      if (kv.lease === lease) return 0;
      return kv.lease < lease ? -1 : 1;
    }
    default:
      return 0;
  }
}

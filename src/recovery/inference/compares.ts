/**
 * Predicts whether the compares of a logged transaction held. The log has requests but not their
 * results, so recovery tools must work that out from what they know of the keys. They may know a
 * key only in part, for example because `db` is damaged. A compare is therefore true, false or
 * unknown. `writes.ts` uses the result to rule out branches of the transaction.
 */
import { compareBytes, EMPTY_BYTES } from "../../base/binary/bytes.ts";
import {
  Compare_CompareResult as CompareResult,
  type Compare,
} from "../../base/proto/generated/etcdserverpb/kv.ts";

/** True, false, or undefined for unknown. */
export type Truth = boolean | undefined;

/** A number that is known exactly, or its lowest and highest possible value. */
export type Bounds = number | readonly [low: number, high: number];

/**
 * What is known about a key. A field that is undefined is unknown. The numbers of a missing key are
 * 0, and `value` is set only for a key that is known to exist.
 */
export interface KeyFacts {
  readonly exists?: Truth;
  readonly version?: Bounds | undefined;
  readonly createRevision?: Bounds | undefined;
  readonly modRevision?: Bounds | undefined;
  readonly value?: Uint8Array | undefined;
  readonly lease?: bigint | undefined;
}

/**
 * Looks up a key as it was before the log entry. The compares of nested transactions also see that
 * state, and not the writes that come before them in the same entry.
 */
export type FactsOf = (key: Uint8Array) => KeyFacts;

/** A key about which nothing is known. */
export const UNKNOWN_KEY: KeyFacts = {};

/** A key that is known not to exist. */
export const MISSING_KEY: KeyFacts = {
  exists: false,
  version: 0,
  createRevision: 0,
  modRevision: 0,
  lease: 0n,
};

/** The exact value that a compare demands for one of the numbers of its key. */
interface RequiredNumber {
  readonly field: "version" | "createRevision" | "modRevision";
  /** 0 means that the key is missing. */
  readonly value: number;
}

/** The field of a key that each value of `Compare.target` selects. */
const FIELD_BY_TARGET = ["version", "createRevision", "modRevision", "value", "lease"] as const;

/** Whether all compares hold. One false compare decides, even if other compares are unknown. */
export function evaluateAll(compares: readonly Compare[], factsOf: FactsOf): Truth {
  const truths = compares.map((compare) => evaluate(compare, factsOf));
  if (truths.includes(false)) return false;
  if (truths.includes(undefined)) return undefined;
  return true;
}

/**
 * Whether a compare holds. That is always unknown for a compare on a range, because the range may
 * have keys that the caller has never seen.
 */
export function evaluate(
  { key, rangeEnd, target, result, targetUnion: operand }: Compare,
  factsOf: FactsOf,
): Truth {
  const field = FIELD_BY_TARGET[target];
  if (rangeEnd.length > 0 || field === undefined) return undefined;

  const facts = factsOf(key);
  if (facts[field] === undefined) {
    // As in etcd, every compare on the value of a missing key fails.
    const comparesMissingValue = field === "value" && facts.exists === false;
    return comparesMissingValue ? false : undefined;
  }

  // An operand of another kind than the target counts as empty or zero.
  if (field === "value") {
    const value = operand?.$case === field ? operand.value : EMPTY_BYTES;
    return evaluateRelation(compareBytes(facts.value!, value), result, 0);
  }
  if (field === "lease") {
    const lease = operand?.$case === field ? operand.value : 0n;
    return evaluateRelation(Number(facts.lease! - lease), result, 0);
  }
  const number = operand?.$case === field ? operand.value : 0;
  return evaluateRelation(facts[field], result, number);
}

/**
 * Returns the version or revision that the key of a compare must have for the compare to hold.
 * Returns undefined unless the compare tests such a number of a single key for equality.
 */
export function requiredBy(compare: Compare): RequiredNumber | undefined {
  const { rangeEnd, target, result, targetUnion: operand } = compare;
  if (result !== CompareResult.EQUAL || rangeEnd.length > 0) return undefined;

  const field = FIELD_BY_TARGET[target];
  if (field === undefined || field === "value" || field === "lease") return undefined;
  return { field, value: operand?.$case === field ? operand.value : 0 };
}

/** Whether `actual` has this relation to `operand`. It is unknown if the bounds allow both. */
function evaluateRelation(actual: Bounds, relation: CompareResult, operand: number): Truth {
  const low = typeof actual === "number" ? actual : actual[0];
  const high = typeof actual === "number" ? actual : actual[1];
  switch (relation) {
    case CompareResult.GREATER:
      return commonTruth(low > operand, high > operand);
    case CompareResult.LESS:
      return commonTruth(low < operand, high < operand);
    case CompareResult.EQUAL:
    case CompareResult.NOT_EQUAL:
      if (operand < low || operand > high) return relation === CompareResult.NOT_EQUAL;
      return low === high ? relation === CompareResult.EQUAL : undefined;
    default:
      // The applier lets a compare with an unknown relation pass, too.
      return true;
  }
}

function commonTruth(holdsAtLow: boolean, holdsAtHigh: boolean): Truth {
  return holdsAtLow === holdsAtHigh ? holdsAtLow : undefined;
}

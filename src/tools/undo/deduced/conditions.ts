/**
 * Which writes of a transaction were carried out, when the keys that it compares are known only in part.
 *
 * A condition that can be true is presumed to be true: clients compare with what they have just read.
 */
import { compareBytes } from "../../../base/bytes.js";
import {
  Compare_CompareResult as CompareResult,
  type Compare,
  type DeleteRangeRequest,
  type PutRequest,
  type RequestOp,
  type TxnRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.js";

/** The lowest and the highest possible value of a number. */
export type Interval = readonly [low: number, high: number];

/** What a condition can ask about a key. Value and lease are undefined if they are not known. */
export interface KeyFacts {
  readonly modRevision: Interval;
  readonly createRevision: Interval;
  readonly version: Interval;
  readonly value: Uint8Array | "missing" | undefined;
  readonly lease: bigint | undefined;
  /** False if these are only the most likely facts. */
  readonly isCertain: boolean;
}

/** The likely answer to a question. */
export interface Guess {
  readonly holds: boolean;
  readonly isCertain: boolean;
}

export type Write =
  | { readonly kind: "put"; readonly put: PutRequest }
  | { readonly kind: "delete"; readonly range: DeleteRangeRequest }
  | { readonly kind: "revoke"; readonly lease: bigint };

/** The way through a request. */
export interface Path {
  readonly writes: readonly Write[];
  /** The conditions that were met on it. */
  readonly met: readonly Compare[];
  readonly isCertain: boolean;
}

const PRESUMED: Guess = { holds: true, isCertain: false };

/** @param isInverted takes the less likely branch of the outermost transaction */
export function pathThrough(txn: TxnRequest, factsOf: (key: Uint8Array) => KeyFacts, isInverted = false): Path {
  const guesses = txn.compare.map((compare) => judge(compare, factsOf));
  const succeeds = guesses.every(({ holds }) => holds) !== isInverted;
  const isRuledOut = guesses.some(({ holds, isCertain }) => isCertain && !holds);
  let isCertain = !isInverted && (isRuledOut || guesses.every((guess) => guess.isCertain));
  const met = succeeds ? [...txn.compare] : [];
  const writes: Write[] = [];
  for (const { request } of succeeds ? txn.success : txn.failure) {
    if (request?.$case === "requestPut") writes.push({ kind: "put", put: request.value });
    else if (request?.$case === "requestDeleteRange") writes.push({ kind: "delete", range: request.value });
    else if (request?.$case === "requestTxn") {
      const inner = pathThrough(request.value, factsOf);
      writes.push(...inner.writes);
      met.push(...inner.met);
      isCertain &&= inner.isCertain;
    }
  }
  return { writes, met, isCertain };
}

/** The number of branches with writes of their own. If it is 1, a transaction that changed a key took that branch. */
export function writingBranches({ success, failure }: TxnRequest): number {
  const isWrite = ({ request }: RequestOp): boolean =>
    request?.$case === "requestPut" || request?.$case === "requestDeleteRange";
  let count = Number(success.some(isWrite)) + Number(failure.some(isWrite));
  for (const { request } of [...success, ...failure]) {
    if (request?.$case === "requestTxn") count += writingBranches(request.value);
  }
  return count;
}

function judge({ key, rangeEnd, result, targetUnion: target }: Compare, factsOf: (key: Uint8Array) => KeyFacts): Guess {
  if (rangeEnd.length > 0 || target === undefined) return PRESUMED;
  const facts = factsOf(key);
  let difference: Interval;
  if (target.$case === "value") {
    if (facts.value === undefined) return PRESUMED;
    if (facts.value === "missing") return { holds: false, isCertain: facts.isCertain };
    const order = compareBytes(facts.value, target.value);
    difference = [order, order];
  } else if (target.$case === "lease") {
    if (facts.lease === undefined) return PRESUMED;
    difference = [Number(facts.lease - target.value), Number(facts.lease - target.value)];
  } else {
    const [low, high] = facts[target.$case];
    difference = [low - target.value, high - target.value];
  }
  const [can, must] = outcomesOf(result, difference);
  return { holds: can, isCertain: facts.isCertain && can === must };
}

/** Whether the condition can be true, and whether it must be, given the difference between the key's number and the request's. */
function outcomesOf(result: CompareResult, [low, high]: Interval): [can: boolean, must: boolean] {
  const [canEqual, mustEqual] = [low <= 0 && high >= 0, low === 0 && high === 0];
  if (result === CompareResult.EQUAL) return [canEqual, mustEqual];
  if (result === CompareResult.GREATER) return [high > 0, low > 0];
  return result === CompareResult.LESS ? [low < 0, high < 0] : [!mustEqual, !canEqual];
}

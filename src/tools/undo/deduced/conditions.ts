/**
 * Chooses the branches that a transaction has most likely taken. `walnut undo` needs that when it
 * cannot replay a log, and must infer what its requests did (`deduce.ts`). A compare that can be
 * true is presumed to be true, because clients compare with what they have just read.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import type { Compare, RequestOp } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { type KeyRequest, pathOf, type Write } from "../../../base/proto/txn-walk.ts";
import { evaluate, type KeyFacts, requiredBy } from "../../../recovery/inference/compares.ts";

/** Facts about a key. Unless `isCertain` is set, they are only the most likely facts. */
export type LikelyFacts = KeyFacts & { readonly isCertain: boolean };

/** A put, the deletion of a range, or the revocation of the lease `ID`. */
export type KeyAction = Write | { readonly ID: bigint };

/** The path through the branches of a request, including those of nested transactions. */
export interface LikelyPath {
  readonly writes: readonly KeyAction[];
  /** Whether the path reads at a given revision, which can make the whole request fail. */
  readonly readsAtRevision: boolean;
  /** The compares that hold if the request has taken this path. */
  readonly metCompares: readonly Compare[];
  /** Whether facts that are certain have decided every branch. */
  readonly isCertain: boolean;
}

/**
 * The revisions and the version that a key had before a request, as far as the request's compares
 * name them.
 */
export type ComparedNumbers = Partial<Record<"modRevision" | "createRevision" | "version", number>>;

/**
 * Returns the most likely path through a request.
 *
 * @param isInverted whether the outermost transaction takes its less likely branch instead
 */
export function likelyPath(
  request: KeyRequest,
  factsOf: (key: Uint8Array) => LikelyFacts,
  isInverted = false,
): LikelyPath {
  const metCompares: Compare[] = [];
  let isCertain = !isInverted;

  const { writes, readsAtRevision } = pathOf(request, (txn) => {
    const facts = txn.compare.map(({ key }) => factsOf(key));
    // Each truth is true or false, or undefined if the facts do not decide the compare.
    const likelyTruths = txn.compare.map((compare, i) => evaluate(compare, () => facts[i]!));
    const certainTruths = likelyTruths.map((truth, i) => (facts[i]!.isCertain ? truth : undefined));
    const isDecided = certainTruths.includes(false) || !certainTruths.includes(undefined);
    if (!isDecided) isCertain = false;

    const likelySucceeds = !likelyTruths.includes(false);
    const succeeds = isInverted && txn === request.txn ? !likelySucceeds : likelySucceeds;
    if (succeeds) metCompares.push(...txn.compare);
    return succeeds;
  });

  return {
    writes: request.leaseRevoke === undefined ? writes : [request.leaseRevoke],
    readsAtRevision,
    metCompares,
    isCertain,
  };
}

/**
 * Counts the branches that have writes of their own. A request that is no transaction counts as one
 * such branch. If the count is 1, a request that has changed a key must have taken that branch.
 */
export function countWritingBranches({ txn }: KeyRequest): number {
  if (txn === undefined) return 1;
  let count = 0;
  pathOf({ txn }, ({ success, failure }) => {
    if (success.some(isWrite)) count++;
    if (failure.some(isWrite)) count++;
    // An undecided transaction makes the walk enter both branches.
    return undefined;
  });
  return count;
}

/**
 * Returns the revisions and the version that a key must have had for the compares of a path to
 * hold.
 */
export function comparedNumbersOf({ metCompares }: LikelyPath, key: Uint8Array): ComparedNumbers {
  const numbers: ComparedNumbers = {};
  for (const compare of metCompares) {
    const required = requiredBy(compare);
    if (required !== undefined && equalBytes(key, compare.key)) {
      numbers[required.field] = required.value;
    }
  }
  return numbers;
}

function isWrite({ request }: RequestOp): boolean {
  return request?.$case === "requestPut" || request?.$case === "requestDeleteRange";
}

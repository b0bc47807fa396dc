/**
 * Splits a request into its parts (`change.ts`), by what the reader of the log knows about its
 * outcome. Nothing is inferred here: where the outcome is open, so is the part.
 */
import { EMPTY_BYTES, equalBytes } from "../../../../base/binary/bytes.ts";
import { intervalOfPrefix } from "../../../../base/key-ranges.ts";
import {
  intervalOfWrite,
  isPut,
  type KeyRequest,
  pathOf,
  type Write,
} from "../../../../base/proto/txn-walk.ts";
import type { KnownOutcome, Statements } from "../../../../readers/log/entries/known-outcome.ts";
import { Change, type ChangeKind, commonPrefix, mayHaveChangedKeys } from "./change.ts";

/** The writes that a request has run or, unless `areCertain`, may have run. */
interface RunWrites {
  readonly writes: readonly Write[];
  readonly areCertain: boolean;
}

/** Returns the parts of a put, a deletion or a transaction that may have changed keys. */
export function partsOfWrites(index: number, request: KeyRequest, outcome: KnownOutcome): Change[] {
  if (hasNoEffect(outcome)) return [];
  const { writes, areCertain } = runWrites(request, outcome);
  const presumedCounts = presumedCountsOf(request, outcome);
  const deletedKeys = areCertain ? outcome.deletedKeys : undefined;

  const parts = deletedKeys?.map((key) => partOfDeletedKey(index, key)) ?? [];
  for (const [position, write] of writes.entries()) {
    const part = aimOf(index, write);
    if (part.kind === "range" && deletedKeys !== undefined) continue;

    const found = areCertain ? outcome.foundCounts[position] : undefined;
    const presumed = presumedCounts?.get(write);
    if (part.kind === "put") countPut(part, areCertain, found, presumed);
    else countDeletion(part, found, presumed);
    if (mayHaveChangedKeys(part)) parts.push(part);
  }
  return parts;
}

/**
 * Returns the parts of the revocation of a lease.
 *
 * @param prefix a prefix of all keys that the lease can have had
 */
export function partsOfRevocation(
  index: number,
  prefix: Uint8Array,
  outcome: KnownOutcome,
): Change[] {
  const { deletedKeys, foundCounts, presumed } = outcome;
  if (hasNoEffect(outcome)) return [];
  if (deletedKeys !== undefined) return deletedKeys.map((key) => partOfDeletedKey(index, key));

  const part = new Change(index);
  part.kind = "revoke";
  part.key = prefix;
  part.isPrefix = true;
  countDeletion(part, foundCounts[0], presumed?.foundCounts[0]);
  return mayHaveChangedKeys(part) ? [part] : [];
}

/** Returns a part without counts, which has the kind of a write and the keys that it names. */
export function aimOf(index: number, write: Write): Change {
  const part = new Change(index);
  part.kind = kindOf(write);
  part.isPrefix = part.kind === "range";
  part.key = part.isPrefix ? prefixOfRange(write) : write.key;
  return part;
}

function kindOf(write: Write): ChangeKind {
  if (isPut(write)) return "put";
  return write.rangeEnd.length === 0 ? "delete" : "range";
}

/** Returns a prefix that all keys in the range of a deletion have. */
function prefixOfRange(write: Write): Uint8Array {
  const { low, high } = intervalOfWrite(write);
  if (high === undefined) return EMPTY_BYTES;
  const isPrefixRange = equalBytes(intervalOfPrefix(low).high ?? EMPTY_BYTES, high);
  return isPrefixRange ? low : commonPrefix(low, high);
}

function hasNoEffect({ verdict, hasChanges }: Statements): boolean {
  return verdict === "rejected" || hasChanges === false;
}

function runWrites(request: KeyRequest, { verdict, branches }: Statements): RunWrites {
  let transactionCount = 0;
  let areBranchesKnown = true;
  const { writes } = pathOf(request, () => {
    // After an open branch, it is not known to which transactions the later branches belong.
    const branch = areBranchesKnown ? branches[transactionCount] : undefined;
    transactionCount++;
    areBranchesKnown = branch !== undefined;
    return branch;
  });
  return { writes, areCertain: verdict === "applied" && areBranchesKnown };
}

/** Returns the number of keys that each write has presumably found. */
function presumedCountsOf(
  request: KeyRequest,
  { presumed }: KnownOutcome,
): Map<Write, number | undefined> | undefined {
  if (presumed === undefined) return undefined;
  const { writes, areCertain } = runWrites(request, presumed);
  if (!areCertain) return undefined;
  return new Map(writes.map((write, position) => [write, presumed.foundCounts[position]]));
}

function partOfDeletedKey(index: number, key: Uint8Array): Change {
  const part = new Change(index);
  part.key = key;
  part.deletes = 1;
  return part;
}

function countPut(
  part: Change,
  hasRun: boolean,
  found: number | undefined,
  presumed: number | undefined,
): void {
  if (!hasRun) part.openRequests = 1;
  else if (found === undefined) part.puts = 1;
  else if (found === 0) part.creates = 1;
  else part.updates = 1;
  if (found === undefined && presumed === 0) part.presumedCreates = 1;
}

function countDeletion(
  part: Change,
  found: number | undefined,
  presumed: number | undefined,
): void {
  if (found !== undefined) {
    part.deletes = found;
    return;
  }
  part.openRequests = 1;
  part.mayDeleteMore = true;
  part.isUnbounded = part.kind === "range";
  // A client that names a key usually deletes one that exists.
  part.presumedDeletes = presumed ?? (part.kind === "delete" ? 1 : 0);
}

/**
 * Finds the writes that a request makes, or may make, by walking through the branches of its
 * transactions. Readers of a log need this, because an entry does not record which branch was
 * taken.
 */
import { equalBytes } from "../binary/bytes.ts";
import { hasKey, type KeyInterval, intervalOfKey, intervalOfRange } from "../key-ranges.ts";
import type { DeleteRangeRequest, PutRequest, TxnRequest } from "./generated/etcdserverpb/kv.ts";
import type { InternalRaftRequest } from "./generated/etcdserverpb/raft_internal.ts";

/** The parts of a request that can change keys. */
export type KeyRequest = Partial<
  Pick<InternalRaftRequest, "put" | "deleteRange" | "txn" | "leaseRevoke">
>;
/** A put or a deletion. */
export type Write = PutRequest | DeleteRangeRequest;

/**
 * Tells whether the compares of a transaction succeed. It is called for each transaction that the
 * walk reaches. If it returns undefined, the walk takes both branches.
 */
type BranchDecider = (txn: TxnRequest) => boolean | undefined;

/** What a walk has found in the branches that it took. */
export interface Path {
  /** The writes, in the order of the walk. */
  readonly writes: Write[];
  /**
   * Whether a range asks for a specific revision. If that revision is compacted or in the future,
   * the whole request fails.
   */
  readsAtRevision: boolean;
  /**
   * Each write that may be the last write to the key that the walk follows. The list includes
   * undefined if the request may leave that key unchanged.
   */
  lastWrites: readonly (Write | undefined)[];
}

/** The `lastWrites` of a key that no write has touched. */
const UNTOUCHED = [undefined];

/** Whether a write is a put, and not a deletion. */
export function isPut(write: object): write is PutRequest {
  return "value" in write;
}

/**
 * Walks through a request. Without `decide`, it takes all branches.
 *
 * @param key The key to follow for `Path.lastWrites`.
 */
export function pathOf(
  { put, deleteRange, txn }: KeyRequest,
  decide?: BranchDecider,
  key?: Uint8Array,
): Path {
  const path: Path = { writes: [], readsAtRevision: false, lastWrites: UNTOUCHED };
  const write = put ?? deleteRange;
  if (write !== undefined) addWrite(path, write, key);
  else if (txn !== undefined) walk(path, txn, decide?.(txn), decide, key);
  return path;
}

/**
 * Adds the branches of a transaction to the path. If `succeeds` is undefined, either branch may
 * run.
 */
function walk(
  path: Path,
  txn: TxnRequest,
  succeeds: boolean | undefined,
  decide?: BranchDecider,
  key?: Uint8Array,
): void {
  const lastWritesBefore = path.lastWrites;
  const operations = succeeds === false ? txn.failure : txn.success;
  for (const { request } of operations) {
    if (request === undefined) continue;
    if (request.$case === "requestTxn") {
      walk(path, request.value, decide?.(request.value), decide, key);
    } else if (request.$case === "requestRange") {
      if (request.value.revision !== 0) path.readsAtRevision = true;
    } else {
      addWrite(path, request.value, key);
    }
  }
  if (succeeds !== undefined) return;

  // The loop above took the success branch. Walk the failure branch from the same state, and keep
  // the last writes of both.
  const lastWritesOfSuccess = path.lastWrites;
  path.lastWrites = lastWritesBefore;
  walk(path, txn, false, decide, key);
  if (path.lastWrites !== lastWritesOfSuccess) {
    path.lastWrites = [...new Set([...lastWritesOfSuccess, ...path.lastWrites])];
  }
}

function addWrite(path: Path, write: Write, key: Uint8Array | undefined): void {
  path.writes.push(write);
  if (key !== undefined && touches(write, key)) path.lastWrites = [write];
}

/** Whether a write changes the key. */
export function touches(write: Write, key: Uint8Array): boolean {
  return isPut(write) ? equalBytes(write.key, key) : hasKey(write, key);
}

/** Returns the interval of the keys that a put or a deletion can change. */
export function intervalOfWrite(write: Write): KeyInterval {
  return isPut(write) ? intervalOfKey(write.key) : intervalOfRange(write);
}

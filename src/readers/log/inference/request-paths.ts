/**
 * Lists the ways in which a request can have run. Each way is called a path: the branches that its
 * transactions took, and the writes in them. The inference starts with all paths of an entry, and
 * rules them out one by one (`infer-outcomes.ts`).
 */
import { decodePutEntry } from "../../../base/proto/fast/put.ts";
import { decodeTxnEntry } from "../../../base/proto/fast/txn.ts";
import type {
  Compare,
  RequestOp,
  TxnRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { EntryType, type Entry } from "../../../base/proto/raft.ts";
import { isPut, type KeyRequest, pathOf, type Write } from "../../../base/proto/txn-walk.ts";
import { maybeRequestIn } from "../../../recovery/inference/entry-request.ts";

/** A set of paths is a bit mask, which limits their number. */
const PATHS_MAX = 30;

/** The number of the path on which the request was rejected. */
export const REJECTION = 0;

/** A put, the deletion of a key or a range, or the revocation of the lease `ID`. */
export type KeyAction = Write | { readonly ID: bigint };

/** The compares of one transaction, and whether all of them were true. */
export interface Condition {
  readonly compares: readonly Compare[];
  readonly holds: boolean;
}

export interface RequestPath {
  /** One condition for each transaction that ran, in the order of execution. */
  readonly conditions: readonly Condition[];
  readonly writes: readonly KeyAction[];
  /** Whether a missing lease, key or revision can make the request fail on this path. */
  readonly mayFail: boolean;
  /** Whether this stands for all paths of a request that has too many. Any write may have run. */
  readonly isSummary: boolean;
}

const EMPTY_PATH: RequestPath = { conditions: [], writes: [], mayFail: false, isSummary: false };

/** Decodes the request of an entry. The result is empty if the entry has no request of the v3 API. */
export function requestOf({ type, data }: Entry): Partial<InternalRaftRequest> {
  if (type !== EntryType.normal || data.length === 0) return {};
  return decodePutEntry(data) ?? decodeTxnEntry(data) ?? maybeRequestIn(data) ?? {};
}

/** Returns `REJECTION`, and then the other paths. A success branch precedes its failure branch. */
export function pathsOf(request: KeyRequest): RequestPath[] {
  const { put, deleteRange, txn, leaseRevoke } = request;
  if (txn === undefined) {
    const write = put ?? deleteRange ?? leaseRevoke;
    return [EMPTY_PATH, write === undefined ? EMPTY_PATH : withWrite(EMPTY_PATH, write)];
  }

  const paths = throughTxn(EMPTY_PATH, txn);
  if (paths.length < PATHS_MAX) return [EMPTY_PATH, ...paths];
  const { writes } = pathOf(request);
  return [EMPTY_PATH, { conditions: [], writes, mayFail: true, isSummary: true }];
}

function throughTxn(path: RequestPath, { compare, success, failure }: TxnRequest): RequestPath[] {
  const enter = (holds: boolean): RequestPath => ({
    ...path,
    conditions: [...path.conditions, { compares: compare, holds }],
  });
  const successPaths = throughBranch(enter(true), success);
  if (compare.length === 0) return successPaths;
  return [...successPaths, ...throughBranch(enter(false), failure)];
}

function throughBranch(start: RequestPath, operations: readonly RequestOp[]): RequestPath[] {
  let paths = [start];
  for (const { request } of operations) {
    if (request === undefined || paths.length >= PATHS_MAX) continue;
    if (request.$case === "requestTxn") {
      paths = paths.flatMap((path) => throughTxn(path, request.value));
    } else if (request.$case !== "requestRange") {
      paths = paths.map((path) => withWrite(path, request.value));
    } else if (request.value.revision !== 0) {
      paths = paths.map((path) => ({ ...path, mayFail: true }));
    }
  }
  return paths;
}

function withWrite(path: RequestPath, write: KeyAction): RequestPath {
  const mayFail = isPut(write)
    ? write.lease !== 0n || write.ignoreValue || write.ignoreLease
    : "ID" in write;
  return { ...path, writes: [...path.writes, write], mayFail: path.mayFail || mayFail };
}

/** Whether a bit mask includes the path with a number. */
export function hasPath(mask: number, path: number): boolean {
  return (mask & (1 << path)) !== 0;
}

/** Whether a bit mask has exactly one path. */
export function isOnePath(mask: number): boolean {
  return mask !== 0 && (mask & (mask - 1)) === 0;
}

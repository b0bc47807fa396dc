/** Reads the requests of a log that bear on keys. */
import { compareBytes, equalBytes } from "../../../base/bytes.js";
import { CodedError } from "../../../base/errors.js";
import type { PutRequest, RequestOp, TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.js";
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.js";
import { decodeRaftRequest } from "../../../base/proto/raft-request.js";
import { EntryType, type Entry } from "../../../base/proto/raft.js";
import type { LogHistory } from "../../../storage/wal/history.js";
import type { IndexRange, ReadDependencies } from "../../../storage/wal/index.js";
import { readCommitted } from "../../replay/committed-entries.js";
import type { Pace } from "../pace.js";

/** The log of the member whose `db` is damaged. */
export interface SalvageLog {
  readonly walFolder: string;
  readonly history: Pick<LogHistory, "ranges" | "lastIndex" | "restoredAt" | "snapshots" | "termAt">;
}

/** Keys as a request names them: an empty `rangeEnd` is the one key, and `\0` is no end. */
export interface KeyRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** An entry with a request. */
export interface Logged {
  readonly index: number;
  readonly bytes: number;
  readonly request: InternalRaftRequest;
  /** A put or a deletion is a transaction without conditions here. Undefined for one that writes nothing, and for other requests. */
  readonly txn: TxnRequest | undefined;
  /** What both of its branches would write. */
  readonly puts: readonly PutRequest[];
  readonly deletions: readonly KeyRange[];
}

/** Whether the entry can make a revision. */
export function mayWrite({ txn, request }: Logged): boolean {
  return txn !== undefined || request.leaseRevoke !== undefined;
}

export function hasKey({ key: low, rangeEnd }: KeyRange, key: Uint8Array): boolean {
  if (rangeEnd.length === 0) return equalBytes(low, key);
  return (
    compareBytes(key, low) >= 0 && ((rangeEnd.length === 1 && rangeEnd[0] === 0) || compareBytes(key, rangeEnd) < 0)
  );
}

/** The entries without a gap around a database that has applied `index`; undefined if the log does not meet it. */
export function rangeAround({ history }: SalvageLog, index: number): IndexRange | undefined {
  return history.ranges.find(({ low, high }) => low <= index + 1 && index <= high);
}

/** Reads one range of a log, as often as needed. */
export class RequestReader {
  readonly range: IndexRange;
  readonly #d: ReadDependencies;
  readonly #folder: string;
  readonly #pace: Pace;

  constructor(d: ReadDependencies, folder: string, range: IndexRange, pace: Pace) {
    this.#d = d;
    this.#folder = folder;
    this.range = range;
    this.#pace = pace;
  }

  /** Visits the entries from `first` on. Those that are not committed yet are included, because a start may commit them. */
  async visit(first: number, visitor: (logged: Logged) => void): Promise<void> {
    const batches = readCommitted(this.#d, this.#folder, {
      after: { index: Math.max(first, this.range.low) - 1, term: 0 },
      onProgress: (done, total) => this.#pace.report("log", done, total),
    });
    for (let isLast = false; !isLast;) {
      const next = await batches.next();
      isLast = next.done === true;
      for (const entry of next.done === true ? next.value.uncommitted : next.value) {
        const logged = loggedOf(entry);
        if (logged !== undefined) visitor(logged);
      }
    }
  }
}

function loggedOf({ type, index, data }: Entry): Logged | undefined {
  const request = type === EntryType.normal && data.length > 0 ? maybeRequest(data) : undefined;
  if (request === undefined) return undefined;
  const { put, deleteRange } = request;
  let { txn } = request;
  if (put !== undefined) txn = only({ $case: "requestPut", value: put });
  if (deleteRange !== undefined) txn = only({ $case: "requestDeleteRange", value: deleteRange });
  const { puts, deletions } = writesOf([...(txn?.success ?? []), ...(txn?.failure ?? [])]);
  return {
    index,
    bytes: data.length,
    request,
    txn: puts.length + deletions.length > 0 ? txn : undefined,
    puts,
    deletions,
  };
}

function maybeRequest(data: Uint8Array): InternalRaftRequest | undefined {
  try {
    const decoded = decodeRaftRequest(data);
    return decoded.kind === "v2" ? undefined : decoded.request;
  } catch (error) {
    if (error instanceof CodedError) return undefined; // no server has applied it
    throw error;
  }
}

function only(request: RequestOp["request"]): TxnRequest {
  return { compare: [], success: [{ request }], failure: [] };
}

/** Everything that operations may write, with both branches of nested transactions. */
export function writesOf(operations: readonly RequestOp[]): Pick<Logged, "puts" | "deletions"> {
  const [puts, deletions]: [PutRequest[], KeyRange[]] = [[], []];
  const add = ({ request }: RequestOp): void => {
    if (request?.$case === "requestPut") puts.push(request.value);
    else if (request?.$case === "requestDeleteRange") deletions.push(request.value);
    else if (request?.$case === "requestTxn") [...request.value.success, ...request.value.failure].forEach(add);
  };
  operations.forEach(add);
  return { puts, deletions };
}

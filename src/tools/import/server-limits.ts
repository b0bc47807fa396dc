/**
 * Finds out how large a transaction may be, so that `walnut import` does not fail halfway. No call
 * of etcd's API returns the server's limits, so they are probed with requests that change nothing.
 */
import type { TxnRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { kibibytes } from "../../base/units.ts";
import { reasonOf } from "../../client/errors.ts";
import { ImportError } from "./errors.ts";
import { locationOfKey } from "./key-source.ts";
import { type Change, type ImportPlan, type PlannedKey, requestBytesOf } from "./plan.ts";
import { guardedWrite, hasModRevision, type TxnClient } from "./requests.ts";

/** Smaller transactions are not probed, because each probe adds an entry to the server's log. */
const PROBED_BYTES_MIN = kibibytes(32);

/** Returns the most operations, up to `wanted`, that the server accepts in a transaction. */
export async function probeOperationsMax(
  client: TxnClient,
  readableKey: Uint8Array,
  wanted: number,
): Promise<number> {
  // This is a binary search that tries `wanted` first. The limit is in `[accepted, rejected)`.
  let accepted = 1;
  let rejected = wanted + 1;
  let count = wanted;
  while (rejected - accepted > 1) {
    const compare = Array.from({ length: count }, () => hasModRevision(readableKey, 0));
    if (await isAccepted(client, { compare, success: [], failure: [] })) {
      accepted = count;
    } else {
      rejected = count;
    }
    count = Math.floor((accepted + rejected) / 2);
  }
  return accepted;
}

/**
 * Lowers the plan's byte limit until the server accepts the plan's largest transaction.
 *
 * @throws ImportError if the server rejects a transaction with a single key
 */
export async function fitRequestBytes(
  client: TxnClient,
  plan: ImportPlan,
  sourceName: string,
): Promise<void> {
  for (;;) {
    const largest = largestTransactionOf(plan);
    if (largest.bytes < PROBED_BYTES_MIN) return;
    if (await isAccepted(client, probeOf(largest.changes))) return;

    if (largest.changes.length === 1) {
      throw tooLargeError(sourceName, largest.changes[0]!, "the server accepts");
    }
    plan.limits = { ...plan.limits, bytes: Math.floor(largest.bytes / 2) };
  }
}

function largestTransactionOf(plan: ImportPlan): { changes: readonly Change[]; bytes: number } {
  let largest = { changes: [] as readonly Change[], bytes: 0 };
  for (const changes of plan.transactions()) {
    const bytes = changes.reduce((sum, change) => sum + requestBytesOf(change), 0);
    if (bytes > largest.bytes) largest = { changes, bytes };
  }
  return largest;
}

/**
 * Returns the error for a key whose write does not fit into a request.
 *
 * @param limit the words that follow "larger than"
 */
export function tooLargeError(sourceName: string, planned: PlannedKey, limit: string): ImportError {
  const { key, after } = planned;
  const finding = `${locationOfKey(sourceName, planned)}: the value of ${quoteBytes(key)} has ${after?.length ?? 0} bytes, and its request is larger than ${limit}`;
  const advice =
    "split the value, or increase --max-request-bytes, of the members and of this command";
  return new ImportError("IMPORT_REFUSED", { finding, advice });
}

/**
 * Returns a request that is at least as large as the transaction, but cannot write: no key has the
 * mod revision -1. It has zeros instead of the values.
 */
function probeOf(changes: readonly Change[]): TxnRequest {
  const probes = changes.map((change) => {
    const zeros = change.after === undefined ? undefined : new Uint8Array(change.after.length);
    return { ...change, modRevision: -1, after: zeros };
  });
  return guardedWrite(probes);
}

/** Sends a request. Returns false if the server rejects it for its size. */
async function isAccepted(client: TxnClient, request: TxnRequest): Promise<boolean> {
  try {
    await client.txn(request);
    return true;
  } catch (error) {
    const reason = reasonOf(error);
    if (reason === "TOO_MANY_OPERATIONS" || reason === "REQUEST_TOO_LARGE") return false;
    throw error;
  }
}

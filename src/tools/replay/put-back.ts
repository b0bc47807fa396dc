/**
 * Puts the old values of changed keys back. Each key has a transaction of its own inside a larger one: it is written only if nothing has changed it
 * since then, whatever happens to the other keys.
 */
import { EMPTY_BYTES } from "../../base/bytes.js";
import { kibibytes } from "../../base/units.js";
import {
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  type RequestOp,
  type TxnRequest,
  type TxnResponse,
} from "../../base/proto/generated/etcdserverpb/kv.js";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.js";
import type { KeyChange } from "./key-change.js";

/** Below etcd's limit of 128 operations in a transaction, which counts nested ones. */
const KEYS_MAX = 100;
/** Below etcd's limit of 1.5 MiB for a request. A larger value is sent alone. */
const BYTES_MAX = kibibytes(1024);
/** A key is sent twice, with the fields around it. */
const OVERHEAD_BYTES = 64;

export interface PutBackServer {
  txn(request: TxnRequest): Promise<TxnResponse>;
  hasLease(id: bigint): Promise<boolean>;
}

/** What happened to a key. */
export type PutBackOutcome =
  | "restored"
  /** The key was changed, deleted or created after the request. */
  | "newer"
  /** The request created the key, so there is no old value: the key stays. */
  | "created";

export interface PutBackOptions {
  /** Called once for each key. */
  readonly onKey: (change: KeyChange, outcome: PutBackOutcome) => void;
  /** Called once for each lease that does not exist any more: its keys are restored without a lease. */
  readonly onMissingLease: (lease: bigint) => void;
}

export async function putBack(
  server: PutBackServer,
  changes: Iterable<KeyChange>,
  { onKey, onMissingLease }: PutBackOptions,
): Promise<void> {
  const leases = new KnownLeases(server, onMissingLease);
  let batch: { readonly change: KeyChange; readonly operation: RequestOp }[] = [];
  let bytes = 0;
  const send = async (): Promise<void> => {
    if (batch.length === 0) return;
    const { responses } = await server.txn({ compare: [], success: batch.map((each) => each.operation), failure: [] });
    for (const [at, { change }] of batch.entries()) {
      const response = responses[at]?.response;
      onKey(change, response?.$case === "responseTxn" && response.value.succeeded ? "restored" : "newer");
    }
    batch = [];
    bytes = 0;
  };
  for (const change of changes) {
    const { before, key } = change;
    if (before === undefined || change.newestRevision > change.revision) {
      onKey(change, before === undefined ? "created" : "newer");
      continue;
    }
    const size = 2 * key.length + before.value.length + OVERHEAD_BYTES;
    if (batch.length === KEYS_MAX || bytes + size > BYTES_MAX) await send();
    batch.push({ change, operation: restoring(change, before, await leases.existing(before.lease)) });
    bytes += size;
  }
  await send();
}

/** A transaction for one key. A deleted key must still be missing; mod revision 0 means that. */
function restoring({ key, revision, after }: KeyChange, before: KeyValue, lease: bigint): RequestOp {
  const value: TxnRequest = {
    compare: [
      {
        result: CompareResult.EQUAL,
        target: CompareTarget.MOD,
        key,
        targetUnion: { $case: "modRevision", value: after === undefined ? 0 : revision },
        rangeEnd: EMPTY_BYTES,
      },
    ],
    success: [
      {
        request: {
          $case: "requestPut",
          value: { key, value: before.value, lease, prevKv: false, ignoreValue: false, ignoreLease: false },
        },
      },
    ],
    failure: [],
  };
  return { request: { $case: "requestTxn", value } };
}

/** Asks for each lease once. */
class KnownLeases {
  readonly #server: PutBackServer;
  readonly #onMissing: (lease: bigint) => void;
  readonly #exists = new Map<bigint, boolean>();

  constructor(server: PutBackServer, onMissing: (lease: bigint) => void) {
    this.#server = server;
    this.#onMissing = onMissing;
  }

  /** The lease, or 0 if it does not exist any more. */
  async existing(lease: bigint): Promise<bigint> {
    if (lease === 0n) return 0n;
    let exists = this.#exists.get(lease);
    if (exists === undefined) {
      exists = await this.#server.hasLease(lease);
      this.#exists.set(lease, exists);
      if (!exists) this.#onMissing(lease);
    }
    return exists ? lease : 0n;
  }
}

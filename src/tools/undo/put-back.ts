/**
 * Puts the old values of changed keys back. The keys are read first. Each is then written by a transaction of its own inside a larger one: only
 * if nothing has changed it since it was read, whatever happens to the other keys.
 */
import { EMPTY_BYTES, equalBytes } from "../../base/binary/bytes.js";
import {
  Compare_CompareResult as CompareResult,
  Compare_CompareTarget as CompareTarget,
  RangeRequest,
  type RequestOp,
  type TxnRequest,
  type TxnResponse,
} from "../../base/proto/generated/etcdserverpb/kv.js";
import type { KeyValue } from "../../base/proto/generated/mvccpb/kv.js";
import { kibibytes } from "../../base/units.js";
import type { KeyChange, Version } from "./timeline.js";

/** Below etcd's default limit of 128 operations in a transaction, which counts nested ones. */
const KEYS_MAX = 100;
/** Below etcd's default limit of 1.5 MiB for a request. A larger value is sent alone. */
const BYTES_MAX = kibibytes(1024);
/** A key is sent twice, with the fields around it. */
const OVERHEAD_BYTES = 64;
/** The errors of a server with lower limits; the last is that of gRPC. */
const OVER_LIMIT = /too many operations in txn request|request is too large|larger than max/;
const LEASE_GONE = /requested lease not found/;
const PLAIN_RANGE = RangeRequest.decode(EMPTY_BYTES);

export interface PutBackServer {
  txn(request: TxnRequest): Promise<TxnResponse>;
  hasLease(id: bigint): Promise<boolean>;
}

/** What happened to a key. */
export type PutBackOutcome =
  | "restored"
  /** It has its old value already, for example from an earlier run. */
  | "present"
  /** The key was changed, deleted or created after the requests. */
  | "newer"
  /** The requests created the key, so there is no old value: the key stays. */
  | "created"
  /** Its lease is gone, and it is not wanted without one. */
  | "expired"
  /** Its old value is from a request that may have failed, and is not wanted. */
  | "uncertain"
  /** Its old value is not known. */
  | "unknown";

export interface PutBackOptions {
  /** Overwrites newer changes, too. */
  readonly force: boolean;
  /** Writes old values from requests that may have failed, too. */
  readonly includeUncertain: boolean;
  /** Whether the cluster has deleted a key after the end of the source. */
  readonly isDeletedSince?: (key: Uint8Array) => boolean;
  /** Whether a key whose lease does not exist any more is restored, without a lease. */
  readonly outlivesLease: (key: Uint8Array) => boolean;
  /** Called once for each key. */
  readonly onKey: (change: KeyChange, outcome: PutBackOutcome) => void;
  /** Called once for each lease that does not exist any more, and whose keys are restored without it. */
  readonly onMissingLease: (lease: bigint) => void;
  /** Called after each transaction; the next one waits for it. */
  readonly onWritten?: () => Promise<void>;
}

interface Restorable {
  readonly change: KeyChange;
  readonly old: Version;
}

/** Writes the keys in the order in which they are given. */
export class PutBack {
  readonly #server: PutBackServer;
  readonly #options: PutBackOptions;
  /** Each lease is asked for once. */
  readonly #leases = new Map<bigint, boolean>();
  readonly #reported = new Set<bigint>();
  #keysMax = KEYS_MAX;

  constructor(server: PutBackServer, options: PutBackOptions) {
    this.#server = server;
    this.#options = options;
  }

  /** @throws the errors of the server. The keys that were reported until then stay written */
  async write(changes: Iterable<KeyChange>): Promise<void> {
    let batch: Restorable[] = [];
    let bytes = 0;
    for (const change of changes) {
      const { key, before: old } = change;
      if (typeof old === "string") {
        this.#options.onKey(change, old === "missing" ? "created" : "unknown");
        continue;
      }
      const size = 2 * key.length + old.value.length + OVERHEAD_BYTES;
      if (batch.length >= this.#keysMax || bytes + size > BYTES_MAX) {
        await this.#send(batch);
        [batch, bytes] = [[], 0];
      }
      batch.push({ change, old });
      bytes += size;
    }
    await this.#send(batch);
  }

  async #send(batch: readonly Restorable[]): Promise<void> {
    if (batch.length === 0) return;
    try {
      const outcomes = await this.#restore(batch);
      for (const [at, { change }] of batch.entries()) this.#options.onKey(change, outcomes[at]!);
    } catch (error) {
      const text = error instanceof Error ? error.message : "";
      if (OVER_LIMIT.test(text) && batch.length > 1) {
        const half = Math.ceil(batch.length / 2);
        this.#keysMax = Math.min(this.#keysMax, half);
        await this.#send(batch.slice(0, half));
        await this.#send(batch.slice(half));
      } else if (LEASE_GONE.test(text) && (await this.#findExpired(batch))) await this.#send(batch);
      else throw error;
      return;
    }
    await this.#options.onWritten?.();
  }

  async #restore(batch: readonly Restorable[]): Promise<PutBackOutcome[]> {
    const reads = batch.map(({ change: { key } }): RequestOp => ({
      request: { $case: "requestRange", value: { ...PLAIN_RANGE, key } },
    }));
    const { responses } = await this.#server.txn({ compare: [], success: reads, failure: [] });
    const outcomes: PutBackOutcome[] = [];
    const writes = new Map<number, TxnRequest>();
    for (const [at, each] of batch.entries()) {
      const response = responses[at]?.response;
      const current = response?.$case === "responseRange" ? response.value.kvs[0] : undefined;
      const lease = await this.#existing(each.old.lease);
      const outcome = this.#decide(each, current, lease);
      outcomes.push(outcome);
      if (outcome !== "restored") continue;
      if (lease !== each.old.lease) this.#report(each.old.lease);
      writes.set(at, restoring(each, lease, this.#options.force ? undefined : (current?.modRevision ?? 0)));
    }
    const succeeded = await this.#commit([...writes.values()]);
    for (const [nth, at] of [...writes.keys()].entries()) if (succeeded[nth] !== true) outcomes[at] = "newer";
    return outcomes;
  }

  #decide({ change, old }: Restorable, current: KeyValue | undefined, lease: bigint): PutBackOutcome {
    if (current !== undefined && current.lease === lease && equalBytes(current.value, old.value)) return "present";
    if (old.doubt === "request" && !this.#options.includeUncertain) return "uncertain";
    const isChangedLater = change.isChangedLater || this.#options.isDeletedSince?.(change.key) === true;
    if (!this.#options.force && (isChangedLater || !isAsLeft(change, current))) return "newer";
    return lease === old.lease || this.#options.outlivesLease(change.key) ? "restored" : "expired";
  }

  /** A single key is sent without a transaction around its own, to be as small as possible. */
  async #commit(writes: readonly TxnRequest[]): Promise<boolean[]> {
    if (writes.length === 0) return [];
    if (writes.length === 1) return [(await this.#server.txn(writes[0]!)).succeeded];
    const success = writes.map((value): RequestOp => ({ request: { $case: "requestTxn", value } }));
    const { responses } = await this.#server.txn({ compare: [], success, failure: [] });
    return responses.map(({ response }) => response?.$case === "responseTxn" && response.value.succeeded);
  }

  /** The lease, or 0 if it does not exist any more. */
  async #existing(lease: bigint): Promise<bigint> {
    if (lease === 0n) return 0n;
    if (!this.#leases.has(lease)) this.#leases.set(lease, await this.#server.hasLease(lease));
    return this.#leases.get(lease) === true ? lease : 0n;
  }

  /** Whether a lease of these keys has expired since it was asked for. */
  async #findExpired(batch: readonly Restorable[]): Promise<boolean> {
    let isFound = false;
    for (const lease of new Set(batch.map(({ old }) => old.lease))) {
      if (this.#leases.get(lease) !== true) continue;
      this.#leases.delete(lease);
      if ((await this.#existing(lease)) === 0n) isFound = true;
    }
    return isFound;
  }

  #report(lease: bigint): void {
    if (!this.#reported.has(lease)) this.#options.onMissingLease(lease);
    this.#reported.add(lease);
  }
}

/** Whether the key is still as the requests left it. */
function isAsLeft({ after }: KeyChange, current: KeyValue | undefined): boolean {
  if (typeof after === "string" || current === undefined) return after === "missing" && current === undefined;
  return equalBytes(after.value, current.value) && (after.revision ?? current.modRevision) === current.modRevision;
}

/** A transaction for one key. @param modRevision which the key must still have, 0 if it must be missing; undefined for any */
function restoring(
  { change: { key }, old: { value } }: Restorable,
  lease: bigint,
  modRevision: number | undefined,
): TxnRequest {
  const put = { key, value, lease, prevKv: false, ignoreValue: false, ignoreLease: false };
  const compare = { result: CompareResult.EQUAL, target: CompareTarget.MOD, key, rangeEnd: EMPTY_BYTES };
  return {
    compare:
      modRevision === undefined ? [] : [{ ...compare, targetUnion: { $case: "modRevision", value: modRevision } }],
    success: [{ request: { $case: "requestPut", value: put } }],
    failure: [],
  };
}

/**
 * Reads the pages of `db` that an entry needs before it is applied, because an entry can be neither repeated nor left half applied. If one is in no
 * cache, the entry and all later ones wait while it is read in the background.
 */
import { EMPTY_BYTES } from "../../../base/bytes.js";
import type { Steps } from "../../../base/steps.js";
import type { Clock } from "../../../base/platform/clock.js";
import { runInSlices } from "../../../base/platform/slices.js";
import type { RangeRequest, TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.js";
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.js";
import {
  PageMiss,
  readsOfDeletion,
  readsOfPut,
  rehearse,
  rehearseTxn,
  untilRead,
  urgently,
  type Backend,
  type Store,
} from "../../../storage/mvcc/index.js";
import { DiskError } from "../../../base/platform/disk.js";
import { leaseKey } from "../../lease/lease-rows.js";
import { LEASE_BUCKET, type Leases } from "../../lease/leases.js";

/** An entry whose pages do not stay at hand is applied after so many waits all the same. */
const WAITS_MAX = 4;

/** Each method throws a `PageMiss` if the entry has to wait, whose promise rejects if the disk fails. */
export class EntryReads {
  readonly #store: Store;
  readonly #leases: Leases;
  readonly #backend: Backend;
  readonly #clock: Clock;
  /** Of the current entry. */
  #waits = 0;

  constructor(store: Store, leases: Leases, backend: Backend, clock: Clock) {
    this.#store = store;
    this.#leases = leases;
    this.#backend = backend;
    this.#clock = clock;
  }

  beforeRanges(reads: readonly RangeRequest[]): void {
    if (reads.length > 0) this.#run(rehearse(this.#store, reads));
  }

  beforeTxn(txn: TxnRequest): void {
    this.#run(rehearseTxn(this.#store, txn));
  }

  /** @param isLong whether the entry is applied in steps, which wait for the pairs by themselves */
  beforeRequest(request: InternalRaftRequest, isLong: boolean): void {
    const { put, range, deleteRange, txn, leaseGrant, leaseRevoke, leaseCheckpoint } = request;
    const lease = leaseGrant ?? leaseRevoke;
    const leases = lease === undefined ? leaseCheckpoint?.checkpoints : [lease];
    if (leases !== undefined) this.#run(this.#prepareLeases(leases, isLong ? undefined : leaseRevoke?.ID));
    else if (isLong) return;
    else if (put !== undefined) this.beforeRanges(readsOfPut(this.#store, put));
    else if (range !== undefined) this.beforeRanges([range]);
    else if (deleteRange !== undefined) this.beforeRanges(readsOfDeletion(this.#store, deleteRange));
    else if (txn !== undefined) this.beforeTxn(txn);
  }

  *#prepareLeases(leases: readonly { readonly ID: bigint }[], revoked: bigint | undefined): Steps<void> {
    for (const { ID } of leases) yield* untilRead(() => this.#backend.prepare(LEASE_BUCKET, leaseKey(ID)));
    for (const key of revoked === undefined ? [] : this.#leases.keysOf(revoked))
      yield* rehearse(this.#store, readsOfDeletion(this.#store, { key, rangeEnd: EMPTY_BYTES, prevKv: false }));
  }

  #run(steps: Steps<void>): void {
    const waits = this.#waits;
    this.#waits = 0;
    if (waits === WAITS_MAX) return;
    let step;
    try {
      do step = urgently(() => steps.next());
      while (step.done !== true && step.value === undefined);
    } catch (error) {
      return throwIfOfDisk(error);
    }
    if (step.done === true) return;
    this.#waits = waits + 1;
    new PageMiss(step.value!.then(() => runInSlices(urgentSteps(steps), this.#clock)).catch(throwIfOfDisk)).throw();
  }
}

function* urgentSteps(steps: Steps<void>): Steps<void> {
  for (let step; (step = urgently(() => steps.next())).done !== true;) yield step.value;
}

/** Damage is met again if the entry needs that page; it may be rejected without a read. A second read could hide a failure of the disk. */
function throwIfOfDisk(error: unknown): void {
  if (error instanceof DiskError) throw error;
}

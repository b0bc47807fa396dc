/**
 * Applies grants, revocations and checkpoints of leases.
 *
 * Each method returns a task, which throws if the request is rejected. Before a task changes a
 * lease, it waits for the pages of the lease's row, so that the change does not block on the disk.
 */
import type { LeaseCheckpoint } from "../../../base/proto/generated/etcdserverpb/lease.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { untilRead } from "../../../storage/bolt/page-miss.ts";
import type { Caller } from "../../auth/caller.ts";
import { leaseKey } from "../../lease/lease-rows.ts";
import { LEASE_BUCKET } from "../../lease/leases.ts";
import { revisionHeader } from "../keys/encoded-responses.ts";
import type { ApplierDependencies, ApplierEvents } from "./applier-contract.ts";
import type { Outcome } from "./outcome.ts";
import type { QuotaCheck } from "./quota-check.ts";
import { COST_OF_LEASE } from "./quota.ts";

export class LeaseApplier {
  readonly #dependencies: ApplierDependencies;
  readonly #events: ApplierEvents;
  readonly #quota: QuotaCheck;

  constructor(dependencies: ApplierDependencies, events: ApplierEvents, quota: QuotaCheck) {
    this.#dependencies = dependencies;
    this.#events = events;
    this.#quota = quota;
  }

  /** Creates a lease. The granted TTL is longer than the requested TTL if that is too short. */
  *grant(id: bigint, requestedSeconds: number): CooperativeTask<Outcome> {
    const { store, leases } = this.#dependencies;
    const fitsQuota = this.#quota.admit(COST_OF_LEASE);
    yield* this.#fetchRow(id);
    const ttlSeconds = leases.grant(id, requestedSeconds);
    this.#events.onLeaseGranted(ttlSeconds);
    const response = { header: revisionHeader(store.revision), ID: id, TTL: ttlSeconds, error: "" };
    return this.#quota.conclude(response, fitsQuota);
  }

  /** Deletes a lease and the keys that are attached to it. */
  *revoke(id: bigint, caller: Caller): CooperativeTask<Outcome> {
    const { store, leases, auth } = this.#dependencies;
    auth.checks?.leaseWrite(caller, id);
    yield* this.#fetchRow(id);
    yield* leases.revokeInSteps(id, store);
    this.#events.onLeaseRevoked(id);
    return { kind: "response", response: { header: revisionHeader(store.revision) } };
  }

  /** Records the remaining TTL of leases. All pauses come before the first change. */
  *checkpoint(checkpoints: readonly LeaseCheckpoint[]): CooperativeTask<Outcome> {
    for (const { ID } of checkpoints) yield* this.#fetchRow(ID);
    for (const { ID, remainingTTL } of checkpoints) {
      this.#dependencies.leases.checkpoint(ID, remainingTTL);
    }
    return { kind: "response", response: { header: revisionHeader(0) } };
  }

  #fetchRow(id: bigint): CooperativeTask<void> {
    return untilRead(() => this.#dependencies.table.prepare(LEASE_BUCKET, leaseKey(id)));
  }
}

/**
 * The leases of a member, and the keys that are attached to them. This is the counterpart of etcd's
 * lessor, but it has no timers and proposes nothing: the parts in `member/leases/` drive it
 * (docs/internals/leases.md).
 *
 * Which leases exist, and which keys they have, follows from the log, and is the same on every
 * member. The time at which a lease expires is not in the log. Only the leader measures it
 * (`lease-expiry.ts`), and then proposes to revoke the lease. In that role the leader is called the
 * primary, as in etcd.
 *
 * Leases are stored in the bucket `lease` of `db`. The key is the ID as 8 bytes, big-endian, and
 * the value is etcd's `leasepb.Lease`. Attachments are not stored there. The store finds them in
 * the values of the keys when it is restored, so the leases must be restored before the keys.
 */
import type { BucketTable } from "../../base/collections/bucket-table.ts";
import type { ImmutableKeySet } from "../../base/collections/byte-heap.ts";
import { CodedError } from "../../base/errors.ts";
import { NONE } from "./number-rows.ts";
import { runToCompletion, type CooperativeTask } from "../../base/cooperative-task.ts";
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";
import type { LeaseAttacher } from "../../storage/mvcc/lease-attacher.ts";
import type { Store } from "../../storage/mvcc/store.ts";
import type { LeaseCheckpoint } from "../../base/proto/generated/etcdserverpb/lease.ts";
import { Lease } from "../../base/proto/generated/leasepb/lease.ts";
import { Attachments } from "./attachments.ts";
import { LeaseClock } from "./lease-clock.ts";
import { LeaseExpiry, startingSecondsOf } from "./lease-expiry.ts";
import { listLeases } from "./lease-list.ts";
import { leaseKey, LeaseRows } from "./lease-rows.ts";
import { SkippedTime } from "./skipped-time.ts";

export const LEASE_BUCKET = "lease";

/** The maximum TTL in seconds, as in etcd. */
export const LEASE_SECONDS_MAX = 9_000_000_000;

/** A revocation offers to pause after deleting this many keys. Each takes about 5 µs. */
const KEYS_PER_YIELD = 64;

export class LeaseError extends CodedError<
  "LEASE_NOT_FOUND" | "LEASE_EXISTS" | "LEASE_TTL_TOO_LARGE"
> {
  override readonly name = "LeaseError";
}

export interface LeasesOptions {
  /** A shorter TTL is raised to this value, because a lease must outlive an election. */
  readonly minimumSeconds: number;
  /** Whether a checkpoint's remaining TTL is written to `db`, so that it survives a restart. */
  readonly keepsCheckpoints: boolean;
  /** Returns the member's monotonic time in milliseconds, which the `LeaseClock` follows. */
  readonly now: () => number;
}

export interface LeaseTimes {
  /** The granted TTL. */
  readonly ttlSeconds: number;
  /**
   * The time until the lease expires. It is negative for an expired lease that is not revoked yet.
   * It is `Infinity` on a member that is not the primary, or whose promotion has not reached the
   * lease.
   */
  readonly leftMs: number;
}

export class Leases implements LeaseAttacher {
  /** The clock by which the leases expire. */
  readonly clock: LeaseClock;
  readonly #table: BucketTable;
  readonly #options: LeasesOptions;
  readonly #rows = new LeaseRows();
  readonly #attachments = new Attachments(this.#rows);
  readonly #expiry = new LeaseExpiry(this.#rows);
  readonly #skippedTime = new SkippedTime();

  /** Creates the object without any lease. `restore` adds the leases that `db` has. */
  constructor(table: BucketTable, options: LeasesOptions) {
    this.#table = table;
    this.#options = options;
    this.clock = new LeaseClock(options.now);
  }

  /** Adds a lease from its value in `db`. */
  restore(stored: Uint8Array): void {
    const { ID, TTL, RemainingTTL } = Lease.decode(stored);
    this.#rows.add(ID, Math.max(TTL, this.#options.minimumSeconds), RemainingTTL);
  }

  get count(): number {
    return this.#rows.size;
  }

  has(lease: bigint): boolean {
    return this.#rows.find(lease) !== NONE;
  }

  get hasAttachedKeys(): boolean {
    return this.#attachments.size > 0;
  }

  /** Attaches a key to a lease. Returns false if there is no such lease. */
  attach(lease: bigint, key: Uint8Array): boolean {
    const row = this.#rows.find(lease);
    if (row === NONE) return false;
    this.#attachments.attach(row, key);
    return true;
  }

  detach(key: Uint8Array): void {
    this.#attachments.detach(key);
  }

  /** Returns the ID of a key's lease, or 0 if it has none. */
  leaseOf(key: Uint8Array): bigint {
    if (this.#attachments.size === 0) return 0n;
    const row = this.#attachments.leaseOf(key);
    return row === NONE ? 0n : this.#rows.idOf(row);
  }

  /** Returns a key of the lease that is not in `set`. Undefined if there is none, or no such lease. */
  maybeKeyOutside(id: bigint, set: ImmutableKeySet): Uint8Array | undefined {
    const row = this.#rows.find(id);
    return row === NONE ? undefined : this.#attachments.maybeKeyOutside(row, set);
  }

  /**
   * Encodes the keys of a lease as the field `keys` of a `LeaseTimeToLiveResponse`. The result is
   * empty if there is no such lease.
   */
  encodeKeys(id: bigint): Uint8Array {
    const row = this.#rows.find(id);
    return row === NONE ? EMPTY_BYTES : this.#attachments.encodeKeysOf(row);
  }

  /**
   * Creates a lease, and returns its TTL in seconds, which is at least `minimumSeconds`.
   *
   * @throws LeaseError
   */
  grant(id: bigint, ttlSeconds: number): number {
    if (id === 0n) throw notFoundError(id);
    if (ttlSeconds > LEASE_SECONDS_MAX) {
      throw new LeaseError(
        "LEASE_TTL_TOO_LARGE",
        `a TTL of ${ttlSeconds} s exceeds the maximum of ${LEASE_SECONDS_MAX} s`,
      );
    }
    if (this.has(id)) throw new LeaseError("LEASE_EXISTS", `lease ${id} already exists`);

    const grantedSeconds = Math.max(ttlSeconds, this.#options.minimumSeconds);
    const row = this.#rows.add(id, grantedSeconds, 0);
    this.#persist(row);
    this.#expiry.onGranted(row, this.clock.now());
    return grantedSeconds;
  }

  /**
   * Deletes the keys of a lease, and then the lease. The keys are deleted in one revision, and in
   * ascending order, so that all members store the same rows.
   *
   * @throws LeaseError `LEASE_NOT_FOUND`
   */
  revoke(id: bigint, store: Store): void {
    runToCompletion(this.revokeInSteps(id, store));
  }

  /**
   * Like `revoke`, as a cooperative task that can pause. Nothing else may be written until it has
   * ended.
   */
  *revokeInSteps(id: bigint, store: Store): CooperativeTask<void> {
    const row = this.#rows.find(id);
    if (row === NONE) throw notFoundError(id);

    // Work on a copy of the keys, because deleting a key detaches it.
    const keys = this.#attachments.keysOf(row);
    const positions = yield* keys.sortedPositions();
    const txn = store.write();
    for (const [i, position] of positions.entries()) {
      const key = keys.keyAt(position);
      if (store.deletionReadsPreviousKeyValue(key)) yield* store.fetchKeyValue(key);
      txn.deleteKey(key);
      if (i % KEYS_PER_YIELD === KEYS_PER_YIELD - 1) yield;
    }
    store.trace?.foundCounts.push(txn.changeCount);
    txn.end();

    this.#expiry.onRevoked(row);
    this.#skippedTime.forget(id);
    this.#rows.remove(row);
    this.#table.delete(LEASE_BUCKET, leaseKey(id));
  }

  /**
   * Applies a checkpoint: records the remaining time of a lease, with which a later primary will
   * begin. It ignores a lease that does not exist.
   *
   * @param remainingSeconds 0 records a renewal, after which the full TTL counts again
   */
  checkpoint(id: bigint, remainingSeconds: number): void {
    const row = this.#rows.find(id);
    if (row === NONE) return;
    this.#rows.setRemainingTtl(row, remainingSeconds);

    // The previous leader may have confirmed this renewal to its client, while this leader began
    // with the shorter time of the checkpoint before it. So renew the lease here, too.
    if (remainingSeconds === 0 && this.isPrimary) {
      const hasTimeLeft = this.#leftMs(row, id, this.clock.now()) > 0;
      if (hasTimeLeft) this.renew(id);
    }

    if (this.#options.keepsCheckpoints) this.#persist(row);
  }

  // ---- expiry, on the primary ----

  /** Whether leases expire on this member. */
  get isPrimary(): boolean {
    return this.#expiry.isPrimary;
  }

  /**
   * Makes this member the primary. Afterwards, call `promoteSlice` until it returns false.
   *
   * @param extendMs extra time for each lease, which makes up for the time without a leader
   */
  promote(extendMs: number): void {
    this.#expiry.promote(this.clock.now(), extendMs);
  }

  /** Gives the next slice of the leases their expiry. Returns whether any leases are left. */
  promoteSlice(): boolean {
    return this.#expiry.promoteSlice(this.clock.now());
  }

  /** Stops all leases from expiring on this member. */
  demote(): void {
    this.#expiry.demote();
    this.#skippedTime.clear();
  }

  /** Returns the TTL and the remaining time of a lease, or undefined if there is no such lease. */
  timeToLive(id: bigint): LeaseTimes | undefined {
    const row = this.#rows.find(id);
    if (row === NONE) return undefined;
    return { ttlSeconds: this.#rows.ttlOf(row), leftMs: this.#leftMs(row, id, this.clock.now()) };
  }

  /**
   * Whether a checkpoint has recorded less than the lease's full TTL. A renewal must then reset
   * that through the log, with a checkpoint of 0.
   */
  isReducedByCheckpoint(id: bigint): boolean {
    const row = this.#rows.find(id);
    return row !== NONE && this.#rows.remainingTtlOf(row) > 0;
  }

  /**
   * Restarts the time of a lease. The lease gets its full TTL, or only the time of its last
   * checkpoint while `isReducedByCheckpoint` is true. Call it only on the primary, and only for a
   * lease that exists and has not expired.
   */
  renew(id: bigint): void {
    this.#expiry.renew(this.#rows.find(id), this.clock.now());
    this.#skippedTime.onRenewed(id);
  }

  /** For tests: begins a skip of time for the leases that exist now. Call it only on the primary. */
  beginSkip(): SkippedTime {
    const rows = this.#rows;
    const fullTimes: [id: bigint, fullMs: number][] = [];
    for (let row = 0; row < rows.end; row++) {
      if (rows.isUsed(row)) fullTimes.push([rows.idOf(row), startingSecondsOf(rows, row) * 1000]);
    }
    this.#skippedTime.begin(fullTimes);
    return this.#skippedTime;
  }

  /**
   * Returns at most `leasesMax` expired leases, which the caller must revoke through the log. The
   * next call returns further ones. A lease that still exists after `REVOCATION_RETRY_MS` is
   * returned again.
   */
  expired(leasesMax: number): bigint[] {
    return this.#expiry.expired(this.clock.now(), leasesMax).map((row) => this.#rows.idOf(row));
  }

  /**
   * Returns the checkpoints to propose for one slice of the leases. A lease gets a checkpoint if it
   * has not expired, and less than its TTL is left.
   *
   * @param from 0 for the first slice, and then the `next` of the previous call. That is undefined
   *   after the last slice
   * @param rowsMax the size of a slice
   * @param overSeconds only leases with a longer TTL than this get checkpoints
   */
  nextCheckpoints(
    from: number,
    rowsMax: number,
    overSeconds: number,
  ): { readonly checkpoints: LeaseCheckpoint[]; readonly next: number | undefined } {
    const rows = this.#rows;
    const now = this.clock.now();
    const end = Math.min(rows.end, from + rowsMax);
    const checkpoints: LeaseCheckpoint[] = [];
    for (let row = from; row < end; row++) {
      if (!rows.isUsed(row) || rows.ttlOf(row) <= overSeconds) continue;
      const ID = rows.idOf(row);
      const remainingTTL = Math.ceil(this.#leftMs(row, ID, now) / 1000);
      if (remainingTTL > 0 && remainingTTL < rows.ttlOf(row)) {
        checkpoints.push({ ID, remainingTTL });
      }
    }
    return { checkpoints, next: end < rows.end ? end : undefined };
  }

  /**
   * Returns the IDs of all leases in the order of their expiry, as etcd does.
   *
   * @param pause lets other work run, since there may be a million leases
   */
  list(pause: () => Promise<void>): Promise<BigInt64Array> {
    return listLeases(this.#rows, this.#expiry, this.clock.now(), pause);
  }

  /** Checks the invariants of this module; for tests. */
  check(): void {
    this.#rows.check();
    this.#attachments.check();
  }

  /** Returns the time until a lease expires: by the clock, or by a test's skips if that is sooner. */
  #leftMs(row: number, id: bigint, now: number): number {
    return Math.min(this.#expiry.leftMs(row, now), this.#skippedTime.leftMs(id));
  }

  /** Writes a lease to `db`. */
  #persist(row: number): void {
    const lease = {
      ID: this.#rows.idOf(row),
      TTL: this.#rows.ttlOf(row),
      RemainingTTL: this.#rows.remainingTtlOf(row),
    };
    this.#table.put(LEASE_BUCKET, leaseKey(lease.ID), Lease.encode(lease).finish());
  }
}

function notFoundError(id: bigint): LeaseError {
  return new LeaseError("LEASE_NOT_FOUND", `lease ${id} does not exist`);
}

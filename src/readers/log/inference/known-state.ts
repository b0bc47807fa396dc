/**
 * Holds the small tables that decide whether a server admits a request: users and roles, alarms,
 * leases, and members. They are copied from a database into memory, or are empty as in a new
 * cluster. `admission-tables.ts` then applies the requests of a log to them.
 */
import { MemoryTable } from "../../../base/collections/memory-table.ts";
import { silentLog } from "../../../base/platform/log.ts";
import { NO_TOKENS } from "../../../recovery/replay/state-machine.ts";
import { ALARM_BUCKET, Alarms } from "../../../server/alarm/alarms.ts";
import {
  AUTH_BUCKET,
  AUTH_ROLES_BUCKET,
  AUTH_USERS_BUCKET,
  AuthTables,
} from "../../../server/auth/auth-tables.ts";
import { LEASE_BUCKET } from "../../../server/lease/leases.ts";
import type { ReadableTable } from "../../../storage/data-directory/database-file.ts";
import { loadAppliedIndex } from "../../../storage/data-directory/progress.ts";
import { Membership } from "../../../storage/membership/membership.ts";
import { readMembership } from "../../../storage/membership/stored-members.ts";

/** If there are more leases than this, they are all forgotten to save memory. */
const LEASES_MAX = 500_000;

/** The `owner` of a lease to which nobody has attached a key. */
export const NO_OWNER = "";

/** What is known about a lease. A field that is undefined is unknown. */
export interface LeaseFacts {
  readonly exists: boolean | undefined;
  /** The only caller that has attached keys to the lease, and so may write all of its keys. */
  readonly owner?: string | undefined;
}

const MISSING_LEASE: LeaseFacts = { exists: false, owner: NO_OWNER };
const STORED_LEASE: LeaseFacts = { exists: true };
const UNKNOWN_LEASE: LeaseFacts = { exists: undefined };

export class KnownState {
  /** The last entry that the database has applied, and its term. Each is 0 if it is not stored. */
  readonly index: number;
  readonly term: number;
  readonly auth: AuthTables;
  readonly alarms: Alarms;
  readonly members: Membership = new Membership({ clusterId: 0n, localId: 0n }, silentLog);

  /** The leases of the database, or undefined if there were too many leases to remember. */
  #storedLeases: Set<bigint> | undefined = new Set();
  /** What requests have shown about leases. It takes precedence over `#storedLeases`. */
  readonly #requestedLeases = new Map<bigint, LeaseFacts>();

  /** @param database undefined for the state of a new cluster, before entry 1 */
  constructor(database?: ReadableTable) {
    const applied = database === undefined ? undefined : loadAppliedIndex(database);
    this.index = applied?.consistentIndex ?? 0;
    this.term = applied?.term ?? 0;

    const table = new MemoryTable();
    if (database !== undefined) {
      copyAuthAndAlarms(database, table);
      this.#storedLeases = maybeReadLeases(database);
      this.members.recover(readMembership(database));
    }
    this.auth = new AuthTables(table, NO_TOKENS, silentLog);
    this.alarms = new Alarms(table);
  }

  /**
   * Returns what is known about a lease.
   *
   * @param isExact false if the question is about an entry before `index`. A lease that the
   *   database lacks may still have existed then
   */
  lease(id: bigint, isExact: boolean): LeaseFacts {
    const requested = this.#requestedLeases.get(id);
    if (requested !== undefined) return requested;
    if (this.#storedLeases === undefined) return UNKNOWN_LEASE;
    if (this.#storedLeases.has(id)) return STORED_LEASE;
    return isExact ? MISSING_LEASE : UNKNOWN_LEASE;
  }

  /** Whether the database has the lease, and no request has granted or revoked it. */
  isStoredOnly(id: bigint): boolean {
    return this.lease(id, false) === STORED_LEASE;
  }

  /** Notes what a request has shown about a lease. `isExact` means the same as for `lease`. */
  setLease(id: bigint, facts: LeaseFacts, isExact: boolean): void {
    if (facts.exists === false && isExact && this.#storedLeases !== undefined) {
      // From the entry at `index` on, a lease that is listed nowhere is missing. So a revoked lease
      // needs no memory.
      this.#requestedLeases.delete(id);
      this.#storedLeases.delete(id);
    } else {
      this.#requestedLeases.set(id, facts);
    }

    if (this.#requestedLeases.size > LEASES_MAX) {
      this.#requestedLeases.clear();
      this.#storedLeases = undefined;
    }
  }

  /** Forgets everything that requests have shown about leases. */
  forgetRequestedLeases(): void {
    this.#requestedLeases.clear();
  }

  /** Forgets the leases whose existence requests have left open, so that the database decides. */
  forgetUncertainLeases(): void {
    for (const [id, { exists }] of this.#requestedLeases) {
      if (exists === undefined) this.#requestedLeases.delete(id);
    }
  }
}

function copyAuthAndAlarms(database: ReadableTable, table: MemoryTable): void {
  for (const bucket of [AUTH_BUCKET, AUTH_USERS_BUCKET, AUTH_ROLES_BUCKET, ALARM_BUCKET]) {
    for (const key of database.keys(bucket)) {
      table.put(bucket, key, database.get(bucket, key)!.slice());
    }
  }
}

/** Returns the IDs of a database's leases, or undefined if there are more than `LEASES_MAX`. */
function maybeReadLeases(database: ReadableTable): Set<bigint> | undefined {
  const leases = new Set<bigint>();
  database.forEach(LEASE_BUCKET, undefined, undefined, (key) => {
    leases.add(new DataView(key.buffer, key.byteOffset).getBigInt64(0));
    return leases.size <= LEASES_MAX;
  });
  return leases.size > LEASES_MAX ? undefined : leases;
}

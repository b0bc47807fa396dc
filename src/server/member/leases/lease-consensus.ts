/**
 * The leader keeps the time of leases alone, but needs the other members for two things: to confirm
 * that it is still the leader, and to commit revocations and checkpoints. This class has those
 * calls, so that the `LeaseExpirer` does not depend on raft.
 */
import type { LeaseCheckpoint } from "../../../base/proto/generated/etcdserverpb/lease.ts";
import type { Leadership } from "../cluster/leadership.ts";
import { RequestError } from "../errors.ts";
import type { KeyReads } from "../keys/key-reads.ts";
import type { LoggedRequests } from "../log/logged-requests.ts";
import { rootCaller } from "../tables/auth-applier.ts";
import type { CurrentTables } from "../tables/current-tables.ts";

export interface LeaseConsensusDependencies {
  readonly leadership: Leadership;
  readonly currentTables: CurrentTables;
  readonly keyReads: KeyReads;
  readonly loggedRequests: LoggedRequests;
}

export class LeaseConsensus {
  readonly #dependencies: LeaseConsensusDependencies;

  constructor(dependencies: LeaseConsensusDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Resolves when a majority has confirmed this member's leadership, and all entries that were
   * committed by then are applied. Rejects as soon as this member is not the leader, because with a
   * stalled disk it might never apply those entries.
   */
  async confirmLeadership(): Promise<void> {
    const { keyReads, leadership } = this.#dependencies;
    if (leadership.isLeader) await leadership.unlessChanged(keyReads.linearizable());
    if (!leadership.isLeader) {
      throw new RequestError("SERVER_NOT_PRIMARY", "this member is not the leader");
    }
    leadership.onConfirmed();
  }

  /**
   * Proposes the revocation of an expired lease, as root. Resolves when it is applied. The second
   * ID tells a reader of the log that no client has asked for it.
   */
  async revoke(ID: bigint): Promise<void> {
    const { loggedRequests, currentTables } = this.#dependencies;
    const caller = rootCaller(currentTables.tables.auth);
    await loggedRequests.request({ ID: 1n, leaseRevoke: { ID } }, caller, "this leader");
  }

  /** Proposes an entry that records the remaining TTL of leases. Resolves when it is applied. */
  async checkpoint(checkpoints: readonly LeaseCheckpoint[]): Promise<void> {
    await this.#dependencies.loggedRequests.request(
      { leaseCheckpoint: { checkpoints: [...checkpoints] } },
      undefined,
      "this leader",
    );
  }
}

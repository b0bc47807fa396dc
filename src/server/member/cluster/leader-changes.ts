/** What a change of the leader causes on this member. */
import type { LinearizableReads } from "../keys/linearizable-reads.js";
import type { LeaseExpirer } from "../leases/lease-expirer.js";
import type { Proposals } from "../log/proposals.js";
import type { PeerLinks } from "../peers/peer-links.js";
import type { EarlyElection } from "./early-election.js";
import type { Leadership } from "./leadership.js";

export interface LeaderChangesDependencies {
  readonly leadership: Leadership;
  readonly election: EarlyElection;
  readonly links: PeerLinks;
  readonly leaseExpirer: LeaseExpirer;
  readonly confirmations: LinearizableReads;
  readonly proposals: Proposals;
}

export class LeaderChanges {
  readonly #d: LeaderChangesDependencies;

  constructor(d: LeaderChangesDependencies) {
    this.#d = d;
  }

  /** raft reports another leader or another role. @param leader 0n if there is none */
  onLeader(leader: bigint): void {
    const { leadership, election, links, leaseExpirer, confirmations, proposals } = this.#d;
    const isNew = leadership.onLeader(leader);
    if (!leadership.isLeader) links.catchUp.dropAll(); // only a leader sends entries
    leaseExpirer.onLeadership(leadership.isLeader, election.savedMs); // only a leader expires leases
    if (!isNew) return;
    confirmations.retry(); //                             the old leader will not confirm them
    proposals.retry(); //                                 those that waited for a leader
  }
}

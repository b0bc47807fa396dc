/** Creates the raft node of a member. Every way to start uses this one configuration. */
import { BYTES_IN_FLIGHT_MAX, MESSAGE_ENTRY_BYTES_MAX } from "../../../../base/limits.ts";
import type { Platform } from "../../../../base/platform/platform.ts";
import { type EtcdVersion, SERVERS } from "../../../../base/versions/server.ts";
import { RawNode } from "../../../../raft/raw-node.ts";
import type { MemoryStorage } from "../../../../raft/storage.ts";
import { encodeMember, type Member } from "../../../../storage/membership/member.ts";
import type { MemberOptions } from "../../options.ts";
import { isForcedChange } from "../force-new-cluster.ts";
import { raftLogger } from "../raft-logger.ts";

/** The maximum number of unacknowledged appends to one follower (etcd's value). */
const MESSAGES_IN_FLIGHT_MAX = 512;

/**
 * Creates a node that continues from the state in `storage`. `raft/config.ts` explains the options.
 *
 * @param campaignTermMin the lowest term in which the member stands for election
 */
export function makeNode(
  platform: Platform,
  options: MemberOptions,
  id: bigint,
  storage: MemoryStorage,
  campaignTermMin = 0,
): RawNode {
  return new RawNode({
    id,
    // One tick is one heartbeat interval.
    electionTicks: Math.floor(options.electionMs / options.heartbeatMs),
    heartbeatTicks: 1,
    storage,
    asyncStorageWrites: true,
    maxSizePerMessage: MESSAGE_ENTRY_BYTES_MAX,
    maxInflightMessages: MESSAGES_IN_FLIGHT_MAX,
    maxInflightBytes: bytesInFlightMax(options),
    checkQuorum: true,
    preVote: options.preVote,
    countsReader: true,
    // `Proposals` relies on this when it repeats a lost proposal.
    bindsProposals: true,
    yieldsInPreVote: true,
    campaignTermMin,
    isForcedChange,
    log: raftLogger(platform.log),
    random: platform.random,
  });
}

/**
 * Begins an empty log with one entry for each initial member, like raft's `StartNode`. The entries
 * are only in memory until the Ready loop saves them.
 */
export function appendInitialMembers(
  node: RawNode,
  members: readonly Member[],
  version: EtcdVersion,
): void {
  const peers = members.map((member) => ({ id: member.id, context: encodeMember(member) }));
  node.bootstrap(peers, { omitsId: SERVERS[version].omitsBootstrapRequestId });
}

/**
 * Returns how many bytes of entries may be in flight to one follower. They take memory on both
 * members, so a memory limit lowers the number, but never below one full message.
 */
function bytesInFlightMax({ workBytes = Infinity }: MemberOptions): number {
  const affordableBytes = Math.min(BYTES_IN_FLIGHT_MAX, workBytes / 4);
  return Math.max(MESSAGE_ENTRY_BYTES_MAX, affordableBytes);
}

/** Reads the state of a running member from its parts, for tests, tools and metrics. */
import type { ConfState } from "../../base/proto/raft.ts";
import type { RaftRole } from "../../raft/state.ts";
import type { MemberState } from "./maintenance/state-metrics.ts";
import type { MemberParts } from "./parts.ts";
import type { Booted } from "./start/booted.ts";

/** A member's state at one instant. It is cheap to create. */
export interface MemberObservation {
  readonly role: RaftRole;
  readonly leader: bigint;
  readonly term: number;
  readonly vote: bigint;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  /**
   * Index of the last entry that `revision` includes. It is ahead of `appliedIndex` while the
   * member replays its log after a restart.
   */
  readonly consistentIndex: number;
  /** Index of the last entry on this member's disk. */
  readonly durableIndex: number;
  /** Index of the first entry that raft's storage still has. */
  readonly firstIndex: number;
  readonly revision: number;
  readonly compactRevision: number;
  /** The number of reads of the store since the start, counted as in `etcd_mvcc_range_total`. */
  readonly ranges: number;
  readonly confState: ConfState;
  /** Whether this member neither votes nor campaigns, because the end of its log was damaged. */
  readonly abstains: boolean;
}

export function observeMember(booted: Booted, parts: MemberParts): MemberObservation {
  const { node, storage } = booted;
  const { currentTables, abstention } = parts;
  const { role, leader, term, vote, commit } = node.basicStatus();
  const { store } = currentTables.tables;
  return {
    role,
    leader,
    term,
    vote,
    commitIndex: commit,
    appliedIndex: currentTables.appliedIndex,
    appliedTerm: currentTables.appliedTerm,
    consistentIndex: currentTables.consistentIndex,
    durableIndex: storage.lastIndex(),
    firstIndex: storage.firstIndex(),
    revision: store.revision,
    compactRevision: store.compactRevision,
    ranges: store.counts.ranges,
    confState: currentTables.confState,
    abstains: abstention.isActive,
  };
}

/**
 * Returns the state that the metrics show at a scrape.
 *
 * @param hasRaftStarted false until the starting member begins to apply its log
 */
export function stateForMetrics(
  booted: Booted,
  parts: MemberParts,
  hasRaftStarted: boolean,
): MemberState {
  const { currentTables, clusterRequests, steering, storedLog, peerLinks } = parts;
  let commitIndex = currentTables.commitIndex;
  let isLearner = clusterRequests.isLearner();

  // A starting member may wait for a long time before it applies its log. Until then, the parts
  // know only the state of the last snapshot, so these two values come from the log.
  if (!hasRaftStarted) {
    commitIndex = storedLog.committed.index;
    const { members } = steering.loggedMembership(commitIndex);
    const localMember = members.find(({ id }) => id === booted.memberId);
    if (localMember !== undefined) isLearner = localMember.isLearner;
  }

  return {
    tables: currentTables.tables,
    watches: parts.watchStreams,
    commitIndex,
    appliedIndex: currentTables.appliedIndex,
    pendingProposals: parts.proposals.size,
    isLearner,
    walBytes: booted.wal.writtenBytes,
    membership: booted.membership,
    serverVersion: parts.ownVersion.report().server,
    isConnectedTo: (id) => peerLinks.activeSince(id) !== undefined,
  };
}

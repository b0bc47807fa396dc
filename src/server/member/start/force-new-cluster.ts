/**
 * Computes the log for `--force-new-cluster`. That log has all entries of a former cluster's
 * member, and ends with a cluster whose only voter is this member.
 *
 * Unlike in etcd, the entries after the commit index are kept. A commit is logged only with the
 * next entry, so after a crash those entries usually include an acknowledged write.
 *
 * Configuration changes are then appended, as by etcd's `createConfigChangeEnts`. They count as
 * committed at once, because the majority that would have to agree no longer exists. If this member
 * is no voter, the first change makes it a voter, so that the cluster always has a voter. The
 * remaining changes remove all other members.
 *
 * This file only decides, and `cases/force.ts` writes the result. A crash during that write leaves
 * the new entries uncommitted, and the next forced start decides again.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { compareIds } from "../../../base/compare-ids.ts";
import {
  ConfChangeType,
  decodeConfChange,
  EMPTY_CONF_STATE,
  encodeConfChange,
  EntryType,
  type ConfChange,
  type ConfState,
  type Entry,
  type Snapshot,
} from "../../../base/proto/raft.ts";
import {
  configurationAfter,
  encodeForcedContext,
  removesLastVoter,
} from "../../../storage/membership/forced-voter.ts";
import { encodeChangeContext, type Member } from "../../../storage/membership/member.ts";
import type { Membership } from "../../../storage/membership/membership.ts";
import { MemberError } from "../errors.ts";
import { memberIds } from "./plan/member-ids.ts";
import type { StartState } from "./state-from-database.ts";

/** The state with which a forced member starts. */
export interface ForcedLog extends StartState {
  /** The new entries at the end of `entries`. They must be written before the member runs. */
  readonly appended: readonly Entry[];
  /** How many entries were kept although nothing shows that they were committed. */
  readonly keptUncommittedCount: number;
  /** Whether other voters are removed. They may have acknowledged writes that this member lacks. */
  readonly removesVoters: boolean;
}

/** A configuration change that a start writes has this ID. A proposed change has a request ID. */
const NO_REQUEST_ID = 0n;

/**
 * Returns the log after which this member is the only voter.
 *
 * @param membership a copy of the membership at the snapshot. The entries are applied to it.
 * @param peerUrls this member's peer URLs, for the case that the membership does not list it
 * @param appliedIndex the entries up to this index were committed, even if the hard state's commit
 *   index is lower
 * @throws MemberError `OPTIONS_INVALID` if the member has no data, and `ENTRY_UNKNOWN` if it could
 *   not apply its log
 */
export function forceNewCluster(
  membership: Membership,
  peerUrls: readonly string[],
  { snapshot, entries, hardState }: StartState,
  appliedIndex: number,
): ForcedLog {
  const confState = snapshot?.metadata.confState;

  // 1. Work out the configuration at the end of the log.
  const committedIndex = Math.max(hardState.commit, appliedIndex);
  if (committedIndex === 0) {
    throw new MemberError(
      "OPTIONS_INVALID",
      "--force-new-cluster: this member has never received data from its cluster. Use another member, or restore a snapshot",
    );
  }
  const replay = new ConfigurationReplay(membership, confState ?? EMPTY_CONF_STATE);
  replay.apply(entries);

  // 2. Remove every other member that raft's configuration or the membership may have.
  const knownIds = new Set([
    ...memberIds(confState, entries),
    ...membership.members().map(({ id }) => id),
  ]);
  knownIds.delete(membership.localId);
  const removals = [...knownIds].sort(compareIds).map(removalOf);

  // 3. Append the changes, and commit them.
  const lastIndex = Math.max(committedIndex, entries.at(-1)?.index ?? 0);
  const changes = [...replay.changesToBecomeVoter(peerUrls), ...removals];
  const appended = changes.map((change, position): Entry => ({
    type: EntryType.confChange,
    term: hardState.term,
    index: lastIndex + 1 + position,
    data: encodeConfChange(change),
  }));

  return {
    snapshot,
    entries: [...entries, ...appended],
    appended,
    hardState: { ...hardState, commit: lastIndex + appended.length },
    keptUncommittedCount: lastIndex - committedIndex,
    removesVoters: replay.hasOtherVoter,
  };
}

/**
 * Whether an entry is a configuration change that a start has written, without a leader. In etcd,
 * too, only a change that was proposed has a request ID.
 */
export function isForcedChange({ type, data }: Entry): boolean {
  return type === EntryType.confChange && decodeConfChange(data).id === NO_REQUEST_ID;
}

/**
 * Returns the snapshot with a simple configuration in place of a joint configuration. The entries
 * of a forced start each change a single member, and raft cannot apply them to a joint
 * configuration.
 */
export function withSimpleConfiguration({ metadata, data }: Snapshot): Snapshot {
  return { metadata: { ...metadata, confState: simpleConfigurationOf(metadata.confState) }, data };
}

/** Returns a configuration whose voters are the voters of both halves of a joint configuration. */
function simpleConfigurationOf({ voters, votersOutgoing, learners }: ConfState): ConfState {
  const allVoters = new Set([...voters, ...votersOutgoing]);
  return { ...EMPTY_CONF_STATE, voters: [...allVoters].sort(compareIds), learners };
}

function removalOf(nodeId: bigint): ConfChange {
  return { id: NO_REQUEST_ID, type: ConfChangeType.removeNode, nodeId, context: EMPTY_BYTES };
}

/**
 * Predicts the configuration that the member will have after it has applied its log. A change in
 * the log may be invalid, so each change gets the checks that the applier will make.
 */
class ConfigurationReplay {
  readonly #membership: Membership;
  #confState: ConfState;
  /**
   * Whether an ordinary addition or promotion may fail to make this member a voter. It then needs
   * the entry of `storage/membership/forced-voter.ts`, which is applied without checks.
   */
  #needsForcedEntry: boolean;

  constructor(membership: Membership, confState: ConfState) {
    const isJoint = confState.votersOutgoing.length > 0;
    this.#membership = membership;
    this.#confState = simpleConfigurationOf(confState);
    this.#needsForcedEntry = isJoint;
  }

  get hasOtherVoter(): boolean {
    return this.#confState.voters.some((id) => id !== this.#membership.localId);
  }

  /** Replays the configuration changes among the entries of the log. */
  apply(entries: readonly Entry[]): void {
    for (const { type, index, data } of entries) {
      if (type === EntryType.confChange) {
        this.#applyChange(decodeConfChange(data), index);
      } else if (type === EntryType.confChangeV2) {
        throw new MemberError(
          "ENTRY_UNKNOWN",
          `--force-new-cluster: entry ${index} is a configuration change of version 2, which etcd does not write. Restore member/snap/db as a snapshot, with --skip-hash-check`,
        );
      }
    }
  }

  /** Returns the addition or the promotion of this member, or no change if it is a voter already. */
  changesToBecomeVoter(peerUrls: readonly string[]): ConfChange[] {
    const { localId: id } = this.#membership;
    const listed = this.#membership.member(id);
    const isVoter = listed?.isLearner === false && this.#confState.voters.includes(id);
    if (isVoter && !this.#needsForcedEntry) return [];

    const member: Member = {
      id,
      peerUrls: listed?.peerUrls ?? peerUrls,
      isLearner: false,
      name: "",
      clientUrls: [],
    };
    const context = { member, isPromote: listed !== undefined };
    const change: ConfChange = {
      id: NO_REQUEST_ID,
      type: ConfChangeType.addNode,
      nodeId: id,
      context: encodeChangeContext(context),
    };

    const isAccepted = !this.#needsForcedEntry && this.#membership.validate(change) === undefined;
    if (isAccepted) return [change];
    return [{ ...change, context: encodeForcedContext(context) }];
  }

  #applyChange(change: ConfChange, index: number): void {
    const isRejected = this.#membership.validate(change, index) !== undefined;
    if (isRejected) return;

    if (removesLastVoter(this.#confState, change)) {
      this.#needsForcedEntry = true;
      return;
    }

    // After an update, a learner may or may not be listed as a learner, and so be promotable. That
    // depends on the cluster version at the time.
    const updatesLearner =
      change.type === ConfChangeType.updateNode && this.#confState.learners.includes(change.nodeId);
    if (updatesLearner) this.#needsForcedEntry = true;

    this.#membership.apply(change, undefined);
    this.#confState = configurationAfter(this.#confState, change);
  }
}

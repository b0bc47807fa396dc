/**
 * The cluster as this member sees it: the members, the removed members, the cluster version and the
 * downgrade. This is the counterpart of etcd's `RaftCluster`. Apart from recovery from a snapshot,
 * it changes only when entries of the log are applied, in their order.
 *
 * etcd 3.5 stores the membership twice, and so does Walnut:
 *
 * - The v2 store is part of each `.snap` file, and etcd 3.5 recovers its membership from it. A
 *   `MembershipCopy` keeps that store up to date.
 * - The buckets `members`, `members_removed` and `cluster` of `db` are a copy for later versions.
 *
 * After a restart, `db` is usually ahead of the snapshot. An entry at or below the consistent index
 * is then applied again for the sake of the v2 store, but must not change `db`. So each method that
 * applies an entry takes a `table`, which is undefined if `db` already has the entry. It has the
 * role of etcd's `shouldApplyV3`.
 */
import type { BucketTable } from "../../base/collections/bucket-table.ts";
import { compareIds } from "../../base/compare-ids.ts";
import { CodedError, invariant } from "../../base/errors.ts";
import { latin1FromBytes, utf8FromText } from "../../base/binary/text.ts";
import { ConfChangeType, type ConfChange } from "../../base/proto/raft.ts";
import type { Log } from "../../base/platform/log.ts";
import {
  CLUSTER_BUCKET,
  CLUSTER_VERSION_KEY,
  MEMBERS_BUCKET,
  MEMBERS_REMOVED_BUCKET,
} from "./buckets.ts";
import { type Downgrade, NO_DOWNGRADE, readDowngrade, writeDowngrade } from "./downgrade.ts";
import {
  decodeChangeContext,
  decodeMember,
  encodeMember,
  memberIdText,
  type Member,
  type MemberAttributes,
} from "./member.ts";
import { isForcedVoter } from "./forced-voter.ts";
import type { PastAddition } from "./learner-additions.ts";
import { alignStorageVersion } from "./storage-version.ts";
import { clusterBehaviour } from "../../base/versions/cluster.ts";
import { minorVersion } from "../../base/versions/compare.ts";
import { isDecidedVersion } from "../../base/versions/server.ts";

/** The default of `--max-learners`, which is the same as etcd's. */
export const LEARNERS_MAX = 1;

/** The value of each row in the bucket `members_removed`. */
const REMOVED_VALUE = utf8FromText("removed");

/** Why a configuration change is rejected. The API maps each code to etcd's text. */
type MembershipErrorCode =
  | "MEMBER_ID_REMOVED"
  | "MEMBER_EXISTS"
  | "MEMBER_NOT_FOUND"
  | "MEMBER_PEER_URL_EXISTS"
  | "MEMBER_NOT_LEARNER"
  | "MEMBER_TOO_MANY_LEARNERS";

/** The rejection of a configuration change. */
export class MembershipError extends CodedError<MembershipErrorCode> {
  override readonly name = "MembershipError";
}

/** The part of a snapshot that describes the cluster. */
export interface MembershipState {
  readonly members: readonly Member[];
  /** The IDs of the removed members, which may not be used again. */
  readonly removed: readonly bigint[];
  /** The cluster version, such as `3.5.0`. It is undefined until an entry has set it. */
  readonly clusterVersion: string | undefined;
}

/**
 * A second copy of the membership, which is the v2 store. It is told about every change that an
 * entry makes, even if the values stay the same, because the store's index counts each write.
 */
export interface MembershipCopy {
  /** Called when a member was added, updated or promoted. */
  onConfigured(member: Member): void;
  /** Called when a member has published its name and its client URLs. */
  onPublished(member: Member): void;
  onRemoved(id: bigint): void;
  onClusterVersion(version: string): void;
}

export class Membership {
  readonly clusterId: bigint;
  /** The ID of the member in this process. */
  readonly localId: bigint;
  readonly #log: Log;
  readonly #learnersMax: number;

  readonly #members = new Map<bigint, Member>();
  readonly #removedIds = new Set<bigint>();
  #clusterVersion: string | undefined;
  #downgrade: Downgrade = NO_DOWNGRADE;

  /** The outcomes of the additions of learners that `db` already has, by the index of the entry. */
  #pastLearnerAdditions: ReadonlyMap<number, PastAddition> = new Map();
  #copy: MembershipCopy | undefined;

  constructor(
    ids: { readonly clusterId: bigint; readonly localId: bigint },
    log: Log,
    learnersMax = LEARNERS_MAX,
  ) {
    this.clusterId = ids.clusterId;
    this.localId = ids.localId;
    this.#learnersMax = learnersMax;
    this.#log = log.with({
      "cluster-id": memberIdText(ids.clusterId),
      "local-member-id": memberIdText(ids.localId),
    });
  }

  // ---- Reading ----

  get clusterVersion(): string | undefined {
    return this.#clusterVersion;
  }

  get downgrade(): Downgrade {
    return this.#downgrade;
  }

  /** Returns the members, in ascending order of ID. */
  members(): Member[] {
    return [...this.#members.values()].sort((a, b) => compareIds(a.id, b.id));
  }

  member(id: bigint): Member | undefined {
    return this.#members.get(id);
  }

  isRemoved(id: bigint): boolean {
    return this.#removedIds.has(id);
  }

  /** Returns the current state, as a snapshot stores it. */
  state(): MembershipState {
    return {
      members: this.members(),
      removed: [...this.#removedIds].sort(compareIds),
      clusterVersion: this.#clusterVersion,
    };
  }

  // ---- Recovery ----

  /** Replaces the members and the cluster version with the state of a snapshot. */
  recover(state: MembershipState): void {
    this.#members.clear();
    this.#removedIds.clear();
    for (const member of state.members) this.#members.set(member.id, member);
    for (const id of state.removed) this.#removedIds.add(id);
    this.#clusterVersion = state.clusterVersion;

    for (const member of this.members()) {
      this.#log.info("recovered/added member from store", {
        "recovered-remote-peer-id": memberIdText(member.id),
        "recovered-remote-peer-urls": member.peerUrls,
      });
    }
    if (state.clusterVersion !== undefined) {
      this.#log.info("set cluster version from store", {
        "cluster-version": minorVersion(state.clusterVersion),
      });
    }
  }

  /** Reads the downgrade from `db`, because `.snap` files do not have it. */
  recoverDowngrade(table: Pick<BucketTable, "get">): void {
    this.#downgrade = readDowngrade(table);
  }

  /**
   * Tells `validate` the outcomes of the additions of learners that `db` already has.
   *
   * @param additions the result of `pastLearnerAdditions`
   */
  recoverLearnerAdditions(additions: ReadonlyMap<number, PastAddition>): void {
    this.#pastLearnerAdditions = additions;
  }

  /** Reports the changes of all later entries to `copy`. */
  copyChangesTo(copy: MembershipCopy): void {
    this.#copy = copy;
  }

  /** Deletes the members that only `db` lists. Bugs of earlier etcd versions have left such rows. */
  removeUnknownMembers(table: BucketTable): void {
    const knownIds = new Set([...this.#members.keys()].map(memberIdText));
    for (const key of table.keys(MEMBERS_BUCKET)) {
      const id = latin1FromBytes(key);
      if (knownIds.has(id)) continue;
      this.#log.warn("removing zombie member from v3store", { "removed-member-id": id });
      table.delete(MEMBERS_BUCKET, key);
    }
  }

  // ---- Validating a configuration change ----

  /**
   * Checks a change against the current members, like etcd's `ValidateConfigurationChange`. Every
   * member checks each committed change, and all must come to the same result.
   *
   * @param index the index of the change's entry, under which the past outcome of a learner's
   *   addition is looked up. The default, 0, finds no outcome, so the current `--max-learners`
   *   applies.
   * @returns the reason for the rejection, or undefined if the change may be applied
   */
  validate(change: ConfChange, index = 0): MembershipError | undefined {
    // `--force-new-cluster` writes this kind of change where the rules below would keep the local
    // member from becoming a voter (`forced-voter.ts`). It is always applied.
    if (isForcedVoter(change)) return undefined;

    const id = change.nodeId;
    if (this.#removedIds.has(id)) {
      const detail = `member ${memberIdText(id)} was permanently removed from the cluster`;
      return new MembershipError("MEMBER_ID_REMOVED", detail);
    }

    switch (change.type) {
      case ConfChangeType.addNode:
      case ConfChangeType.addLearnerNode: {
        const { member, isPromote } = decodeChangeContext(change.context);
        return isPromote ? this.#validatePromotion(id) : this.#validateAddition(id, member, index);
      }
      case ConfChangeType.removeNode:
        return this.#members.has(id) ? undefined : memberNotFoundError(id);
      case ConfChangeType.updateNode:
        if (!this.#members.has(id)) return memberNotFoundError(id);
        return this.#validatePeerUrls(decodeMember(change.context));
    }
  }

  #validatePromotion(id: bigint): MembershipError | undefined {
    const member = this.#members.get(id);
    if (member === undefined) return memberNotFoundError(id);
    if (member.isLearner) return undefined;
    const detail = `member ${memberIdText(id)} is already a voter`;
    return new MembershipError("MEMBER_NOT_LEARNER", detail);
  }

  #validateAddition(id: bigint, candidate: Member, index: number): MembershipError | undefined {
    if (this.#members.has(id)) {
      const detail = `member ${memberIdText(id)} is already in the cluster`;
      return new MembershipError("MEMBER_EXISTS", detail);
    }
    const urlError = this.#validatePeerUrls(candidate);
    if (urlError !== undefined) return urlError;
    return candidate.isLearner ? this.#validateLearnerCount(index) : undefined;
  }

  /** Rejects a peer URL that belongs to another member. */
  #validatePeerUrls(candidate: Member): MembershipError | undefined {
    for (const member of this.#members.values()) {
      if (member.id === candidate.id) continue;
      const sharedUrl = member.peerUrls.find((url) => candidate.peerUrls.includes(url));
      if (sharedUrl !== undefined) {
        const detail = `${sharedUrl} belongs to member ${memberIdText(member.id)}`;
        return new MembershipError("MEMBER_PEER_URL_EXISTS", detail);
      }
    }
    return undefined;
  }

  /**
   * Rejects one more learner if the cluster already has the maximum. The limit may have changed
   * since the entry was first applied, so the outcome that `db` shows takes precedence.
   */
  #validateLearnerCount(index: number): MembershipError | undefined {
    const pastOutcome = this.#pastLearnerAdditions.get(index);
    if (pastOutcome === "accepted") return undefined;

    // A past rejection is not repeated blindly, because etcd 3.4 could lose members in `db`. A
    // first learner is within the default limit, so it is accepted even if `db` lacks it.
    const limit =
      pastOutcome === "rejected" ? Math.min(LEARNERS_MAX, this.#learnersMax) : this.#learnersMax;
    const learnerCount = [...this.#members.values()].filter(({ isLearner }) => isLearner).length;
    if (learnerCount < limit) return undefined;

    return new MembershipError(
      "MEMBER_TOO_MANY_LEARNERS",
      `the cluster has ${learnerCount} learners, the maximum is ${this.#learnersMax} (--max-learners)`,
    );
  }

  // ---- Applying entries ----

  /**
   * Applies a configuration change that `validate` has accepted.
   *
   * @param table the buckets of `db`, or undefined if `db` already has this entry
   */
  apply(change: ConfChange, table: BucketTable | undefined): void {
    switch (change.type) {
      case ConfChangeType.addNode:
      case ConfChangeType.addLearnerNode:
        this.#addOrPromote(change, table);
        return;
      case ConfChangeType.removeNode:
        this.#remove(change.nodeId, table);
        return;
      case ConfChangeType.updateNode:
        this.#update(change, table);
        return;
    }
  }

  /**
   * Sets the name and the client URLs that a member has published, like etcd's `UpdateAttributes`.
   * It ignores a member that has been removed in the meantime.
   */
  publish(id: bigint, attributes: MemberAttributes, table: BucketTable | undefined): void {
    const member = this.#members.get(id);
    if (member === undefined) {
      invariant(this.#removedIds.has(id), () => `attributes of unknown member ${memberIdText(id)}`);
      this.#log.warn("skipped attributes update of removed member", {
        "updated-peer-id": memberIdText(id),
      });
      return;
    }

    const published = { ...member, name: attributes.name, clientUrls: attributes.clientUrls };
    this.#save(published, table);
    this.#copy?.onPublished(published);
  }

  /**
   * Sets the cluster version, like etcd's `SetVersion`. It also makes the storage version of `db`
   * follow, in the same transaction.
   *
   * @param version a version whose patch number is 0, such as `3.5.0`
   */
  setClusterVersion(version: string, table: BucketTable | undefined): void {
    const previousVersion = this.#clusterVersion;
    this.#clusterVersion = version;
    this.#copy?.onClusterVersion(version);

    if (table !== undefined) {
      table.put(CLUSTER_BUCKET, CLUSTER_VERSION_KEY, utf8FromText(version));
      // The version `3.0.0` means that the cluster has not decided yet. It says nothing about the
      // format of `db`.
      if (isDecidedVersion(version)) alignStorageVersion(table, version);

      // After a cancelled downgrade, the cluster has yet to return to its earlier version
      // (`returnsTo`). The next change of the version completes that, so the downgrade is cleared.
      const endsReturn = this.#downgrade.returnsTo !== undefined && version !== previousVersion;
      if (endsReturn) this.setDowngrade(NO_DOWNGRADE, table);
    }

    if (previousVersion === undefined) {
      this.#log.info("set initial cluster version", { "cluster-version": minorVersion(version) });
    } else {
      this.#log.info("updated cluster version", {
        from: minorVersion(previousVersion),
        to: minorVersion(version),
      });
    }
  }

  /**
   * Sets the state of the downgrade. It does nothing without a `table`: the state was then
   * recovered from a `db` that has this entry, and perhaps a later entry that overrides it.
   */
  setDowngrade(downgrade: Downgrade, table: BucketTable | undefined): void {
    if (table === undefined) return;
    writeDowngrade(table, downgrade);
    this.#downgrade = downgrade;
    if (downgrade.enabled) {
      this.#log.info("The server is ready to downgrade", {
        "target-version": downgrade.targetVersion,
      });
    }
  }

  #addOrPromote(change: ConfChange, table: BucketTable | undefined): void {
    const { member, isPromote } = decodeChangeContext(change.context);
    const { id } = member;
    assertSameMember(change, member);

    // Only `--force-new-cluster` can add a removed member again (`forced-voter.ts`). Its entry
    // undoes the removal.
    if (this.#removedIds.has(id)) {
      this.#removedIds.delete(id);
      table?.delete(MEMBERS_REMOVED_BUCKET, memberKey(id));
    }

    if (isPromote) {
      this.#save({ ...this.#mustGetMember(id), isLearner: false }, table);
      this.#log.info("promote member", { "promoted-member-id": memberIdText(id) });
    } else {
      this.#save(member, table);
      this.#log.info("added member", {
        "added-peer-id": memberIdText(id),
        "added-peer-peer-urls": member.peerUrls,
        "added-peer-is-learner": member.isLearner,
      });
    }
    this.#copy?.onConfigured(this.#mustGetMember(id));
  }

  #remove(id: bigint, table: BucketTable | undefined): void {
    const member = this.#mustGetMember(id);
    this.#members.delete(id);
    this.#removedIds.add(id);
    table?.put(MEMBERS_REMOVED_BUCKET, memberKey(id), REMOVED_VALUE);
    table?.delete(MEMBERS_BUCKET, memberKey(id));
    this.#log.info("removed member", peerLogFields("removed-remote-peer", member));
    this.#copy?.onRemoved(id);
  }

  /** Changes the peer URLs of a member. */
  #update(change: ConfChange, table: BucketTable | undefined): void {
    const update = decodeMember(change.context);
    assertSameMember(change, update);
    const current = this.#mustGetMember(update.id);

    // In a cluster of 3.5, an update lists a learner as a voter, although it gets no vote.
    // Changes are validated against the list of members, so all members must have the same list,
    // even if it is wrong.
    const { updateKeepsLearner } = clusterBehaviour(this.#clusterVersion);
    const isLearner = updateKeepsLearner ? current.isLearner : update.isLearner;

    const member = { ...current, peerUrls: update.peerUrls, isLearner };
    this.#save(member, table);
    this.#copy?.onConfigured(member);
    this.#log.info("updated member", peerLogFields("updated-remote-peer", member));
  }

  /** Stores a new or changed member in memory, and in `db` if there is a `table`. */
  #save(member: Member, table: BucketTable | undefined): void {
    this.#members.set(member.id, member);
    table?.put(MEMBERS_BUCKET, memberKey(member.id), encodeMember(member));
  }

  #mustGetMember(id: bigint): Member {
    const member = this.#members.get(id);
    invariant(member !== undefined, () => `member ${memberIdText(id)} is not in the cluster`);
    return member;
  }
}

/** Returns the key of a member in the buckets of `db`, which is its ID in hexadecimal. */
export function memberKey(id: bigint): Uint8Array {
  return utf8FromText(memberIdText(id));
}

/** Asserts that a change and the member in its context have the same ID. */
function assertSameMember(change: ConfChange, member: Member): void {
  invariant(
    member.id === change.nodeId,
    () => `a change of member ${change.nodeId} has member ${member.id}`,
  );
}

function memberNotFoundError(id: bigint): MembershipError {
  const detail = `member ${memberIdText(id)} is not in the cluster`;
  return new MembershipError("MEMBER_NOT_FOUND", detail);
}

function peerLogFields(prefix: string, member: Member): Record<string, unknown> {
  return {
    [`${prefix}-id`]: memberIdText(member.id),
    [`${prefix}-urls`]: member.peerUrls,
    [`${prefix}-is-learner`]: member.isLearner,
  };
}

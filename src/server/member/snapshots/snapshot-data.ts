/**
 * The data inside a `.snap` file, which is etcd's v2 store.
 *
 * Walnut does not serve the v2 API, but it keeps this store up to date for two reasons. etcd 3.5
 * recovers its membership from it, and so does Walnut. And it is the only place that has the keys
 * which clients once wrote through the v2 API.
 *
 * The store numbers its changes with an index of its own, and the conditions of v2 requests can
 * refer to that index. So the store follows the log entry by entry, which gives it the same indexes
 * as in etcd. `Membership` reports each change to it through the methods of `MembershipCopy`.
 */
import type { V2Request } from "../../../base/proto/v2-request.ts";
import type { MembershipCopy, MembershipState } from "../../../storage/membership/membership.ts";
import { type V2Member, V2Store } from "../../../storage/snap/v2-store.ts";

export class SnapshotData implements MembershipCopy {
  #store: V2Store;

  /** @param data the data of the snapshot to continue from; undefined or empty if there is none */
  constructor(data: Uint8Array | undefined) {
    const hasStore = data !== undefined && data.length > 0;
    this.#store = hasStore ? V2Store.decode(data) : new V2Store();
  }

  /** Replaces the store with the store in a snapshot from the leader. */
  recover(data: Uint8Array): void {
    this.#store = V2Store.decode(data);
  }

  /** Returns the membership that the store has. */
  state(): MembershipState {
    return this.#store.membership();
  }

  /** Returns the paths of the keys, users and roles of the v2 API. */
  v2Paths(): string[] {
    return this.#store.customPaths();
  }

  /**
   * Applies a request that etcd has accepted from a client of the v2 API. Returns false if the
   * store ignores the request.
   */
  applyV2(request: V2Request): boolean {
    return this.#store.applyRequest(request);
  }

  onConfigured(member: V2Member): void {
    const wasRemoved = this.state().removed.includes(member.id);
    if (wasRemoved) this.#store.forgetRemoval(member.id);

    if (this.#store.hasMember(member.id)) {
      this.#store.updateMember(member.id, member);
    } else {
      this.#store.addMember(member.id, member);
    }
  }

  onPublished(member: V2Member): void {
    this.#store.setMemberAttributes(member.id, member);
  }

  onRemoved(id: bigint): void {
    this.#store.removeMember(id);
  }

  onClusterVersion(version: string): void {
    this.#store.setClusterVersion(version);
  }

  /**
   * Brings the store in line with `state`, and returns it as the data of a snapshot. The two differ
   * only where `state` has come from another source than the log, such as `db`.
   */
  encode(state: MembershipState): Uint8Array {
    const stored = this.#store.membership();
    const storedMembers = new Map(stored.members.map((member) => [member.id, member]));

    for (const id of stored.removed) {
      const isMemberAgain = !state.removed.includes(id) && isMember(state, id);
      if (isMemberAgain) this.#store.forgetRemoval(id);
    }
    for (const member of state.members) {
      const storedMember = storedMembers.get(member.id);
      this.#saveConfiguration(member, storedMember);
      this.#saveAttributes(member, storedMember);
    }
    for (const id of state.removed) {
      if (!stored.removed.includes(id)) this.#store.removeMember(id);
    }

    const { clusterVersion } = state;
    if (clusterVersion !== undefined && clusterVersion !== stored.clusterVersion) {
      this.#store.setClusterVersion(clusterVersion);
    }
    return this.#store.encode();
  }

  /** Saves a member's peer URLs and whether it is a learner, unless the store has them already. */
  #saveConfiguration(member: V2Member, stored: V2Member | undefined): void {
    if (stored === undefined) {
      this.#store.addMember(member.id, member);
      return;
    }
    const isUnchanged =
      stored.isLearner === member.isLearner && equalUrls(stored.peerUrls, member.peerUrls);
    if (!isUnchanged) this.#store.updateMember(member.id, member);
  }

  /** Saves a member's name and client URLs, unless the store has them already. */
  #saveAttributes(member: V2Member, stored: V2Member | undefined): void {
    const isUnchanged =
      stored?.name === member.name && equalUrls(stored.clientUrls, member.clientUrls);
    if (isUnchanged) return;

    if (member.clientUrls.length > 0) {
      this.#store.setMemberAttributes(member.id, member);
    } else if (member.name !== "") {
      // An initial member has a name before it has published its client URLs.
      this.#store.setInitialMemberName(member.id, member.name);
    }
  }
}

function isMember({ members }: MembershipState, id: bigint): boolean {
  return members.some((member) => member.id === id);
}

function equalUrls(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((url, position) => url === b[position]);
}

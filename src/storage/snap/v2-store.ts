/**
 * The v2 store, which etcd writes as JSON into the data of each `.snap` file
 * (docs/internals/formats/v2-store.md).
 *
 * Walnut does not serve the v2 API. It needs the store because etcd 3.5 reads the membership from
 * it when it starts from a snapshot:
 *
 *     /0/members/ID/raftAttributes   {"peerURLs":[...],"isLearner":true}
 *     /0/members/ID/attributes       {"name":"...","clientURLs":[...]}
 *     /0/removed_members/ID          ""
 *     /0/version                     3.5.0
 *
 * etcd must be able to take over from Walnut, so the rest of the store is kept as well: the keys of
 * the v2 API below `/1`, its users and roles below `/2`, the last 1,000 events and the counters. A
 * store that etcd has written is encoded to the same bytes again, and a change has the same result
 * as in etcd.
 *
 * This file has the membership. The tree is in `v2-tree.ts`, the events and counters are in
 * `v2-history.ts`, and the JSON is in `v2-encode.ts` and `v2-decode.ts`.
 */
import { hexText } from "../../base/binary/text.ts";
import { compareIds } from "../../base/compare-ids.ts";
import { invariant } from "../../base/errors.ts";
import { goJsonString } from "../../base/go/go-quote.ts";
import { exactBigint } from "../../base/input/exact-integers.ts";
import { makeV2Request, type V2Request } from "../../base/proto/v2-request.ts";
import {
  asString,
  asStringList,
  decodeStoreJson,
  malformedStoreError,
  parseNodeValue,
} from "./v2-decode.ts";
import { encodeStoreJson, objectJson, stringListJson } from "./v2-encode.ts";
import { emptyHistory, recordChange } from "./v2-history.ts";
import { splitPath, V2Tree, walkSubtree, type V2Node } from "./v2-tree.ts";

/** A member of the cluster, as the v2 store records it. */
export interface V2Member {
  readonly id: bigint;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  /** The name is empty until the member has published its attributes. */
  readonly name: string;
  readonly clientUrls: readonly string[];
}

/** The members of a cluster, as the v2 store records them. */
export interface V2Membership {
  /** The current members, in ascending order of ID. */
  readonly members: readonly V2Member[];
  /** The IDs of the removed members, in ascending order. They may never be used again. */
  readonly removed: readonly bigint[];
  /** The cluster version, such as `3.5.0`. It is undefined until the cluster has decided on it. */
  readonly clusterVersion: string | undefined;
}

const MEMBERS_PATH = "/0/members";
const REMOVED_MEMBERS_PATH = "/0/removed_members";
const CLUSTER_VERSION_PATH = "/0/version";

/**
 * The most names that the path of a request may have. The tree is encoded by recursion, so a deeper
 * path could make every later snapshot fail.
 */
const PATH_DEPTH_MAX = 1000;

/** A v2 store in memory. `new V2Store()` creates the empty store of a new member. */
export class V2Store {
  #tree = new V2Tree();
  #history = emptyHistory();

  /**
   * Decodes a store that `encode` or etcd has written.
   *
   * @throws SnapshotError `SNAP_STORE_MALFORMED`, with the location in the JSON
   */
  static decode(bytes: Uint8Array): V2Store {
    const { tree, history } = decodeStoreJson(bytes);
    const store = new V2Store();
    store.#tree = tree;
    store.#history = history;
    return store;
  }

  /** Creates a new store, and writes only this membership into it. */
  static of(membership: V2Membership): V2Store {
    const store = new V2Store();
    for (const member of membership.members) {
      store.addMember(member.id, member);
      const hasAttributes = member.name !== "" || member.clientUrls.length > 0;
      if (hasAttributes) store.setMemberAttributes(member.id, member);
    }
    for (const id of membership.removed) store.#mustCreate(removedMemberPath(id), "");
    if (membership.clusterVersion !== undefined) store.setClusterVersion(membership.clusterVersion);
    return store;
  }

  /** The store's own index, which each change increases by one. It is not a raft index. */
  get index(): number {
    return this.#tree.index;
  }

  /** Encodes the store as JSON, in exactly the bytes that Go writes. */
  encode(): Uint8Array {
    return encodeStoreJson(this.#tree, this.#history);
  }

  /**
   * Returns the membership of the cluster.
   *
   * @throws SnapshotError `SNAP_STORE_MALFORMED` if the ID or the attributes of a member are
   *   invalid, or its raft attributes are missing
   */
  membership(): V2Membership {
    const memberNodes = [...this.#childrenAt(MEMBERS_PATH)];
    const members = memberNodes.map(([name, node]) => decodeMember(name, node));
    const removedNames = [...this.#childrenAt(REMOVED_MEMBERS_PATH).keys()];
    const removed = removedNames.map((name) => parseMemberId(name, REMOVED_MEMBERS_PATH));
    return {
      members: members.sort((a, b) => compareIds(a.id, b.id)),
      removed: removed.sort(compareIds),
      clusterVersion: this.#tree.find(CLUSTER_VERSION_PATH)?.value,
    };
  }

  hasMember(id: bigint): boolean {
    return this.#tree.find(memberPath(id)) !== undefined;
  }

  /** Adds a voter or a learner, which must not be in the store yet. */
  addMember(id: bigint, member: Pick<V2Member, "peerUrls" | "isLearner">): void {
    this.#mustCreate(`${memberPath(id)}/raftAttributes`, raftAttributesText(member));
  }

  /** Updates the peer URLs of an existing member, or promotes a learner. */
  updateMember(id: bigint, member: Pick<V2Member, "peerUrls" | "isLearner">): void {
    this.#mustUpdate(`${memberPath(id)}/raftAttributes`, raftAttributesText(member));
  }

  /** Stores the name and the client URLs that a member has published. */
  setMemberAttributes(id: bigint, member: Pick<V2Member, "name" | "clientUrls">): void {
    this.#mustSet(`${memberPath(id)}/attributes`, attributesText(member));
  }

  /**
   * Stores the name of an initial member that has not published its attributes yet. etcd does not
   * store that name, so this change must not increase the index.
   */
  setInitialMemberName(id: bigint, name: string): void {
    const path = `${memberPath(id)}/attributes`;
    this.#tree.putWithoutIndex(path, attributesText({ name, clientUrls: [] }));
  }

  /**
   * Removes a member, and lists its ID as removed so that it is not used again. An ID that is not
   * in the store is only listed.
   */
  removeMember(id: bigint): void {
    if (this.hasMember(id)) this.#mustDelete(memberPath(id));
    this.#mustCreate(removedMemberPath(id), "");
  }

  /** Lets a removed ID be used again. `--force-new-cluster` on a removed member needs that. */
  forgetRemoval(id: bigint): void {
    this.#mustDelete(removedMemberPath(id));
  }

  setClusterVersion(version: string): void {
    this.#mustSet(CLUSTER_VERSION_PATH, version);
  }

  /**
   * Returns the sorted paths of what clients of the v2 API have stored: keys, empty directories
   * among the keys, users and roles.
   */
  customPaths(): string[] {
    // Collect the directories that etcd itself creates for clients' data, such as `/1` and
    // `/2/users`. They are not reported, even if they are empty.
    const containers: V2Node[] = [];
    for (const node of childNodesOf(this.#tree.root)) {
      if (node.path === "/2") {
        containers.push(...childNodesOf(node));
      } else if (node.path !== "/0") {
        containers.push(node);
      }
    }

    const descendants = containers.flatMap((container) => [...walkSubtree(container)].slice(1));
    const leaves = descendants.filter((node) => childNodesOf(node).length === 0);
    return leaves.map(({ path }) => path).sort();
  }

  /**
   * Applies a request from a client of the v2 API, or a `SYNC` request that expires keys.
   *
   * @returns false if the request is ignored, because its path belongs to the membership or is too
   *   deep. A request that merely fails, for example on its condition, returns true.
   */
  applyRequest(request: V2Request): boolean {
    const names = splitPath(request.path);
    if (names[0] === "0" || names.length > PATH_DEPTH_MAX) return false;

    // Before 3.5, etcd let a request change the TTL of a directory. The cluster version in the
    // store decides which rule applies. A store without a version follows the rule of 3.5.
    const clusterVersion = this.#tree.find(CLUSTER_VERSION_PATH)?.value ?? "";
    const isBefore35 = /^3\.[0-4]\./.test(clusterVersion);
    for (const change of this.#tree.apply(request, isBefore35)) recordChange(this.#history, change);
    return true;
  }

  #mustCreate(path: string, value: string): void {
    this.#mustApply({ method: "PUT", path, val: value, prevExist: false }, "is already in");
  }

  #mustSet(path: string, value: string): void {
    this.#mustApply({ method: "PUT", path, val: value }, "cannot be a key of");
  }

  #mustUpdate(path: string, value: string): void {
    this.#mustApply({ method: "PUT", path, val: value, prevExist: true }, "is not in");
  }

  #mustDelete(path: string): void {
    this.#mustApply({ method: "DELETE", path, recursive: true }, "is not in");
  }

  /**
   * Applies a change of the membership. Such a change has been validated, so a failure is a bug.
   *
   * @param problem completes the error's text, which is "PATH `problem` the v2 store"
   */
  #mustApply(
    fields: Partial<V2Request> & Pick<V2Request, "method" | "path">,
    problem: string,
  ): void {
    const [change] = this.#tree.apply(makeV2Request({ id: 0n, ...fields }));
    invariant(change !== undefined, () => `${fields.path} ${problem} the v2 store`);
    recordChange(this.#history, change);
  }

  /** Returns the children of a directory by name. A missing directory has none. */
  #childrenAt(path: string): Map<string, V2Node> {
    return this.#tree.find(path)?.children ?? new Map();
  }
}

/**
 * Decodes the membership in a v2 store.
 *
 * @throws SnapshotError `SNAP_STORE_MALFORMED`
 */
export function decodeV2Store(bytes: Uint8Array): V2Membership {
  return V2Store.decode(bytes).membership();
}

/** Returns the JSON of a member's raft attributes, as the store and configuration changes have it. */
export function raftAttributesText(member: Pick<V2Member, "peerUrls" | "isLearner">): string {
  const fields = [`"peerURLs":${stringListJson(member.peerUrls)}`];
  if (member.isLearner) fields.push('"isLearner":true');
  return objectJson(fields);
}

/** Returns the JSON of the attributes that a member publishes. Empty fields are omitted. */
export function attributesText(member: Pick<V2Member, "name" | "clientUrls">): string {
  const fields: string[] = [];
  if (member.name !== "") fields.push(`"name":${goJsonString(member.name)}`);
  if (member.clientUrls.length > 0) {
    fields.push(`"clientURLs":${stringListJson(member.clientUrls)}`);
  }
  return objectJson(fields);
}

/** Decodes a member from its directory, whose name is the member's ID. */
function decodeMember(directoryName: string, directory: V2Node): V2Member {
  const location = `${MEMBERS_PATH}/${directoryName}`;

  const raftAttributesNode = directory.children?.get("raftAttributes");
  if (raftAttributesNode === undefined) {
    throw malformedStoreError(location, "its raftAttributes are missing");
  }
  const raftAttributes = parseNodeValue(raftAttributesNode);

  const attributesNode = directory.children?.get("attributes");
  const attributes = attributesNode === undefined ? {} : parseNodeValue(attributesNode);
  const { name = "", clientURLs } = attributes;

  return {
    id: parseMemberId(directoryName, MEMBERS_PATH),
    peerUrls: asStringList(raftAttributes["peerURLs"], `${location}: peerURLs`),
    isLearner: raftAttributes["isLearner"] === true,
    name: asString(name, `${location}: name`),
    clientUrls: asStringList(clientURLs, `${location}: clientURLs`),
  };
}

function parseMemberId(name: string, location: string): bigint {
  if (!/^[0-9a-f]{1,16}$/.test(name)) {
    throw malformedStoreError(location, `"${name}" is not a member ID`);
  }
  return BigInt(`0x${name}`);
}

/**
 * Returns an ID in hexadecimal. It checks the type first, because an untyped program may pass a
 * string, whose digits would then be taken for hexadecimal.
 */
function memberIdText(id: bigint): string {
  return hexText(exactBigint(id, "the ID of a member"));
}

function memberPath(id: bigint): string {
  return `${MEMBERS_PATH}/${memberIdText(id)}`;
}

function removedMemberPath(id: bigint): string {
  return `${REMOVED_MEMBERS_PATH}/${memberIdText(id)}`;
}

function childNodesOf(node: V2Node): V2Node[] {
  return [...(node.children?.values() ?? [])];
}

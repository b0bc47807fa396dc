/**
 * The tree of the v2 store, and the effects that requests of the v2 API have on it. Walnut does not
 * serve that API, but keeps the store in its `.snap` files for etcd (`v2-store.ts`).
 *
 * The v2 API models a file system: a node is either a key with a value, or a directory. The tree
 * has its own index, which each successful change increases by one.
 *
 * Invariant: a request increases the index exactly when it does so in etcd. Otherwise the stores
 * would diverge, because later requests compare indexes, and a POST names its key after the index.
 */
import { utcText } from "../../base/display/utc-time.ts";
import type { V2Request } from "../../base/proto/v2-request.ts";

/** A key or a directory. */
export interface V2Node {
  readonly path: string;
  readonly createdIndex: number;
  modifiedIndex: number;
  /** When the node expires, in RFC 3339. Go's zero time means that it never expires. */
  expireTime: string;
  value: string;
  /** The children of a directory by name, or undefined for a key. */
  readonly children: Map<string, V2Node> | undefined;
}

/** The state of a node as an event reports it. The fields have the names of the JSON. */
export interface V2EventNode {
  readonly key?: string;
  readonly value?: string;
  readonly dir?: boolean;
  readonly expiration?: string;
  readonly ttl?: number;
  readonly modifiedIndex?: number;
  readonly createdIndex?: number;
}

/** An event in the history of the store, which etcd may have written. */
export interface V2Event {
  readonly action: string;
  /** The node after the change. */
  readonly node?: V2EventNode | undefined;
  /** The node before the change, if it existed. */
  readonly prevNode?: V2EventNode | undefined;
  /** Whether the request has only renewed the TTL, and has kept the value. */
  readonly refresh?: boolean;
}

/** The kinds of change, by their names in events. */
export type V2Action =
  | "create"
  | "set"
  | "update"
  | "compareAndSwap"
  | "delete"
  | "compareAndDelete"
  | "expire";

/** An event that this tree has just produced, so that its action and its index are known. */
export interface V2Change extends V2Event {
  readonly action: V2Action;
  readonly node: V2EventNode & { readonly modifiedIndex: number };
}

/** Go's zero time, which is the `expireTime` of a node without a TTL. */
const NEVER_EXPIRES = "0001-01-01T00:00:00Z";
const SECOND_NS = 1_000_000_000n;
/**
 * The start of the year 2000. An earlier expiration time means that the TTL has overflowed, so a
 * new node with such a time never expires.
 */
const EXPIRATION_NS_MIN = 946_684_800n * SECOND_NS;
/** The directories that every store has, and that no request may change or delete. */
const READ_ONLY_PATHS = ["/", "/0", "/1"];

/**
 * The nodes and the index of a v2 store. The private method for each kind of request returns the
 * change that it has made, or undefined if the request fails.
 */
export class V2Tree {
  readonly root: V2Node;
  #index: number;
  /** The nodes that have a TTL, with their expiration times in nanoseconds since 1970. */
  readonly #expirations = new Map<V2Node, bigint>();

  constructor(root = emptyRoot(), index = 0) {
    this.root = root;
    this.#index = index;
    for (const node of walkSubtree(root)) {
      if (node.expireTime === NEVER_EXPIRES) continue;
      this.#expirations.set(node, parseExpireTime(node.expireTime)!);
    }
  }

  /** The index of the last change. */
  get index(): number {
    return this.#index;
  }

  find(path: string): V2Node | undefined {
    let node: V2Node | undefined = this.root;
    for (const name of splitPath(path)) node = node?.children?.get(name);
    return node;
  }

  /**
   * Applies a request, and returns its changes. A read and a request that fails have no changes,
   * and only a `SYNC` can have more than one. etcd's leader proposes a `SYNC` with its current
   * time, and all nodes that have expired by that time are removed.
   *
   * @param canUpdateDirectories whether the TTL of a directory can be changed, as before etcd 3.5
   */
  apply(request: V2Request, canUpdateDirectories = false): V2Change[] {
    if (request.method === "SYNC") return this.#expire(request.time);

    // A POST creates a node inside the directory that it names. The node's name is its index.
    const childName = request.method === "POST" ? String(this.#index + 1).padStart(20, "0") : "";
    const names = splitPath(`${request.path}/${childName}`);
    const path = `/${names.join("/")}`;
    if (READ_ONLY_PATHS.includes(path)) return [];

    const change = this.#write({ ...request, path }, canUpdateDirectories);
    return change === undefined ? [] : [change];
  }

  /** Stores a key without increasing the index. It is for a value that etcd does not store. */
  putWithoutIndex(path: string, value: string): void {
    this.#insert(makeKey(path, this.#index, value));
  }

  #write(request: V2Request, canUpdateDirectories: boolean): V2Change | undefined {
    const node = this.find(request.path);
    switch (request.method) {
      case "POST":
        return node === undefined ? this.#create(request) : undefined;
      case "PUT":
        return this.#put(node, request, canUpdateDirectories);
      case "DELETE":
        return node === undefined ? undefined : this.#delete(node, request);
      default:
        return undefined;
    }
  }

  /** Applies a PUT, whose fields choose between create, compare-and-swap, set and update. */
  #put(
    node: V2Node | undefined,
    request: V2Request,
    canUpdateDirectories: boolean,
  ): V2Change | undefined {
    if (request.prevExist === false) {
      return node === undefined ? this.#create(request) : undefined;
    }
    if (hasCondition(request)) {
      if (node === undefined || !meetsCondition(node, request)) return undefined;
      return this.#update("compareAndSwap", node, request);
    }
    if (request.prevExist === undefined) return this.#set(node, request);

    // The request has `prevExist=true`, so it may only update an existing node.
    if (node === undefined) return undefined;
    // A directory has no value. Only its TTL can be updated, and only under the rule before 3.5.
    const mayUpdate = isKey(node) || (canUpdateDirectories && request.val === "");
    return mayUpdate ? this.#update("update", node, request) : undefined;
  }

  #delete(node: V2Node, request: V2Request): V2Change | undefined {
    if (hasCondition(request)) {
      return meetsCondition(node, request) ? this.#remove("compareAndDelete", node) : undefined;
    }
    const isEmptyDirectory = node.children?.size === 0;
    const mayDelete = isKey(node) || request.recursive || (request.dir && isEmptyDirectory);
    return mayDelete ? this.#remove("delete", node) : undefined;
  }

  #create({ path, dir, val, expiration }: V2Request): V2Change | undefined {
    const index = this.#index + 1;
    const node = dir ? makeDirectory(path, index) : makeKey(path, index, val);
    if (!this.#insert(node)) return undefined;

    this.#index = index;
    if (expiration >= EXPIRATION_NS_MIN) this.#setExpiration(node, expiration);
    return { action: "create", node: eventNodeOf(node) };
  }

  /** Creates a node, or replaces an existing key. The new node always has a new `createdIndex`. */
  #set(previous: V2Node | undefined, request: V2Request): V2Change | undefined {
    const refresh = request.refresh === true;
    if (previous === undefined) {
      // A refresh needs an existing key.
      if (refresh) return undefined;
      const created = this.#create(request);
      return created === undefined ? undefined : { ...created, action: "set" };
    }
    // A set cannot replace a directory.
    if (!isKey(previous)) return undefined;

    const created = this.#create({ ...request, val: refresh ? previous.value : request.val });
    this.#expirations.delete(previous);
    if (created === undefined) return undefined;
    return { ...created, action: "set", prevNode: eventNodeOf(previous), refresh };
  }

  /** Changes the value and the TTL of a node in place. */
  #update(action: V2Action, node: V2Node, request: V2Request): V2Change {
    const { val, expiration, refresh = false } = request;
    const prevNode = eventNodeOf(node);

    this.#index++;
    // A directory keeps its `modifiedIndex`, although the event reports the new index.
    if (isKey(node)) node.modifiedIndex = this.#index;
    if (!refresh) node.value = val;
    this.#setExpiration(node, expiration);

    const updatedNode = { ...eventNodeOf(node), modifiedIndex: this.#index };
    return { action, node: updatedNode, prevNode, refresh };
  }

  /** Removes a node and all nodes below it, as one change. */
  #remove(action: V2Action, node: V2Node): V2Change {
    const parent = this.find(`${node.path}/..`);
    const name = splitPath(node.path).at(-1)!;
    parent?.children?.delete(name);
    for (const removed of walkSubtree(node)) this.#expirations.delete(removed);

    this.#index++;
    const removedNode = {
      key: node.path,
      dir: !isKey(node),
      modifiedIndex: this.#index,
      createdIndex: node.createdIndex,
    };
    return { action, node: removedNode, prevNode: eventNodeOf(node) };
  }

  /** Removes the nodes that have expired by `nowNs`, in the order of their expiration times. */
  #expire(nowNs: bigint): V2Change[] {
    const expired = [...this.#expirations]
      .filter(([, expirationNs]) => expirationNs <= nowNs)
      .sort(([, aNs], [, bNs]) => Number(aNs - bNs));

    const changes: V2Change[] = [];
    for (const [node] of expired) {
      // A node that was just removed with its directory does not increase the index again.
      if (this.#expirations.has(node)) changes.push(this.#remove("expire", node));
    }
    return changes;
  }

  /** Sets when a node expires, in nanoseconds since 1970. The value 0 removes its TTL. */
  #setExpiration(node: V2Node, expirationNs: bigint): void {
    if (expirationNs === 0n) {
      node.expireTime = NEVER_EXPIRES;
      this.#expirations.delete(node);
    } else {
      node.expireTime = formatExpireTime(expirationNs);
      this.#expirations.set(node, expirationNs);
    }
  }

  /**
   * Puts a node at its path, in place of any node that is there. Missing parent directories are
   * created with the node's index.
   *
   * @returns false if the path leads through a key
   */
  #insert(node: V2Node): boolean {
    const names = splitPath(node.path);
    let siblings = this.root.children!;
    let parentPath = "";
    for (const name of names.slice(0, -1)) {
      parentPath += `/${name}`;
      const parent = siblings.get(name) ?? makeDirectory(parentPath, node.createdIndex);
      if (parent.children === undefined) return false;
      siblings.set(name, parent);
      siblings = parent.children;
    }
    siblings.set(names.at(-1)!, node);
    return true;
  }
}

/** Splits a path into its names. It resolves `.` and `..`, and drops empty names. */
export function splitPath(path: string): string[] {
  const names: string[] = [];
  for (const name of path.split("/")) {
    if (name === "..") {
      names.pop();
    } else if (name !== "" && name !== ".") {
      names.push(name);
    }
  }
  return names;
}

/** Yields a node, and then all nodes below it. */
export function* walkSubtree(node: V2Node): Generator<V2Node> {
  yield node;
  for (const child of node.children?.values() ?? []) yield* walkSubtree(child);
}

/**
 * Parses a time of RFC 3339 into nanoseconds since 1970, or returns undefined for any other text.
 * The time may have any offset, because etcd writes it in its local time zone.
 */
export function parseExpireTime(text: string): bigint | undefined {
  const match = /^(.{19})(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(text);
  if (match === null) return undefined;

  const [, dateAndTime = "", fraction = "", zone = ""] = match;
  const timeMs = Date.parse(dateAndTime + zone);
  if (Number.isNaN(timeMs)) return undefined;
  return BigInt(timeMs) * 1_000_000n + BigInt(fraction.padEnd(9, "0"));
}

/** Formats nanoseconds since 1970 in RFC 3339, in UTC and without trailing zeros in the fraction. */
function formatExpireTime(timeNs: bigint): string {
  // The remainder of a time before 1970 is negative, but the fraction must not be.
  const fractionNs = ((timeNs % SECOND_NS) + SECOND_NS) % SECOND_NS;
  const dateAndTime = utcText(Number((timeNs - fractionNs) / SECOND_NS))!;
  const fraction = `.${String(fractionNs).padStart(9, "0")}`.replace(/\.?0+$/, "");
  return `${dateAndTime}${fraction}Z`;
}

/** Whether a request applies only to a key with a certain index or value. */
function hasCondition({ prevIndex, prevValue }: V2Request): boolean {
  return prevIndex > 0n || prevValue !== "";
}

/** Whether a node is a key, and has the index and the value that the request names, if any. */
function meetsCondition(node: V2Node, { prevIndex, prevValue }: V2Request): boolean {
  const matchesIndex = prevIndex === 0n || prevIndex === BigInt(node.modifiedIndex);
  const matchesValue = prevValue === "" || prevValue === node.value;
  return isKey(node) && matchesIndex && matchesValue;
}

function isKey(node: V2Node): boolean {
  return node.children === undefined;
}

/** Creates the root of a new store, with `/0` for the membership and `/1` for the keys. */
function emptyRoot(): V2Node {
  const root = makeDirectory("/", 0);
  for (const name of ["0", "1"]) root.children!.set(name, makeDirectory(`/${name}`, 0));
  return root;
}

function makeKey(path: string, index: number, value: string): V2Node {
  return {
    path,
    createdIndex: index,
    modifiedIndex: index,
    expireTime: NEVER_EXPIRES,
    value,
    children: undefined,
  };
}

function makeDirectory(path: string, index: number): V2Node {
  return { ...makeKey(path, index, ""), children: new Map() };
}

/**
 * Describes a node for an event. The remaining TTL is left out, because each etcd member computes
 * it from its own clock.
 */
function eventNodeOf(node: V2Node): V2Change["node"] {
  const { path, value, expireTime, modifiedIndex, createdIndex } = node;
  const content = isKey(node) ? { value } : { dir: true };
  const expiration = expireTime === NEVER_EXPIRES ? {} : { expiration: expireTime };
  return { key: path, ...content, ...expiration, modifiedIndex, createdIndex };
}

/**
 * Finds the places where many keys vanished: by one request, or by a burst of requests in one namespace of Kubernetes or below one prefix. Keys
 * that come and go, as locks do, make no burst: each created key counts against it.
 */
import { latin1FromBytes, textFromUtf8 } from "../../../../base/binary/text.js";
import { objectKeyOf } from "../../../undo/kubernetes/objects.js";
import { nextSlash } from "../../name.js";
import { type Change, commonPrefix, wholeParts } from "./change.js";

/** Fewer keys are no mass deletion. */
export const KEYS_MIN = 20;
/** The largest ones are kept. */
const FOUND_MAX = 200;
const BURSTS_MAX = 10_000;
/** A longer pause ends a burst: twice the time that a Pod has to end, or so many changes where there are no times. */
const PAUSE_MS = 60_000;
const PAUSE_CHANGES = 1_000;
const CREATED_WEIGHT = 2;
const ROOTS = ["/registry/", "/kubernetes.io/", "/openshift.io/"];

export interface MassDeletion {
  /** The first and the last request, as in `Change.index`. */
  readonly from: number;
  readonly to: number;
  readonly keys: number;
  /** `at least` and `about` for estimates. */
  readonly accuracy: "exact" | "about" | "at least";
  readonly prefix: Uint8Array;
  /** Where all keys are of one namespace. */
  readonly namespace: string | undefined;
  /** Empty unless one known user sent all requests. */
  readonly user: string;
  readonly isLeaseEnd: boolean;
}

interface Burst {
  /** Up to the request after which the most keys were missing. */
  best: MassDeletion;
  bestScore: number;
  /** Up to its last request. */
  all: MassDeletion;
  score: number;
  position: number;
  at: number;
}

/** What the key of a Kubernetes object says; undefined for other keys. A namespace counts as its own member. */
export function objectOf(key: Uint8Array): { readonly namespace?: string; readonly resource: string } | undefined {
  const object = key[0] === 0x2f ? objectKeyOf(key) : undefined;
  if (object === undefined || !ROOTS.includes(object.root)) return undefined;
  const namespace = object.namespace ?? (object.resource === "namespaces" ? object.name : undefined);
  const { resource } = object;
  return namespace !== undefined && isNamespaceName(namespace) ? { namespace, resource } : { resource };
}

/** Whether `walnut undo --namespace` accepts it. */
export function isNamespaceName(text: string): boolean {
  return /^[a-z\d]([a-z\d-]*[a-z\d])?$/.test(text);
}

const NAMESPACE_KEY = /^\/[^/]+\/namespaces\//;

export class MassDeletions {
  readonly #hasTimes: boolean;
  #found: MassDeletion[] = [];
  readonly #bursts = new Map<string, Burst>();

  constructor(hasTimes: boolean) {
    this.#hasTimes = hasTimes;
  }

  /** Call it in the order of the changes. */
  add(position: number, change: Change): void {
    const { creates, deletes, key } = change;
    if (position % PAUSE_CHANGES === 0) this.#endWhere((burst) => this.#isOver(burst, position, change));
    if (deletes >= KEYS_MIN || change.isLowerBound) return this.#addLarge(change);
    const matters = deletes > 0 || (creates > 0 ? this.#bursts.size > 0 : isUpdateOfNamespace(change));
    if (!matters) return;
    const object = objectOf(key);
    // Events expire by design, and the deletion of a Pod creates some.
    if (object?.resource === "events" && (deletes === 0 || change.kind === "revoke")) return;
    const name = object?.namespace === undefined ? groupOf(key) : ` ${object.namespace}`;
    const known = this.#bursts.get(name);
    // The update that marks a namespace as terminating begins its deletion.
    const isOver =
      known !== undefined &&
      (this.#isOver(known, position, change) || (known.all.keys === 0 && creates + deletes === 0));
    if (isOver) this.#end(name, known);
    const burst = isOver ? undefined : known;
    if (burst === undefined && creates > 0 && deletes === 0) return;
    this.#extend(name, burst ?? this.#begin(name, change, object?.namespace), position, change);
  }

  /** The largest first. */
  end(): MassDeletion[] {
    this.#endWhere(() => true);
    return largest(this.#found);
  }

  #addLarge(change: Change): void {
    if (change.kind === "revoke" && /^\/[^/]+\/events\//.test(latin1FromBytes(change.key))) return;
    this.#keep({ ...deletionOf(change), keys: change.deletes });
  }

  #begin(name: string, change: Change, namespace: string | undefined): Burst {
    for (const [oldest, burst] of this.#bursts) {
      if (this.#bursts.size < BURSTS_MAX) break;
      this.#end(oldest, burst);
    }
    const all = { ...deletionOf(change), namespace };
    const burst = { best: all, bestScore: 0, all, score: 0, position: 0, at: 0 };
    this.#bursts.set(name, burst);
    return burst;
  }

  #extend(name: string, burst: Burst, position: number, change: Change): void {
    const { all } = burst;
    burst.score += change.deletes - CREATED_WEIGHT * change.creates;
    if (burst.score < 0) return this.#end(name, burst);
    if (change.creates > 0 && change.deletes === 0) return;
    [burst.position, burst.at] = [position, change.at];
    burst.all = {
      from: all.from,
      to: change.index,
      keys: all.keys + change.deletes,
      accuracy: change.revision === 0 ? "about" : all.accuracy,
      prefix: commonPrefix(all.prefix, change.key),
      namespace: all.namespace,
      user: all.user !== "" && all.user === textFromUtf8(change.user) ? all.user : "",
      isLeaseEnd: all.isLeaseEnd && change.kind === "revoke",
    };
    if (burst.score > burst.bestScore) [burst.best, burst.bestScore] = [burst.all, burst.score];
  }

  #isOver(burst: Burst, position: number, { at }: Change): boolean {
    return this.#hasTimes ? at - burst.at > PAUSE_MS : position - burst.position > PAUSE_CHANGES;
  }

  #endWhere(isOver: (burst: Burst) => boolean): void {
    for (const [name, burst] of this.#bursts) if (isOver(burst)) this.#end(name, burst);
  }

  #end(name: string, { best, bestScore }: Burst): void {
    this.#bursts.delete(name);
    if (bestScore >= KEYS_MIN) this.#keep({ ...best, prefix: wholeParts(best.prefix) });
  }

  #keep(deletion: MassDeletion): void {
    if (this.#found.push(deletion) >= 2 * FOUND_MAX) this.#found = largest(this.#found);
  }
}

function deletionOf({ index, revision, key, kind, user, isLowerBound }: Change): MassDeletion {
  return {
    from: index,
    to: index,
    keys: 0,
    accuracy: revision > 0 ? "exact" : isLowerBound ? "at least" : "about",
    prefix: key.slice(), // a view would keep its page in memory
    namespace: undefined,
    user: textFromUtf8(user),
    isLeaseEnd: kind === "revoke",
  };
}

function isUpdateOfNamespace({ updates, key }: Change): boolean {
  if (updates !== 1 || key[0] !== 0x2f) return false;
  const isLikely = key[nextSlash(key, 0) + 1] === 0x6e; // "n": most updates need no text
  return isLikely && NAMESPACE_KEY.test(latin1FromBytes(key));
}

/** The first part of a key; the first two after a leading slash, since the first is often that of all keys. */
function groupOf(key: Uint8Array): string {
  const first = nextSlash(key, 0);
  const second = key[0] === 0x2f && first >= 0 ? nextSlash(key, first + 1) : -1;
  return `/${latin1FromBytes(key, 0, Math.max(first, second) + 1)}`;
}

/** Of equal ones, the latest. */
function largest(found: readonly MassDeletion[]): MassDeletion[] {
  return found.toSorted((a, b) => b.keys - a.keys || b.from - a.from).slice(0, FOUND_MAX);
}

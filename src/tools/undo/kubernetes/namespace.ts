/**
 * Selects the changes that belong to a Kubernetes namespace, for `walnut undo --namespace`. They
 * are read from the key history.
 *
 * The deletion of a namespace reaches beyond the objects in it. Controllers release or delete the
 * PersistentVolumes that were bound to its claims, and delete the cluster-wide objects that it
 * owned. They may do so after the namespace is gone, so these objects are followed to the end of
 * the key history.
 */
import { bytesFromLatin1, latin1FromBytes } from "../../../base/binary/text.ts";
import { changeOf, changesIn } from "../key-changes.ts";
import { rowsIn, type KeyChange, type Steps, type KeyHistory } from "../key-history.ts";
import {
  isNamespaceKey,
  objectKeyOf,
  type ObjectKey,
} from "../../../readers/kubernetes/object-keys.ts";
import { factsOf } from "./objects.ts";

export interface Namespace {
  readonly name: string;
  /** The key prefix of the API server. If it is undefined, any prefix matches. */
  readonly root: string | undefined;
}

/**
 * A cluster-wide object that depended on the namespace, and the range of steps in which controllers
 * have changed it.
 */
interface DependentObject {
  readonly first: number;
  /** It is `first - 1` until a change by a controller has been found. */
  last: number;
  /** The object's spec before the first step, as JSON. */
  readonly spec: string;
  /** Whether the object was deleted or got another spec, so that later steps do not count. */
  isFinished: boolean;
}

/**
 * Yields what the steps did to a namespace and to the objects in it. Then it yields what
 * controllers did to the volumes that were bound to the namespace, and to the objects that it
 * owned.
 */
export function* changesOfNamespace(
  keyHistory: KeyHistory,
  namespace: Namespace,
  steps: Steps,
): Generator<KeyChange> {
  const { name, root } = namespace;
  const isInside = (key: Uint8Array): boolean => {
    const object = objectKeyUnder(root, key);
    return object !== undefined && (object.namespace === name || isNamespaceKey(object, name));
  };

  let namespaceUid: string | undefined;
  for (const change of changesIn(keyHistory, steps, isInside)) {
    const isNamespaceItself = objectKeyOf(change.key)!.namespace === undefined;
    if (isNamespaceItself) namespaceUid = factsOf(change.before)?.uid;
    yield change;
  }

  const stepsToEnd = { ...steps, last: keyHistory.store.revision };
  const dependents = findDependents(keyHistory, namespace, namespaceUid, stepsToEnd);
  if (dependents.size > 0) followControllers(keyHistory, stepsToEnd, dependents);
  for (const [key, { first, last }] of dependents) {
    yield changeOf(keyHistory, bytesFromLatin1(key), { first, last });
  }
}

/**
 * Returns the keys of the volumes that the steps have changed and that may have been bound to the
 * namespace, but whose old value cannot be read.
 */
export function unreadableVolumes(
  keyHistory: KeyHistory,
  { name }: Namespace,
  steps: Steps,
): Uint8Array[] {
  const keys: Uint8Array[] = [];
  for (const { key, before, after } of changesIn(keyHistory, steps, isVolumeKey)) {
    if (before === "missing" || factsOf(before) !== undefined) continue;
    const laterFacts = factsOf(after);
    const mayHaveBeenBound = laterFacts === undefined || laterFacts.claim?.namespace === name;
    if (mayHaveBeenBound) keys.push(key);
  }
  return keys;
}

/** Finds, by their keys, the changed cluster-wide objects that the namespace owned or had claimed. */
function findDependents(
  keyHistory: KeyHistory,
  { name, root }: Namespace,
  namespaceUid: string | undefined,
  steps: Steps,
): Map<string, DependentObject> {
  const isClusterWide = (key: Uint8Array): boolean => {
    const object = objectKeyUnder(root, key);
    return object !== undefined && object.namespace === undefined && !isNamespaceKey(object, name);
  };

  const dependents = new Map<string, DependentObject>();
  for (const change of changesIn(keyHistory, steps, isClusterWide)) {
    const facts = factsOf(change.before);
    if (facts === undefined) continue;
    const isOwned = namespaceUid !== undefined && facts.owners.includes(namespaceUid);
    const isBoundVolume = isVolumeKey(change.key) && facts.claim?.namespace === name;
    if (!isOwned && !isBoundVolume) continue;

    const { first } = change.steps;
    const dependent = { first, last: first - 1, spec: facts.spec(), isFinished: false };
    dependents.set(latin1FromBytes(change.key), dependent);
  }
  return dependents;
}

/**
 * Advances `last` of each object over the steps that controllers have made: changes that keep the
 * spec, and the deletion. A new spec, or a new object with the same name, is somebody else's work.
 */
function followControllers(
  keyHistory: KeyHistory,
  steps: Steps,
  dependents: ReadonlyMap<string, DependentObject>,
): void {
  for (const { step, key, keyValue } of rowsIn(keyHistory.store, steps)) {
    const dependent = dependents.get(latin1FromBytes(key));
    if (dependent === undefined || dependent.isFinished) continue;

    const state = keyHistory.stateOf(keyValue);
    const hasSameSpec = factsOf(state)?.spec() === dependent.spec;
    if (hasSameSpec || state === "missing") dependent.last = step;
    dependent.isFinished = !hasSameSpec;
  }
}

/** Parses the key of an object, and returns undefined if it belongs to another API server. */
function objectKeyUnder(root: string | undefined, key: Uint8Array): ObjectKey | undefined {
  const object = objectKeyOf(key);
  return root === undefined || object?.root === root ? object : undefined;
}

function isVolumeKey(key: Uint8Array): boolean {
  return objectKeyOf(key)?.resource === "persistentvolumes";
}

/**
 * Sorts the Kubernetes objects that `walnut undo` puts back, so that the running controllers
 * neither delete nor replace them. The objects are written in stages, with a pause between two
 * stages.
 *
 * - A namespace that is gone comes after its objects. Until it exists, the API server rejects all
 *   writes into it. So no controller can create a new ReplicaSet, Pod or service account in place
 *   of an object that is still to come.
 * - A namespace that is still terminating comes first, which stops its deletion.
 * - An owner comes in an earlier stage than its dependents. The garbage collector remembers the
 *   UIDs of deleted owners. If it sees a Pod before its ReplicaSet, it examines the ReplicaSet,
 *   takes the Deployment for gone without asking, and deletes both the ReplicaSet and the Pod.
 * - A claim comes before its volume. Otherwise the volume would be released, and deleted if that is
 *   its reclaim policy.
 */
import { outlineOf } from "../key-changes.ts";
import type { ChangeOutline, KeyChange } from "../key-history.ts";
import { objectKeyOf } from "../../../readers/kubernetes/object-keys.ts";
import { factsOf } from "./objects.ts";

/** An object that waits to be written, with the facts that decide its position in the order. */
export interface PendingObject {
  /** The object's change without its values, which would take too much memory. */
  readonly change: ChangeOutline;
  readonly uid: string | undefined;
  readonly ownerUids: readonly string[];
  /** For a PersistentVolume, the UID of the claim to which it is bound. */
  readonly claimUid: string | undefined;
  /** The object's stage, unless an owner or a claim forces a later stage. */
  readonly stageMin: number;
  /** Within a stage, objects with a lower rank are written first. */
  readonly rank: number;
  /** The final stage, which `sortIntoStages` sets. */
  stage?: number;
}

/** The stage of a namespace that is gone. It is higher than any chain of owners can reach. */
const DELETED_NAMESPACE_STAGE = 1_000_000;

/** The stage of an encrypted Secret or ConfigMap, which any object may own. */
const STAGE_AFTER_ALL_OWNERS = DELETED_NAMESPACE_STAGE / 2;

/** The usual stage of each resource, for objects whose owners cannot be read due to encryption. */
const ENCRYPTED_STAGES: ReadonlyMap<string, number> = new Map([
  ["replicasets", 1],
  ["controllerrevisions", 1],
  ["endpointslices", 1],
  ["jobs", 1],
  ["pods", 2],
  ["configmaps", STAGE_AFTER_ALL_OWNERS],
  ["secrets", STAGE_AFTER_ALL_OWNERS],
]);

/**
 * Some objects need another object without naming it as their owner: a resource definition, a node,
 * a service, a service account or a claim. These ranks put the needed object first. All other
 * resources have rank 0.
 */
const RANKS: ReadonlyMap<string, number> = new Map([
  ["namespaces", -2],
  ["apiextensions.k8s.io/customresourcedefinitions", -1],
  ["pods", 1],
  ["services/endpoints", 1],
  ["secrets", 1],
  ["persistentvolumeclaims", 2],
  ["persistentvolumes", 3],
]);

/** Extracts from the old value of an object what the sorting needs. The value is not kept. */
export function pendingObjectOf(change: KeyChange): PendingObject {
  const resource = objectKeyOf(change.key)?.resource ?? "";
  const facts = factsOf(change.before);

  let stageMin = 0;
  if (resource === "namespaces" && change.after === "missing") {
    stageMin = DELETED_NAMESPACE_STAGE;
  } else if (facts === undefined) {
    stageMin = ENCRYPTED_STAGES.get(resource) ?? 0;
  }

  return {
    change: outlineOf(change),
    uid: facts?.uid,
    ownerUids: facts?.owners ?? [],
    claimUid: facts?.claim?.uid,
    stageMin,
    rank: RANKS.get(resource) ?? 0,
  };
}

/**
 * Returns the changes in the order of their writes, grouped into stages. Unless a namespace is
 * gone, they form a single stage: while the namespace exists, controllers would use a pause to
 * replace the objects that are still to come.
 */
export function sortIntoStages(objects: readonly PendingObject[]): ChangeOutline[][] {
  const objectsByUid = new Map<string, PendingObject>();
  for (const object of objects) {
    if (object.uid !== undefined) objectsByUid.set(object.uid, object);
  }
  for (const object of objects) assignStage(object, objectsByUid);

  const sorted = objects.toSorted((a, b) => a.stage! - b.stage! || a.rank - b.rank);
  const mayPause = objects.some(({ stageMin }) => stageMin === DELETED_NAMESPACE_STAGE);
  const stages: ChangeOutline[][] = [];
  let previousStage: number | undefined;
  for (const { change, stage } of sorted) {
    const beginsStage = stages.length === 0 || (mayPause && stage !== previousStage);
    if (beginsStage) stages.push([]);
    stages.at(-1)!.push(change);
    previousStage = stage;
  }
  return stages;
}

/** Sets and returns an object's stage, which is after its owners, and not before its claim. */
function assignStage(
  object: PendingObject,
  objectsByUid: ReadonlyMap<string, PendingObject>,
): number {
  if (object.stage !== undefined) return object.stage;

  // This provisional stage ends the recursion if the owners form a cycle.
  object.stage = object.stageMin;

  // An object that is not part of the undo counts as written before the first stage.
  const stageOfUid = (uid: string | undefined): number => {
    const other = uid === undefined ? undefined : objectsByUid.get(uid);
    return other === undefined ? -1 : assignStage(other, objectsByUid);
  };
  object.stage = Math.max(
    object.stageMin,
    stageOfUid(object.claimUid),
    ...object.ownerUids.map((uid) => stageOfUid(uid) + 1),
  );
  return object.stage;
}

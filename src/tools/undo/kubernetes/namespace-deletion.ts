/**
 * Finds the steps in which a Kubernetes namespace was deleted, for `walnut undo --namespace`.
 *
 * Such a deletion consists of many requests. The API server first marks the namespace as
 * terminating. A controller then deletes the objects in it, updates its status, and finally removes
 * its key. So the deletion reaches from the mark to the removal.
 */
import { bytesFromLatin1 } from "../../../base/binary/text.ts";
import { keyValueAt, rowsIn, type KeyState, type Steps, type KeyHistory } from "../key-history.ts";
import {
  isNamespaceKey,
  objectKeyOf,
  type ObjectKey,
} from "../../../readers/kubernetes/object-keys.ts";
import { isTerminating } from "./objects.ts";

export interface NamespaceDeletion {
  /** The key prefix of the API server that has deleted the namespace. */
  readonly root: string;
  readonly steps: Steps;
}

/** The state of the namespace's own key after a step that has changed it. */
interface NamespaceVersion {
  readonly step: number;
  readonly state: KeyState;
}

/**
 * Finds the last deletion of a namespace, which may still be in progress.
 *
 * @param prefix selects the API server, if several Kubernetes clusters share one etcd
 * @returns undefined unless the key history has a deletion together with its beginning
 */
export function findNamespaceDeletion(
  keyHistory: KeyHistory,
  name: string,
  prefix: string,
): NamespaceDeletion | undefined {
  const { store, firstStep } = keyHistory;

  // 1. Collect the versions of the namespace, and the deletions of its default service account, for
  //    each root. A root is the key prefix of an API server.
  const versionsByRoot = new Map<string, NamespaceVersion[]>();
  const accountDeletionsByRoot = new Map<string, number[]>();
  for (const { step, key, keyValue } of rowsIn(store, { first: firstStep, last: store.revision })) {
    const object = objectKeyOf(key);
    if (object === undefined) continue;
    const { root } = object;
    // The prefix may be only the beginning of a root, or may go on to a resource below the root.
    const fitsPrefix = root.startsWith(prefix) || prefix.startsWith(root);
    if (!fitsPrefix) continue;

    if (isNamespaceKey(object, name)) {
      versionsByRoot.getOrInsert(root, []).push({ step, state: keyHistory.stateOf(keyValue) });
    }
    if (isDefaultAccountKey(object, name) && keyHistory.stateOf(keyValue) === "missing") {
      accountDeletionsByRoot.getOrInsert(root, []).push(step);
    }
  }

  // 2. Find the last deletion under each root, and take the deletion that has begun last.
  const deletions: NamespaceDeletion[] = [];
  for (const [root, versions] of versionsByRoot) {
    const accountDeletions = accountDeletionsByRoot.get(root) ?? [];
    const steps = maybeLastDeletion(versions, accountDeletions, store.revision);
    if (steps === undefined) continue;
    if (!hasBeginning(keyHistory, bytesFromLatin1(`${root}namespaces/${name}`), steps)) continue;
    deletions.push({ root, steps: withGap(keyHistory, steps, accountDeletions) });
  }
  return deletions.toSorted((a, b) => a.steps.first - b.steps.first).at(-1);
}

/**
 * Returns the steps from the last mark of a namespace to its removal. If the key was not removed,
 * the steps end where the namespace stops terminating, or else at `endStep`.
 */
function maybeLastDeletion(
  versions: readonly NamespaceVersion[],
  accountDeletions: readonly number[],
  endStep: number,
): Steps | undefined {
  const lastPosition = versions.findLastIndex(
    ({ state }) => state === "missing" || isTerminating(state) === true,
  );
  if (lastPosition < 0) return undefined;
  const { step, state } = versions[lastPosition]!;
  const nextVersionStep = versions[lastPosition + 1]?.step ?? endStep + 1;
  const lastStep = state === "missing" ? step : nextVersionStep - 1;

  let markPosition = lastPosition;
  while (markPosition > 0 && isTerminating(versions[markPosition - 1]!.state) === true) {
    markPosition--;
  }

  // An encrypted namespace does not show its mark. But every namespace has the service account
  // `default`, which is deleted between the mark and the first update of the namespace's status.
  // `isTerminating` returns undefined for an encrypted value.
  const earlierState = versions[markPosition - 1]?.state;
  const isEncrypted = typeof earlierState === "object" && isTerminating(earlierState) === undefined;
  if (isEncrypted) {
    const stepAfterMark = accountDeletions.findLast((deletion) => deletion < step) ?? step + 1;
    markPosition = versions.findLastIndex((version) => version.step < stepAfterMark);
  }

  if (markPosition < 0) return undefined;
  return { first: versions[markPosition]!.step, last: lastStep };
}

/** Whether the steps include the mark: before them, the namespace was neither gone nor marked. */
function hasBeginning(keyHistory: KeyHistory, namespaceKey: Uint8Array, { first }: Steps): boolean {
  const oldKeyValue = keyValueAt(keyHistory.store, namespaceKey, first - 1);
  const before = keyHistory.stateBefore(namespaceKey, first, oldKeyValue);
  return before !== "missing" && isTerminating(before) !== true;
}

/**
 * If the log's beginning is purged, a key history may be made from an older backup, the member's
 * database and the rest of the log. The changes between the backup and the log are called the gap,
 * and their order is known only in part.
 *
 * This widens a deletion that has begun in the gap to the whole gap. Such a deletion is known only
 * from the keys that the backup has and the database lacks, such as the default service account.
 */
function withGap(keyHistory: KeyHistory, steps: Steps, accountDeletions: readonly number[]): Steps {
  const accountStep = accountDeletions.at(-1) ?? steps.first;
  const gap = keyHistory.gapAround?.(steps.first) ?? keyHistory.gapAround?.(accountStep);
  if (gap === undefined) return steps;
  return { first: gap.first, last: Math.max(gap.last, steps.last) };
}

function isDefaultAccountKey(object: ObjectKey, namespace: string): boolean {
  return (
    object.resource === "serviceaccounts" &&
    object.namespace === namespace &&
    object.name === "default"
  );
}

/** Works out what a request has done to the known keys if it took a certain path. */
import type { Compare } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { isPut } from "../../../base/proto/txn-walk.ts";
import type { Truth } from "../../../recovery/inference/compares.ts";
import {
  type Interval,
  type KeyVersion,
  maybeRefine,
  missingVersion,
  type Origin,
  truthOf,
  unknownVersions,
  versionAfterPut,
} from "./key-versions.ts";
import type { KnownKey, KnownKeys } from "./known-keys.ts";
import type { KeyAction, RequestPath } from "./request-paths.ts";

export type VersionsByKey = Map<KnownKey, readonly KeyVersion[]>;

/** The keys as they are before an entry. */
export interface KeysView {
  readonly keys: KnownKeys;
  readonly versionsOf: (key: KnownKey) => readonly KeyVersion[];
}

export interface PathEffects {
  /** The versions of the written keys after the entry. */
  readonly after: VersionsByKey;
  readonly foundCounts: readonly (number | undefined)[];
  hasChanges: Truth;
}

/**
 * Returns the versions that the compared keys must have had, so that the request took a path.
 * Returns undefined if there are none.
 */
export function maybeVersionsBefore(
  { conditions }: RequestPath,
  { keys, versionsOf }: KeysView,
): VersionsByKey | undefined {
  const before: VersionsByKey = new Map();
  const maybeKeyOf = ({ key, rangeEnd }: Compare): KnownKey | undefined =>
    rangeEnd.length > 0 ? undefined : keys.find(key);
  const mayBeFalse = (compare: Compare): boolean => {
    const key = maybeKeyOf(compare);
    return key === undefined || versionsOf(key).some((old) => truthOf(compare, old) !== true);
  };

  for (const { compares, holds } of conditions) {
    // If one of several compares must have been false, that says nothing about each of them.
    const decisive = holds || compares.length === 1 ? compares : compares.filter(mayBeFalse);
    if (!holds && decisive.length === 0) return undefined;
    if (!holds && decisive.length > 1) continue;

    for (const compare of decisive) {
      const key = maybeKeyOf(compare);
      if (key === undefined) continue;
      const versions = (before.get(key) ?? versionsOf(key))
        .map((old) => maybeRefine(old, compare, holds))
        .filter((old) => old !== undefined);
      if (versions.length === 0) return undefined;
      before.set(key, versions);
    }
  }
  return before;
}

/**
 * Applies the writes of a path.
 *
 * @param before the result of `maybeVersionsBefore`
 * @param revision the revision that the entry has made, if it has made one
 */
export function effectsOf(
  { writes, isSummary }: RequestPath,
  { keys, versionsOf }: KeysView,
  before: VersionsByKey,
  origin: Origin,
  revision: Interval,
): PathEffects {
  const after: VersionsByKey = new Map();
  const foundCounts: (number | undefined)[] = [];
  let hasChanges: Truth = false;

  for (const write of writes) {
    let hasFoundKey = false;
    let foundCount: number | undefined;
    for (const key of targetsOf(write, keys)) {
      const olds = after.get(key) ?? before.get(key) ?? versionsOf(key);
      const isHit = (old: KeyVersion): boolean =>
        "ID" in write ? old.lease === write.ID : old.exists;
      if (olds.every(isHit)) hasFoundKey = true;
      if (namesOneKey(write) && hasFoundKey) foundCount = 1;
      if (namesOneKey(write) && !olds.some(isHit)) foundCount = 0;

      if (isSummary) {
        after.set(key, unknownVersions(origin.position, revision[1]));
      } else if (isPut(write)) {
        after.set(key, [versionAfterPut(write, origin, olds, revision, key.keepsValue)]);
      } else if ("ID" in write) {
        // The version has no path, since the revocation need not have deleted this key.
        const missing = missingVersion({ position: origin.position, path: undefined });
        after.set(key, [...new Set(olds.map((old) => (isHit(old) ? missing : old)))]);
      } else {
        after.set(key, [missingVersion(origin)]);
      }
    }

    foundCounts.push(foundCount);
    if (isPut(write) || hasFoundKey) hasChanges = true;
    else if (foundCount !== 0 && hasChanges === false) hasChanges = undefined;
  }
  return isSummary
    ? { after, foundCounts: [], hasChanges: undefined }
    : { after, foundCounts, hasChanges };
}

function namesOneKey(write: KeyAction): boolean {
  return isPut(write) || ("rangeEnd" in write && write.rangeEnd.length === 0);
}

function targetsOf(write: KeyAction, keys: KnownKeys): Iterable<KnownKey> {
  if ("ID" in write) return keys.attachedTo(write.ID);
  if (!isPut(write) && write.rangeEnd.length > 0) return keys.within(write);
  const key = keys.find(write.key);
  return key === undefined ? [] : [key];
}

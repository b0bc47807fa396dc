/**
 * Describes a version that a key may have at some position of the log (`known-keys.ts`), and says
 * how it behaves under compares and puts.
 */
import type { Compare, PutRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { kibibytes } from "../../../base/units.ts";
import { evaluate, requiredBy, type Truth } from "../../../recovery/inference/compares.ts";
import { hashOfPut } from "./stored-history.ts";

/** A compare with a longer value stays open. */
const VALUE_BYTES_MAX = kibibytes(4);
/** A client that has lost a race compares with one of the key's last few revisions. */
const RULED_OUT_MAX = 4;

/** The lowest and the highest possible value of a number. */
export type Interval = readonly [low: number, high: number];

/** The entry that has left a version, and the path that it must have taken for that. */
export interface Origin {
  readonly position: number;
  /** If this is undefined, the version is from `position` or any earlier one. */
  readonly path: number | undefined;
}

/** A field that is undefined is unknown. The numbers of a missing key are 0. */
export interface KeyVersion extends Origin {
  readonly exists: boolean;
  readonly modRevision: Interval;
  readonly createRevision: Interval;
  readonly version: Interval;
  readonly lease: bigint | undefined;
  /** It is kept only for a key whose value some request compares. */
  readonly value: Uint8Array | undefined;
  /** See `hashOfPut`. */
  readonly hash: number | undefined;
  /** Mod revisions that this version does not have, because a compare with them has failed. */
  readonly ruledOut: readonly number[];
}

const ZERO: Interval = [0, 0];
const NONE: readonly number[] = [];

export function missingVersion({ position, path }: Origin): KeyVersion {
  return {
    position,
    path,
    exists: false,
    modRevision: ZERO,
    createRevision: ZERO,
    version: ZERO,
    lease: 0n,
    value: undefined,
    hash: undefined,
    ruledOut: NONE,
  };
}

/** Returns the versions of a key about which nothing is known, given the highest revision so far. */
export function unknownVersions(position: number, revisionMax: number): KeyVersion[] {
  const missing = missingVersion({ position, path: undefined });
  const any: Interval = [1, revisionMax];
  const numbers = { modRevision: any, createRevision: any, version: any };
  return [{ ...missing, exists: true, ...numbers, lease: undefined }, missing];
}

/** Returns the version in a row of `db`, whose origin is not known yet. */
export function storedVersion(keyValue: KeyValue, keepsValue: boolean): KeyVersion {
  const { modRevision, createRevision, version, lease, value } = keyValue;
  return {
    position: 0,
    path: undefined,
    exists: true,
    modRevision: [modRevision, modRevision],
    createRevision: [createRevision, createRevision],
    version: [version, version],
    lease,
    value: keepsValue ? maybeCopy(value) : undefined,
    hash: hashOfPut(keyValue),
    ruledOut: NONE,
  };
}

/**
 * Returns the version that a put leaves.
 *
 * @param olds the versions that the key may have had before
 * @param revision the revision that the put's entry has made
 */
export function versionAfterPut(
  put: PutRequest,
  { position, path }: Origin,
  olds: readonly KeyVersion[],
  revision: Interval,
  keepsValue: boolean,
): KeyVersion {
  // The new revision is above the old one, unless the same entry has already written the key.
  const [oldRevisionMin] = hull(
    olds.map((old) => (old.position < position ? old.modRevision : ZERO)),
  );
  const modRevision: Interval = [Math.max(revision[0], oldRevisionMin + 1), revision[1]];
  const [versionMin, versionMax] = hull(olds.map((old) => old.version));
  const onlyOld = olds.length === 1 ? olds[0] : undefined;
  const newValue = keepsValue ? maybeCopy(put.value) : undefined;
  return {
    position,
    path,
    exists: true,
    modRevision,
    createRevision: hull(olds.map((old) => (old.exists ? old.createRevision : modRevision))),
    version: [versionMin + 1, versionMax + 1],
    lease: put.ignoreLease ? onlyOld?.lease : put.lease,
    value: put.ignoreValue ? onlyOld?.value : newValue,
    hash: put.ignoreValue || put.ignoreLease ? undefined : hashOfPut(put),
    ruledOut: NONE,
  };
}

/** Whether a compare on a single key holds for a version. */
export function truthOf(compare: Compare, version: KeyVersion): Truth {
  const truth = evaluate(compare, () => version);
  if (truth !== undefined) return truth;
  const required = requiredBy(compare);
  const isRuledOut = required?.field === "modRevision" && version.ruledOut.includes(required.value);
  return isRuledOut ? false : undefined;
}

/** Adds to a version what the result of a compare shows. Returns undefined if they contradict. */
export function maybeRefine(
  version: KeyVersion,
  compare: Compare,
  holds: boolean,
): KeyVersion | undefined {
  const truth = truthOf(compare, version);
  if (truth !== undefined) return truth === holds ? version : undefined;

  const required = requiredBy(compare);
  if (required === undefined) return version;
  if (holds) return { ...version, [required.field]: [required.value, required.value] };
  if (required.field !== "modRevision") return version;
  return { ...version, ruledOut: [required.value, ...version.ruledOut].slice(0, RULED_OUT_MAX) };
}

/** Whether a version may be the one that `db` has. */
export function mayBeStored(version: KeyVersion, stored: KeyVersion): boolean {
  return (
    version.exists === stored.exists &&
    (version.hash ?? stored.hash) === stored.hash &&
    mayHaveRevision(version, stored.modRevision[0]) &&
    includes(version.createRevision, stored.createRevision[0]) &&
    includes(version.version, stored.version[0])
  );
}

/** Returns one version that stands for several. Either all of them exist, or none. */
export function mergeVersions(versions: readonly KeyVersion[]): KeyVersion {
  const first = versions[0]!;
  const isRuledOut = (revision: number): boolean =>
    !versions.some((version) => mayHaveRevision(version, revision));
  const { ruledOut } = versions.reduce((a, b) => (b.ruledOut.length > a.ruledOut.length ? b : a));
  return {
    position: Math.max(...versions.map(({ position }) => position)),
    path: undefined,
    exists: first.exists,
    modRevision: hull(versions.map(({ modRevision }) => modRevision)),
    createRevision: hull(versions.map(({ createRevision }) => createRevision)),
    version: hull(versions.map(({ version }) => version)),
    lease: versions.every(({ lease }) => lease === first.lease) ? first.lease : undefined,
    value: undefined,
    hash: undefined,
    ruledOut: ruledOut.filter(isRuledOut),
  };
}

function mayHaveRevision({ modRevision, ruledOut }: KeyVersion, revision: number): boolean {
  return includes(modRevision, revision) && !ruledOut.includes(revision);
}

function includes(interval: Interval, number: number): boolean {
  return interval[0] <= number && number <= interval[1];
}

/** Returns the smallest interval that includes all given ones. */
export function hull(intervals: readonly Interval[]): Interval {
  return intervals.reduce((a, b) => [Math.min(a[0], b[0]), Math.max(a[1], b[1])]);
}

function maybeCopy(value: Uint8Array): Uint8Array | undefined {
  return value.length <= VALUE_BYTES_MAX ? new Uint8Array(value) : undefined;
}

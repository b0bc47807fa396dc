/**
 * Holds, for the keys that a log names, the versions that each may have at the current position.
 *
 * Invariant: one of a key's versions is the true one. If an entry has certainly written the key,
 * the true version has at least that entry's position. The likeliest version is listed first.
 *
 * Knowing nothing about a key is always allowed. So where memory or time would run out, keys are
 * left out, and several versions are merged into a vague one.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import type { KeyRange } from "../../../base/key-ranges.ts";
import { isPut, type KeyRequest, pathOf } from "../../../base/proto/txn-walk.ts";
import { Compare_CompareTarget as CompareTarget } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { DatabaseRow } from "../../../storage/data-directory/database-rows.ts";
import { keyRangeOf } from "../../../storage/mvcc/requests/requests.ts";
import {
  type KeyVersion,
  mergeVersions,
  missingVersion,
  storedVersion,
  unknownVersions,
} from "./key-versions.ts";

/** This many versions of a key are kept apart. The less likely ones are merged. */
const DISTINCT_VERSIONS_MAX = 2;
/** Keys that are only put matter less, and may take only this share of the limit. */
const PUT_KEYS_SHARE = 1 / 8;
/** In one pass, ranges may visit this many times the limit of keys. Then their keys are given up. */
const RANGE_VISITS_PER_KEY = 64;

const MISSING = missingVersion({ position: 0, path: undefined });
/** Most entries of a long log concern no followed key, so they share one empty list. */
const NO_KEYS: readonly KnownKey[] = [];

export class KnownKey {
  versions: readonly KeyVersion[] = [];
  /** The position at which `versions` was last brought up to date. */
  readAt = 0;
  /** Whether some request compares the value. */
  keepsValue = false;
  /** Whether the key can still help to settle an entry. */
  isNeeded = true;

  /** The version in `db` at the base revision of its history (`stored-history.ts`). */
  base: KeyVersion = MISSING;
  /** The revision that has replaced `base`. */
  baseEnd = Infinity;
  hasSeenBase = false;
  /** The newest version in `db`. */
  newest: KeyVersion = MISSING;
}

export class KnownKeys {
  readonly #keysMax: number;
  readonly #keys = new Map<string, KnownKey>();
  /** The names of the keys in order. They are sorted when the first range is needed. */
  #sortedNames: string[] | undefined;
  #rangeVisitsLeft = 0;
  /** The keys that may have been attached to each lease. They may have left it since. */
  readonly #keysByLease = new Map<bigint, Set<KnownKey>>();
  /** For each position, the keys that its entry has concerned. Most entries have a single key. */
  readonly #keysAt: (KnownKey | readonly KnownKey[] | undefined)[] = [undefined];
  /** The last lookup, because a transaction usually names one key several times. */
  #lastLookup: { readonly bytes: Uint8Array; readonly key: KnownKey | undefined } | undefined;

  constructor(keysMax: number) {
    this.#keysMax = keysMax;
  }

  get size(): number {
    return this.#keys.size;
  }

  /** Adds the keys that a request names. Call it for all requests before any other method. */
  addKeysOf(request: KeyRequest): void {
    this.#keysAt.push(undefined);
    const { writes } = pathOf(request, ({ compare }) => {
      for (const { key, target } of compare) {
        const knownKey = this.#maybeAdd(key, this.#keysMax);
        if (knownKey !== undefined && target === CompareTarget.VALUE) knownKey.keepsValue = true;
      }
      return undefined;
    });
    for (const write of writes) {
      this.#maybeAdd(write.key, isPut(write) ? this.#keysMax * PUT_KEYS_SHARE : this.#keysMax);
    }
  }

  /** Adds the next row of the database. */
  addRow({ revision, isTombstone, keyValue }: DatabaseRow, baseRevision: number): void {
    const key = this.find(keyValue.key);
    if (key === undefined) return;
    key.newest = isTombstone ? MISSING : storedVersion(keyValue, key.keepsValue);
    if (revision <= baseRevision) key.base = key.newest;
    else key.baseEnd = Math.min(key.baseEnd, revision);
  }

  /** Begins a pass. Before the log, the revision was at most `revisionMax`. */
  reset(revisionMax: number): void {
    // At revision 1, no key has been written yet.
    const versions = revisionMax === 1 ? [MISSING] : unknownVersions(0, revisionMax);
    for (const key of this.#keys.values()) {
      key.versions = versions;
      key.readAt = 0;
      key.hasSeenBase = false;
    }
    this.#keysByLease.clear();
    this.#rangeVisitsLeft = this.#keysMax * RANGE_VISITS_PER_KEY;
  }

  find(key: Uint8Array): KnownKey | undefined {
    if (this.#lastLookup === undefined || !equalBytes(this.#lastLookup.bytes, key)) {
      this.#lastLookup = { bytes: key, key: this.#keys.get(latin1FromBytes(key)) };
    }
    return this.#lastLookup.key;
  }

  noteKeysAt(position: number, keys: ReadonlySet<KnownKey>): void {
    this.#keysAt[position] = keys.size > 1 ? [...keys] : (keys.values().next().value ?? NO_KEYS);
  }

  /** Whether the entry at a position may concern one of these keys. */
  concern(position: number): boolean {
    const keys = this.#keysAt[position];
    if (keys instanceof KnownKey) return keys.isNeeded;
    return keys?.some(({ isNeeded }) => isNeeded) ?? true;
  }

  /** Forgets the keys that no open entry concerns, which makes the next pass faster. */
  keepKeysOf(isOpen: (position: number) => boolean): void {
    for (const key of this.#keys.values()) key.isNeeded = false;
    for (const [position, keys] of this.#keysAt.entries()) {
      if (keys === undefined || !isOpen(position)) continue;
      for (const key of keys instanceof KnownKey ? [keys] : keys) key.isNeeded = true;
    }
    for (const [name, key] of this.#keys) if (!key.isNeeded) this.#keys.delete(name);
    this.#sortedNames = undefined;
    this.#lastLookup = undefined;
  }

  all(): Iterable<KnownKey> {
    return this.#keys.values();
  }

  within({ key, rangeEnd }: KeyRange): KnownKey[] {
    const { key: start, end } = keyRangeOf(key, rangeEnd);
    this.#sortedNames ??= [...this.#keys.keys()].sort();
    const names = this.#sortedNames;
    const low = countBefore(names, start);
    const high = Math.max(low, end === "" ? names.length : countBefore(names, end!));

    this.#rangeVisitsLeft -= high - low;
    if (this.#rangeVisitsLeft >= 0) {
      return names.slice(low, high).map((name) => this.#keys.get(name)!);
    }
    this.#lastLookup = undefined;
    // The caller still gets these keys, since it may hold them already.
    return names.splice(low, high - low).map((name) => {
      const knownKey = this.#keys.get(name)!;
      this.#keys.delete(name);
      return knownKey;
    });
  }

  /** Returns the keys of which a version may be attached to a lease. */
  attachedTo(lease: bigint): Iterable<KnownKey> {
    return this.#keysByLease.get(lease) ?? [];
  }

  forgetLease(lease: bigint): void {
    this.#keysByLease.delete(lease);
  }

  /** Replaces the versions of a key. The likeliest must come first. */
  set(key: KnownKey, versions: readonly KeyVersion[]): void {
    key.versions =
      versions.length <= DISTINCT_VERSIONS_MAX + 2 ? versions : withRestMerged(versions);
    for (const { lease } of key.versions) {
      if (lease === undefined || lease === 0n) continue;
      this.#keysByLease.getOrInsertComputed(lease, () => new Set()).add(key);
    }
  }

  #maybeAdd(key: Uint8Array, keysMax: number): KnownKey | undefined {
    if (this.#keys.size >= keysMax) return this.#keys.get(latin1FromBytes(key));
    return this.#keys.getOrInsertComputed(latin1FromBytes(key), () => new KnownKey());
  }
}

/** Merges the less likely versions into one that exists and one that is missing. */
function withRestMerged(versions: readonly KeyVersion[]): KeyVersion[] {
  const kept = versions.slice(0, DISTINCT_VERSIONS_MAX);
  for (const exists of [true, false]) {
    const group = versions.filter(
      (version, i) => i >= DISTINCT_VERSIONS_MAX && version.exists === exists,
    );
    if (group.length > 0) kept.push(group.length === 1 ? group[0]! : mergeVersions(group));
  }
  return kept;
}

/** Returns the number of sorted names that come before a name. */
function countBefore(names: readonly string[], name: string): number {
  let low = 0;
  let high = names.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (names[middle]! < name) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Joins the stored versions of a key with the changes that the log shows, by their revisions.
 *
 * The store has the newest versions without a gap, and the log has older ones, too. Where a
 * change's revision is open, its order may still place it: the last certain change before a known
 * version has made the stored version before that one.
 */
import { crc32c } from "../../base/binary/crc32c.ts";
import { isCertainChange, type KeyChange, type KeyChanges } from "./key-changes.ts";
import { DELETION, type KeyVersion, type StoredVersion } from "./key-version.ts";

/** The versions of a key that a database or a server has. */
export interface StoredVersions {
  /** The versions, oldest first. Of those up to the last compaction, only the newest is left. */
  readonly versions: readonly StoredVersion[];
  /** The last entry that the store has applied. */
  readonly consistentIndex: number;
  /** No version after this revision is missing. */
  readonly completeAfter: number;
  /** Whether older versions were left out to save memory. */
  readonly hasOmittedVersions: boolean;
}

/** Stands for a store that cannot be read. */
export const NO_STORED_VERSIONS: StoredVersions = {
  versions: [],
  consistentIndex: 0,
  completeAfter: Infinity,
  hasOmittedVersions: false,
};

export interface JoinedVersions {
  /** The versions, oldest first. */
  readonly versions: readonly KeyVersion[];
  /** The entries that may have changed the key, but cannot be listed as versions. */
  readonly unclearIndexes: readonly number[];
}

type LogChanges = Pick<KeyChanges, "list" | "lastIndex" | "lastMissingIndex" | "lastOmittedIndex">;

/** The state of the key before the first entry of a log that lacks nothing. */
const NEVER_WRITTEN = { ...DELETION, revision: 1, entry: undefined, isCertain: true };

/** The fingerprint of a deletion. That of a put is the checksum of its value. */
const DELETED = -1;

export function joinVersions(stored: StoredVersions, log: LogChanges): JoinedVersions {
  const positions = placeChanges(stored, log);
  const unclaimed = new UnclaimedVersions(stored.versions, new Set(positions.values()));
  const list = new VersionList(stored.versions);
  const unclearIndexes: number[] = [];

  let lastMissingIndex = 0;
  for (const change of log.list) {
    const { entry, revision, earlierRevision } = change;
    const isStored = entry.index <= stored.consistentIndex;
    const position = positions.get(change);

    // 1. List the stored versions that are older. They tell the state of the key, unless entries
    //    are missing that the store has not applied.
    const missingIndex = Math.max(change.lastMissingIndex, log.lastOmittedIndex);
    const followsGap = missingIndex > lastMissingIndex;
    lastMissingIndex = missingIndex;
    if (followsGap) list.forgetState();
    list.addStoredUpTo(isStored ? earlierRevision : Infinity);
    if (followsGap && missingIndex > stored.consistentIndex) list.forgetState();

    // 2. List the version of the change itself.
    if (position !== undefined) {
      list.addStoredAt(position, change);
    } else if (isStored && revision === undefined && unclaimed.mayBeFrom(change)) {
      unclearIndexes.push(entry.index);
      list.forgetState();
    } else if (isStored && earlierRevision >= stored.completeAfter && !isCertainChange(change)) {
      // The store would have its version, so it has made none.
    } else if (change.effect.kind === "revoke" && list.state?.lease === undefined) {
      // Few of the leases that end have any given key, so such an entry is not listed.
      if (list.state?.deleted === true) continue;
      unclearIndexes.push(entry.index);
      list.forgetState();
    } else {
      list.addLogged(change);
    }
  }
  list.addStoredUpTo(Infinity);
  return { versions: list.versions, unclearIndexes };
}

/** Returns for each change that has certainly made a stored version the position of that version. */
function placeChanges(
  { versions, consistentIndex }: StoredVersions,
  log: LogChanges,
): Map<KeyChange, number> {
  const positions = new Map<KeyChange, number>();

  // The walk goes backwards. While it is in step, `position` is that of the newest version that was
  // made by the current change or before it.
  let position = versions.length - 1;
  let isInStep = log.lastIndex >= consistentIndex;
  let { lastMissingIndex } = log;
  for (const change of log.list.toReversed()) {
    const { entry, revision } = change;
    if (entry.index > consistentIndex) continue;
    if (lastMissingIndex > entry.index) isInStep = false;
    ({ lastMissingIndex } = change);

    if (revision !== undefined) {
      while (position >= 0 && versions[position]!.revision > revision) position--;
      if (versions[position]?.revision === revision) positions.set(change, position--);
      isInStep = true;
    } else if (isInStep && position >= 0) {
      const fits = canHaveMade(change, versions[position]!);
      if (fits && isCertainChange(change)) positions.set(change, position--);
      else if (fits || isCertainChange(change)) isInStep = false;
    }
  }
  return positions;
}

function canHaveMade(change: KeyChange, version: StoredVersion): boolean {
  const fingerprint = maybeFingerprintOf(change);
  const isLater = version.revision > change.earlierRevision;
  return isLater && (fingerprint === undefined || fingerprint === fingerprintOf(version));
}

function fingerprintOf({ value }: StoredVersion): number {
  return value === undefined ? DELETED : crc32c(0, value);
}

/** Returns undefined if the request alone does not show the version that it makes. */
function maybeFingerprintOf({ effect }: KeyChange): number | undefined {
  if (effect.kind === "several") return undefined;
  if (effect.kind !== "put") return DELETED;
  return effect.put.ignoreValue ? undefined : crc32c(0, effect.put.value);
}

/** The stored versions for which no change was found. */
class UnclaimedVersions {
  /** The newest revision for each fingerprint. That for undefined is the newest of all. */
  readonly #revisions = new Map<number | undefined, number>();

  constructor(versions: readonly StoredVersion[], claimedPositions: ReadonlySet<number>) {
    for (const [position, version] of versions.entries()) {
      if (claimedPositions.has(position)) continue;
      this.#revisions.set(fingerprintOf(version), version.revision);
      this.#revisions.set(undefined, version.revision);
    }
  }

  /** Whether a change may have made one of them. Listing both would show one version twice. */
  mayBeFrom(change: KeyChange): boolean {
    return (this.#revisions.get(maybeFingerprintOf(change)) ?? 0) > change.earlierRevision;
  }
}

/** The versions so far, with the state of the key after them. */
class VersionList {
  readonly versions: KeyVersion[] = [];
  /** The newest version, if nothing can have changed the key since. */
  state: KeyVersion | undefined = NEVER_WRITTEN;

  readonly #stored: readonly StoredVersion[];
  #storedCount = 0;
  /** How many of the newest versions are consecutive puts whose numbers are not known yet. */
  #unnumberedCount = 0;

  constructor(stored: readonly StoredVersion[]) {
    this.#stored = stored;
  }

  forgetState(): void {
    this.state = undefined;
    this.#unnumberedCount = 0;
  }

  addStoredUpTo(revision: number): void {
    while (this.#storedCount < this.#stored.length) {
      const version = this.#stored[this.#storedCount]!;
      if (version.revision > revision) return;
      this.#storedCount++;
      this.forgetState();
      this.#add(version);
    }
  }

  addStoredAt(position: number, { entry }: KeyChange): void {
    const version = this.#stored[position]!;
    this.addStoredUpTo(version.revision - 1);
    this.#storedCount = position + 1;
    this.#add({ ...version, entry });
  }

  /** Adds the version of a change that the store does not have, unless it has changed nothing. */
  addLogged(change: KeyChange): void {
    const { effect, hasRun, revision, entry } = change;
    const { state } = this;
    const exists = change.hasFoundKey ?? (state && !state.deleted);
    const origin = { revision, entry, isCertain: hasRun };

    if (effect.kind === "put") {
      const { value, lease, ignoreValue, ignoreLease } = effect.put;
      const previousNumber = exists === false ? 0 : state?.version;
      this.#add({
        ...origin,
        version: previousNumber === undefined ? undefined : previousNumber + 1,
        deleted: false,
        value: ignoreValue ? state?.value : value,
        lease: ignoreLease ? state?.lease : lease,
      });
    } else if (effect.kind === "several") {
      this.#add({ ...origin, ...DELETION, version: undefined, deleted: false });
    } else if (effect.kind === "transient") {
      this.#add({ ...origin, ...DELETION });
    } else if (exists !== false && (effect.kind === "delete" || effect.lease === state?.lease)) {
      this.#add({ ...origin, ...DELETION, isCertain: hasRun && exists === true });
      // Whether or not it has found the key, the key is now gone.
      if (hasRun) this.state = NEVER_WRITTEN;
    }
  }

  #add(version: KeyVersion): void {
    const { versions } = this;
    versions.push(version);
    if (!version.isCertain) return this.forgetState();
    this.state = version;
    if (version.version === undefined) {
      this.#unnumberedCount++;
      return;
    }

    // The key is older than the log, so the puts before this one are numbered backwards.
    for (let back = 1; back <= Math.min(this.#unnumberedCount, version.version - 1); back++) {
      const position = versions.length - 1 - back;
      versions[position] = { ...versions[position]!, version: version.version - back };
    }
    this.#unnumberedCount = 0;
  }
}

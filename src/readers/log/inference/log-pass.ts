/**
 * Makes one pass through consecutive entries. It is an applier for keys that are only partly known.
 *
 * Forwards, the possible versions of the keys rule out paths of a request. Backwards, a compare
 * that has certainly held, or a row of `db`, rules out versions of its key. That shows which
 * earlier entry has written the key, and which later entries have not. The next pass starts from
 * there.
 */
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { requiredBy } from "../../../recovery/inference/compares.ts";
import type { Statements } from "../entries/known-outcome.ts";
import { type Evidence, pathsOfMark } from "./evidence.ts";
import { hull, type KeyVersion, mayBeStored, missingVersion, truthOf } from "./key-versions.ts";
import type { KnownKey, KnownKeys } from "./known-keys.ts";
import type { Mark } from "./marks.ts";
import {
  effectsOf,
  type KeysView,
  maybeVersionsBefore,
  type PathEffects,
  type VersionsByKey,
} from "./path-effects.ts";
import { hasPath, pathsOf, REJECTION, type RequestPath } from "./request-paths.ts";
import { Contradiction } from "./revision-bounds.ts";
import { ANY_CHANGE, signatureOf } from "./stored-history.ts";

/** A path is compared with the rows of `db` only if so few revisions are left for its entry. */
const CHECKED_REVISIONS_MAX = 16;

/** A path that the current entry may have taken, with what follows from that. */
interface Candidate extends PathEffects {
  readonly number: number;
  readonly path: RequestPath;
  readonly before: VersionsByKey;
}

export class LogPass {
  readonly #evidence: Evidence;
  readonly #keys: KnownKeys;
  /** The position of the last entry that `db` has applied, or -1 without a database. */
  readonly #databasePosition: number;
  readonly #possibleKeys: KeysView;
  readonly #likelyKeys: KeysView;

  #position = 0;
  /** The last entry that may have deleted keys by revoking their lease. */
  #lastRevocation = 0;
  /** The lowest and the highest revision up to which the history may be compacted. */
  #compactedMin = -1;
  #compactedMax: number;

  constructor(evidence: Evidence, keys: KnownKeys, databasePosition: number) {
    this.#evidence = evidence;
    this.#keys = keys;
    this.#databasePosition = databasePosition;
    this.#possibleKeys = { keys, versionsOf: (key) => this.#versionsOf(key) };
    this.#likelyKeys = { keys, versionsOf: (key) => likeliestOf(this.#versionsOf(key)) };
    this.#compactedMax = evidence.bounds.high(0);

    keys.reset(evidence.bounds.high(0));
    if (databasePosition === 0) this.#observeDatabase();
  }

  /**
   * Follows the next entry, unless it is settled, and concerns no key that is still followed.
   *
   * @param recorded its outcome, if the member has recorded it
   * @throws Contradiction
   */
  follow(
    request: Partial<InternalRaftRequest>,
    mark: Mark,
    recorded: Statements | undefined,
  ): void {
    this.#position++;
    const isNeeded = this.#evidence.isOpen(this.#position) || this.#keys.concern(this.#position);
    const mayBeSkipped = request.compaction === undefined && request.leaseRevoke === undefined;
    if (isNeeded || !mayBeSkipped) this.#followRequest(request, mark, recorded);
    if (this.#position === this.#databasePosition) this.#observeDatabase();
  }

  #followRequest(
    request: Partial<InternalRaftRequest>,
    mark: Mark,
    recorded: Statements | undefined,
  ): void {
    const evidence = this.#evidence;
    const position = this.#position;
    const paths = pathsOf(request);
    if (recorded === undefined) {
      evidence.keepPaths(position, pathsOfMark(mark, paths));
    } else {
      evidence.keepPaths(position, pathOfRecord(recorded, paths));
      evidence.bounds.setChanges(position, recorded.hasChanges!);
      evidence.bounds.narrow(position, recorded.revision!, recorded.revision!);
    }
    evidence.bounds.countForwards(position);

    if (request.txn !== undefined || paths[1]!.writes.length > 0) {
      this.#followWrites(paths, mark === "admitted" && recorded === undefined);
    } else {
      evidence.bounds.setChanges(position, false);
    }
    evidence.bounds.countForwards(position);

    if (request.compaction !== undefined) this.#onCompaction(request.compaction.revision, mark);
    if (request.leaseRevoke !== undefined) this.#onRevocation(request.leaseRevoke.ID);
  }

  /** @param isAdmitted whether only its own operations can have made the request fail */
  #followWrites(paths: readonly RequestPath[], isAdmitted: boolean): void {
    const evidence = this.#evidence;
    const position = this.#position;

    // 1. Rule out the paths that contradict the keys or the revisions.
    const candidates = this.#candidatesOf(paths, isAdmitted);
    const changing = candidates.filter(({ hasChanges }) => hasChanges !== false);
    const idle = candidates.filter(({ hasChanges }) => hasChanges !== true);
    evidence.keepPathsByEffect(position, maskOf(changing), maskOf(idle));

    // 2. Note what a change by this entry looks like, if only one path can make it.
    const onlyChange = changing.length === 1 ? changing[0] : undefined;
    evidence.bounds.setSignature(position, onlyChange ? signatureOf(onlyChange.path) : ANY_CHANGE);
    if (onlyChange !== undefined) evidence.setFoundCounts(position, onlyChange.foundCounts);

    // 3. Choose the likeliest path, and take its compares as hints.
    const likely = this.#chooseLikely(candidates);
    this.#addHints(likely);

    // 4. Update the keys. The versions of the likeliest path come first.
    if (likely !== candidates[0]) {
      candidates.sort((a, b) => Number(b === likely) - Number(a === likely));
    }
    const keys = new Set<KnownKey>();
    for (const { before, after } of candidates) {
      for (const key of before.keys()) keys.add(key);
      for (const key of after.keys()) keys.add(key);
    }
    for (const key of keys) this.#updateKey(key, candidates);
    this.#keys.noteKeysAt(position, keys);
  }

  #candidatesOf(paths: readonly RequestPath[], isAdmitted: boolean): Candidate[] {
    const { bounds } = this.#evidence;
    const mask = this.#evidence.pathsAt(this.#position);
    const hasChanges = bounds.hasChanges(this.#position);

    const candidates: Candidate[] = [];
    for (const [number, path] of paths.entries()) {
      if (!hasPath(mask, number)) continue;
      if (number === REJECTION && isAdmitted && !this.#mayFail(paths)) continue;
      const candidate = this.#maybeRun(number, path, this.#possibleKeys);
      if (candidate === undefined) continue;

      if (candidate.hasChanges !== false && !this.#mayMakeRevision(path)) {
        if (candidate.hasChanges === true) continue;
        candidate.hasChanges = false;
      }
      if (hasChanges === undefined || candidate.hasChanges !== !hasChanges) {
        candidates.push(candidate);
      }
    }
    return candidates;
  }

  #maybeRun(number: number, path: RequestPath, view: KeysView): Candidate | undefined {
    const before = maybeVersionsBefore(path, view);
    if (before === undefined) return undefined;
    const position = this.#position;
    const revision = this.#evidence.bounds.madeBy(position);
    const effects = effectsOf(path, view, before, { position, path: number }, revision);
    const { after, foundCounts, hasChanges } = effects;
    return { number, path, before, after, foundCounts, hasChanges };
  }

  #mayFail(paths: readonly RequestPath[]): boolean {
    return paths.some(
      (path) => path.mayFail && maybeVersionsBefore(path, this.#possibleKeys) !== undefined,
    );
  }

  /** Whether a path fits one of the revisions that the current entry can have made. */
  #mayMakeRevision(path: RequestPath): boolean {
    const { bounds, history } = this.#evidence;
    const [low, high] = bounds.madeBy(this.#position);
    if (high - low >= CHECKED_REVISIONS_MAX) return true;
    for (let revision = low; revision <= high; revision++) {
      if (history.fitsPath(revision, path)) return true;
    }
    return false;
  }

  /**
   * Clients compare with what they have just read. So the likeliest path is the first one that the
   * likeliest versions of the keys allow.
   */
  #chooseLikely(candidates: readonly Candidate[]): Candidate {
    const applied = candidates.filter(({ number }) => number !== REJECTION);
    let likely = applied[0] ?? candidates[0]!;
    let { hasChanges } = likely;
    if (applied.length > 1 || hasChanges === undefined) {
      for (const candidate of applied) {
        const run = this.#maybeRun(candidate.number, candidate.path, this.#likelyKeys);
        if (run === undefined) continue;
        likely = candidate;
        hasChanges = candidate.hasChanges ?? run.hasChanges;
        break;
      }
    }

    // A deletion of unknown keys likely finds some. Most leases have no keys left when they end.
    hasChanges ??= likely.path.writes.some((write) => "key" in write);
    this.#evidence.setLikely(this.#position, likely.number, hasChanges);
    return likely;
  }

  /** A transaction that replaces a version names that version's revision (`revision-runs.ts`). */
  #addHints({ path, after }: Candidate): void {
    for (const { compares, holds } of path.conditions) {
      for (const compare of holds ? compares : []) {
        const required = requiredBy(compare);
        const key = required?.field === "modRevision" ? this.#keys.find(compare.key) : undefined;
        if (key === undefined || !after.has(key)) continue;
        const version = key.versions[0]!;
        if (truthOf(compare, version) !== false) this.#addHint(version, required!.value);
      }
    }
  }

  #addHint({ exists, position, path }: KeyVersion, revision: number): void {
    if (exists && path !== undefined) this.#evidence.runs.addHint(position, revision);
  }

  #updateKey(key: KnownKey, candidates: readonly Candidate[]): void {
    const olds = key.versions;
    if (candidates.every(({ before }) => before.has(key))) {
      this.#learn(olds, union(candidates.map(({ before }) => before.get(key)!)));
    }

    // What the compares of a path show holds afterwards only if no other path keeps the key, too.
    const keepers = candidates.filter(({ after }) => !after.has(key));
    const kept = (keepers.length === 1 ? keepers[0]!.before.get(key) : undefined) ?? olds;
    this.#keys.set(key, union(candidates.map(({ after }) => after.get(key) ?? kept)));
  }

  /** Concludes what earlier entries did from the versions that a key can still have. */
  #learn(olds: readonly KeyVersion[], remaining: readonly KeyVersion[]): void {
    const evidence = this.#evidence;
    const { position, path, exists } = newestOf(remaining);

    // An entry that is newer than all remaining versions has not written the key.
    for (const old of olds) {
      if (old.position > position && old.path !== undefined) {
        evidence.keepPaths(old.position, ~(1 << old.path));
      }
    }

    const isOnlyOrigin = remaining.every((old) => old.position === position && old.path === path);
    if (!isOnlyOrigin || path === undefined) return;
    evidence.keepPaths(position, 1 << path);
    if (!exists) return;
    evidence.bounds.setChanges(position, true);
    evidence.bounds.narrow(position, ...hull(remaining.map(({ modRevision }) => modRevision)));
  }

  /** Returns the versions that a key may have before the current entry. */
  #versionsOf(key: KnownKey): readonly KeyVersion[] {
    if (key.readAt === this.#position) return key.versions;
    this.#followRevocations(key);

    const { bounds, history } = this.#evidence;
    const baseStart = key.base.exists ? key.base.modRevision[0] : history.baseRevision;
    const hasBase =
      this.#position <= this.#databasePosition &&
      bounds.low(this.#position - 1) >= baseStart &&
      bounds.high(this.#position - 1) < key.baseEnd;
    if (hasBase && !key.hasSeenBase) {
      key.hasSeenBase = true;
      this.#observe(key, key.base);
    }
    return key.versions;
  }

  /** A version whose lease is unknown may have been deleted by any revocation. */
  #followRevocations(key: KnownKey): void {
    const position = this.#lastRevocation;
    const isNew = position > 0 && position >= key.readAt;
    if (isNew && key.versions.some(({ lease }) => lease === undefined)) {
      this.#keys.set(key, [...key.versions, missingVersion({ position, path: undefined })]);
    }
    key.readAt = this.#position;
  }

  #observeDatabase(): void {
    for (const key of this.#keys.all()) {
      this.#followRevocations(key);
      this.#observe(key, key.newest);
    }
  }

  /** Notes that a key has a version from `db` now. */
  #observe(key: KnownKey, stored: KeyVersion): void {
    const likely = key.versions[0]!;
    if (likely.hash === stored.hash) this.#addHint(likely, stored.modRevision[0]);

    const remaining = key.versions
      .filter((version) => mayBeStored(version, stored))
      .map(({ position, path }) => ({ ...stored, position, path }));
    if (remaining.length === 0) throw new Contradiction(this.#position);
    this.#learn(key.versions, remaining);

    const newest = newestOf(remaining);
    this.#keys.set(key, [remaining.length === 1 ? newest : { ...newest, path: undefined }]);
  }

  #onRevocation(lease: bigint): void {
    const { bounds } = this.#evidence;
    if (bounds.hasChanges(this.#position) !== false) this.#lastRevocation = this.#position;
    if (!hasPath(this.#evidence.pathsAt(this.#position), REJECTION)) this.#keys.forgetLease(lease);
  }

  /** A compaction fails if its revision is in the future, or if that is compacted already. */
  #onCompaction(revision: number, mark: Mark): void {
    const evidence = this.#evidence;
    const position = this.#position;
    const { bounds } = evidence;
    const isValid = revision > this.#compactedMax && revision <= bounds.low(position);
    if (revision <= this.#compactedMin || revision > bounds.high(position)) {
      evidence.keepPaths(position, 1 << REJECTION);
    } else if (isValid && mark === "admitted" && !bounds.hasBumps) {
      evidence.keepPaths(position, ~(1 << REJECTION));
    }

    const mask = evidence.pathsAt(position);
    if (mask !== 1 << REJECTION) this.#compactedMax = Math.max(this.#compactedMax, revision);
    if (!hasPath(mask, REJECTION)) this.#compactedMin = revision;
  }
}

/** Returns the path that a recorded outcome names, as a bit mask. */
function pathOfRecord({ verdict, branches }: Statements, paths: readonly RequestPath[]): number {
  if (verdict === "rejected") return 1 << REJECTION;
  const number = paths.findIndex(
    ({ conditions }, i) =>
      i !== REJECTION && conditions.every(({ holds }, j) => holds === branches[j]),
  );
  return number < 0 ? 0 : 1 << number;
}

function maskOf(candidates: readonly Candidate[]): number {
  return candidates.reduce((mask, { number }) => mask | (1 << number), 0);
}

function union(lists: readonly (readonly KeyVersion[])[]): readonly KeyVersion[] {
  if (lists.length === 1) return lists[0]!;
  const versions: KeyVersion[] = [];
  for (const list of lists) {
    for (const version of list) if (!versions.includes(version)) versions.push(version);
  }
  return versions;
}

/** Returns the first version. For an unknown key, that is the existing and the missing one. */
function likeliestOf(versions: readonly KeyVersion[]): readonly KeyVersion[] {
  const { position, path } = versions[0]!;
  return versions.filter((version) => version.position === position && version.path === path);
}

function newestOf(versions: readonly KeyVersion[]): KeyVersion {
  return versions.reduce((a, b) => (b.position > a.position ? b : a));
}

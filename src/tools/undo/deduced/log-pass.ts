/**
 * When `walnut undo` cannot replay a log because its beginning is purged, it infers what each
 * request did to the keys, in several passes (`deduce.ts`). This file makes one pass. It is an
 * applier that can say "probably". It judges a request by what is known about the keys so far, and
 * by the revision bounds of the previous pass: the lowest and the highest possible revision after
 * each entry.
 *
 * A pass has two results. `keys` gets a record for each change, with a doubt unless the change is
 * proven. `evidence` gets the facts from which the next revision bounds are computed.
 *
 * The doubt `request` means that the write is only presumed, since its request may have failed. The
 * doubt `backup` means that the record is from the backup, a database that ends before the log
 * begins, so that the key may have changed since. A record has 0 in place of a version or a
 * revision that is not known.
 *
 * The records are numbered as steps (`known-keys.ts`). The first steps are the seeds, which are the
 * versions from before the log. Entries are numbered by their position: 1 is the first entry that
 * is read, and 0 stands for everything before it.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { KeySet } from "../../../base/collections/key-set.ts";
import type { Compare, PutRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import {
  AlarmRequest_AlarmAction as AlarmAction,
  AlarmType,
  type AlarmRequest,
} from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { isPut } from "../../../base/proto/txn-walk.ts";
import { type Bounds, MISSING_KEY, requiredBy } from "../../../recovery/inference/compares.ts";
import { isGeneratedLease } from "../../../recovery/inference/writes.ts";
import type { TextKeyRange } from "../../../storage/mvcc/key-index/key-index.ts";
import { keyRangeOf } from "../../../storage/mvcc/requests/requests.ts";
import {
  comparedNumbersOf,
  countWritingBranches,
  likelyPath,
  type ComparedNumbers,
  type KeyAction,
  type LikelyFacts,
  type LikelyPath,
} from "./conditions.ts";
import { MISSING_RECORD, type KeyRecord, type KnownKeys, type StoredRecord } from "./known-keys.ts";
import { RevisionEvidence, type Effect, type RevisionBounds } from "./revision-bounds.ts";

export interface PassOptions {
  readonly entryCount: number;
  /** The revision bounds that the previous pass has found. */
  readonly bounds: RevisionBounds;
  /**
   * After this position, a key without a record is missing, because the database would have it
   * otherwise.
   */
  readonly completeAfter: number;
  /** Whether requests may have been rejected for missing permissions. */
  readonly hasAuth: boolean;
}

/** A deletion is blind if it may have deleted keys that the pass has no records for. */
export interface BlindDeletion {
  readonly position: number;
  /** The deleted range, or undefined for the revocation of a lease. */
  readonly range: TextKeyRange | undefined;
}

/** The deletion of a key or a range, or the revocation of a lease. Only the latter has an `ID`. */
type Deletion = Exclude<KeyAction, PutRequest>;

/** Whether a statement likely holds. Only the four values below exist, so `===` compares them. */
interface Guess {
  readonly holds: boolean;
  readonly isCertain: boolean;
}

const NO: Guess = { holds: false, isCertain: true };
const YES: Guess = { holds: true, isCertain: true };
const LIKELY: Guess = { holds: true, isCertain: false };
const UNLIKELY: Guess = { holds: false, isCertain: false };

export class LogPass {
  readonly keys: KnownKeys;
  readonly evidence: RevisionEvidence;
  /** The ranges that were certainly deleted. A key in them that has no record is missing. */
  readonly deletedRanges = new KeySet();
  /**
   * The blind deletions of ranges and leases. The blind deletion of a single key leaves a record
   * instead.
   */
  readonly blindDeletions: BlindDeletion[] = [];

  readonly #options: PassOptions;
  #position = 0;
  /** The last step that the seeds have taken. All later steps are from the log. */
  readonly #lastSeedStep: number;
  /** For each step after `#lastSeedStep`, the position of the entry that has made it. */
  readonly #stepPositions: number[] = [];
  /** The steps of presumed writes that a later request contradicts. */
  readonly #contestedSteps = new Set<number>();

  /** For each lease that the log has granted or revoked, whether the lease exists now. */
  readonly #leaseExists = new Map<bigint, boolean>();
  /**
   * The leases that may be older than the log although the log grants them. A client has chosen
   * their IDs, and the grant was rejected if the lease already existed.
   */
  readonly #possiblyOlderLeases = new Set<bigint>();
  /** The alarms that the log has raised and not cleared, by their member and their type. */
  readonly #alarms = new Map<string, AlarmType>();

  /** @param keys the store to write into, which already has the seeds */
  constructor(keys: KnownKeys, options: PassOptions) {
    this.keys = keys;
    this.evidence = new RevisionEvidence(options.entryCount);
    this.#options = options;
    this.#lastSeedStep = keys.store.revision;
  }

  /** The position of the last entry that was followed. */
  get position(): number {
    return this.#position;
  }

  /** Returns the position of the entry that has made a step, or 0 if the step is a seed. */
  positionOf(step: number): number {
    return this.#stepPositions[step - this.#lastSeedStep - 1] ?? 0;
  }

  /** Returns the newest step that exists after the entry at a position. */
  lastStepUpTo(position: number): number {
    const logStepCount = this.#stepPositions.findLastIndex((maker) => maker <= position) + 1;
    return this.#lastSeedStep + logStepCount;
  }

  /** Whether the log has revoked a lease, and has not granted it again. */
  hasRevoked(lease: bigint): boolean {
    return lease !== 0n && this.#leaseExists.get(lease) === false;
  }

  /**
   * Follows the next entry.
   *
   * @param request undefined for an entry that has no v3 request
   */
  async follow(request: InternalRaftRequest | undefined): Promise<void> {
    this.#position++;
    const position = this.#position;
    if (request === undefined) {
      this.evidence.setEffect(position, "no");
      return;
    }

    // 1. Note what the request says about alarms, leases and earlier writes.
    if (request.alarm !== undefined) this.#onAlarm(request.alarm);
    if (request.leaseGrant !== undefined) {
      this.#onLeaseGrant(request.leaseGrant.ID, request.header?.ID ?? 0n);
    }
    for (const compare of request.txn?.compare ?? []) this.#contestPresumedWrite(compare);

    // 2. Guess the branch, whether the server accepted the request, and whether it changed a key.
    //    `hasRaisedRevision` is undefined if the bounds do not show whether a key was changed.
    const hasRaisedRevision = this.#options.bounds.hasChanged(position);
    const path = this.#choosePath(request, hasRaisedRevision);
    const accepted = this.#guessAccepted(request, path);
    const changes = this.#guessChanges(path.writes);
    const writingBranchCount = countWritingBranches(request);
    this.evidence.setEffect(position, effectOf(path, accepted, changes, writingBranchCount));

    // 3. Decide whether to apply the request. Known revisions overrule the guess. A deletion that
    //    has found no keys is applied, too, because it shows that there were none.
    const isOutcomeKnown = path.isCertain && accepted.isCertain;
    const hasFoundNothing =
      hasRaisedRevision === false && isOutcomeKnown && accepted.holds && changes !== YES;
    const hasTakenEffect = hasRaisedRevision ?? accepted.holds;
    if (!hasTakenEffect && !hasFoundNothing) return;

    // 4. Apply it. A new revision proves the writes if no other branch can have made that revision.
    const isOnlyPossiblePath = path.isCertain || writingBranchCount === 1;
    const isProven = isOutcomeKnown || (hasRaisedRevision === true && isOnlyPossiblePath);
    this.#addAnchorsFromCompares(path, isProven);
    for (const write of path.writes) {
      if (isPut(write)) {
        await this.#addRecord(write.key, this.#recordAfterPut(write, path, isProven));
      } else {
        await this.#applyDeletion(write, path, isProven, hasFoundNothing);
      }
    }
  }

  #onAlarm({ action, memberID, alarm }: AlarmRequest): void {
    if (action === AlarmAction.ACTIVATE) this.#alarms.set(`${memberID} ${alarm}`, alarm);
    if (action === AlarmAction.DEACTIVATE) this.#alarms.delete(`${memberID} ${alarm}`);
  }

  #onLeaseGrant(lease: bigint, requestId: bigint): void {
    const mayBeOlder = !isGeneratedLease(lease, requestId) && !this.#leaseExists.has(lease);
    if (mayBeOlder) this.#possiblyOlderLeases.add(lease);
    this.#leaseExists.set(lease, true);
  }

  /**
   * Handles a compare with 0, which shows that a client takes a key for missing. If the write in
   * the key's record is only presumed, that write may be the one that was outdated and failed, and
   * not this request. The record then no longer counts as chained. A chained record ends a series
   * of writes that have each compared the key's mod revision, and is trusted to have the mod
   * revision that the next compare names (`KeyRecord.isChained`).
   */
  #contestPresumedWrite({ key, targetUnion: operand }: Compare): void {
    if (operand?.value !== 0) return;
    const record = this.keys.get(key);
    if (record?.doubt !== "request") return;
    // The version is 0, for unknown, if the key's history begins before the log. `confirmed` says
    // that the write has built on the backup's value.
    const restsOnStateBeforeLog = record.version === 0 || record.previous === "confirmed";
    if (restsOnStateBeforeLog) this.#contestedSteps.add(record.step);
  }

  /** Takes the likely path, unless that path changes nothing although the revision has risen. */
  #choosePath(request: InternalRaftRequest, hasRaisedRevision: boolean | undefined): LikelyPath {
    const factsOf = (key: Uint8Array): LikelyFacts => this.#factsOf(key);
    const path = likelyPath(request, factsOf);
    const isContradicted =
      hasRaisedRevision === true &&
      request.txn !== undefined &&
      !this.#guessChanges(path.writes).holds;
    return isContradicted ? likelyPath(request, factsOf, true) : path;
  }

  /** Guesses whether the server has accepted a request that took this path. */
  #guessAccepted({ header }: InternalRaftRequest, { writes, readsAtRevision }: LikelyPath): Guess {
    const alarms = [...this.#alarms.values()];
    if (alarms.includes(AlarmType.CORRUPT)) return NO;

    const mayLackPermission = this.#options.hasAuth && header?.username !== "root";
    let guess = readsAtRevision || mayLackPermission ? LIKELY : YES;

    for (const { key, lease, ignoreValue, ignoreLease } of writes.filter(isPut)) {
      if (alarms.includes(AlarmType.NOSPACE) || this.hasRevoked(lease)) return NO;

      // A put that keeps the value or the lease fails if its key is missing.
      if (ignoreValue || ignoreLease) {
        const { exists, isCertain } = this.#factsOf(key);
        if (exists === false) return isCertain ? NO : UNLIKELY;
        if (exists === undefined || !isCertain) guess = LIKELY;
      }

      const isLeaseUnknown = lease !== 0n && !this.#leaseExists.has(lease);
      if (isLeaseUnknown) guess = LIKELY;
    }
    return guess;
  }

  /** Guesses whether writes change a key. A put always does, and a deletion if it finds a key. */
  #guessChanges(writes: readonly KeyAction[]): Guess {
    let guess = NO;
    for (const write of writes) {
      if (isPut(write)) return YES;

      for (const record of this.#targetsOf(write)) {
        if (this.#exists(record)) {
          if (record.doubt === undefined) return YES;
          guess = LIKELY;
        } else if (record.doubt === "request" && guess === NO) {
          // The key is only presumed to be deleted already.
          guess = UNLIKELY;
        }
      }

      // A blind deletion of keys is presumed to find some, and a blind revocation to find none.
      if (this.#isBlind(write) && guess !== LIKELY) guess = "key" in write ? LIKELY : UNLIKELY;
    }
    return guess;
  }

  /** Returns the records of the keys that a deletion concerns, also of keys that are missing. */
  #targetsOf(deletion: Deletion): Iterable<StoredRecord> {
    if ("ID" in deletion) return this.keys.attachedTo(deletion.ID);
    return this.keys.within(keyRangeOf(deletion.key, deletion.rangeEnd));
  }

  /** Whether a deletion may delete a key that has no record. */
  #isBlind(deletion: Deletion): boolean {
    if (this.#knowsAllKeys) return false;
    if ("ID" in deletion) {
      return !this.#leaseExists.has(deletion.ID) || this.#possiblyOlderLeases.has(deletion.ID);
    }
    const range = keyRangeOf(deletion.key, deletion.rangeEnd);
    if (range.end === undefined) return this.#stateOf(deletion.key) === "unknown";
    return !this.deletedRanges.covers(range.key, range.end);
  }

  /** Whether every key that exists at the current position has a record. */
  get #knowsAllKeys(): boolean {
    return this.#position > this.#options.completeAfter;
  }

  /**
   * Whether the key of a record exists at the current position. From some position on, the database
   * and the log show every key that exists. A key that only the backup has must then have been
   * deleted before the log begins.
   */
  #exists({ exists, doubt }: KeyRecord): boolean {
    const isOutdated = doubt === "backup" && this.#knowsAllKeys;
    return exists && !isOutdated;
  }

  /** Returns the newest record of a key. A contested record does not count as chained. */
  #recordOf(key: Uint8Array): StoredRecord | undefined {
    const record = this.keys.get(key);
    const isContested = record !== undefined && this.#contestedSteps.has(record.step);
    return isContested ? { ...record, isChained: false } : record;
  }

  /** Returns the record of a key, or what follows from the lack of a valid record. */
  #stateOf(key: Uint8Array): StoredRecord | "missing" | "unknown" {
    const record = this.#recordOf(key);
    if (record !== undefined) return record.exists && !this.#exists(record) ? "missing" : record;
    const isMissing = this.#knowsAllKeys || this.deletedRanges.has(latin1FromBytes(key));
    return isMissing ? "missing" : "unknown";
  }

  /** Returns the facts with which the compares on a key are evaluated. */
  #factsOf(key: Uint8Array): LikelyFacts {
    const state = this.#stateOf(key);
    if (state === "unknown") {
      // The log has not changed the key, so neither its revisions nor its version exceed the
      // revision at which the log begins.
      const beforeLog: Bounds = [0, this.#options.bounds.high(0)];
      return {
        modRevision: beforeLog,
        createRevision: beforeLog,
        version: beforeLog,
        isCertain: true,
      };
    }

    const isCertain = state === "missing" || state.doubt === undefined;
    if (state === "missing" || !state.exists) return { ...MISSING_KEY, isCertain };

    // A key from the backup may have been overwritten, or created again, before the log begins.
    const mayBeOutdated = state.doubt === "backup";
    const modRevision = this.#modRevisionOf(state);
    const boundsOf = (recorded: number): Bounds =>
      recorded === 0 || mayBeOutdated ? [1, modRevision[1]] : recorded;
    return {
      exists: true,
      modRevision,
      createRevision: boundsOf(state.createRevision),
      version: boundsOf(state.version),
      value: mayBeOutdated ? undefined : state.value,
      lease: state.lease,
      isCertain,
    };
  }

  /**
   * Returns the lowest and the highest mod revision that the key of a record can have. A record
   * from the log has the revision of its entry, which is greater than `revisionAbove`. A seed has
   * its own `revision`, but a key from the backup may have been written again before the log.
   */
  #modRevisionOf(record: StoredRecord): readonly [low: number, high: number] {
    const { bounds } = this.#options;
    const position = this.positionOf(record.step);
    if (position > 0) {
      return [Math.max(bounds.low(position), record.revisionAbove + 1), bounds.high(position)];
    }
    if (record.doubt === "backup") return [record.revision, bounds.high(0)];
    return [record.revision, record.revision];
  }

  /**
   * Learns revisions from the compares that were met. A request that names a key's mod revision
   * shows the revision of the entry that last wrote the key. That entry becomes an anchor, from
   * which the revisions of other entries are counted (`revision-bounds.ts`).
   */
  #addAnchorsFromCompares(path: LikelyPath, isProven: boolean): void {
    for (const compare of path.metCompares) {
      const required = requiredBy(compare);
      if (required?.field !== "modRevision" || required.value === 0) continue;
      const record = this.#recordOf(compare.key);
      if (record?.exists !== true) continue;

      const writerPosition = this.positionOf(record.step);
      const isWriterReliable = record.isChained || (isProven && record.doubt === undefined);
      // A record at position 0 is a seed, which no entry of the log has written.
      if (writerPosition > 0 && isWriterReliable) {
        this.evidence.addAnchor(writerPosition, required.value, "compare");
      }
    }
  }

  /** @param hasFoundNothing whether the revisions show that the request has deleted no key */
  async #applyDeletion(
    deletion: Deletion,
    path: LikelyPath,
    isProven: boolean,
    hasFoundNothing: boolean,
  ): Promise<void> {
    const doubt = isProven ? undefined : "request";
    const isBlind = !hasFoundNothing && this.#isBlind(deletion);

    // 1. Record the deletion of each known key.
    for (const record of this.#targetsOf(deletion)) {
      if (!this.#exists(record)) continue;
      const compared = comparedNumbersOf(path, record.key);
      await this.#addRecord(record.key, {
        ...MISSING_RECORD,
        doubt,
        previous: hasFoundNothing ? "missing" : maybeConfirmation(record, compared),
        ...continueChain(record, compared, isProven),
      });
    }

    // 2. Note what the deletion means for the keys without a record.
    if ("ID" in deletion) {
      this.#leaseExists.set(deletion.ID, false);
      this.#possiblyOlderLeases.delete(deletion.ID);
      this.keys.forgetLease(deletion.ID);
      if (isBlind) this.blindDeletions.push({ position: this.#position, range: undefined });
      return;
    }
    const range = keyRangeOf(deletion.key, deletion.rangeEnd);
    if (range.end === undefined) {
      if (isBlind) await this.#addRecord(deletion.key, { ...MISSING_RECORD, doubt });
      return;
    }
    if (isProven) this.deletedRanges.add(range.key, range.end);
    if (isBlind) this.blindDeletions.push({ position: this.#position, range });
  }

  #recordAfterPut(put: PutRequest, path: LikelyPath, isProven: boolean): KeyRecord {
    const state = this.#stateOf(put.key);
    const old = typeof state === "string" ? undefined : state;
    const compared = comparedNumbersOf(path, put.key);

    // A met compare with 0 also shows that the key was missing.
    const isCreation =
      state === "missing" || old?.exists === false || Object.values(compared).includes(0);
    const previous = isCreation ? "missing" : maybeConfirmation(old, compared);

    let version: number;
    let createRevision: number;
    if (isCreation) {
      version = 1;
      createRevision = this.#options.bounds.exact(this.#position) ?? 0;
    } else {
      const trusted = old?.doubt === undefined || previous === "confirmed" ? old : undefined;
      const oldVersion = compared.version ?? trusted?.version ?? 0;
      version = oldVersion === 0 ? 0 : oldVersion + 1;
      createRevision = compared.createRevision ?? trusted?.createRevision ?? 0;
    }

    return {
      exists: true,
      value: put.ignoreValue ? old?.value : put.value,
      lease: put.ignoreLease ? (old?.lease ?? 0n) : put.lease,
      doubt: isProven ? undefined : "request",
      previous,
      // The mod revision is that of this entry, which the bounds give.
      revision: 0,
      ...continueChain(old, compared, isProven),
      version,
      createRevision,
    };
  }

  /** Adds a step for the current entry. Returns a promise if the caller must wait for the disk. */
  #addRecord(key: Uint8Array, record: KeyRecord): Promise<void> | undefined {
    this.#stepPositions.push(this.#position);
    return this.keys.set(key, record);
  }
}

/** Concludes from the guesses about a request whether it has raised the revision. */
function effectOf(
  path: LikelyPath,
  accepted: Guess,
  changes: Guess,
  writingBranchCount: number,
): Effect {
  const isCertain =
    writingBranchCount === 0 ||
    (path.isCertain && changes === NO) ||
    (path.isCertain && accepted.isCertain && changes.isCertain);
  if (!isCertain) return "maybe";
  return accepted.holds && changes.holds ? "yes" : "no";
}

/**
 * Returns `confirmed` if the old record is from a backup, and a compare with its mod revision was
 * met. The record was then still current.
 */
function maybeConfirmation(
  old: KeyRecord | undefined,
  { modRevision }: ComparedNumbers,
): "confirmed" | undefined {
  return old?.doubt === "backup" && old.revision === modRevision ? "confirmed" : undefined;
}

/**
 * Returns the fields that link a new record to the key's previous record. Only a write that
 * compares the mod revision is chained. It continues a chain, or begins a chain if it is the key's
 * first record or is a proven change of an existing key.
 */
function continueChain(
  old: KeyRecord | undefined,
  { modRevision }: ComparedNumbers,
  isProven: boolean,
): Pick<KeyRecord, "revisionAbove" | "isChained"> {
  const revisionAbove = Math.max(modRevision ?? 0, old?.revisionAbove ?? 0, old?.revision ?? 0);
  if (modRevision === undefined) return { revisionAbove, isChained: false };
  const beginsChain = old === undefined || (isProven && modRevision > 0);
  return { revisionAbove, isChained: beginsChain || old.isChained };
}

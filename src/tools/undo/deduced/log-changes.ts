/**
 * Writes what the entries of a log did to the keys as steps of a deduced key history (`deduce.ts`).
 * It decides nothing about a request, but takes each outcome as it is given.
 *
 * If an outcome is open, the writes that are presumed become steps with the doubt `request`. Each
 * other key that the request may have written keeps its value, and gets that doubt, too.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { KeySet } from "../../../base/collections/key-set.ts";
import { hasKey } from "../../../base/key-ranges.ts";
import type { Compare, PutRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { isPut } from "../../../base/proto/txn-walk.ts";
import type { KnownOutcome } from "../../../readers/log/entries/known-outcome.ts";
import type { LogEntry } from "../../../readers/log/entries/log-entry.ts";
import { type KeyAction, requestOf } from "../../../readers/log/inference/request-paths.ts";
import { requiredBy } from "../../../recovery/inference/compares.ts";
import type { TextKeyRange } from "../../../storage/mvcc/key-index/key-index.ts";
import { keyRangeOf } from "../../../storage/mvcc/requests/requests.ts";
import { doubtedRecord, MISSING_RECORD, type KeyRecord, type KnownKeys } from "./known-keys.ts";
import { pathTaken } from "./path-taken.ts";
import type { Seeds } from "./seeds.ts";
import { type DeductionSources, positionIn } from "./sources.ts";

/** A deletion is blind if it may have deleted keys that have no record, so that no step has them. */
export interface BlindDeletion {
  readonly position: number;
  /** The deleted range, or undefined for the revocation of a lease. */
  readonly range: TextKeyRange | undefined;
  /** The number of those keys, if it is known. */
  readonly keyCount: number | undefined;
}

/** The deletion of a key or a range, or the revocation of a lease. Only the latter has an `ID`. */
type Deletion = Exclude<KeyAction, PutRequest>;

/** What is known about a write that is applied. */
interface WriteFacts {
  readonly doubt: "request" | undefined;
  readonly foundCount?: number | undefined;
  readonly deletedKeys?: readonly Uint8Array[] | undefined;
  readonly metCompares?: readonly Compare[];
}

export class LogChanges {
  readonly keys: KnownKeys;
  readonly seeds: Seeds;
  readonly blindDeletions: BlindDeletion[] = [];
  /** The lowest and the highest possible revision after each position. */
  readonly lowRevisions: number[];
  readonly highRevisions: number[];
  /** Whether an open outcome has put a key in doubt. */
  hasDoubts = false;

  readonly #sources: DeductionSources;
  /** For each step after the seeds, the position of the entry that has made it. */
  readonly #stepPositions: number[] = [];
  /** The ranges that were certainly deleted. A key in them that has no record is missing. */
  readonly #deletedRanges = new KeySet();
  /** The leases that the log has granted, and whose keys therefore all have certain records. */
  readonly #followedLeases = new Set<bigint>();

  /** @param keys the store to write into, which already has the seeds */
  constructor(keys: KnownKeys, sources: DeductionSources, seeds: Seeds) {
    this.keys = keys;
    this.seeds = seeds;
    this.#sources = sources;
    this.lowRevisions = [seeds.endRevisions[0]];
    this.highRevisions = [seeds.endRevisions[1]];
  }

  /** The position of the last entry that was followed. */
  get position(): number {
    return this.lowRevisions.length - 1;
  }

  /** Returns the revision after an entry, if it is known. */
  revisionAt(position: number): number | undefined {
    const low = this.lowRevisions[position];
    return low === this.highRevisions[position] ? low : undefined;
  }

  /** Returns the position of the entry that has made a step, or 0 if the step is a seed. */
  positionOf(step: number): number {
    return this.#stepPositions[step - this.seeds.deletions.last - 1] ?? 0;
  }

  /** Returns the newest step that exists after the entry at a position. */
  lastStepUpTo(position: number): number {
    const logStepCount = this.#stepPositions.findLastIndex((maker) => maker <= position) + 1;
    return this.seeds.deletions.last + logStepCount;
  }

  /** Follows the next entry. Entries behind a gap are ignored. */
  async follow(entry: LogEntry): Promise<void> {
    if (positionIn(this.#sources.stretch, entry.index) !== this.position + 1) return;
    const { outcome } = entry;
    const [low, high] = revisionsAfter(outcome);
    this.lowRevisions.push(low);
    this.highRevisions.push(high);
    if (outcome.verdict === "rejected") return;

    const request = requestOf(entry);
    const path = pathTaken(request, outcome);
    if (path.isCertain) {
      if (request.leaseGrant !== undefined) this.#followedLeases.add(request.leaseGrant.ID);
      const { foundCounts, deletedKeys, hasChanges } = outcome;
      for (const [i, write] of path.writes.entries()) {
        const foundCount = hasChanges === false ? 0 : foundCounts[i];
        const { metCompares } = path;
        await this.#apply(write, { doubt: undefined, foundCount, deletedKeys, metCompares });
      }
    } else if (outcome.hasChanges !== false) {
      const presumed = pathTaken(request, outcome.presumed ?? outcome);
      const presumedWrites = presumed.isCertain ? presumed.writes : [];
      for (const write of path.writes) {
        if (presumedWrites.includes(write)) await this.#apply(write, { doubt: "request" });
        else await this.#doubt(write);
      }
    }
  }

  #apply(write: KeyAction, facts: WriteFacts): Promise<void> | undefined {
    if (isPut(write)) return this.#put(write, facts);
    const isOneKey = "key" in write && write.rangeEnd.length === 0;
    return isOneKey
      ? this.#deleteKey(write.key, this.keys.get(write.key), facts)
      : this.#deleteKeys(write, facts);
  }

  #put(put: PutRequest, facts: WriteFacts): Promise<void> | undefined {
    const old = this.keys.get(put.key);
    // A put that keeps a part of the old version is no more certain than that version.
    const keepsDoubtfulPart =
      (put.ignoreLease && old === undefined) ||
      ((put.ignoreLease || put.ignoreValue) && old?.doubt !== undefined);
    return this.#addRecord(put.key, {
      exists: true,
      value: put.ignoreValue ? old?.value : put.value,
      lease: put.ignoreLease ? (old?.lease ?? 0n) : put.lease,
      doubt: keepsDoubtfulPart ? "request" : facts.doubt,
      previous: this.#previousOf(put.key, old, facts),
      revision: facts.doubt === undefined ? (this.revisionAt(this.position) ?? 0) : 0,
    });
  }

  #deleteKey(
    key: Uint8Array,
    old: KeyRecord | undefined,
    facts: WriteFacts,
  ): Promise<void> | undefined {
    const previous = this.#previousOf(key, old, facts);
    // A deletion that has found nothing matters only if it ends a doubt.
    if (previous === "missing" && (old?.doubt === undefined || facts.doubt !== undefined)) {
      return undefined;
    }
    return this.#addRecord(key, { ...MISSING_RECORD, doubt: facts.doubt, previous });
  }

  /** Applies the deletion of a range, or the revocation of a lease. */
  async #deleteKeys(deletion: Deletion, facts: WriteFacts): Promise<void> {
    const { doubt, foundCount } = facts;
    const isRevocation = "ID" in deletion;

    // 1. Delete the keys that the outcome names. The other keys of the range were then missing.
    const namedKeys = facts.deletedKeys?.filter((key) => isRevocation || hasKey(deletion, key));
    for (const key of namedKeys ?? []) {
      const old = this.keys.get(key);
      if (old?.exists === false && old.doubt === undefined) continue;
      await this.#deleteKey(key, old, { ...facts, foundCount: 1 });
    }

    // 2. Delete the keys that have records.
    const isExhausted = namedKeys !== undefined || foundCount === 0;
    let certainCount = 0;
    let doubtfulCount = 0;
    for (const old of this.keys.targetsOf(deletion)) {
      if (old.doubt !== undefined) doubtfulCount++;
      else if (old.exists) certainCount++;
      // A key whose version is in doubt need not have had the lease.
      const isInDoubt = isRevocation && old.doubt === "request";
      if (isRevocation && isExhausted) continue;
      const keyFacts = { ...facts, foundCount: isExhausted ? 0 : undefined };
      await this.#deleteKey(old.key, old, isInDoubt ? { doubt: "request" } : keyFacts);
    }

    // 3. Note the keys without a record.
    if (foundCount === undefined) {
      if (!isExhausted) this.#noteIfBlind(deletion);
    } else if (!isExhausted && foundCount > certainCount) {
      this.#noteBlind(deletion, doubtfulCount === 0 ? foundCount - certainCount : undefined);
    }

    if (doubt !== undefined) return;
    if (isRevocation) {
      this.#followedLeases.delete(deletion.ID);
      this.keys.forgetLease(deletion.ID);
    } else {
      const { key, end } = keyRangeOf(deletion.key, deletion.rangeEnd);
      this.#deletedRanges.add(key, end!);
    }
  }

  /** Puts the keys of a write in doubt that has probably not run. */
  async #doubt(write: KeyAction): Promise<void> {
    if (isPut(write) || ("key" in write && write.rangeEnd.length === 0)) {
      const old = this.keys.get(write.key);
      if (isPut(write)) this.#followedLeases.delete(write.lease);
      else if (this.#isMissing(write.key, old)) return;
      await this.#addRecord(write.key, doubtedRecord(old));
      return;
    }
    for (const old of this.keys.targetsOf(write)) {
      if (!this.#isMissing(old.key, old)) await this.#addRecord(old.key, doubtedRecord(old));
    }
    this.#noteIfBlind(write);
  }

  /** Returns what a write reveals about the state of its key before it. */
  #previousOf(
    key: Uint8Array,
    old: KeyRecord | undefined,
    { foundCount, metCompares = [] }: WriteFacts,
  ): KeyRecord["previous"] {
    if (foundCount === 0 || (foundCount === undefined && this.#isMissing(key, old))) {
      return "missing";
    }
    const isConfirmed = (compare: Compare): boolean => {
      const required = equalBytes(compare.key, key) ? requiredBy(compare) : undefined;
      return required?.field === "modRevision" && required.value === old!.revision;
    };
    return old?.doubt !== undefined && old.revision > 0 && metCompares.some(isConfirmed)
      ? "confirmed"
      : undefined;
  }

  /** Whether a key is certainly missing before the current entry, given its newest record. */
  #isMissing(key: Uint8Array, record: KeyRecord | undefined): boolean {
    if (record === undefined) {
      return this.#knowsAllKeys || this.#deletedRanges.has(latin1FromBytes(key));
    }
    return record.doubt === "backup"
      ? this.#knowsAllKeys
      : !record.exists && record.doubt === undefined;
  }

  /**
   * Whether every key that exists before the current entry has a record from the database or the
   * log. A database has each version that was current at its compact revision or later.
   */
  get #knowsAllKeys(): boolean {
    const { database, stretch } = this.#sources;
    if (database === undefined) return false;
    return (
      this.position > positionIn(stretch, database.consistentIndex) ||
      this.lowRevisions[this.position - 1]! >= database.compactRevision
    );
  }

  #noteIfBlind(deletion: Deletion): void {
    if ("ID" in deletion) {
      // A key whose version is in doubt may have a lease that its record does not show.
      const isFollowed = this.#followedLeases.has(deletion.ID);
      if (!isFollowed && (!this.#knowsAllKeys || this.hasDoubts)) {
        this.#noteBlind(deletion, undefined);
      }
      return;
    }
    const { key, end } = keyRangeOf(deletion.key, deletion.rangeEnd);
    if (!this.#knowsAllKeys && !this.#deletedRanges.covers(key, end!)) {
      this.#noteBlind(deletion, undefined);
    }
  }

  #noteBlind(deletion: Deletion, keyCount: number | undefined): void {
    const range = "ID" in deletion ? undefined : keyRangeOf(deletion.key, deletion.rangeEnd);
    this.blindDeletions.push({ position: this.position, range, keyCount });
  }

  /** Adds a step for the current entry. Returns a promise if the caller must wait for the disk. */
  #addRecord(key: Uint8Array, record: KeyRecord): Promise<void> | undefined {
    if (record.doubt !== undefined) {
      this.hasDoubts = true;
      // The key may still have its old lease, which the new record hides.
      this.#followedLeases.delete(this.keys.get(key)?.lease ?? 0n);
    }
    this.#stepPositions.push(this.position);
    return this.keys.set(key, record);
  }
}

/** Returns the lowest and the highest possible revision before an entry. */
export function revisionsBefore(outcome: KnownOutcome): readonly [low: number, high: number] {
  const [low, high] = revisionsAfter(outcome);
  const { hasChanges } = outcome;
  return [hasChanges === false ? low : Math.max(1, low - 1), hasChanges === true ? high - 1 : high];
}

function revisionsAfter({
  revision,
  revisionBounds,
}: KnownOutcome): readonly [low: number, high: number] {
  return revision === undefined ? (revisionBounds ?? [1, Infinity]) : [revision, revision];
}

/**
 * Picks from the entries of a log those that have changed one key, or may have. It reads what an
 * entry did to that key off the entry's outcome, and infers nothing.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { intervalOfKey } from "../../base/key-ranges.ts";
import type { PutRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { isPut, pathOf, touches, type Write } from "../../base/proto/txn-walk.ts";
import { madeRevision, type Statements } from "../../readers/log/entries/known-outcome.ts";
import type { LogEntry } from "../../readers/log/entries/log-entry.ts";
import { maybeRequestIn } from "../../recovery/inference/entry-request.ts";
import { EntryFilter } from "./entry-filter.ts";
import type { VersionEntry } from "./key-version.ts";
import { NewestItems } from "./newest-items.ts";

/** What a request does to the key if it takes effect. */
export type KeyEffect =
  | { readonly kind: "put"; readonly put: PutRequest }
  | { readonly kind: "delete" }
  /** It puts the key and then deletes it. */
  | { readonly kind: "transient" }
  /** It deletes the key if the key is attached to this lease. */
  | { readonly kind: "revoke"; readonly lease: bigint }
  /** Its branches do different things to the key, and it is open which of them ran. */
  | { readonly kind: "several" };

interface Change {
  readonly effect: KeyEffect;
  /** Whether the write is known to have run. A deletion may still have found no key. */
  readonly hasRun: boolean;
  /** Whether the write found the key. It is undefined if the outcome does not say. */
  readonly hasFoundKey: boolean | undefined;
}

export interface KeyChange extends Change {
  readonly entry: VersionEntry;
  /** The revision that the entry has made, if that is known. */
  readonly revision: number | undefined;
  /** A revision that the store had reached before the entry, or 0. */
  readonly earlierRevision: number;
  /** The last entry before this one that the log lacks, or 0. It may have changed the key. */
  readonly lastMissingIndex: number;
  /** The size of the entry, in bytes. */
  readonly size: number;
}

const DELETE: KeyEffect = { kind: "delete" };
const SEVERAL: Change = { effect: { kind: "several" }, hasRun: false, hasFoundKey: undefined };

/** Whether an entry is known to have made a version of the key. */
export function isCertainChange({ effect, hasRun, hasFoundKey }: Change): boolean {
  return hasRun && (effect.kind === "put" || effect.kind === "transient" || hasFoundKey === true);
}

export class KeyChanges {
  readonly #key: Uint8Array;
  readonly #filter: EntryFilter;
  readonly #changes = new NewestItems<KeyChange>(({ size }) => size);

  /** The leases that the log has attached the key to, or may have. */
  readonly #leasesOfKey = new Set<bigint>();
  /**
   * While the key may still have a lease from entries that the log lacks, these are the leases that
   * cannot be that lease, because they were granted later.
   */
  #laterLeases: Set<bigint> | undefined;

  #lastIndex = 0;
  #lastMissingIndex = 0;
  #lastRevision = 0;

  constructor(key: Uint8Array) {
    this.#key = key;
    this.#filter = new EntryFilter({ keys: intervalOfKey(key) });
  }

  /** The changes, oldest first. */
  get list(): readonly KeyChange[] {
    return this.#changes.items;
  }

  /** The last entry that was added. */
  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** The last entry before `lastIndex` that the log lacks, or 0. */
  get lastMissingIndex(): number {
    return this.#lastMissingIndex;
  }

  /** The last change that was left out to save memory, or 0. */
  get lastOmittedIndex(): number {
    return this.#changes.lastOmitted?.entry.index ?? 0;
  }

  /** Whether the outcome of an entry can matter for the key. */
  needsOutcome(entry: LogEntry): boolean {
    const request = this.#maybeDecode(entry);
    if (request === undefined) return false;
    if (request.leaseGrant !== undefined || request.leaseRevoke !== undefined) return true;
    return pathOf(request).writes.some((write) => touches(write, this.#key));
  }

  /** Takes the next entry. It must get all committed entries of the log, in order. */
  add(entry: LogEntry): void {
    const { index, outcome, data } = entry;
    if (index !== this.#lastIndex + 1) this.addGap(index - 1);
    this.#lastIndex = index;

    const earlierRevision = this.#lastRevision;
    this.#lastRevision = outcome.revision ?? earlierRevision;
    if (outcome.verdict === "rejected") return;

    const request = this.#maybeDecode(entry);
    const change = request && this.#maybeChange(request, outcome);
    if (request === undefined || change === undefined || outcome.hasChanges === false) return;

    const { time, member, user, isExpiry } = entry;
    const revision = madeRevision(outcome);
    this.#push({
      ...change,
      entry: { index, time, member, user, isExpiry, request },
      revision,
      earlierRevision: revision === undefined ? earlierRevision : revision - 1,
      lastMissingIndex: this.#lastMissingIndex,
      size: data.length,
    });
  }

  /** Notes that the key may have changed up to this index without an entry, as in a restore. */
  addGap(lastMissingIndex: number): void {
    this.#lastMissingIndex = lastMissingIndex;
    this.#laterLeases = new Set();
  }

  #maybeDecode(entry: LogEntry): InternalRaftRequest | undefined {
    if (!this.#filter.mayMatch(entry)) return undefined;
    // A decoded request has views of its data, which must not keep the reader's buffer alive.
    return maybeRequestIn(new Uint8Array(entry.data));
  }

  #maybeChange(request: InternalRaftRequest, outcome: Statements): Change | undefined {
    const { leaseGrant, leaseRevoke } = request;
    const isApplied = outcome.verdict === "applied";
    if (leaseGrant !== undefined && isApplied) this.#laterLeases?.add(leaseGrant.ID);
    if (leaseRevoke === undefined) return maybeChangeByWrites(this.#key, request, outcome);

    const lease = leaseRevoke.ID;
    const mayHaveKey = this.#leasesOfKey.has(lease) || this.#laterLeases?.has(lease) === false;
    if (isApplied) this.#laterLeases?.delete(lease);
    const hasFoundKey = outcome.foundCounts[0] === 0 ? false : wasDeleted(this.#key, outcome);
    if (hasFoundKey === true) return { effect: DELETE, hasRun: true, hasFoundKey };
    if (hasFoundKey === false || !mayHaveKey) return undefined;
    return { effect: { kind: "revoke", lease }, hasRun: isApplied, hasFoundKey };
  }

  #push(change: KeyChange): void {
    const { effect, hasRun, hasFoundKey, entry, lastMissingIndex } = change;

    // If the key was still there, the deletions that were in doubt have left it alone.
    if (hasRun && hasFoundKey === true) {
      this.#changes.popWhile(
        (earlier) =>
          (earlier.effect.kind === "delete" || earlier.effect.kind === "revoke") &&
          !isCertainChange(earlier) &&
          earlier.lastMissingIndex === lastMissingIndex,
      );
    }
    this.#changes.push(change);

    const endsLease =
      effect.kind === "delete" || (effect.kind === "put" && !effect.put.ignoreLease);
    if (hasRun && endsLease) {
      this.#leasesOfKey.clear();
      this.#laterLeases = undefined;
    }
    for (const write of pathOf(entry.request).writes) {
      if (isPut(write) && touches(write, this.#key)) this.#leasesOfKey.add(write.lease);
    }
  }
}

/** Returns what the puts and deletions of a request did to a key, unless that is nothing. */
function maybeChangeByWrites(
  key: Uint8Array,
  request: InternalRaftRequest,
  outcome: Statements,
): Change | undefined {
  // After an open branch, the later branches and counts cannot be assigned to the request's parts.
  let branchCount = 0;
  let isPathKnown = true;
  const nextBranch = (): boolean | undefined => {
    const branch = isPathKnown ? outcome.branches[branchCount++] : undefined;
    if (branch === undefined) isPathKnown = false;
    return branch;
  };
  const { writes, lastWrites } = pathOf(request, nextBranch, key);
  const ownWrites = writes.filter((write) => touches(write, key));
  if (ownWrites.length === 0) return undefined;

  const hasRun = outcome.verdict === "applied" && !lastWrites.includes(undefined);
  const finds = ownWrites.map((write) => {
    const foundCount = isPathKnown ? outcome.foundCounts[writes.indexOf(write)] : undefined;
    return hasFound(key, write, foundCount, outcome);
  });

  const possibleWrites = lastWrites.filter((write) => write !== undefined);
  const put = possibleWrites.find((write) => isPut(write));
  if (put !== undefined && possibleWrites.length > 1) return SEVERAL;
  if (put !== undefined) {
    return { effect: { kind: "put", put }, hasRun, hasFoundKey: finds.at(-1) };
  }

  // A transaction can delete a key twice. With nested transactions, it can even put a key first.
  if (ownWrites.some((write) => isPut(write))) {
    return isPathKnown
      ? { effect: { kind: "transient" }, hasRun, hasFoundKey: undefined }
      : SEVERAL;
  }
  if (finds.includes(true)) return { effect: DELETE, hasRun, hasFoundKey: true };
  if (finds.every((found) => found === false)) return undefined;
  return { effect: DELETE, hasRun, hasFoundKey: undefined };
}

/** Whether a write that covers a key has found it. Returns undefined if that is open. */
function hasFound(
  key: Uint8Array,
  write: Write,
  foundCount: number | undefined,
  outcome: Statements,
): boolean | undefined {
  if (foundCount === 0) return false;
  if (!isPut(write) && write.rangeEnd.length > 0) return wasDeleted(key, outcome);
  return foundCount === undefined ? undefined : true;
}

/** Whether a range or a revocation has deleted a key. Returns undefined if that is open. */
function wasDeleted(key: Uint8Array, { deletedKeys }: Statements): boolean | undefined {
  return deletedKeys?.some((deletedKey) => equalBytes(deletedKey, key));
}

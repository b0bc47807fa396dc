/**
 * Rebuilds lost rows (puts and deletions) exactly, in the salvage of a damaged `db`
 * (`../salvage.ts`). A range of revisions that no intact page has is a hole, and the log entries
 * that made these revisions are its window. This file replays the window on what is known of the
 * keys before it.
 *
 * Some keys may be unknown, so it is not always clear whether an entry changed anything. The replay
 * then assumes that it did. A wrong assumption can therefore only add a revision, and never remove
 * one. If the replay ends exactly at the window's last revision, that proves every assumption.
 */
import { equalBytes } from "../../../base/binary/bytes.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../../base/binary/text.ts";
import { hasKey, type KeyRange } from "../../../base/key-ranges.ts";
import { decodeKeyValue, encodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import type { PutRequest, TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { KeyValue } from "../../../base/proto/generated/mvccpb/kv.ts";
import { isPut, pathOf } from "../../../base/proto/txn-walk.ts";
import {
  evaluateAll,
  type KeyFacts,
  MISSING_KEY,
  requiredBy,
  type Truth,
} from "../../inference/compares.ts";
import { contains, revisionId, type Row } from "../row.ts";
import { mayWrite, type RequestEntry } from "./requests.ts";
import type { LogWindow } from "./windows.ts";

/** What is known of the keys just before a window. Keys are latin1 text. */
export interface KeysBefore {
  factsOf(key: string): KeyFacts;
  /** Whether every key is known, so that the two lists below lack none. */
  readonly isComplete: boolean;
  /** Returns the existing keys for which `matches` is true. */
  keysMatching(matches: (key: Uint8Array) => boolean): string[];
  /** Returns the existing keys that are attached to a lease. */
  keysOfLease(lease: bigint): string[];
}

/** The facts that a replay needs besides the keys. */
export interface EntryContext {
  /** Whether the server may have rejected any entry, for a missing permission or an alarm. */
  readonly mayBeRejected: boolean;
  /** Whether a lease exists in the damaged state, which is after all entries of the window. */
  readonly hasLease: (id: bigint) => boolean;
  /** The last compaction. A deletion before this revision may have no rows any more. */
  readonly compactRevision: number;
}

/** What the entries of a window have written. */
export interface RebuiltRows {
  /** The rows in the window's holes, in order. */
  readonly rows: Row[];
  /**
   * The known keys of each deletion that may also have removed unknown keys. The replay accepts
   * such a deletion only before the last compaction, and makes no rows for it. Each key is mapped
   * to the revision of its last such deletion.
   */
  readonly deletedWithoutRow: ReadonlyMap<string, number>;
}

/**
 * Rebuilds the rows of a window's holes. Returns undefined unless the result is proven.
 *
 * @param knownRows the rows of the window's revisions that pages still have
 */
export function rebuildRows(
  window: LogWindow,
  knownRows: readonly Row[],
  keysBefore: KeysBefore,
  context: EntryContext,
): RebuiltRows | undefined {
  if (window.afterRevision === undefined) return undefined;

  // 1. Replay the entries.
  const replay = new WindowReplay(window, window.afterRevision, keysBefore, context);
  for (const entry of window.entries) {
    if (!mayWrite(entry)) continue;
    const isOutcomeClear = replay.apply(entry);
    if (!isOutcomeClear) return undefined;
  }

  // 2. Check the assumptions. Without a last revision to arrive at, nothing can prove them.
  const areAssumptionsProven =
    window.lastRevision === undefined
      ? !replay.hasAssumed
      : replay.revision === window.lastRevision;
  if (!areAssumptionsProven) return undefined;

  // 3. The replay must have made every row that the pages still have. The exception is a deletion
  //    before the last compaction, for which it may have made no rows.
  const unmatchedRows = new Map(replay.rows.map((row) => [revisionId(row), row]));
  for (const knownRow of knownRows) {
    const id = revisionId(knownRow);
    const replayedRow = unmatchedRows.get(id);
    const isOldDeletion = knownRow.isDeletion && knownRow.main < context.compactRevision;
    const agrees = replayedRow === undefined ? isOldDeletion : isSameChange(knownRow, replayedRow);
    if (!agrees) return undefined;
    unmatchedRows.delete(id);
  }

  // 4. Each of its other rows must lie in a hole, unless a compaction may have removed it.
  const rows: Row[] = [];
  for (const row of unmatchedRows.values()) {
    if (window.holes.some((hole) => contains(hole, row))) rows.push(row);
    else if (row.main > context.compactRevision) return undefined;
  }
  return { rows, deletedWithoutRow: replay.deletedWithoutRow };
}

/** Compares two rows of one revision, without the numbers that the replay did not know. */
function isSameChange(knownRow: Row, replayedRow: Row): boolean {
  if (replayedRow.trust !== "unnumbered") {
    return (
      knownRow.isDeletion === replayedRow.isDeletion &&
      equalBytes(knownRow.stored, replayedRow.stored)
    );
  }
  const known = decodeKeyValue(knownRow.stored);
  const replayed = decodeKeyValue(replayedRow.stored);
  return (
    !knownRow.isDeletion &&
    equalBytes(known.key, replayed.key) &&
    equalBytes(known.value, replayed.value) &&
    known.lease === replayed.lease
  );
}

/** Returns the value that the row of a deletion has: a `KeyValue` with only the key. */
export function encodeTombstone(key: string): Uint8Array {
  return encodeKeyValue({ ...KeyValue.create(), key: bytesFromLatin1(key) });
}

/** One effect of an entry. */
type Change =
  | { readonly kind: "put"; readonly put: PutRequest }
  | { readonly kind: "deletion"; readonly key: string }
  /** The deletion of a range, or of the keys of a lease, which may include unknown keys. */
  | { readonly kind: "partly-known-deletion"; readonly knownKeys: readonly string[] };

/** Applies the entries of a window to partly known keys, and collects the rows that they make. */
class WindowReplay {
  readonly rows: Row[] = [];
  /** See `RebuiltRows.deletedWithoutRow`. */
  readonly deletedWithoutRow = new Map<string, number>();
  /** The main revision after the entries so far. */
  revision: number;
  /** Whether any entry so far was only assumed to make a revision. */
  hasAssumed = false;

  readonly #window: LogWindow;
  readonly #keysBefore: KeysBefore;
  readonly #context: EntryContext;
  /** The keys that the entries so far have changed. They override `#keysBefore`. */
  readonly #changedKeys = new Map<string, KeyFacts>();

  /** Whether the outcome of the current entry may depend on earlier entries of the window. */
  #dependsOnEarlierEntry = false;
  /** Whether the current entry may really have changed nothing. */
  #isEntryAssumed = false;
  /** The keys that must have been missing if the assumed condition of the current entry held. */
  #keysAssumedMissing: string[] = [];

  constructor(window: LogWindow, revision: number, keysBefore: KeysBefore, context: EntryContext) {
    this.#window = window;
    this.revision = revision;
    this.#keysBefore = keysBefore;
    this.#context = context;
  }

  /**
   * Applies the next entry. Returns false if the entry has several possible outcomes that the count
   * of revisions would not tell apart. The replay must then be given up.
   */
  apply(entry: RequestEntry): boolean {
    this.#dependsOnEarlierEntry = false;
    this.#isEntryAssumed = this.#context.mayBeRejected;
    this.#keysAssumedMissing = [];

    const changes = this.#changesOf(entry);
    if (changes === undefined) return false;
    if (changes.length === 0) {
      // If an earlier assumption was wrong, this entry may have made the revision instead, and the
      // count would still be right.
      return !(this.hasAssumed && this.#dependsOnEarlierEntry);
    }

    this.revision++;
    if (this.#isEntryAssumed) this.hasAssumed = true;

    for (const [sub, change] of changes.entries()) {
      switch (change.kind) {
        case "put":
          this.#addPutRow(change.put, sub, entry.index);
          break;
        case "deletion": {
          // Two ranges of one transaction may overlap, and a key is deleted only once.
          const isAlreadyDeleted = sub > 0 && this.#changedKeys.get(change.key) === MISSING_KEY;
          if (isAlreadyDeleted) return false;
          this.#addDeletionRow(change.key, sub, entry.index);
          break;
        }
        case "partly-known-deletion":
          // The number of its rows is unknown, and so are the sub revisions of any further changes.
          // Its own rows are not needed if the last compaction includes them.
          if (changes.length > 1) return false;
          this.#deleteWithoutRows(change.knownKeys);
          return this.revision < this.#context.compactRevision;
      }
    }
    return true;
  }

  // ---- what an entry changes ----

  /** Returns the changes of an entry in order, or undefined if they cannot be determined. */
  #changesOf({ request, index }: RequestEntry): Change[] | undefined {
    const revokedLease = request.leaseRevoke?.ID;
    if (revokedLease !== undefined) {
      const keysBefore = this.#keysBefore.keysOfLease(revokedLease);
      return this.#changesOfBulkDeletion(keysBefore, (_, lease) => lease === revokedLease);
    }

    // Choose the branch of each transaction. Only that of the outermost may be assumed.
    let isBranchUnknown = false;
    const { writes, readsAtRevision } = pathOf(request, (txn) => {
      let succeeds = evaluateAll(txn.compare, (key) => this.#factsOf(latin1FromBytes(key)));
      if (succeeds === undefined && txn === request.txn) succeeds = this.#assumeBranch(txn);
      if (succeeds === undefined) isBranchUnknown = true;
      return succeeds;
    });
    if (isBranchUnknown) return undefined;
    // A read at a compacted or future revision makes the whole transaction fail.
    if (readsAtRevision) this.#isEntryAssumed = true;

    const changesByWrite: Change[][] = [];
    const createdKeys: Uint8Array[] = [];
    for (const write of writes) {
      let changes: Change[] | undefined;
      if (isPut(write)) {
        if (this.#factsOf(latin1FromBytes(write.key)).exists !== true) createdKeys.push(write.key);
        changes = this.#changesOfPut(write, index);
      } else {
        // A deletion is looked up in the keys before the entry, so it would miss a key that the
        // same entry has just created.
        if (createdKeys.some((key) => hasKey(write, key))) return undefined;
        changes = this.#changesOfDeletion(write, writes.length === 1);
      }
      if (changes === undefined) return undefined;
      changesByWrite.push(changes);
    }
    return changesByWrite.flat();
  }

  /**
   * Assumes that a transaction took the branch that writes, and returns whether that is its success
   * branch. Returns undefined if both branches write.
   */
  #assumeBranch(txn: TxnRequest): Truth {
    const writesIf = (succeeds: boolean): boolean =>
      pathOf({ txn }, (visited) => (visited === txn ? succeeds : undefined)).writes.length > 0;

    this.#isEntryAssumed = true;
    if (writesIf(false)) return writesIf(true) ? undefined : false;

    this.#keysAssumedMissing = txn.compare
      .filter((compare) => requiredBy(compare)?.value === 0)
      .map(({ key }) => latin1FromBytes(key));
    return true;
  }

  #changesOfPut(put: PutRequest, index: number): Change[] | undefined {
    // The replay does not follow a put that keeps the key's old value or lease.
    if (put.ignoreValue || put.ignoreLease) return undefined;
    if (put.lease !== 0n && this.#mayLackLease(put.lease, index)) this.#isEntryAssumed = true;
    return [{ kind: "put", put }];
  }

  /** Whether a lease may not have existed at the entry `index`, so that a put with it has failed. */
  #mayLackLease(lease: bigint, index: number): boolean {
    const isGrantedLater = this.#window.entries.some(
      (entry) => entry.index > index && entry.request.leaseGrant?.ID === lease,
    );
    return isGrantedLater || !this.#context.hasLease(lease);
  }

  #changesOfDeletion(range: KeyRange, isOnlyWrite: boolean): Change[] | undefined {
    if (range.rangeEnd.length > 0) {
      const isInRange = (key: Uint8Array): boolean => hasKey(range, key);
      return this.#changesOfBulkDeletion(this.#keysBefore.keysMatching(isInRange), isInRange);
    }

    const key = latin1FromBytes(range.key);
    const { exists } = this.#factsOf(key);
    if (exists !== undefined) return exists ? [{ kind: "deletion", key }] : [];

    // Assume that the key existed. The count of revisions can prove that only if this deletion is
    // the entry's sole write. With other writes, the entry makes a revision either way.
    this.#isEntryAssumed = true;
    return isOnlyWrite ? [{ kind: "deletion", key }] : undefined;
  }

  /**
   * Returns the changes of deleting a range, or all keys of a lease. A server deletes them in the
   * order of the keys.
   *
   * @param matchingKeysBefore the keys that it would have deleted before the window
   * @param matches whether it deletes a key that the window has put
   */
  #changesOfBulkDeletion(
    matchingKeysBefore: readonly string[],
    matches: (key: Uint8Array, lease?: bigint) => boolean,
  ): Change[] {
    this.#dependsOnEarlierEntry = true;
    const keys = matchingKeysBefore.filter((key) => !this.#changedKeys.has(key));
    for (const [key, facts] of this.#changedKeys) {
      if (facts.exists === true && matches(bytesFromLatin1(key), facts.lease)) keys.push(key);
    }

    if (!this.#keysBefore.isComplete) return [{ kind: "partly-known-deletion", knownKeys: keys }];
    return keys.sort().map((key) => ({ kind: "deletion", key }));
  }

  /** Looks a key up for the current entry, and notes if an earlier entry has changed it. */
  #factsOf(key: string): KeyFacts {
    const changedFacts = this.#changedKeys.get(key);
    if (changedFacts === undefined) return this.#keysBefore.factsOf(key);
    this.#dependsOnEarlierEntry = true;
    return changedFacts;
  }

  // ---- carrying the changes out ----

  #addPutRow({ key, value, lease }: PutRequest, sub: number, entryIndex: number): void {
    const main = this.revision;
    const keyText = latin1FromBytes(key);
    const isAssumedMissing = this.#keysAssumedMissing.includes(keyText);
    const numbers = numbersAfterPut(isAssumedMissing ? MISSING_KEY : this.#factsOf(keyText), main);
    this.#changedKeys.set(keyText, { exists: true, modRevision: main, lease, ...numbers });

    // If the numbers are unknown, the row looks as if the put had created the key.
    const { createRevision, version } = numbers ?? { createRevision: main, version: 1 };
    const stored = encodeKeyValue({
      key,
      value,
      lease,
      modRevision: main,
      createRevision,
      version,
    });
    const trust = numbers === undefined ? "unnumbered" : "logged";
    this.rows.push({ main, sub, isDeletion: false, stored, trust, entryIndex });
  }

  #addDeletionRow(key: string, sub: number, entryIndex: number): void {
    this.#changedKeys.set(key, MISSING_KEY);
    const main = this.revision;
    const stored = encodeTombstone(key);
    this.rows.push({ main, sub, isDeletion: true, stored, trust: "logged", entryIndex });
  }

  #deleteWithoutRows(knownKeys: readonly string[]): void {
    // It is not certain that the deletion has found any key.
    this.hasAssumed = true;
    for (const key of knownKeys) {
      this.#changedKeys.set(key, MISSING_KEY);
      this.deletedWithoutRow.set(key, this.revision);
    }
  }
}

/** Returns a key's create revision and version after a put, or undefined if they are unknown. */
function numbersAfterPut(
  { exists, createRevision, version }: KeyFacts,
  putRevision: number,
): Pick<KeyValue, "createRevision" | "version"> | undefined {
  if (exists === false) return { createRevision: putRevision, version: 1 };
  if (typeof createRevision !== "number" || typeof version !== "number") return undefined;
  return { createRevision, version: version + 1 };
}

/**
 * During the salvage of a damaged `db` (`../salvage.ts`), the ledger records what is known of each
 * key, and how certain that is. The ledger is given all rows (the puts and deletions in the bucket
 * `key`) and all lost revisions in order, much as etcd's `store.restore` builds its key index at a
 * start. It holds no values, so it needs about as much memory as that index.
 *
 * The ledger has three results: the rows that must not be written, the revision up to which the
 * history is inexact, and the fate of each key that may be wrong, such as `lost` or `stale`
 * (`FATES` in `../report.ts`).
 *
 * Invariant: a key whose newest row is not certain has a `Doubt`, until a later row of the key
 * settles it, or `doubts.ts` decides.
 */
import { crc32c } from "../../../base/binary/crc32c.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../../base/binary/text.ts";
import type { Allocate } from "../../../base/collections/allocate.ts";
import { decodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import { KeyIndex, NO_ROW } from "../../../storage/mvcc/key-index/key-index.ts";
import { RevisionSet } from "../../../storage/mvcc/revisions/revision-set.ts";
import type { Revision } from "../../../storage/mvcc/revisions/revision.ts";
import { type KeyFacts, MISSING_KEY, UNKNOWN_KEY } from "../../inference/compares.ts";
import type { StoredProgress } from "../file/root.ts";
import type { Gap } from "../file/state.ts";
import type { KeysBefore } from "../log/rebuild.ts";
import { FATES, type Fate, type KeyLoss, type LostRevisions } from "../report.ts";
import { lastMainOf, type Row, type Trust } from "../row.ts";

/** The newest row of a key, if it is not certain that this row belongs in the new database. */
export interface Doubt extends Revision {
  readonly trust: Exclude<Trust, "stored" | "certain">;
  /** The index of the log entry that has made the row, if that is known. */
  readonly entryIndex: number | undefined;
  /** The CRC-32C of the row's value, by which a put in the log is recognized. */
  readonly valueCrc: number;
}

/**
 * A key is identified in two ways here: by its bytes as latin1 text, or by its slot. The slot is
 * the key's number in `keyIndex`, which calls it a row. It is `NO_ROW` for a key without any known
 * row.
 */
export class Ledger {
  readonly keyIndex: KeyIndex;
  /** The doubts that are not settled yet, by slot. */
  readonly doubts = new Map<number, Doubt>();
  /** The lease of each key that has one, by slot. */
  readonly leases = new Map<number, bigint>();
  readonly lostRevisions: LostRevisions[] = [];
  /** The rows that must not be written. */
  readonly droppedRows = new RevisionSet();
  /**
   * The rows after which versions of their key are missing. etcd counts a key's versions from its
   * first row, so it would count wrong if such a row stayed.
   */
  readonly rowsBeforeLostVersions = new RevisionSet();
  /** The last revision at which the history is not exact, or 0 if all of it is exact. */
  inexactUntil = 0;
  /** The main revision of the last row that was added. */
  revision = 1;

  readonly #scheduledCompaction: number;
  readonly #finishedCompaction: number;
  /** A reused decoder for the row that is being added. */
  readonly #keyValue = new StoredKeyValue();

  /** The fates that `assignFate` has given. */
  readonly #fates = new Map<string, Fate>();
  /** The keys of `suspectChange`, each with the last revision that may have changed it. */
  readonly #suspects = new Map<string, number>();

  /** The last lost revision, or 0 if none is lost. */
  #lastLost = 0;
  /** The last lost revision that may have replaced an earlier row of some key, or 0. */
  #lastReplacingLoss = 0;
  /** Like `#lastReplacingLoss`, for losses whose keys are unknown. Every older key may be stale. */
  #lastUnnamedReplacingLoss = 0;
  /** The last revision within an unfinished compaction that has no row, but is not known as lost. */
  #lastRevisionWithoutRow = 0;

  /** @param allocate provides the memory of the key index */
  constructor(progress: StoredProgress, allocate?: Allocate) {
    this.keyIndex = new KeyIndex(allocate);
    this.#scheduledCompaction = progress.scheduledCompaction;
    this.#finishedCompaction = progress.finishedCompaction;
  }

  // ---- adding rows and losses, in the order of their revisions ----

  /** Adds the next row. This runs for every row of the file, so it avoids needless lookups. */
  add(row: Row): void {
    const { keyIndex } = this;
    const { main, sub, isDeletion, stored } = row;
    const isRevisionReliable = row.trust !== "guessed" && row.trust !== "remnant";
    if (isRevisionReliable) this.#noteRevisionsWithoutRow(main);
    this.revision = main;
    const isRevisionBump = stored.length === 0;
    if (isRevisionBump) return;

    const keyValue = this.#keyValue;
    keyValue.read(stored);
    const { bytes, keyStart, keyEnd, createRevision, version } = keyValue;

    // 1. Check the key's previous row against this row, unless everything is certain so far.
    if (this.#lastLost !== 0 || this.doubts.size > 0) {
      this.#checkPreviousRow(keyIndex.find(bytes, keyStart, keyEnd), row, keyValue);
    }

    // 2. Make this row the key's newest.
    if (isDeletion) keyIndex.restoreTombstone(bytes, keyStart, keyEnd, main, sub);
    else keyIndex.restorePut(bytes, keyStart, keyEnd, main, sub, createRevision, version);

    // 3. Record its lease and any doubt.
    const isDoubtful = this.#isDoubtful(row);
    if (!isDoubtful && keyValue.lease === 0n && this.leases.size === 0) return;
    const slot = keyIndex.find(bytes, keyStart, keyEnd);
    if (keyValue.lease === 0n) this.leases.delete(slot);
    else this.leases.set(slot, keyValue.lease);
    if (isDoubtful) {
      const valueCrc = crc32c(0, decodeKeyValue(stored).value);
      this.doubts.set(slot, { main, sub, trust: row.trust, entryIndex: row.entryIndex, valueCrc });
    }
  }

  /** Adds revisions of which rows are missing. Call it at their position among the rows. */
  addLost(revisions: LostRevisions): void {
    const { low, high, areKeysNamed } = revisions;
    const previous = this.lostRevisions.at(-1);
    const extendsPrevious = previous?.areKeysNamed === areKeysNamed && previous.high + 1 >= low;
    if (extendsPrevious) {
      this.lostRevisions[this.lostRevisions.length - 1] = { ...revisions, low: previous.low };
    } else {
      this.lostRevisions.push(revisions);
    }
    this.inexactUntil = Math.max(this.inexactUntil, high);
    this.#lastLost = high;

    // A finished compaction leaves at most one row of each key. So a lost row from before it cannot
    // have replaced a row that is still in the file.
    if (high <= this.#finishedCompaction) return;
    this.#lastReplacingLoss = high;
    if (!areKeysNamed) this.#lastUnnamedReplacingLoss = high;
  }

  /**
   * Call this after the last row. It checks whether an unfinished compaction can bring deleted keys
   * back, and if so, marks all older keys as stale.
   *
   * Suppose that the member crashed during a compaction, and a gap in its tree was filled from a
   * copy in which that compaction had finished. The filled part then lacks the deletions that the
   * compaction removed, while the leaves before it still have the puts of the same keys. The trace
   * of this case is a revision in such a gap that has no row, but is not known to be lost.
   */
  finish(gaps: readonly Gap[]): void {
    this.#noteRevisionsWithoutRow(Infinity);
    const revision = this.#lastRevisionWithoutRow;
    const isInGapAfterLeaves = gaps.some(
      (gap) => gap.position > 0 && gap.from.main <= revision && revision <= lastMainOf(gap),
    );
    if (isInGapAfterLeaves) {
      this.#lastUnnamedReplacingLoss = Math.max(this.#lastUnnamedReplacingLoss, revision);
    }
  }

  /** Updates `#lastRevisionWithoutRow` before a row with the revision `nextMain` is added. */
  #noteRevisionsWithoutRow(nextMain: number): void {
    const candidate = Math.min(nextMain - 1, this.#scheduledCompaction);
    if (candidate > Math.max(this.revision, this.#lastLost, this.#finishedCompaction)) {
      this.#lastRevisionWithoutRow = candidate;
    }
  }

  #isDoubtful(row: Row): row is Row & Pick<Doubt, "trust"> {
    switch (row.trust) {
      case "stored":
      case "certain":
        return false;
      case "remnant":
        return true;
      case "logged":
        return !row.isDeletion && row.main <= this.#scheduledCompaction;
      case "vouched":
      case "copy":
      case "unnumbered":
      case "guessed":
        return !row.isDeletion;
    }
  }

  /** Learns from a new row whether the key's previous row is right, and whether rows lie between. */
  #checkPreviousRow(slot: number, row: Row, keyValue: StoredKeyValue): void {
    const { keyIndex } = this;
    const wasLive = slot !== NO_ROW && keyIndex.isLive(slot);
    const isNextVersion =
      wasLive &&
      keyValue.createRevision === keyIndex.createRevisionOf(slot) &&
      keyValue.version === keyIndex.versionOf(slot) + 1;

    const doubt = this.doubts.get(slot);
    if (doubt !== undefined) {
      this.doubts.delete(slot);
      this.#settleByLaterRow(doubt, row, keyValue.version, isNextVersion);
      return;
    }

    // The versions of a key count up by one, so a jump shows that a lost revision has changed it.
    const hasReliableVersion =
      !row.isDeletion && row.trust !== "unnumbered" && row.trust !== "guessed";
    if (isNextVersion || !hasReliableVersion || this.#lastLost === 0) return;

    if (wasLive && keyIndex.mainOf(slot) <= this.#lastLost) {
      this.rowsBeforeLostVersions.add(keyIndex.mainOf(slot), keyIndex.subOf(slot));
    }
    const hasLostVersion = wasLive || keyValue.version > 1;
    if (hasLostVersion && row.main > this.#scheduledCompaction) {
      const key = latin1FromBytes(keyValue.bytes, keyValue.keyStart, keyValue.keyEnd);
      this.assignFate(key, "history");
    }
  }

  /**
   * Decides about a doubtful row that a later row of its key has replaced. The doubtful row stays
   * in the history only if the later row proves it to be its direct predecessor.
   */
  #settleByLaterRow(
    doubt: Doubt,
    laterRow: Row,
    laterVersion: number,
    isNextVersion: boolean,
  ): void {
    const compactRevision = this.#scheduledCompaction;
    // The compaction has removed a row that was replaced before it.
    if (laterRow.main <= compactRevision) {
      this.droppedRows.add(doubt.main, doubt.sub);
      return;
    }

    const hasExactBytes =
      doubt.trust === "copy" || doubt.trust === "vouched" || doubt.trust === "logged";
    const isPredecessor = laterRow.isDeletion ? this.#lastLost < doubt.main : isNextVersion;
    if (hasExactBytes && isPredecessor) return;

    // Dropping the row makes the history inexact. The exception is a row from before the compaction
    // whose key the later row creates anew: it counts as removed, together with its deletion.
    this.droppedRows.add(doubt.main, doubt.sub);
    const wasCompacted = doubt.main <= compactRevision && laterVersion === 1;
    if (!wasCompacted) this.inexactUntil = Math.max(this.inexactUntil, doubt.main);
  }

  // ---- decisions about keys ----

  /**
   * Notes that a lost revision up to `main` may have changed a key. Unless the key has a row after
   * that revision, its fate is then `stale`, or `lost` if it does not exist.
   */
  suspectChange(key: string, main: number): void {
    this.#suspects.set(key, main);
  }

  /** Gives a key a fate, unless it already has a worse fate. */
  assignFate(key: string, fate: Fate): void {
    this.#fates.set(key, worseFate(this.#fates.get(key), fate));
  }

  /** Leaves a key out of the new database, by dropping its newest row. */
  dropKey(slot: number): void {
    this.droppedRows.add(this.keyIndex.mainOf(slot), this.keyIndex.subOf(slot));
    this.leases.delete(slot);
  }

  // ---- what is known after the rows so far ----

  /** Whether any revision from `main` on is lost. */
  hasLostSince(main: number): boolean {
    return this.#lastLost >= main;
  }

  /** Whether the newest row of a key is a put, and is not dropped. */
  exists(slot: number): boolean {
    const { keyIndex } = this;
    if (slot === NO_ROW || !keyIndex.isLive(slot)) return false;
    return !this.droppedRows.has(keyIndex.mainOf(slot), keyIndex.subOf(slot));
  }

  /** Returns what the newest row of a key says about it. That row must be a put. */
  factsOfNewestRow(slot: number): KeyFacts {
    const { keyIndex } = this;
    const trust = this.doubts.get(slot)?.trust;
    if (trust === "guessed") return { exists: true };

    const facts = {
      exists: true,
      modRevision: keyIndex.mainOf(slot),
      lease: this.leases.get(slot) ?? 0n,
    };
    if (trust === "unnumbered") return facts;
    return {
      ...facts,
      createRevision: keyIndex.createRevisionOf(slot),
      version: keyIndex.versionOf(slot),
    };
  }

  /**
   * Whether the newest row of a key is a put whose value and revision are certain. Its version may
   * be unknown.
   */
  hasCertainPut(slot: number): boolean {
    if (!this.exists(slot)) return false;
    const doubt = this.doubts.get(slot);
    return doubt === undefined || this.isOnlyUnnumbered(doubt);
  }

  /**
   * Whether only the version and the create revision of a row are in doubt. That needs a row from
   * after the last compaction, since a later deletion of its key would then still have a row.
   */
  isOnlyUnnumbered({ trust, main }: Doubt): boolean {
    return trust === "unnumbered" && main > this.#scheduledCompaction;
  }

  /**
   * Returns what is proven of a key as it was directly after `revision`. A proof needs a certain
   * put that no lost change can have replaced. A put from before the last compaction proves
   * nothing, because a deletion that followed it can be missing without a trace.
   */
  provenFactsAfter(revision: number, key: string): KeyFacts {
    const slot = this.keyIndex.findText(key);
    if (!this.hasCertainPut(slot)) return UNKNOWN_KEY;
    const putRevision = this.keyIndex.mainOf(slot);
    const mayBeReplaced =
      putRevision <= Math.max(this.#lastReplacingLoss, this.#scheduledCompaction);
    return putRevision > revision || mayBeReplaced ? UNKNOWN_KEY : this.factsOfNewestRow(slot);
  }

  /**
   * Returns a view of the keys for the replay of a window that begins after `revision`. Exactly the
   * rows up to that revision must have been added.
   */
  keysAfter(revision: number): KeysBefore {
    // Before the last compaction, keys may have existed whose rows it has removed since.
    const isAfterCompaction = revision >= this.#scheduledCompaction;
    return {
      factsOf: (key) => this.#currentFactsOf(key, isAfterCompaction),
      isComplete: isAfterCompaction && this.#lastLost === 0 && this.doubts.size === 0,
      keysMatching: (matches) => this.keysMatching(matches),
      keysOfLease: (lease) => this.keysOfLease(lease),
    };
  }

  #currentFactsOf(key: string, isAfterCompaction: boolean): KeyFacts {
    const slot = this.keyIndex.findText(key);
    if (slot === NO_ROW) {
      return isAfterCompaction && this.#lastLost === 0 ? MISSING_KEY : UNKNOWN_KEY;
    }

    const main = this.keyIndex.mainOf(slot);
    if (this.doubts.has(slot) || main <= this.#lastReplacingLoss) return UNKNOWN_KEY;
    if (this.keyIndex.isLive(slot)) return this.factsOfNewestRow(slot);
    return isAfterCompaction && main > this.#lastLost ? MISSING_KEY : UNKNOWN_KEY;
  }

  /** Returns the existing keys for which `matches` is true. It visits every key. */
  keysMatching(matches: (key: Uint8Array) => boolean): string[] {
    const keys: string[] = [];
    for (let slot = 0; slot < this.keyIndex.size; slot++) {
      if (!this.exists(slot)) continue;
      const key = this.keyIndex.keyOf(slot);
      if (matches(key)) keys.push(latin1FromBytes(key));
    }
    return keys;
  }

  /** Returns the keys that are attached to a lease. */
  keysOfLease(lease: bigint): string[] {
    const keys: string[] = [];
    for (const [slot, attachedLease] of this.leases) {
      if (attachedLease === lease) keys.push(this.keyAt(slot));
    }
    return keys;
  }

  /** Returns the key in a slot, as latin1 text. */
  keyAt(slot: number): string {
    return latin1FromBytes(this.keyIndex.keyOf(slot));
  }

  // ---- results, after `finish` ----

  /** The number of existing keys. It visits every key. */
  get keyCount(): number {
    let count = 0;
    for (let slot = 0; slot < this.keyIndex.size; slot++) {
      if (this.exists(slot)) count++;
    }
    return count;
  }

  /** Returns what may be wrong with a key, or undefined if nothing is known to be. */
  fateOf(key: string, slot: number = this.keyIndex.findText(key)): Fate | undefined {
    const newestRevision = slot === NO_ROW ? 0 : this.keyIndex.mainOf(slot);
    const assignedFate = this.#fates.get(key);

    const suspectedUntil = this.#suspects.get(key);
    if (suspectedUntil !== undefined && newestRevision <= suspectedUntil) {
      return worseFate(assignedFate, this.exists(slot) ? "stale" : "lost");
    }
    return this.#precedesUnnamedLoss(slot) ? worseFate(assignedFate, "stale") : assignedFate;
  }

  /** Yields every key that has a fate. */
  *keyLosses(): Generator<KeyLoss> {
    const { keyIndex } = this;

    // First come the keys that were named one by one.
    const namedKeys = new Set([...this.#fates.keys(), ...this.#suspects.keys()]);
    const namedSlots = new Set<number>();
    for (const key of namedKeys) {
      const slot = keyIndex.findText(key);
      namedSlots.add(slot);
      const fate = this.fateOf(key, slot);
      if (fate === undefined) continue;
      const revision = this.exists(slot) ? keyIndex.mainOf(slot) : null;
      yield { key: bytesFromLatin1(key), fate, revision };
    }

    // A loss whose keys are unknown may have changed any older key.
    if (this.#lastUnnamedReplacingLoss === 0) return;
    for (let slot = 0; slot < keyIndex.size; slot++) {
      if (namedSlots.has(slot) || !this.#precedesUnnamedLoss(slot)) continue;
      yield { key: keyIndex.keyOf(slot), fate: "stale", revision: keyIndex.mainOf(slot) };
    }
  }

  /** Whether a key exists, but a lost revision whose keys are unknown may have changed it. */
  #precedesUnnamedLoss(slot: number): boolean {
    return this.exists(slot) && this.keyIndex.mainOf(slot) <= this.#lastUnnamedReplacingLoss;
  }
}

function worseFate(a: Fate | undefined, b: Fate): Fate {
  return a !== undefined && FATES.indexOf(a) < FATES.indexOf(b) ? a : b;
}

/**
 * The salvage of a damaged `db` (`../salvage.ts`) may find the newest row (put or deletion) of a
 * key outside the intact tree: in a free page, a damaged page, the log, or a donor, which is
 * another copy of the database. Such a row is in doubt. This file decides whether its key is kept.
 * The doubts come from `ledger.ts`, which identifies each key by a number, its slot.
 *
 * The main danger is to bring a deleted key back. If a key was deleted before the last compaction,
 * the tree has neither its put nor its deletion, so an old copy of the put looks like a current
 * row. Other copies, the log and the leases may still show the deletion. A key that is shown to be
 * gone is dropped. A key that remains in doubt is kept, and is listed in the report.
 */
import { crc32c } from "../../../base/binary/crc32c.ts";
import { hasKey } from "../../../base/key-ranges.ts";
import { StoredKeyValue } from "../../../base/proto/fast/stored-key-value.ts";
import type { PutRequest, TxnRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { effectsOn } from "../../inference/writes.ts";
import type { RequestEntry } from "../log/requests.ts";
import { isBefore, type Row } from "../row.ts";
import type { Doubt, Ledger } from "./ledger.ts";

/** What the log and the leases show about a key since its doubtful row. */
type KeyFinding =
  /** Nothing is known, because no entry has been recognized as the origin of the row. */
  | "open"
  /** An entry has made the row, and no later entry has changed the key. */
  | "current"
  /** A later entry may have changed the key. */
  | "unsure"
  /** A later entry has put the key. */
  | "replaced"
  /** A later entry has deleted the key. */
  | "deleted"
  /** The key's lease does not exist any more. */
  | "expired";

/** What becomes of a key. */
type Decision =
  /** The key stays. */
  | "keep"
  /** With these three, the key stays, and the report lists it under that name (see `FATES`). */
  | "revived"
  | "renumbered"
  | "unverified"
  /** The key is left out. */
  | "drop"
  /**
   * The key is left out, although it may have had a newer row. It is listed as lost if that row may
   * be in a lost revision. Otherwise the key must have been deleted after that row.
   */
  | "lose";

/** The decision for a key, by the trust in its row and by the finding. */
// prettier-ignore
const DECISIONS: Record<Doubt["trust"], Record<KeyFinding, Decision>> = {
  vouched:    { open: "keep",       current: "keep",       unsure: "keep",       replaced: "keep",       deleted: "keep",       expired: "lose" },
  copy:       { open: "revived",    current: "keep",       unsure: "revived",    replaced: "lose",       deleted: "drop",       expired: "lose" },
  logged:     { open: "revived",    current: "keep",       unsure: "revived",    replaced: "lose",       deleted: "drop",       expired: "lose" },
  unnumbered: { open: "revived",    current: "renumbered", unsure: "revived",    replaced: "lose",       deleted: "drop",       expired: "lose" },
  guessed:    { open: "unverified", current: "unverified", unsure: "lose",       replaced: "lose",       deleted: "drop",       expired: "lose" },
  remnant:    { open: "unverified", current: "unverified", unsure: "unverified", replaced: "unverified", deleted: "unverified", expired: "unverified" },
};

/**
 * Settles the doubts of a ledger that has all its rows. Pass it the evidence with `considerRow` and
 * `considerEntry`, and then call `settle`.
 */
export class DoubtResolver {
  readonly #ledger: Ledger;
  readonly #compactRevision: number;
  /** The findings from the entries so far, by slot. */
  readonly #findings = new Map<number, KeyFinding>();
  /** A reused decoder for `considerRow`. */
  readonly #keyValue = new StoredKeyValue();
  /** The keys in doubt, sorted by the entry that has made their row. An unknown entry counts as 0. */
  readonly #slotsByEntry: readonly { readonly slot: number; readonly entryIndex: number }[];

  /** @param compactRevision the last compaction of the damaged state */
  constructor(ledger: Ledger, compactRevision: number) {
    this.#ledger = ledger;
    this.#compactRevision = compactRevision;
    this.#slotsByEntry = [...ledger.doubts]
      .map(([slot, { entryIndex = 0 }]) => ({ slot, entryIndex }))
      .sort((a, b) => a.entryIndex - b.entryIndex);
  }

  /**
   * Considers a row of an orphan or a donor, which a compaction may have removed from the damaged
   * state. If that row is newer than the doubtful row of its key, the key is dropped at once.
   */
  considerRow(row: Row): void {
    if (row.main > this.#compactRevision || row.stored.length === 0) return;
    const keyValue = this.#keyValue;
    keyValue.read(row.stored);
    const slot = this.#ledger.keyIndex.find(keyValue.bytes, keyValue.keyStart, keyValue.keyEnd);

    // The revision of a guessed row is made up, so it cannot be compared.
    const doubt = this.#ledger.doubts.get(slot);
    if (doubt === undefined || doubt.trust === "guessed" || !isBefore(doubt, row)) return;
    this.#ledger.doubts.delete(slot);
    this.#carryOut(row.isDeletion ? "drop" : "lose", slot, doubt);
  }

  /**
   * Considers an entry that the damaged state has applied. Call it in the order of the log.
   *
   * @param mayBeRejected whether a missing permission or an alarm may have made the entry fail
   */
  considerEntry(entry: RequestEntry, mayBeRejected: boolean): void {
    for (const slot of this.#slotsTouchedBy(entry)) {
      const doubt = this.#ledger.doubts.get(slot);
      if (doubt === undefined || entry.index <= (doubt.entryIndex ?? 0)) continue;
      this.#findings.set(slot, this.#findingAfter(entry, slot, doubt, mayBeRejected));
    }
  }

  /**
   * Decides about every key that is still in doubt, and clears the ledger's doubts.
   *
   * @param isLeaseGone whether it is certain that a lease does not exist
   */
  settle(isLeaseGone: (id: bigint) => boolean): void {
    const ledger = this.#ledger;
    for (const [slot, doubt] of ledger.doubts) {
      const lease = ledger.leases.get(slot);
      let finding: KeyFinding;
      if (lease !== undefined && isLeaseGone(lease)) finding = "expired";
      else if (ledger.isOnlyUnnumbered(doubt)) finding = "current";
      else finding = this.#findingOf(slot, doubt);
      this.#carryOut(DECISIONS[doubt.trust][finding], slot, doubt);
    }
    ledger.doubts.clear();
  }

  /** Returns the keys in doubt that an entry may have changed. It may return other keys, too. */
  #slotsTouchedBy({ index, puts, deletions, request }: RequestEntry): Set<number> {
    const { keyIndex, leases } = this.#ledger;
    const slots = new Set(puts.map(({ key }) => keyIndex.find(key)));

    for (const range of deletions) {
      if (range.rangeEnd.length === 0) {
        slots.add(keyIndex.find(range.key));
        continue;
      }
      for (const slot of this.#slotsOlderThan(index)) {
        if (hasKey(range, keyIndex.keyOf(slot))) slots.add(slot);
      }
    }

    const revokedLease = request.leaseRevoke?.ID;
    if (revokedLease !== undefined) {
      for (const slot of this.#slotsOlderThan(index)) {
        if (leases.get(slot) === revokedLease) slots.add(slot);
      }
    }
    return slots;
  }

  /**
   * Yields the keys in doubt whose rows may be older than the entry `index`. The entry cannot have
   * changed the other keys. A lost end of the tree puts many keys in doubt, and visiting all of
   * them for each earlier deletion would be slow.
   */
  *#slotsOlderThan(index: number): Generator<number> {
    for (const { slot, entryIndex } of this.#slotsByEntry) {
      if (entryIndex >= index) return;
      yield slot;
    }
  }

  /** Returns the finding for a key after an entry that may have changed it. */
  #findingAfter(
    { request, puts }: RequestEntry,
    slot: number,
    doubt: Doubt,
    mayBeRejected: boolean,
  ): KeyFinding {
    const ledger = this.#ledger;
    const previousFinding = this.#findingOf(slot, doubt);

    // The entry revokes the lease of the row. But the key may have had another lease by then: a
    // later put may have changed it, and a guessed put may have failed.
    if (request.leaseRevoke !== undefined) {
      if (previousFinding !== "open" && previousFinding !== "current") return previousFinding;
      return mayBeRejected || doubt.trust === "guessed" ? "unsure" : "deleted";
    }

    // If the origin of the row is unknown, an entry that puts the same value may be that origin.
    // The entries before it then say nothing about the row.
    const putsOfKey = puts.filter(({ key }) => ledger.keyIndex.find(key) === slot);
    const matchingPut = putsOfKey.find(
      ({ ignoreValue, value }) => ignoreValue || crc32c(0, value) === doubt.valueCrc,
    );
    if (doubt.entryIndex === undefined && matchingPut !== undefined) {
      const lease = ledger.leases.get(slot) ?? 0n;
      const isExactMatch = !matchingPut.ignoreValue && matchingPut.lease === lease;
      const hasRun = isUnconditional(matchingPut, request.txn) && !mayBeRejected;
      return isExactMatch && hasRun ? "current" : "unsure";
    }

    // The row is known to be outdated. All that can change is whether the key may exist.
    if (previousFinding === "replaced" || previousFinding === "deleted") {
      return putsOfKey.length > 0 ? "replaced" : previousFinding;
    }

    const effects = effectsOn(ledger.keyIndex.keyOf(slot), request, ledger.factsOfNewestRow(slot));
    if (mayBeRejected || effects.length > 1) return "unsure";
    if (effects[0] === "nothing") return previousFinding;
    return effects[0] === "delete" ? "deleted" : "replaced";
  }

  /** Returns the finding for a key after the entries so far. */
  #findingOf(slot: number, { entryIndex }: Doubt): KeyFinding {
    const initialFinding = entryIndex === undefined ? "open" : "current";
    return this.#findings.get(slot) ?? initialFinding;
  }

  #carryOut(decision: Decision, slot: number, doubt: Doubt): void {
    const ledger = this.#ledger;
    switch (decision) {
      case "keep":
        break;
      case "revived":
      case "renumbered":
      case "unverified":
        ledger.assignFate(ledger.keyAt(slot), decision);
        break;
      case "drop":
        ledger.dropKey(slot);
        break;
      case "lose":
        ledger.dropKey(slot);
        if (ledger.hasLostSince(doubt.main)) ledger.assignFate(ledger.keyAt(slot), "lost");
    }
  }
}

/** Whether a put is a request of its own, or the only operation of a transaction without compares. */
function isUnconditional(put: PutRequest, txn: TxnRequest | undefined): boolean {
  if (txn === undefined) return true;
  const { compare, success } = txn;
  return compare.length === 0 && success.length === 1 && success[0]!.request?.value === put;
}

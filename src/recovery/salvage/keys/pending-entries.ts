/**
 * Finds the keys that are right after a salvage, but may become wrong when the member starts.
 *
 * The log may have pending entries, which the damaged `db` had not applied yet. A start applies
 * them to the salvaged database. If such an entry depends on a lost or doubtful key, it may have
 * another outcome there than its client was told. So the keys that it writes get a fate in the
 * report, too. A fate says what may be wrong with a key (`FATES` in `report.ts`).
 */
import { bytesFromLatin1, latin1FromBytes } from "../../../base/binary/text.ts";
import { hasKey, type KeyRange } from "../../../base/key-ranges.ts";
import type { RequestEntry } from "../log/requests.ts";
import type { Ledger } from "./ledger.ts";

export class PendingEntries {
  readonly #ledger: Ledger;
  readonly #areSmallBucketsExact: boolean;
  /**
   * The keys that the entries so far may have put, as latin1 text, with their leases. Their
   * revisions shift if any earlier entry has another outcome.
   */
  readonly #writtenKeys = new Map<string, bigint>();

  /**
   * @param ledger must already have the fates that the loss itself causes
   * @param areSmallBucketsExact whether nothing is lost in the buckets other than `key`, such as
   *   those of leases and users. If false, any entry may fail because its lease or permission is
   *   lost.
   */
  constructor(ledger: Ledger, areSmallBucketsExact: boolean) {
    this.#ledger = ledger;
    this.#areSmallBucketsExact = areSmallBucketsExact;
  }

  /** Assigns fates to the keys that the next pending entry may get wrong. */
  add(entry: RequestEntry): void {
    const ledger = this.#ledger;
    const revokedLease = entry.request.leaseRevoke?.ID;
    if (revokedLease !== undefined && !this.#areSmallBucketsExact) {
      for (const key of this.#keysOfLease(revokedLease)) ledger.assignFate(key, "stale");
    }

    const hasSameOutcome = this.#hasSameOutcome(entry);
    for (const put of entry.puts) {
      const key = latin1FromBytes(put.key);
      if (!hasSameOutcome) {
        ledger.assignFate(key, "stale");
      } else if (!this.#writtenKeys.has(key) && !this.#isKeyExact(key)) {
        // The put stores the right value, but takes the version and the create revision from the
        // key's earlier state, which may be wrong.
        ledger.assignFate(key, "renumbered");
      }
      this.#writtenKeys.set(key, put.lease);
    }

    if (hasSameOutcome) return;
    for (const range of entry.deletions) {
      for (const key of this.#keysIn(range)) ledger.assignFate(key, "stale");
    }
  }

  /**
   * Whether an entry is known to make the same writes in the salvaged database as in the intact
   * one. Nested transactions, and compares of ranges, are not analysed.
   */
  #hasSameOutcome({ puts, request }: RequestEntry): boolean {
    if (!this.#areSmallBucketsExact) return false;

    const { compare = [], success = [], failure = [] } = request.txn ?? {};
    const operations = [...success, ...failure];
    if (operations.some((operation) => operation.request?.$case === "requestTxn")) return false;

    const comparesOnlyExactKeys = compare.every(
      ({ key, rangeEnd }) => rangeEnd.length === 0 && this.#isKeyExact(latin1FromBytes(key)),
    );
    if (!comparesOnlyExactKeys) return false;

    // A put that keeps the old value or lease depends on its key, too.
    return puts
      .filter(({ ignoreValue, ignoreLease }) => ignoreValue || ignoreLease)
      .every(({ key }) => this.#isKeyExact(latin1FromBytes(key)));
  }

  /** Whether a key, or its absence, is known to be the same as it would be without the loss. */
  #isKeyExact(key: string): boolean {
    if (this.#writtenKeys.has(key)) return false;

    const ledger = this.#ledger;
    const slot = ledger.keyIndex.findText(key);
    const fate = ledger.fateOf(key, slot);
    if (fate !== undefined && fate !== "history") return false;

    // A missing key may have been written in lost revisions whose keys are unknown.
    return ledger.exists(slot) || ledger.lostRevisions.every(({ areKeysNamed }) => areKeysNamed);
  }

  /** Returns the keys that may be attached to a lease after the entries so far. */
  #keysOfLease(lease: bigint): string[] {
    const keys = this.#ledger.keysOfLease(lease);
    for (const [key, writtenLease] of this.#writtenKeys) {
      if (writtenLease === lease) keys.push(key);
    }
    return keys;
  }

  /** Returns the keys that may exist in a range after the entries so far. */
  #keysIn(range: KeyRange): string[] {
    if (range.rangeEnd.length === 0) return [latin1FromBytes(range.key)];
    const keys = this.#ledger.keysMatching((key) => hasKey(range, key));
    for (const key of this.#writtenKeys.keys()) {
      if (hasKey(range, bytesFromLatin1(key))) keys.push(key);
    }
    return keys;
  }
}

/**
 * Decides on the keys whose newest row is from a free page, a backup or the log. If the key was deleted before the last compaction, no row says so
 * any more. Other copies, the leases and the log may. A key that is shown to be gone is dropped; one that remains in doubt is kept and listed.
 */
import { crc32c } from "../../../base/crc32c.js";
import { latin1FromBytes } from "../../../base/text.js";
import { StoredPair } from "../../../base/proto/fast/stored-pair.js";
import type { PutRequest } from "../../../base/proto/generated/etcdserverpb/kv.js";
import { holds, type KeyFacts } from "../log/rebuild.js";
import { hasKey, writesOf, type Logged } from "../log/requests.js";
import { isBefore, type Row } from "../row.js";
import type { Doubt, Ledger } from "./ledger.js";

/**
 * - `open`: nothing is known
 * - `current`: no later entry has changed the key
 * - `unsure`: one may have
 * - `replaced`, `deleted`: one has
 */
type Finding = "open" | "current" | "unsure" | "replaced" | "deleted";

export class Doubts {
  readonly #ledger: Ledger;
  readonly #compacted: number;
  readonly #findings = new Map<number, Finding>();
  readonly #pair = new StoredPair();

  /** @param compacted the revision of the last compaction */
  constructor(ledger: Ledger, compacted: number) {
    this.#ledger = ledger;
    this.#compacted = compacted;
  }

  /** Considers a row of another state or a free page, which a compaction may have removed from this one. */
  seeRow(row: Row): void {
    if (row.main > this.#compacted || row.stored.length === 0) return;
    const pair = this.#pair;
    pair.read(row.stored);
    const slot = this.#ledger.index.find(pair.bytes, pair.keyStart, pair.keyEnd);
    const doubt = this.#ledger.doubts.get(slot);
    if (doubt === undefined || doubt.trust === "guessed" || !isBefore(doubt, row)) return;
    this.#ledger.doubts.delete(slot);
    this.#drop(slot, doubt, row.isDeletion ? "deleted" : "replaced");
  }

  /** Considers the next applied entry of the log. */
  seeEntry(logged: Logged, mayBeRejected: boolean): void {
    const { index, doubts, leases } = this.#ledger;
    const slots = new Set(logged.puts.map(({ key }) => index.find(key)));
    for (const range of logged.deletions) {
      if (range.rangeEnd.length === 0) slots.add(index.find(range.key));
      else for (const slot of doubts.keys()) if (hasKey(range, index.keyOf(slot))) slots.add(slot);
    }
    const revoked = logged.request.leaseRevoke?.ID;
    if (revoked !== undefined) for (const slot of doubts.keys()) if (leases.get(slot) === revoked) slots.add(slot);
    for (const slot of slots) {
      const doubt = doubts.get(slot);
      if (doubt === undefined || logged.index <= (doubt.entry ?? 0)) continue;
      this.#findings.set(slot, this.#findingAfter(logged, slot, doubt, mayBeRejected));
    }
  }

  #findingAfter({ txn, puts }: Logged, slot: number, doubt: Doubt, mayBeRejected: boolean): Finding {
    const { index, leases } = this.#ledger;
    const before = this.#findingOf(slot, doubt);
    const key = index.keyOf(slot);
    const lease = leases.get(slot) ?? 0n;
    const isOfKey = (put: PutRequest): boolean => index.find(put.key) === slot;
    const isSame = (put: PutRequest): boolean =>
      isOfKey(put) && (put.ignoreValue || crc32c(0, put.value) === doubt.checksum);
    if (txn === undefined) return mayBeRejected ? "unsure" : "deleted";
    // Where the row's own entry is not known, it may be this one, and what came before says nothing.
    if (doubt.entry === undefined && puts.some(isSame)) {
      const isSure = !mayBeRejected && txn.compare.length === 0 && txn.success.length === 1 && !puts[0]!.ignoreValue;
      return isSure && puts[0]!.lease === lease && txn.success[0]!.request?.$case === "requestPut"
        ? "current"
        : "unsure";
    }
    if (before === "replaced" || before === "deleted") return puts.some(isOfKey) ? "replaced" : before;
    const numbers =
      doubt.trust === "unnumbered" ? undefined : { created: index.createdOf(slot), version: index.versionOf(slot) };
    const facts: KeyFacts | "unknown" = doubt.trust === "guessed" ? "unknown" : { main: doubt.main, lease, numbers };
    const results = txn.compare.map((each) =>
      each.rangeEnd.length === 0 && index.find(each.key) === slot ? holds(each, facts) : undefined,
    );
    if (mayBeRejected || (results.includes(undefined) && !results.includes(false))) return "unsure";
    const branch = results.includes(false) ? txn.failure : txn.success;
    const writes = writesOf(branch);
    const isPut = writes.puts.some(isOfKey);
    if (!isPut && !writes.deletions.some((range) => hasKey(range, key))) return before;
    // A nested transaction has conditions of its own, and a put fails if a lease has expired.
    if (
      branch.some(({ request }) => request?.$case === "requestTxn") ||
      writes.puts.some((put) => put.lease !== 0n || put.ignoreValue || put.ignoreLease)
    )
      return "unsure";
    return isPut ? "replaced" : "deleted";
  }

  #findingOf(slot: number, { entry }: Doubt): Finding {
    return this.#findings.get(slot) ?? (entry === undefined ? "open" : "current");
  }

  /** Drops or names every key that is in doubt. @param isLeaseGone whether it is certain that the lease does not exist */
  settle(isLeaseGone: (id: bigint) => boolean): void {
    const ledger = this.#ledger;
    for (const [slot, doubt] of ledger.doubts) {
      const key = latin1FromBytes(ledger.index.keyOf(slot));
      const { trust, main } = doubt;
      const lease = ledger.leases.get(slot);
      const finding =
        trust === "vouched" || (trust === "unnumbered" && main > this.#compacted)
          ? "current"
          : this.#findingOf(slot, doubt);
      if (trust === "remnant") ledger.name(key, "unverified");
      else if (lease !== undefined && isLeaseGone(lease)) this.#drop(slot, doubt, "replaced");
      else if (finding === "replaced" || finding === "deleted") this.#drop(slot, doubt, finding);
      else if (trust === "guessed" && finding === "unsure") this.#drop(slot, doubt, "replaced");
      else if (trust === "guessed") ledger.name(key, "unverified");
      else if (finding !== "current") ledger.name(key, "revived");
      else if (trust === "unnumbered") ledger.name(key, "renumbered");
    }
    ledger.doubts.clear();
  }

  /** The row that replaced this one is not here: either the key was deleted after it, or it is in a lost revision. */
  #drop(slot: number, { main }: Doubt, finding: "replaced" | "deleted"): void {
    const ledger = this.#ledger;
    ledger.drop(slot);
    if (finding === "replaced" && ledger.hasLostSince(main))
      ledger.name(latin1FromBytes(ledger.index.keyOf(slot)), "lost");
  }
}

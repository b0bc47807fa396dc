/** Finds the keys whose last write in a span cannot have failed, whatever the lost keys were. Permissions and alarms are the caller's concern. */
import { latin1FromBytes } from "../../../base/binary/text.js";
import type { PutRequest } from "../../../base/proto/generated/etcdserverpb/kv.js";
import { hasKey } from "../../inference/index.js";
import type { Logged } from "../log/requests.js";

export class SureWrites {
  /** By key, in latin1. */
  readonly last = new Map<string, "put" | "deletion">();
  /** The keys that any entry may have deleted. */
  readonly deletable = new Set<string>();
  /** The index of the last grant of each lease. */
  readonly #grants = new Map<bigint, number>();
  readonly #hasLease: (id: bigint) => boolean;

  /** @param hasLease whether a lease exists after the entries */
  constructor(entries: readonly Logged[], hasLease: (id: bigint) => boolean) {
    for (const { request, index } of entries)
      if (request.leaseGrant !== undefined) this.#grants.set(request.leaseGrant.ID, index);
    this.#hasLease = hasLease;
  }

  /** Call it for the entries in order. @param deleted the keys that the entry may delete */
  see(logged: Logged, deleted: readonly string[]): void {
    const isSure = this.#isSure(logged);
    for (const key of deleted) {
      this.deletable.add(key);
      if (isSure) this.last.set(key, "deletion");
      else this.last.delete(key);
    }
    // A deletion without an end may share a transaction with a put of its keys, in either order.
    for (const { key } of logged.puts) {
      if (isSure && !logged.deletions.some((range) => hasKey(range, key))) this.last.set(latin1FromBytes(key), "put");
      else this.last.delete(latin1FromBytes(key));
    }
  }

  #isSure({ request: { txn, leaseRevoke }, puts, index }: Logged): boolean {
    const onlyWrites =
      txn === undefined ||
      (txn.compare.length + txn.failure.length === 0 &&
        txn.success.every(({ request }) => request?.$case === "requestPut" || request?.$case === "requestDeleteRange"));
    const isValid = ({ ignoreValue, ignoreLease, lease }: PutRequest): boolean =>
      !ignoreValue &&
      !ignoreLease &&
      (lease === 0n || (this.#hasLease(lease) && (this.#grants.get(lease) ?? 0) < index));
    return leaseRevoke === undefined && onlyWrites && puts.every(isValid);
  }
}

/**
 * Tracks the grants and revocations that are committed, but not yet applied on this member.
 *
 * A leader with a slow disk is always behind its commit index, and other members may already have
 * acknowledged such entries to their clients. If each renewal waited for all of them, leases would
 * suffer from the slow disk. But only a grant or revocation of the same lease matters to a renewal.
 * For any other lease, the leader's memory is current.
 */
import { WireError, WireReader } from "../../../base/binary/wire.ts";
import {
  LeaseGrantRequest,
  LeaseRevokeRequest,
} from "../../../base/proto/generated/etcdserverpb/lease.ts";
import { EntryType, type Entry } from "../../../base/proto/raft.ts";
import type { RawNode } from "../../../raft/raw-node.ts";

/** The protobuf tags of the fields `lease_grant` and `lease_revoke` of an `InternalRaftRequest`. */
const GRANT_TAG = 0x42;
const REVOKE_TAG = 0x4a;

export class UnappliedChanges {
  readonly #node: Pick<RawNode, "committedAfter">;
  /** For each lease, the index of its last grant or revocation. The map is in the order of the log. */
  readonly #indexByLease = new Map<bigint, number>();
  /** Index of the last entry that has been examined. Each entry is examined only once. */
  #scannedIndex = 0;

  constructor(node: Pick<RawNode, "committedAfter">) {
    this.#node = node;
  }

  /**
   * Returns the index that must be applied before this member responds to a request for this lease,
   * or 0 if it need not wait. Returns undefined if that is unknown, because raft's log no longer
   * has the unapplied entries.
   */
  indexFor(id: bigint, appliedIndex: number): number | undefined {
    this.#forgetUpTo(appliedIndex);

    const newEntries = this.#node.committedAfter(Math.max(this.#scannedIndex, appliedIndex));
    if (newEntries === undefined) return undefined;
    for (const entry of newEntries) this.#scan(entry);

    return this.#indexByLease.get(id) ?? 0;
  }

  #forgetUpTo(appliedIndex: number): void {
    for (const [id, index] of this.#indexByLease) {
      if (index > appliedIndex) break;
      this.#indexByLease.delete(id);
    }
  }

  #scan(entry: Entry): void {
    const id = maybeChangedLease(entry);
    this.#scannedIndex = entry.index;
    if (id === undefined) return;
    // Deleting the lease first moves it to the end of the map.
    this.#indexByLease.delete(id);
    this.#indexByLease.set(id, entry.index);
  }
}

/** Returns the lease that an entry grants or revokes. Other requests are skipped without decoding. */
function maybeChangedLease({ type, data }: Entry): bigint | undefined {
  if (type !== EntryType.normal) return undefined;
  try {
    const reader = new WireReader(data);
    while (!reader.done) {
      const tag = reader.tag();
      if (tag === GRANT_TAG) return LeaseGrantRequest.decode(reader.bytes()).ID;
      if (tag === REVOKE_TAG) return LeaseRevokeRequest.decode(reader.bytes()).ID;
      reader.skip(tag);
    }
  } catch (error) {
    // The applier reports a malformed entry, so it can be ignored here.
    if (!(error instanceof WireError)) throw error;
  }
  return undefined;
}

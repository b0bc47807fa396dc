/**
 * Distinguishes the writes of clients from the entries that a cluster makes by itself. That matters
 * when a member's log and its backup have diverged: a side that has had no client's write since
 * then can be given up without loss.
 */
import { AUTH_CHANGES } from "../../base/proto/auth-changes.ts";
import { WireError } from "../../base/binary/wire.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";
import { EntryType, type Entry } from "../../base/proto/raft.ts";

/**
 * The requests that count as writes. The revocation of a lease does not count, because a leader
 * proposes the same entry when the lease expires.
 */
const WRITES = ["put", "deleteRange", "txn", "leaseGrant", ...AUTH_CHANGES] as const;

/**
 * Whether an entry is a client's write. Elections, membership changes, compactions, alarms and
 * logins are not. An entry that cannot be decoded counts as a write.
 */
export function isClientWrite({ type, data }: Pick<Entry, "type" | "data">): boolean {
  if (type !== EntryType.normal || data.length === 0) return false;
  try {
    const decoded = decodeRaftRequest(data);
    return decoded.kind === "v3" && WRITES.some((name) => decoded.request[name] !== undefined);
  } catch (error) {
    if (error instanceof WireError) return true;
    throw error;
  }
}

/** Finds the request in a log entry, for the tools that read logs of any origin. */
import { WireError } from "../../base/binary/wire.ts";
import type { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeRaftRequest } from "../../base/proto/raft-request.ts";

/**
 * Decodes the data of a normal entry. Returns undefined for a request of the v2 API, and for bytes
 * that are no request.
 */
export function maybeRequestIn(data: Uint8Array): InternalRaftRequest | undefined {
  try {
    const decoded = decodeRaftRequest(data);
    return decoded.kind === "v3" ? decoded.request : undefined;
  } catch (error) {
    // No server can have applied an entry that cannot be decoded.
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/**
 * Checks the proposals that other members forward to this leader.
 *
 * Every member must apply a committed entry. An entry that cannot be decoded would stop all
 * members, and would stop them again at every restart. So the leader rejects such an entry before
 * it is appended to the log.
 */
import { WireError } from "../../../base/binary/wire.ts";
import type { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeRaftRequest } from "../../../base/proto/raft-request.ts";
import {
  ConfChangeType,
  decodeConfChange,
  EntryType,
  MessageType,
  type Entry,
  type Message,
} from "../../../base/proto/raft.ts";
import {
  decodeChangeContext,
  decodeMember,
  MembershipFormatError,
} from "../../../storage/membership/member.ts";
import { isAuthRequest } from "../tables/auth-applier.ts";

/**
 * Returns why a message must not be passed to raft. Returns undefined if the message is a valid
 * proposal, or no proposal at all.
 */
export function invalidProposalReason(
  message: Pick<Message, "type" | "entries">,
): string | undefined {
  if (message.type !== MessageType.propose) return undefined;
  for (const entry of message.entries) {
    const reason = invalidEntryReason(entry);
    if (reason !== undefined) return reason;
  }
  return undefined;
}

function invalidEntryReason({ type, data }: Entry): string | undefined {
  try {
    if (type === EntryType.normal) return invalidRequestReason(data);
    if (type === EntryType.confChange) return invalidChangeReason(data);
    return "it proposes a version 2 configuration change, which etcd 3.5 does not use";
  } catch (error) {
    const isMalformed = error instanceof WireError || error instanceof MembershipFormatError;
    if (isMalformed) return error.message;
    throw error;
  }
}

function invalidRequestReason(data: Uint8Array): string | undefined {
  if (data.length === 0) {
    return "it proposes an entry without data, which only a new leader may create";
  }
  const decoded = decodeRaftRequest(data);
  if (decoded.kind === "v2" || isSupportedRequest(decoded.request)) return undefined;
  return "it proposes a request type that this version does not support";
}

/** Whether the applier supports the request's type. */
function isSupportedRequest(request: InternalRaftRequest): boolean {
  return (
    request.put !== undefined ||
    request.txn !== undefined ||
    request.range !== undefined ||
    request.deleteRange !== undefined ||
    request.compaction !== undefined ||
    request.alarm !== undefined ||
    request.leaseGrant !== undefined ||
    request.leaseRevoke !== undefined ||
    request.leaseCheckpoint !== undefined ||
    isAuthRequest(request) ||
    request.clusterVersionSet !== undefined ||
    request.clusterMemberAttrSet !== undefined ||
    request.downgradeInfoSet !== undefined ||
    request.downgradeVersionTest !== undefined
  );
}

function invalidChangeReason(data: Uint8Array): string | undefined {
  const { type, nodeId, context } = decodeConfChange(data);
  if (nodeId === 0n) return "it proposes a change of member 0, which is not a valid ID";
  if (type === ConfChangeType.removeNode) return undefined;

  // Any other change describes the member in its context, and both must name the same member.
  const isUpdate = type === ConfChangeType.updateNode;
  const member = isUpdate ? decodeMember(context) : decodeChangeContext(context).member;
  if (member.id === nodeId) return undefined;
  return `it proposes a change of member ${nodeId} with the data of member ${member.id}`;
}

/**
 * Decides which messages may have unknown fields and enum values.
 *
 * etcd's gateway always ignores them. So a transaction with a misspelt `compare` writes
 * unconditionally, and a put with a misspelt `lease` never expires. Walnut ignores them only in
 * messages of which nothing is stored.
 */
import type { MessageType } from "../../../base/proto/descriptors.ts";

/** The messages of which nothing is stored. Any other message counts as a write. */
const READ_ONLY_MESSAGES: ReadonlySet<string> = new Set([
  "etcdserverpb.RangeRequest",
  "etcdserverpb.WatchRequest",
  "etcdserverpb.WatchCreateRequest",
  "etcdserverpb.WatchCancelRequest",
  "etcdserverpb.WatchProgressRequest",
  "etcdserverpb.LeaseKeepAliveRequest",
  "etcdserverpb.LeaseTimeToLiveRequest",
  "etcdserverpb.LeaseLeasesRequest",
  "etcdserverpb.MemberListRequest",
  "etcdserverpb.StatusRequest",
  "etcdserverpb.HashRequest",
  "etcdserverpb.HashKVRequest",
  "etcdserverpb.SnapshotRequest",
  "etcdserverpb.AuthStatusRequest",
  "etcdserverpb.AuthenticateRequest",
  "etcdserverpb.AuthUserGetRequest",
  "etcdserverpb.AuthUserListRequest",
  "etcdserverpb.AuthRoleGetRequest",
  "etcdserverpb.AuthRoleListRequest",
  "v3electionpb.LeaderRequest",
]);

/** Whether an unknown field or enum value in a message of this type is an error. */
export function rejectsUnknownInput(type: MessageType): boolean {
  return !READ_ONLY_MESSAGES.has(type.name);
}

/**
 * Decides which input of a request is too dangerous to ignore.
 *
 * etcd's gateway ignores unknown fields and enum values. So a transaction with a misspelt `compare`
 * writes unconditionally, and a put with a misspelt `lease` never expires. But clients also add
 * fields of their own, which their users cannot remove. So Walnut rejects unknown input only if it
 * may stand for a _guarded_ field: one without which the request would succeed, and do harm.
 */
import type { MessageType } from "../../../base/proto/descriptors.ts";

/**
 * The guarded fields and oneofs of each message. They decide which keys are written and for how
 * long, who has access, or who votes.
 */
const GUARDED_FIELDS: ReadonlyMap<string, readonly string[]> = new Map([
  ["etcdserverpb.PutRequest", ["value", "lease"]],
  ["etcdserverpb.DeleteRangeRequest", ["range_end"]],
  ["etcdserverpb.TxnRequest", ["compare", "success", "failure"]],
  ["etcdserverpb.RequestOp", ["request"]],
  ["etcdserverpb.Compare", ["result", "target", "target_union", "range_end"]],
  ["etcdserverpb.LeaseGrantRequest", ["TTL"]],
  ["v3lockpb.LockRequest", ["name", "lease"]],
  ["v3electionpb.CampaignRequest", ["name", "lease", "value"]],
  ["v3electionpb.ProclaimRequest", ["value"]],
  ["etcdserverpb.MemberAddRequest", ["isLearner"]],
  ["etcdserverpb.AuthUserAddRequest", ["password"]],
  ["etcdserverpb.AuthUserChangePasswordRequest", ["password"]],
  ["authpb.UserAddOptions", ["no_password"]],
  ["authpb.Permission", ["permType"]],
]);

/** Returns the names of a message's guarded fields and oneofs. Most messages have none. */
export function guardedFieldsOf(type: MessageType): readonly string[] {
  return GUARDED_FIELDS.get(type.name) ?? [];
}

export const COMPARE_MESSAGE = "etcdserverpb.Compare";

/**
 * For each operand of a comparison, the `target` with which it counts. With any other target, the
 * comparison is made with zero in its place.
 */
export const TARGET_OF_OPERAND: ReadonlyMap<string, string> = new Map([
  ["version", "VERSION"],
  ["create_revision", "CREATE"],
  ["mod_revision", "MOD"],
  ["value", "VALUE"],
  ["lease", "LEASE"],
]);

/**
 * Describes a request for `walnut log` and `walnut history` in one line of plain words, such as
 * `grant role "editor" to user "ann"`. Somebody who reads a log for the first time does not know
 * etcd's protobuf messages. Requests on keys, and kinds without a wording here, are left to
 * `readers/log/describe-request.ts`.
 */
import { isOpenEnd, type KeyInterval, intervalOfRange, overlaps } from "../../base/key-ranges.ts";
import { unicodeEscape } from "../../base/display/control-characters.ts";
import { CodedError } from "../../base/errors.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { leaseText } from "../../base/display/lease-text.ts";
import { describeEntryRequest, describeRequest } from "../../readers/log/describe-request.ts";
import { readObjectFacts } from "../../readers/kubernetes/object-facts.ts";
import {
  decodeAttributes,
  decodeChangeContext,
  memberIdText,
} from "../../storage/membership/member.ts";
import { AlarmRequest_AlarmAction as AlarmAction } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { ConfChangeType, decodeConfChange, EntryType, type Entry } from "../../base/proto/raft.ts";
import type { V2Request } from "../../base/proto/v2-request.ts";

/** The words for the values of `AlarmType`, and of `Permission.permType`. */
const ALARM_NAMES = ["", "NOSPACE", "CORRUPT"];
const PERMISSION_NAMES = ["read", "write", "read and write"];

/**
 * Describes any v3 request in one line.
 *
 * @param showSecrets whether a request with a password is shown with all its fields. Otherwise the
 *   caller must have masked the request's secrets
 * @param keys reduces a large transaction to the operations on these keys
 */
export function requestText(
  request: InternalRaftRequest,
  showSecrets: boolean,
  keys?: KeyInterval,
): string {
  const showsAllFields = showSecrets && hasPassword(request);
  const plainText = showsAllFields ? undefined : plainRequest(request);
  if (plainText !== undefined) return plainText;

  return describeRequest(request, {
    valueText: objectText,
    isWanted: keys === undefined ? undefined : (range) => overlaps(intervalOfRange(range), keys),
    countsConditions: true,
  });
}

/** Returns a request for a JSON line. It leaves out the header, whose facts the line already has. */
export function requestJson(request: InternalRaftRequest): unknown {
  const json = InternalRaftRequest.toJSON(request) as Record<string, unknown>;
  delete json["header"];
  delete json["v2"];
  return json;
}

/** Whether a request is of a kind that can carry a password, its hash or a token. */
export function hasPassword(request: InternalRaftRequest): boolean {
  return (
    request.authenticate !== undefined ||
    request.authUserAdd !== undefined ||
    request.authUserChangePassword !== undefined
  );
}

/**
 * Describes a Kubernetes object by its kind and its size. The clients in its `managedFields` are
 * not named, because this request is not the API server's write on behalf of one of them.
 */
function objectText(_key: Uint8Array, value: Uint8Array): string | undefined {
  const kind = readObjectFacts(value)?.kind ?? "";
  return /^\w+$/.test(kind) ? `${kind} (${value.length} bytes)` : undefined;
}

/** Describes a configuration change, or any other entry without a request, in one line. */
export function confChangeText(entry: Entry): string {
  try {
    if (entry.type === EntryType.confChange) return plainConfChange(entry.data);
  } catch (error) {
    // The general description also covers a change that cannot be decoded.
    if (!(error instanceof CodedError)) throw error;
  }
  return describeEntryRequest(entry);
}

/** Returns undefined for a request on keys, and for a kind that has no wording here. */
function plainRequest(request: InternalRaftRequest): string | undefined {
  return (
    plainLeaseRequest(request) ??
    plainClusterRequest(request) ??
    plainAuthRequest(request) ??
    plainUserRequest(request) ??
    plainRoleRequest(request)
  );
}

function plainLeaseRequest({ leaseGrant, leaseRevoke }: InternalRaftRequest): string | undefined {
  if (leaseGrant !== undefined) {
    return `grant lease ${leaseText(leaseGrant.ID)} for ${leaseGrant.TTL} s`;
  }
  if (leaseRevoke !== undefined) {
    return `revoke lease ${leaseText(leaseRevoke.ID)} and delete its keys`;
  }
  return undefined;
}

/** Describes the revocation that a leader has proposed because the lease had expired. */
export function expiryText({ leaseRevoke }: InternalRaftRequest): string {
  return `lease ${leaseText(leaseRevoke?.ID ?? 0n)} has expired`;
}

function plainClusterRequest(request: InternalRaftRequest): string | undefined {
  const { compaction, alarm, clusterVersionSet, clusterMemberAttrSet } = request;
  if (compaction !== undefined) return `compact the history up to revision ${compaction.revision}`;
  if (alarm !== undefined) {
    const action = alarm.action === AlarmAction.ACTIVATE ? "raise" : "clear";
    const name = ALARM_NAMES[alarm.alarm] ?? alarm.alarm;
    return `${action} the alarm ${name} of member ${memberIdText(alarm.memberID)}`;
  }
  if (clusterVersionSet !== undefined) return versionText(clusterVersionSet.ver);
  if (clusterMemberAttrSet === undefined) return undefined;
  const { name = "", clientUrls = [] } = clusterMemberAttrSet.memberAttributes ?? {};
  return attributesText(name, clientUrls);
}

function plainAuthRequest(request: InternalRaftRequest): string | undefined {
  if (request.authEnable !== undefined) return "enable authentication";
  if (request.authDisable !== undefined) return "disable authentication";
  if (request.authenticate !== undefined) {
    return `log in as user ${quote(request.authenticate.name)}`;
  }
  return undefined;
}

function plainUserRequest(request: InternalRaftRequest): string | undefined {
  const { authUserAdd, authUserDelete, authUserChangePassword } = request;
  const { authUserGrantRole, authUserRevokeRole } = request;
  if (authUserAdd !== undefined) return `add user ${quote(authUserAdd.name)}`;
  if (authUserDelete !== undefined) return `delete user ${quote(authUserDelete.name)}`;
  if (authUserChangePassword !== undefined) {
    return `change the password of user ${quote(authUserChangePassword.name)}`;
  }
  if (authUserGrantRole !== undefined) {
    return `grant role ${quote(authUserGrantRole.role)} to user ${quote(authUserGrantRole.user)}`;
  }
  if (authUserRevokeRole !== undefined) {
    return `revoke role ${quote(authUserRevokeRole.role)} from user ${quote(authUserRevokeRole.name)}`;
  }
  return undefined;
}

function plainRoleRequest(request: InternalRaftRequest): string | undefined {
  const { authRoleAdd, authRoleDelete, authRoleGrantPermission, authRoleRevokePermission } =
    request;
  if (authRoleAdd !== undefined) return `add role ${quote(authRoleAdd.name)}`;
  if (authRoleDelete !== undefined) return `delete role ${quote(authRoleDelete.role)}`;
  if (authRoleGrantPermission?.perm !== undefined) {
    const { permType, key, rangeEnd } = authRoleGrantPermission.perm;
    const role = quote(authRoleGrantPermission.name);
    return `let role ${role} ${PERMISSION_NAMES[permType] ?? permType} ${rangeText(key, rangeEnd)}`;
  }
  if (authRoleRevokePermission === undefined) return undefined;
  const { role, key, rangeEnd } = authRoleRevokePermission;
  return `revoke the permission of role ${quote(role)} for ${rangeText(key, rangeEnd)}`;
}

/** Describes the v2 requests that etcd up to 3.5 makes itself. Returns undefined for all others. */
export function plainV2Request({ method, path, val }: V2Request): string | undefined {
  if (method !== "PUT") return undefined;
  if (path === "/0/version") return versionText(val);
  if (!/^\/0\/members\/[0-9a-f]+\/attributes$/.test(path)) return undefined;
  try {
    const { name, clientUrls } = decodeAttributes(val);
    return attributesText(name, clientUrls);
  } catch (error) {
    if (error instanceof CodedError) return undefined;
    throw error;
  }
}

function plainConfChange(data: Uint8Array): string {
  const { type, nodeId, context } = decodeConfChange(data);
  const id = memberIdText(nodeId);
  if (type === ConfChangeType.removeNode) return `remove member ${id}`;
  const { member, isPromote } = decodeChangeContext(context);
  if (isPromote) return `promote learner ${id}`;
  const peers = member.peerUrls.map((url) => quote(url)).join(", ");
  if (type === ConfChangeType.updateNode) return `change the peer URLs of member ${id} to ${peers}`;
  const name = member.name === "" ? "" : ` ${quote(member.name)}`;
  return `add ${member.isLearner ? "learner" : "member"} ${id}${name}, peer URLs ${peers}`;
}

function versionText(version: string): string {
  return `set the cluster version to ${quote(version)}`;
}

/** Describes the entry with which a member publishes its attributes after each start. */
function attributesText(name: string, clientUrls: readonly string[]): string {
  return `member ${quote(name)} has started, client URLs ${clientUrls.map(quote).join(", ")}`;
}

function rangeText(key: Uint8Array, end: Uint8Array): string {
  if (end.length === 0) return quoteBytes(key);
  return `[${quoteBytes(key)}, ${isOpenEnd(end) ? "end" : quoteBytes(end)})`;
}

/** Quotes a name or a URL. It can contain anything, so invisible characters are escaped. */
function quote(text: string): string {
  return JSON.stringify(text).replaceAll(/[\p{C}\p{Zl}\p{Zp}]/gu, unicodeEscape);
}

/**
 * Converts messages of the tests to the JSON of etcd's gateway, and gRPC paths to those of the
 * gateway.
 */
import type { MessageType } from "../../src/base/proto/descriptors.ts";
import { tableOf, type Message, type MessageName, type Scalar } from "./messages.ts";

const AUTH_USER = "/v3/auth/user/";
const AUTH_ROLE = "/v3/auth/role/";

/** The gateway's path for each gRPC path. */
export const JSON_PATHS: Readonly<Record<string, string>> = {
  "/etcdserverpb.KV/Range": "/v3/kv/range",
  "/etcdserverpb.KV/Put": "/v3/kv/put",
  "/etcdserverpb.KV/DeleteRange": "/v3/kv/deleterange",
  "/etcdserverpb.KV/Txn": "/v3/kv/txn",
  "/etcdserverpb.KV/Compact": "/v3/kv/compaction",
  "/etcdserverpb.Lease/LeaseGrant": "/v3/lease/grant",
  "/etcdserverpb.Lease/LeaseRevoke": "/v3/lease/revoke",
  "/etcdserverpb.Lease/LeaseTimeToLive": "/v3/lease/timetolive",
  "/etcdserverpb.Lease/LeaseLeases": "/v3/lease/leases",
  "/etcdserverpb.Maintenance/Status": "/v3/maintenance/status",
  "/etcdserverpb.Maintenance/Defragment": "/v3/maintenance/defragment",
  "/etcdserverpb.Maintenance/MoveLeader": "/v3/maintenance/transfer-leadership",
  "/etcdserverpb.Maintenance/Downgrade": "/v3/maintenance/downgrade",
  "/etcdserverpb.Maintenance/Alarm": "/v3/maintenance/alarm",
  "/etcdserverpb.Auth/AuthEnable": "/v3/auth/enable",
  "/etcdserverpb.Auth/AuthDisable": "/v3/auth/disable",
  "/etcdserverpb.Auth/AuthStatus": "/v3/auth/status",
  "/etcdserverpb.Auth/Authenticate": "/v3/auth/authenticate",
  "/etcdserverpb.Auth/UserAdd": `${AUTH_USER}add`,
  "/etcdserverpb.Auth/UserGet": `${AUTH_USER}get`,
  "/etcdserverpb.Auth/UserList": `${AUTH_USER}list`,
  "/etcdserverpb.Auth/UserDelete": `${AUTH_USER}delete`,
  "/etcdserverpb.Auth/UserChangePassword": `${AUTH_USER}changepw`,
  "/etcdserverpb.Auth/UserGrantRole": `${AUTH_USER}grant`,
  "/etcdserverpb.Auth/UserRevokeRole": `${AUTH_USER}revoke`,
  "/etcdserverpb.Auth/RoleAdd": `${AUTH_ROLE}add`,
  "/etcdserverpb.Auth/RoleGet": `${AUTH_ROLE}get`,
  "/etcdserverpb.Auth/RoleList": `${AUTH_ROLE}list`,
  "/etcdserverpb.Auth/RoleDelete": `${AUTH_ROLE}delete`,
  "/etcdserverpb.Auth/RoleGrantPermission": `${AUTH_ROLE}grant`,
  "/etcdserverpb.Auth/RoleRevokePermission": `${AUTH_ROLE}revoke`,
  "/v3lockpb.Lock/Lock": "/v3/lock/lock",
  "/v3lockpb.Lock/Unlock": "/v3/lock/unlock",
  "/v3electionpb.Election/Campaign": "/v3/election/campaign",
  "/v3electionpb.Election/Proclaim": "/v3/election/proclaim",
  "/v3electionpb.Election/Leader": "/v3/election/leader",
  "/v3electionpb.Election/Resign": "/v3/election/resign",
};

/**
 * Encodes a request as JSON: bytes as base64, and 64-bit numbers without rounding, unlike
 * `JSON.stringify`.
 */
export function toJson(name: MessageName, message: Message): string {
  const table = tableOf(name);
  const fields = Object.entries(message).flatMap(([field, value]) => {
    if (value === undefined) return [];
    const { kind } = table[field]!;
    const one = (item: Scalar): string => {
      if (item instanceof Uint8Array) return JSON.stringify(Buffer.from(item).toString("base64"));
      if (typeof item === "string") return JSON.stringify(item);
      if (typeof item === "object") return toJson(kind as MessageName, item);
      return item.toString();
    };
    const text = Array.isArray(value)
      ? `[${(value as readonly Scalar[]).map(one).join(",")}]`
      : one(value as Scalar);
    return [`${JSON.stringify(field)}:${text}`];
  });
  return `{${fields.join(",")}}`;
}

/** The tests share one message between these calls and others, whose field has another name. */
const RENAMED_FIELDS: Readonly<Record<string, readonly [inTests: string, inEtcd: string]>> = {
  "/etcdserverpb.Auth/UserRevokeRole": ["user", "name"],
  "/etcdserverpb.Auth/RoleGet": ["name", "role"],
  "/etcdserverpb.Auth/RoleDelete": ["name", "role"],
};

/** The JSON of a request to the method with this gRPC path. */
export function requestJson(path: string, name: MessageName, message: Message): string {
  const json = toJson(name, message);
  const renaming = RENAMED_FIELDS[path];
  return renaming === undefined ? json : json.replace(`"${renaming[0]}":`, `"${renaming[1]}":`);
}

/** Whether a message has a number that its enum lacks. Walnut's gateway rejects such a write. */
export function hasUnknownEnumValue(type: MessageType, message: Message): boolean {
  return type.fields.some((field) => {
    const values: unknown[] = [message[field.name] ?? []].flat();
    if (field.kind === "enum") {
      return values.some((value) => !field.values.byNumber.has(Number(value)));
    }
    return (
      field.kind === "message" &&
      values.some((value) => hasUnknownEnumValue(field.message, value as Message))
    );
  });
}

/**
 * A difference that `differences.md` names: the gateway stops reading JSON of over 4 MiB, which is
 * a message of over 3 MiB, and etcd reads it all.
 */
export function isOversizedJson(reference: string, tested: string): boolean {
  const bytes = Number(/larger than max \((\d+) vs. 2097152/.exec(reference)?.[1]);
  return (
    bytes > 3 * 2 ** 20 && /JSON is larger than|close frame 1009|connection has ended/.test(tested)
  );
}

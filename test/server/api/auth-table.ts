/**
 * Every call of the API, made by every kind of caller. Two servers must answer all of them with the
 * same codes and texts.
 *
 * The callers: without a token, with an invalid token, with a token that a password change has
 * revoked, a user without a role, users who may read, write, or do both below `k/`, and root. Rows
 * that change the state for later rows are at the end.
 */
import {
  AUTH_CALLS,
  AuthAdmin,
  authPath,
  authRequest,
  describeAuthAnswer,
  type AuthCall,
} from "../../support/auth.ts";
import type { Answer, EtcdClient } from "../../support/client.ts";
import { CONCURRENCY_CALLS, type ConcurrencyCall, OBSERVE } from "../../support/concurrency.ts";
import { encode, wireFields, type Message } from "../../support/messages.ts";

export const CALLERS = [
  "none",
  "invalid",
  "revoked",
  "no-role",
  "reader",
  "writer",
  "both",
  "root",
] as const;
export type CallerKind = (typeof CALLERS)[number];

export interface Row {
  readonly name: string;
  readonly path: string;
  readonly request: Uint8Array;
  /** Unary, with a stream of responses, or with streams in both directions. */
  readonly form: "unary" | "server" | "both";
  readonly describe: (answer: Answer) => string;
  /** The row that must come before this one. */
  readonly needs?: string;
}

const b = (text: string): Buffer => Buffer.from(text, "latin1");

const describeAnswer = (answer: Answer): string =>
  answer.kind === "error" ? `${answer.code} ${answer.text}` : "ok";

/** Whether a watch was canceled on creation, and the reason. */
function describeWatch(answer: Answer): string {
  if (answer.kind === "error") return `${answer.code} ${answer.text}`;
  const fields = [...wireFields(answer.bytes)];
  const reason = fields.find(({ number }) => number === 6);
  const canceled = fields.some(({ number, value }) => number === 4 && value === 1n);
  return canceled ? `canceled: ${Buffer.from(reason?.bytes ?? []).toString()}` : "ok";
}

/**
 * Encodes integers and bytes by field number, for messages that `support/messages.ts` does not
 * have.
 */
function raw(fields: Readonly<Record<number, number | Uint8Array>>): Uint8Array {
  const parts: number[] = [];
  for (const [number, value] of Object.entries(fields)) {
    if (typeof value === "number") parts.push(Number(number) << 3, value);
    else parts.push((Number(number) << 3) | 2, value.length, ...value);
  }
  return Uint8Array.from(parts);
}

const unary = (name: string, path: string, request: Uint8Array): Row => ({
  name,
  path: `/etcdserverpb.${path}`,
  request,
  form: "unary",
  describe: describeAnswer,
});
const auth = (call: AuthCall, message: Message = {}, note = ""): Row => ({
  name: `Auth.${call}${note}`,
  path: authPath(call),
  request: authRequest(call, message),
  form: "unary",
  describe: (answer) => describeAuthAnswer(call, answer),
});
const range = (note: string, message: Message): Row =>
  unary(`KV.Range ${note}`, "KV/Range", encode("RangeRequest", message));
const put = (note: string, message: Message): Row =>
  unary(`KV.Put ${note}`, "KV/Put", encode("PutRequest", message));
const deletion = (note: string, message: Message): Row =>
  unary(`KV.DeleteRange ${note}`, "KV/DeleteRange", encode("DeleteRangeRequest", message));
const txn = (note: string, message: Message): Row =>
  unary(`KV.Txn ${note}`, "KV/Txn", encode("TxnRequest", message));
const watch = (note: string, create: Readonly<Record<number, Uint8Array>>): Row => ({
  name: `Watch.Watch ${note}`,
  path: "/etcdserverpb.Watch/Watch",
  request: raw({ 1: raw(create) }),
  form: "both",
  describe: describeWatch,
});

const key = b("k/1");
const permitted = { key: b("k/"), range_end: b("k0") };
const larger = { key: b("k/"), range_end: b("k1") };
const fromKey = { key, range_end: b("\0") };
const nestedTwice = (operations: Message): Message => ({
  success: [{ request_txn: { success: [{ request_txn: operations }] } }],
});

const KV_ROWS: readonly Row[] = [
  range("one key", { key }),
  range("one key, serializable", { key, serializable: true }),
  range("a range", permitted),
  range("a larger range", larger),
  range("a key and all after it", fromKey),
  range("all keys", { key: b("\0"), range_end: b("\0") }),
  range("another key", { key: b("x") }),
  range("keys only", { ...permitted, keys_only: true }),
  range("an old revision", { key, revision: 2 }),
  range("an end before the key", { key, range_end: b("a") }),
  put("one key", { key, value: b("v") }),
  put("another key", { key: b("x"), value: b("v") }),
  put("with prev_kv", { key, value: b("v"), prev_kv: true }),
  put("with ignore_value", { key, ignore_value: true }),
  put("with an unknown lease", { key, value: b("v"), lease: 77 }),
  put("without a key", { value: b("v") }),
  deletion("one key", { key: b("k/absent") }),
  deletion("with prev_kv", { key: b("k/absent"), prev_kv: true }),
  deletion("a larger range", { key: b("k/y"), range_end: b("k1") }),
  deletion("a key and all after it", { key: b("y"), range_end: b("\0") }),
  txn("a compare", { compare: [{ key, version: 0 }] }),
  txn("a compare of another key", { compare: [{ key: b("x"), version: 0 }] }),
  txn("a compare of a larger range", {
    compare: [{ key: b("k/"), range_end: b("k1"), version: 0 }],
  }),
  txn("a read", { success: [{ request_range: { key } }] }),
  txn("a serializable read", { success: [{ request_range: { key, serializable: true } }] }),
  txn("a read in the other branch", {
    compare: [{ key, version: 0, target: 0, result: 0 }],
    failure: [{ request_range: larger }],
  }),
  txn("a put", { success: [{ request_put: { key, value: b("v") } }] }),
  txn("a put with prev_kv", { success: [{ request_put: { key, value: b("v"), prev_kv: true } }] }),
  txn("a put of another key", { failure: [{ request_put: { key: b("x") } }] }),
  txn("a delete", { success: [{ request_delete_range: { key: b("k/absent") } }] }),
  txn("a delete with prev_kv", {
    success: [{ request_delete_range: { key: b("k/absent"), prev_kv: true } }],
  }),
  txn("nested: a put", nestedTwice({ success: [{ request_put: { key, value: b("v") } }] })),
  txn(
    "nested: a put with prev_kv",
    nestedTwice({ success: [{ request_put: { key, value: b("v"), prev_kv: true } }] }),
  ),
  txn("nested: a put of another key", nestedTwice({ success: [{ request_put: { key: b("x") } }] })),
  txn("nested: a read", nestedTwice({ success: [{ request_range: { key } }] })),
  txn(
    "nested: a read of another key",
    nestedTwice({ failure: [{ request_range: { key: b("x") } }] }),
  ),
  txn("nested: a compare of another key", nestedTwice({ compare: [{ key: b("x"), version: 0 }] })),
  unary("KV.Compact", "KV/Compact", encode("CompactionRequest", { revision: 1 })),
];

/** ID of the lease that the table grants. */
const LEASE = 7;
const LEASE_ROWS: readonly Row[] = [
  unary("Lease.LeaseGrant", "Lease/LeaseGrant", raw({ 1: 100, 2: LEASE })),
  {
    ...put("with a lease without keys", { key, value: b("v"), lease: LEASE }),
    needs: "Lease.LeaseGrant",
  },
  {
    ...txn("a put with a lease", {
      success: [{ request_put: { key, value: b("v"), lease: LEASE } }],
    }),
    needs: "Lease.LeaseGrant",
  },
  { ...unary("Lease.LeaseKeepAlive", "Lease/LeaseKeepAlive", raw({ 1: LEASE })), form: "both" },
  unary("Lease.LeaseTimeToLive", "Lease/LeaseTimeToLive", raw({ 1: LEASE })),
  unary("Lease.LeaseTimeToLive with keys", "Lease/LeaseTimeToLive", raw({ 1: LEASE, 2: 1 })),
  unary("Lease.LeaseTimeToLive of an unknown lease", "Lease/LeaseTimeToLive", raw({ 1: 78, 2: 1 })),
  unary("Lease.LeaseLeases", "Lease/LeaseLeases", raw({})),
  unary("Lease.LeaseRevoke of an unknown lease", "Lease/LeaseRevoke", raw({ 1: 78 })),
  unary("Lease.LeaseRevoke", "Lease/LeaseRevoke", raw({ 1: LEASE })),
];

const WATCH_ROWS: readonly Row[] = [
  watch("one key", { 1: key }),
  watch("a range", { 1: permitted.key, 2: permitted.range_end }),
  watch("a larger range", { 1: larger.key, 2: larger.range_end }),
  watch("another key", { 1: b("x") }),
  watch("all keys", { 2: b("\0") }),
];

const MAINTENANCE_ROWS: readonly Row[] = [
  unary("Maintenance.Status", "Maintenance/Status", raw({})),
  unary("Maintenance.Hash", "Maintenance/Hash", raw({})),
  unary("Maintenance.HashKV", "Maintenance/HashKV", raw({})),
  unary("Maintenance.Defragment", "Maintenance/Defragment", raw({})),
  unary("Maintenance.Alarm: get", "Maintenance/Alarm", raw({})),
  unary("Maintenance.Alarm: activate none", "Maintenance/Alarm", raw({ 1: 1 })),
  unary("Maintenance.Alarm: deactivate", "Maintenance/Alarm", raw({ 1: 2, 3: 1 })),
  unary("Maintenance.MoveLeader to an unknown member", "Maintenance/MoveLeader", raw({ 1: 5 })),
  { ...unary("Maintenance.Snapshot", "Maintenance/Snapshot", raw({})), form: "server" },
];

const peer = b("http://127.0.0.1:1");
const CLUSTER_ROWS: readonly Row[] = [
  unary("Cluster.MemberList", "Cluster/MemberList", raw({})),
  unary("Cluster.MemberList, linearizable", "Cluster/MemberList", raw({ 1: 1 })),
  unary("Cluster.MemberAdd without a URL", "Cluster/MemberAdd", raw({})),
  unary("Cluster.MemberRemove of an unknown member", "Cluster/MemberRemove", raw({ 1: 5 })),
  unary(
    "Cluster.MemberUpdate of an unknown member",
    "Cluster/MemberUpdate",
    raw({ 1: 5, 2: peer }),
  ),
  unary("Cluster.MemberPromote of an unknown member", "Cluster/MemberPromote", raw({ 1: 5 })),
  unary("Cluster.MemberAdd of a learner", "Cluster/MemberAdd", raw({ 1: peer, 2: 1 })),
];

/** A leader of the election `k` that does not exist, with an unknown lease. */
const leader = { name: b("k"), key: b("k/absent"), rev: 5, lease: 77 };
const concurrency = (note: string, call: ConcurrencyCall, message: Message): Row => ({
  ...unary(`${call}${note}`, "", encode(CONCURRENCY_CALLS[call][1], message)),
  path: CONCURRENCY_CALLS[call][0],
});
const CONCURRENCY_ROWS: readonly Row[] = [
  concurrency(" with an unknown lease", "Lock", { name: b("k"), lease: 77 }),
  concurrency(" of another name", "Lock", { name: b("x"), lease: 77 }),
  concurrency("", "Unlock", { key: b("k/absent") }),
  concurrency(" of another key", "Unlock", { key: b("x") }),
  concurrency(" with an unknown lease", "Campaign", { name: b("k"), lease: 77 }),
  concurrency(" of another name", "Campaign", { name: b("x"), lease: 77 }),
  concurrency(" for an unknown leader", "Proclaim", { leader, value: b("v") }),
  concurrency(" without a leader", "Proclaim", {}),
  concurrency(" of an unknown leader", "Resign", { leader }),
  concurrency(" without a leader", "Resign", {}),
  concurrency("", "Leader", { name: b("k") }),
  concurrency(" of another name", "Leader", { name: b("x") }),
  {
    ...unary("Observe", "", encode("LeaderRequest", { name: b("k") })),
    path: OBSERVE,
    form: "server",
  },
];

const perm = (rangeEnd: string, of = "k/"): Message => ({
  permType: 0,
  key: b(of),
  range_end: b(rangeEnd),
});
const AUTH_ROWS: readonly Row[] = [
  auth("AuthStatus"),
  auth("Authenticate", { name: "reader", password: "reader" }),
  auth("Authenticate", { name: "reader", password: "wrong" }, " with a wrong password"),
  auth("Authenticate", { name: "nobody", password: "x" }, " of an unknown user"),
  auth("Authenticate", { name: "bare", password: "x" }, " without a password"),
  auth("Authenticate", { name: "", password: "" }, " without a name"),
  auth("UserGet", { name: "reader" }),
  auth("UserGet", { name: "nobody" }, " of an unknown user"),
  auth("UserGet", { name: "" }, " without a name"),
  auth("UserList"),
  auth("RoleGet", { name: "readers" }),
  auth("RoleGet", { name: "none" }, " of an unknown role"),
  auth("RoleGet", { name: "root" }, " of root"),
  auth("RoleList"),
  auth("UserAdd", { name: "reader", password: "x" }, " of an existing user"),
  auth("UserAdd", { name: "", password: "x" }, " without a name"),
  auth("UserAdd", { name: "long", password: "x".repeat(72) }, " with a password of 72 bytes"),
  auth("UserChangePassword", { name: "nobody", password: "x" }, " of an unknown user"),
  auth(
    "UserChangePassword",
    { name: "victim", hashedPassword: "no base64" },
    " to an invalid hash",
  ),
  auth("UserChangePassword", { name: "victim", password: "y" }),
  auth("UserGrantRole", { user: "victim", role: "none" }, " of an unknown role"),
  auth("UserGrantRole", { user: "nobody", role: "readers" }, " to an unknown user"),
  auth("UserGrantRole", { user: "victim", role: "readers" }),
  auth("UserRevokeRole", { user: "victim", role: "none" }, " of an unknown role"),
  auth("UserRevokeRole", { user: "nobody", role: "readers" }, " from an unknown user"),
  auth("UserRevokeRole", { user: "victim", role: "readers" }),
  auth("UserRevokeRole", { user: "root", role: "root" }, " from root"),
  auth("UserDelete", { name: "nobody" }, " of an unknown user"),
  auth("UserDelete", { name: "root" }, " of root"),
  auth("UserDelete", { name: "victim" }),
  auth("RoleAdd", { name: "readers" }, " of an existing role"),
  auth("RoleAdd", { name: "" }, " without a name"),
  auth("RoleAdd", { name: "fresh" }),
  auth("RoleGrantPermission", { name: "fresh" }, " without a permission"),
  auth("RoleGrantPermission", { name: "fresh", perm: perm("a") }, " with an end before the key"),
  auth("RoleGrantPermission", { name: "fresh", perm: perm("", "") }, " without a key"),
  auth("RoleGrantPermission", { name: "none", perm: perm("k0") }, " to an unknown role"),
  auth("RoleGrantPermission", { name: "fresh", perm: perm("k0") }),
  auth("RoleRevokePermission", { role: "none", key: b("k/") }, " from an unknown role"),
  auth("RoleRevokePermission", { role: "fresh", key: b("q") }, " of an unknown permission"),
  auth("RoleRevokePermission", { role: "fresh", key: b("k/"), range_end: b("k0") }),
  auth("RoleDelete", { name: "none" }, " of an unknown role"),
  auth("RoleDelete", { name: "root" }, " of root"),
  auth("RoleDelete", { name: "fresh" }),
  auth("AuthEnable"),
  auth("AuthDisable"),
  auth("AuthStatus", {}, " while authentication is disabled"),
  auth("Authenticate", { name: "reader", password: "reader" }, " while authentication is disabled"),
  auth("UserGet", { name: "reader" }, " while authentication is disabled"),
];

export const ROWS: readonly Row[] = [
  ...KV_ROWS,
  ...WATCH_ROWS,
  ...CONCURRENCY_ROWS,
  ...LEASE_ROWS,
  ...MAINTENANCE_ROWS,
  ...CLUSTER_ROWS,
  ...AUTH_ROWS,
];

export const cellName = ({ name }: Row, caller: CallerKind): string => `${name} by ${caller}`;

/** Makes all calls on one server and returns its answers by cell name. */
export async function answerTable(client: EtcdClient): Promise<Map<string, string>> {
  const tokens = await prepare(client);
  const answers = new Map<string, string>();
  for (const row of ROWS) {
    for (const caller of CALLERS) {
      const token = tokens.get(caller);
      const answer =
        row.form === "unary"
          ? await client.send(row.path, row.request, undefined, token)
          : await client.first(row.form, row.path, row.request, token);
      answers.set(cellName(row, caller), row.describe(answer));
    }
  }
  return answers;
}

async function prepare(client: EtcdClient): Promise<Map<CallerKind, string | undefined>> {
  const admin = new AuthAdmin(client);
  await client.put("k/1", "v");
  await client.put("x", "v");
  await admin.addRole("readers", "read", "k/", "k0");
  await admin.addRole("writers", "write", "k/", "k0");
  await admin.addUser("no-role", "no-role");
  await admin.addUser("reader", "reader", ["readers"]);
  await admin.addUser("writer", "writer", ["writers"]);
  await admin.addUser("both", "both", ["readers", "writers"]);
  await admin.addUser("victim", "victim");
  await admin.call("UserAdd", { name: "bare", options: { no_password: true } });
  await admin.enable("root");
  const revoked = await admin.login("victim", "victim");
  await admin.call("UserChangePassword", { name: "victim", password: "victim" });
  const users = ["no-role", "reader", "writer", "both"] as const;
  const tokens = new Map<CallerKind, string | undefined>([
    ["none", undefined],
    ["invalid", "no token"],
    ["revoked", revoked],
    ["root", admin.token],
  ]);
  for (const name of users) tokens.set(name, await admin.login(name, name));
  return tokens;
}

/** Calls of the Auth service that the table does not have. */
export const missingAuthCalls = (): string[] =>
  Object.keys(AUTH_CALLS).filter(
    (call) => !ROWS.some(({ path }) => path === authPath(call as AuthCall)),
  );

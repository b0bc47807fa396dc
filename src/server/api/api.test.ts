import assert from "node:assert/strict";
import { once } from "node:events";
import { createHash } from "node:crypto";
import { type TestContext, test } from "node:test";
import type * as grpc from "@grpc/grpc-js";
import { WebSocket } from "ws";
import { CodedError } from "../../base/errors.ts";
import { NodeClock } from "../../base/platform/node/clock.ts";
import * as healthpb from "../../base/proto/generated/grpc/health/v1/health.ts";
import { AuthDefinition } from "../../base/proto/generated/etcdserverpb/auth.ts";
import {
  ClusterDefinition,
  MemberAddRequest,
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteRequest,
  MemberRemoveRequest,
  MemberRemoveResponse,
  MemberUpdateRequest,
  MemberUpdateResponse,
} from "../../base/proto/generated/etcdserverpb/cluster.ts";
import {
  KVDefinition,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  TxnRequest,
} from "../../base/proto/generated/etcdserverpb/kv.ts";
import { LeaseDefinition } from "../../base/proto/generated/etcdserverpb/lease.ts";
import {
  AlarmRequest,
  AlarmResponse,
  AlarmType,
  DefragmentResponse,
  MaintenanceDefinition,
  MoveLeaderRequest,
  SnapshotResponse,
  StatusResponse,
} from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import { WatchDefinition } from "../../base/proto/generated/etcdserverpb/watch.ts";
import { ElectionDefinition } from "../../base/proto/generated/v3electionpb/election.ts";
import { LockDefinition } from "../../base/proto/generated/v3lockpb/lock.ts";
import { RequestError } from "../member/errors.ts";
import { PrometheusMetrics } from "./metrics.ts";
import { createHandlers } from "./services/handlers.ts";
import { type ApiFixture, apiFixture, metadataOf, same } from "./test-support/fixture.ts";

/** A method in a service definition. */
interface Method {
  readonly name: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
}

const SERVICES = [
  AuthDefinition,
  ClusterDefinition,
  ElectionDefinition,
  KVDefinition,
  LeaseDefinition,
  LockDefinition,
  MaintenanceDefinition,
  WatchDefinition,
];

const bytes = (text: string): Uint8Array => Buffer.from(text);

interface Fixture extends ApiFixture {
  readonly call: (
    path: string,
    request?: Uint8Array,
    metadata?: Record<string, string>,
  ) => Promise<Buffer>;
  /** "code text" of a failed call. */
  readonly failure: (
    path: string,
    request?: Uint8Array,
    metadata?: Record<string, string>,
  ) => Promise<string>;
  /** "served" after the first message of a stream, else "code text" of its status. */
  readonly stream: (
    path: string,
    metadata?: Record<string, string>,
    request?: Uint8Array,
  ) => Promise<string>;
  /** Status and body. */
  readonly get: (path: string, init?: RequestInit) => Promise<[number, string]>;
}

async function callFixture(t: TestContext): Promise<Fixture> {
  const fixture = await apiFixture(t);
  const { client, url } = fixture;
  const call: Fixture["call"] = (path, request = new Uint8Array(0), fields = {}) =>
    new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        path,
        same,
        same,
        Buffer.from(request),
        metadataOf(fields),
        (error, answer) => {
          if (error !== null) reject(error);
          else resolve(answer ?? Buffer.alloc(0));
        },
      );
    });
  const failure: Fixture["failure"] = async (path, request, metadata) => {
    try {
      await call(path, request, metadata);
    } catch (error) {
      const { code, details } = error as grpc.ServiceError;
      return `${code} ${details}`;
    }
    return assert.fail(`${path} answered`);
  };
  const stream: Fixture["stream"] = (path, fields = {}, request = Buffer.alloc(0)) => {
    const call = client.makeServerStreamRequest(
      path,
      same,
      same,
      Buffer.from(request),
      metadataOf(fields),
    );
    return new Promise((resolve) => {
      call.once("error", (error: grpc.ServiceError) => resolve(`${error.code} ${error.details}`));
      call.once("data", () => {
        resolve("served");
        call.on("error", () => undefined);
        call.cancel();
      });
    });
  };
  const get: Fixture["get"] = async (path, init) => {
    const response = await fetch(url + path, { ...init, headers: { connection: "close" } });
    return [response.status, await response.text()];
  };
  return { ...fixture, call, failure, stream, get };
}

const put = (key: string, value = "v"): Uint8Array =>
  PutRequest.encode(PutRequest.create({ key: bytes(key), value: bytes(value) })).finish();
const range = (fields: Partial<RangeRequest>): Uint8Array =>
  RangeRequest.encode({ ...RangeRequest.create(), ...fields }).finish();

const CLUSTER = "/etcdserverpb.Cluster";

test("a put is read back, with the member's header", async (t) => {
  const { call, member } = await callFixture(t);
  assert.equal(
    PutResponse.decode(await call("/etcdserverpb.KV/Put", put("a", "1"))).header?.revision,
    2,
  );
  const answer = RangeResponse.decode(
    await call("/etcdserverpb.KV/Range", range({ key: bytes("a") })),
  );
  assert.equal(answer.header?.memberId, member.memberId);
  assert.equal(Buffer.from(answer.kvs[0]!.value).toString(), "1");
});

test("invalid requests are rejected with etcd's texts and do not reach the member", async (t) => {
  const { failure, member } = await callFixture(t);
  assert.equal(await failure("/etcdserverpb.KV/Range"), "3 etcdserver: key is not provided");
  const twice = [put("a"), put("a")].map((encoded) => ({
    request: { $case: "requestPut" as const, value: PutRequest.decode(encoded) },
  }));
  const request = TxnRequest.encode({ compare: [], success: twice, failure: [] }).finish();
  assert.equal(
    await failure("/etcdserverpb.KV/Txn", request),
    "3 etcdserver: duplicate key given in txn request",
  );
  assert.deepEqual(member.contexts, []);
});

test("revision 2^63-1 is reported as a future revision", async (t) => {
  const { failure } = await callFixture(t);
  const request = Buffer.concat([
    range({ key: bytes("a") }),
    Buffer.from("20ffffffffffffffff7f", "hex"),
  ]);
  assert.equal(
    await failure("/etcdserverpb.KV/Range", request),
    "11 etcdserver: mvcc: required revision is a future revision",
  );
});

class TestError extends CodedError<string> {
  override readonly name = "TestError";
}

/** Errors of etcd 3.5.30, which defines them in `rpctypes` and `v3rpc`. */
const ETCD_ERRORS: readonly (readonly [code: string, expected: string])[] = [
  ["SERVER_NO_SPACE", "8 etcdserver: mvcc: database space exceeded"],
  ["SERVER_CORRUPT", "15 etcdserver: corrupt cluster"],
  ["SERVER_TOO_MANY_REQUESTS", "2 etcdserver: too many requests"],
  ["SERVER_REQUEST_TOO_LARGE", "3 etcdserver: request is too large"],
  ["SERVER_TIMEOUT", "14 etcdserver: request timed out"],
  [
    "SERVER_TIMEOUT_LEADER_FAILED",
    "14 etcdserver: request timed out, possibly due to previous leader failure",
  ],
  [
    "SERVER_TIMEOUT_CONNECTION_LOST",
    "14 etcdserver: request timed out, possibly due to connection lost",
  ],
  [
    "SERVER_TIMEOUT_APPLIED_INDEX",
    "14 etcdserver: request timed out, waiting for the applied index took too long",
  ],
  [
    "SERVER_TIMEOUT_LEADER_TRANSFER",
    "2 etcdserver: request timed out, leader transfer took too long",
  ],
  ["SERVER_LEADER_CHANGED", "14 etcdserver: leader changed"],
  ["SERVER_NO_LEADER", "14 etcdserver: no leader"],
  ["SERVER_NOT_LEADER", "9 etcdserver: not leader"],
  ["SERVER_STOPPED", "14 etcdserver: server stopped"],
  ["SERVER_UNHEALTHY", "14 etcdserver: unhealthy cluster"],
  ["SERVER_NOT_CAPABLE", "14 etcdserver: not capable"],
  [
    "SERVER_NOT_ENOUGH_STARTED",
    "2 etcdserver: re-configuration failed due to not enough started members",
  ],
  [
    "SERVER_LEARNER_NOT_READY",
    "9 etcdserver: can only promote a learner member which is in sync with leader",
  ],
  ["SERVER_BAD_TRANSFEREE", "9 etcdserver: bad leader transferee"],
  ["SERVER_CLUSTER_MISMATCH", "9 etcdserver: cluster ID mismatch"],
  ["MEMBER_ID_REMOVED", "5 etcdserver: member not found"],
  ["MEMBER_NOT_FOUND", "5 etcdserver: member not found"],
  ["MEMBER_EXISTS", "9 etcdserver: member ID already exist"],
  ["MEMBER_PEER_URL_EXISTS", "9 etcdserver: Peer URLs already exists"],
  ["MEMBER_NOT_LEARNER", "9 etcdserver: can only promote a learner member"],
  ["MEMBER_TOO_MANY_LEARNERS", "9 etcdserver: too many learner members in cluster"],
  ["AUTH_ROOT_USER_MISSING", "9 etcdserver: root user does not exist"],
  ["AUTH_ROOT_ROLE_MISSING", "9 etcdserver: root user does not have root role"],
  ["AUTH_USER_EXISTS", "9 etcdserver: user name already exists"],
  ["AUTH_USER_EMPTY", "3 etcdserver: user name is empty"],
  ["AUTH_USER_NOT_FOUND", "9 etcdserver: user name not found"],
  ["AUTH_ROLE_EXISTS", "9 etcdserver: role name already exists"],
  ["AUTH_ROLE_NOT_FOUND", "9 etcdserver: role name not found"],
  ["AUTH_ROLE_EMPTY", "3 etcdserver: role name is empty"],
  ["AUTH_ROLE_NOT_GRANTED", "9 etcdserver: role is not granted to the user"],
  ["AUTH_FAILED", "3 etcdserver: authentication failed, invalid user ID or password"],
  ["AUTH_PERMISSION_NOT_GIVEN", "3 etcdserver: permission not given"],
  ["AUTH_PERMISSION_NOT_GRANTED", "9 etcdserver: permission is not granted to the role"],
  ["AUTH_PERMISSION_DENIED", "7 etcdserver: permission denied"],
  ["AUTH_NOT_ENABLED", "9 etcdserver: authentication is not enabled"],
  ["AUTH_OLD_REVISION", "3 etcdserver: revision of auth store is old"],
  ["AUTH_TOKEN_INVALID", "16 etcdserver: invalid auth token"],
  ["AUTH_MANAGEMENT_INVALID", "3 etcdserver: invalid auth management"],
  [
    "AUTH_NO_PASSWORD_USER",
    "2 auth: authentication failed, password was given for no password user",
  ],
  ["AUTH_PASSWORD_TOO_LONG", "2 bcrypt: password length exceeds 72 bytes"],
  ["AUTH_VERIFY_ONLY", "2 auth: token signing attempted with verify-only key"],
];

test("every error of a member has etcd's status and text", async (t) => {
  const { failure, member } = await callFixture(t);
  for (const [code, expected] of ETCD_ERRORS) {
    member.failWith = new TestError(code, "with details for the log");
    assert.equal(await failure("/etcdserverpb.KV/Put", put("a")), expected, code);
  }
});

test("an error without an entry in the table is UNKNOWN with its message; a bug exposes no details", async (t) => {
  const { failure, member } = await callFixture(t);
  member.failWith = new Error("the disk is on fire");
  assert.equal(await failure("/etcdserverpb.KV/Put", put("a")), "2 the disk is on fire");
  const { InvariantError } = await import("../../base/errors.ts");
  member.failWith = new InvariantError("secret");
  assert.equal(await failure("/etcdserverpb.KV/Put", put("a")), "13 walnut: internal error");
});

test("a request that cannot be decoded is rejected with grpc-go's text", async (t) => {
  const { failure } = await callFixture(t);
  const text = "13 grpc: error unmarshalling request: unexpected EOF";
  assert.equal(await failure("/etcdserverpb.KV/Put", Buffer.from("0a05", "hex")), text);
});

test("every method of etcd's services has a handler of the right kind; unknown methods are rejected", async (t) => {
  const { failure, member } = await callFixture(t);
  const metrics = new PrometheusMetrics({ includesProcess: false });
  const handlers = createHandlers({ clock: new NodeClock(), member, metrics });
  for (const { fullName, methods } of SERVICES) {
    for (const { name, requestStream, responseStream } of Object.values(methods) as Method[]) {
      let kind = "unary";
      if (requestStream) kind = "bidirectional";
      else if (responseStream) kind = "serverStreaming";
      assert.equal(handlers.get(`/${fullName}/${name}`)?.kind, kind, `${fullName}/${name}`);
    }
  }
  assert.equal(
    await failure("/etcdserverpb.KV/Nothing"),
    "12 unknown method Nothing for service etcdserverpb.KV",
  );
  assert.equal(
    await failure("/etcdserverpb.Auth/Authenticate"),
    "9 etcdserver: authentication is not enabled",
  );
});

test("without a leader, calls with `hasleader` fail; others are served", async (t) => {
  const { call, failure, stream, member } = await callFixture(t);
  member.leadership.leader = 0n;
  assert.equal(
    await failure("/etcdserverpb.KV/Put", put("a"), { hasleader: "true" }),
    "14 etcdserver: no leader",
  );
  assert.equal(
    await stream("/etcdserverpb.Maintenance/Snapshot", { hasleader: "true" }),
    "14 etcdserver: no leader",
  );
  assert.equal(
    await stream("/grpc.health.v1.Health/Watch", { hasleader: "true" }),
    "14 etcdserver: no leader",
  );
  await call("/etcdserverpb.KV/Put", put("a"));
  await call("/etcdserverpb.KV/Put", put("a"), { hasleader: "false" });
  assert.equal(await stream("/etcdserverpb.Maintenance/Snapshot"), "served");
});

test("a learner serves only its status, serializable reads and snapshots", async (t) => {
  const { call, failure, stream, member } = await callFixture(t);
  member.learner = true;
  const refused = "14 etcdserver: rpc not supported for learner";
  const request = { key: bytes("a") };
  for (const [path, message] of [
    ["/etcdserverpb.KV/Put", put("a")],
    ["/etcdserverpb.KV/Range", range(request)],
    ["/etcdserverpb.Cluster/MemberList", undefined],
    ["/etcdserverpb.Cluster/MemberAdd", undefined],
    ["/etcdserverpb.Maintenance/Alarm", undefined],
    ["/etcdserverpb.Maintenance/HashKV", undefined],
    ["/etcdserverpb.Maintenance/Defragment", undefined],
    ["/etcdserverpb.Maintenance/MoveLeader", undefined],
    ["/etcdserverpb.Auth/Authenticate", undefined],
    ["/grpc.health.v1.Health/Check", undefined],
  ] as const) {
    assert.equal(await failure(path, message), refused, path);
  }
  assert.equal(await stream("/grpc.health.v1.Health/Watch"), refused);
  await call("/etcdserverpb.KV/Range", range({ ...request, serializable: true }));
  await call("/etcdserverpb.Maintenance/Status");
  assert.equal(await stream("/etcdserverpb.Maintenance/Snapshot"), "served");
});

test("administrative calls require root; some of them fail without a gRPC status, as in etcd", async (t) => {
  const { failure, stream, member } = await callFixture(t);
  member.adminError = new TestError("AUTH_PERMISSION_DENIED", "with details for the log");
  const denied = "7 etcdserver: permission denied";
  const bare = "2 auth: permission denied";
  for (const [path, expected] of [
    ["/etcdserverpb.KV/Compact", denied],
    ["/etcdserverpb.Maintenance/Status", denied],
    ["/etcdserverpb.Maintenance/Hash", bare],
    ["/etcdserverpb.Maintenance/HashKV", bare],
    ["/etcdserverpb.Maintenance/Defragment", bare],
    ["/etcdserverpb.Maintenance/MoveLeader", denied],
    [`${CLUSTER}/MemberRemove`, denied],
    [`${CLUSTER}/MemberPromote`, denied],
  ] as const) {
    assert.equal(await failure(path), expected, path);
  }
  assert.equal(await stream("/etcdserverpb.Maintenance/Snapshot"), bare);
  const activate = AlarmRequest.encode(
    AlarmRequest.create({ action: 1, alarm: AlarmType.NOSPACE }),
  ).finish();
  assert.equal(await failure("/etcdserverpb.Maintenance/Alarm", activate), denied);
  assert.deepEqual(member.contexts, [], "no request reached the member");
});

test("the caller's token is passed to the member", async (t) => {
  const { call, member } = await callFixture(t);
  await call("/etcdserverpb.KV/Put", put("a"), { token: "simple.7" });
  await call("/etcdserverpb.KV/Put", put("a"));
  assert.equal(member.contexts[0]!.token, "simple.7");
  assert.equal(member.contexts[1]!.token, undefined);
  assert.equal(member.contexts[1]!.signal!.aborted, true, "the call has ended");
});

test("maintenance responses: status, alarms, defragmentation without a header, members", async (t) => {
  const { call, member } = await callFixture(t);
  assert.equal(
    StatusResponse.decode(await call("/etcdserverpb.Maintenance/Status")).version,
    "3.5.30",
  );
  member.raised = [{ memberID: 5n, alarm: AlarmType.NOSPACE }];
  const alarms = await call(
    "/etcdserverpb.Maintenance/Alarm",
    AlarmRequest.encode(AlarmRequest.create()).finish(),
  );
  assert.deepEqual(AlarmResponse.decode(alarms).alarms, [{ memberID: 5n, alarm: 1 }]);
  assert.equal(
    DefragmentResponse.decode(await call("/etcdserverpb.Maintenance/Defragment")).header,
    undefined,
  );
  const { members } = MemberListResponse.decode(await call("/etcdserverpb.Cluster/MemberList"));
  assert.deepEqual(members[0]?.peerURLs, ["http://localhost:2380"]);
});

test("members are added, updated, promoted and removed; each response lists all members and has no revision", async (t) => {
  const { call, member } = await callFixture(t);
  const { memberId, clusterId } = member;
  const header = { clusterId, memberId, revision: 0, raftTerm: 2 };
  const own = { ID: memberId, name: "default", isLearner: false };
  const urls = { peerURLs: ["http://localhost:2380"], clientURLs: ["http://localhost:2379"] };
  const added = (fields: object): object => ({
    ID: 2n,
    name: "",
    clientURLs: [],
    isLearner: true,
    ...fields,
  });
  const request = { peerURLs: [" http://b:2", "HTTP://a:1"], isLearner: true };
  const first = { peerURLs: ["http://a:1", "http://b:2"] };
  assert.deepEqual(
    MemberAddResponse.decode(
      await call(`${CLUSTER}/MemberAdd`, MemberAddRequest.encode(request).finish()),
    ),
    { header, member: added(first), members: [added(first), { ...own, ...urls }] },
  );
  const update = MemberUpdateRequest.encode({
    ID: 2n,
    peerURLs: ["http://d:4", " http://c:3"],
  }).finish();
  const second = { peerURLs: ["http://d:4", "http://c:3"] };
  assert.deepEqual(MemberUpdateResponse.decode(await call(`${CLUSTER}/MemberUpdate`, update)), {
    header,
    members: [added(second), { ...own, ...urls }],
  });
  const promote = MemberPromoteRequest.encode({ ID: 2n }).finish();
  assert.deepEqual(MemberListResponse.decode(await call(`${CLUSTER}/MemberPromote`, promote)), {
    header,
    members: [added({ ...second, isLearner: false }), { ...own, ...urls }],
  });
  const remove = MemberRemoveRequest.encode({ ID: 2n }).finish();
  assert.deepEqual(MemberRemoveResponse.decode(await call(`${CLUSTER}/MemberRemove`, remove)), {
    header,
    members: [{ ...own, ...urls }],
  });
});

test("invalid peer URLs are rejected before they are written to the log", async (t) => {
  const { failure, member } = await callFixture(t);
  const refused = "3 etcdserver: given member URLs are invalid";
  for (const peerURLs of [
    [],
    ["x"],
    ["127.0.0.1:1"],
    ["http://a"],
    ["http://a:1/"],
    ["ftp://a:1"],
  ]) {
    const add = MemberAddRequest.encode({ peerURLs, isLearner: false }).finish();
    assert.equal(await failure(`${CLUSTER}/MemberAdd`, add), refused, peerURLs.join(","));
    const update = MemberUpdateRequest.encode({ ID: member.memberId, peerURLs }).finish();
    assert.equal(await failure(`${CLUSTER}/MemberUpdate`, update), refused, peerURLs.join(","));
  }
  assert.deepEqual(member.contexts, []);
});

test("leadership is transferred only by the leader and only to a voting member", async (t) => {
  const { call, failure, member } = await callFixture(t);
  const move = (targetID: bigint): Uint8Array => MoveLeaderRequest.encode({ targetID }).finish();
  const path = "/etcdserverpb.Maintenance/MoveLeader";
  const voter = { name: "", peerUrls: ["http://b:2"], clientUrls: [], isLearner: false };
  member.others = [
    { ...voter, id: 2n },
    { ...voter, id: 3n, isLearner: true },
  ];
  assert.equal(await failure(path, move(1n)), "9 etcdserver: bad leader transferee");
  assert.equal(await failure(path, move(3n)), "9 etcdserver: bad leader transferee");
  assert.equal((await call(path, move(member.memberId))).length, 0, "it is the leader already");
  assert.equal((await call(path, move(2n))).length, 0);
  assert.equal(member.leadership.leader, 2n);
  assert.equal(await failure(path, move(member.memberId)), "9 etcdserver: not leader");
});

test("a range is streamed in parts; sort orders and revision filters are rejected with the texts of etcd 3.7", async (t) => {
  const { call, client, stream } = await callFixture(t);
  for (const key of ["a", "b", "c"]) await call("/etcdserverpb.KV/Put", put(key));
  const path = "/etcdserverpb.KV/RangeStream";
  const ask = (fields: Partial<RangeRequest>): Buffer =>
    Buffer.from(
      RangeRequest.encode(
        RangeRequest.fromPartial({ key: Buffer.from("a"), rangeEnd: Buffer.from("z"), ...fields }),
      ).finish(),
    );
  const pieces: RangeStreamResponse[] = [];
  for await (const message of client.makeServerStreamRequest(
    path,
    same,
    same,
    ask({}),
  ) as AsyncIterable<Buffer>) {
    pieces.push(RangeStreamResponse.decode(message));
  }
  const keys = pieces.flatMap(({ rangeResponse }) =>
    rangeResponse!.kvs.map(({ key }) => Buffer.from(key).toString()),
  );
  assert.deepEqual(keys, ["a", "b", "c"]);
  assert.equal(pieces.at(-1)!.rangeResponse!.count, 3);
  const refused = async (fields: Partial<RangeRequest>): Promise<string> =>
    stream(path, {}, ask(fields));
  assert.equal(await refused({ sortOrder: 1 }), "served");
  assert.equal(
    await refused({ sortTarget: 4 }),
    "12 RangeStream does not support custom sort orders",
  );
  assert.equal(
    await refused({ sortOrder: 2 }),
    "12 RangeStream does not support custom sort orders",
  );
  assert.equal(
    await refused({ sortOrder: 1, sortTarget: 1 }),
    "12 RangeStream does not support custom sort orders",
  );
  assert.equal(
    await refused({ minModRevision: 1 }),
    "12 RangeStream does not support revision filters",
  );
  assert.equal(await refused({ key: Buffer.alloc(0) }), "3 etcdserver: key is not provided");
});

test("a snapshot has at most etcd's part size, counts the remaining bytes and ends with its SHA-256", async (t) => {
  const { client, member } = await callFixture(t);
  // Larger than the memory in which the messages are encoded, and without equal parts.
  member.database = Uint8Array.from({ length: 1_000_000 }, (_, i) => i ^ (i >>> 12));
  const stream = client.makeServerStreamRequest(
    "/etcdserverpb.Maintenance/Snapshot",
    same,
    same,
    Buffer.alloc(0),
  );
  const pieces: SnapshotResponse[] = [];
  for await (const message of stream as AsyncIterable<Buffer>) {
    pieces.push(SnapshotResponse.decode(message));
  }
  const last = pieces.pop()!;
  assert.deepEqual(Buffer.concat(pieces.map(({ blob }) => blob)), Buffer.from(member.database));
  assert.deepEqual(Buffer.from(last.blob), createHash("sha256").update(member.database).digest());
  let left = member.database.length;
  for (const { blob, remainingBytes } of pieces) {
    assert.ok(blob.length <= 32_768);
    left -= blob.length;
    assert.equal(remainingBytes, left);
  }
  assert.equal(last.remainingBytes, 0);
});

test("gRPC health: the server as a whole is serving, other names are unknown", async (t) => {
  const { call, failure, client } = await callFixture(t);
  const request = (service: string): Uint8Array =>
    healthpb.HealthCheckRequest.encode({ service }).finish();
  const answer = healthpb.HealthCheckResponse.decode(
    await call("/grpc.health.v1.Health/Check", request("")),
  );
  assert.equal(answer.status, healthpb.HealthCheckResponse_ServingStatus.SERVING);
  assert.equal(await failure("/grpc.health.v1.Health/Check", request("x")), "5 unknown service");
  const watch = client.makeServerStreamRequest(
    "/grpc.health.v1.Health/Watch",
    same,
    (message) => healthpb.HealthCheckResponse.decode(message),
    Buffer.from(request("x")),
  );
  watch.on("error", () => undefined);
  const status = await new Promise((resolve) => watch.once("data", resolve));
  watch.cancel();
  assert.deepEqual(status, { status: healthpb.HealthCheckResponse_ServingStatus.SERVICE_UNKNOWN });
});

test("/version", async (t) => {
  const { get, member } = await callFixture(t);
  assert.deepEqual(await get("/version"), [200, '{"etcdserver":"3.5.30","etcdcluster":"3.5.0"}']);
  member.version = undefined;
  assert.deepEqual(await get("/version"), [
    200,
    '{"etcdserver":"3.5.30","etcdcluster":"not_decided"}',
  ]);
  assert.deepEqual(await get("/version", { method: "POST" }), [405, "Method Not Allowed\n"]);
  assert.deepEqual(await get("/no"), [404, "404 page not found\n"]);
});

test("no origin is allowed by default", async (t) => {
  const { url } = await callFixture(t);
  const response = await fetch(`${url}/nothing`, {
    method: "OPTIONS",
    headers: { connection: "close" },
  });
  assert.equal(response.status, 200);
  assert.equal(response.headers.get("access-control-allow-origin"), null);
  const headers = {
    origin: "https://site.example",
    "user-agent": "like Gecko",
    connection: "close",
  };
  assert.equal(
    (await fetch(`${url}/v3/kv/put`, { method: "POST", headers, body: "{}" })).status,
    403,
  );
  const [error] = (await once(new WebSocket(`${url}/v3/watch`, { headers }), "error")) as [Error];
  assert.match(error.message, /403/);
});

test("/health reports the reason, and ignores excluded alarms", async (t) => {
  const { get, member } = await callFixture(t);
  const unhealthy = (reason: string): [number, string] => [
    503,
    `{"health":"false","reason":"${reason}"}\n`,
  ];
  const healthy: [number, string] = [200, '{"health":"true","reason":""}'];
  assert.deepEqual(await get("/health"), healthy);
  member.raised = [{ memberID: 1n, alarm: AlarmType.NOSPACE }];
  assert.deepEqual(await get("/health"), unhealthy("ALARM NOSPACE"));
  assert.deepEqual(await get("/health?exclude=NOSPACE"), healthy);
  assert.deepEqual(await get("/health?exclude=CORRUPT"), unhealthy("ALARM NOSPACE"));
  member.raised = [];
  member.leadership.leader = 0n;
  assert.deepEqual(await get("/health"), unhealthy("RAFT NO LEADER"));
  assert.deepEqual(await get("/health?serializable=true"), healthy);
  member.leadership.leader = 1n;
  member.failWith = new RequestError("SERVER_TIMEOUT", "no quorum");
  assert.deepEqual(await get("/health"), unhealthy("RANGE ERROR:etcdserver: request timed out"));
});

test("/livez and /readyz run all checks or one, and list them if verbose or if one fails", async (t) => {
  const { get, member } = await callFixture(t);
  assert.deepEqual(await get("/livez"), [200, "ok\n"]);
  assert.deepEqual(await get("/livez?verbose"), [200, "[+]serializable_read ok\nok\n"]);
  assert.deepEqual(await get("/readyz/linearizable_read?verbose"), [
    200,
    "[+]linearizable_read ok\nok\n",
  ]);
  member.raised = [{ memberID: 1n, alarm: AlarmType.CORRUPT }];
  member.learner = true;
  const [status, report] = await get("/readyz");
  assert.equal(status, 503);
  assert.deepEqual(report.split("\n"), [
    "[-]data_corruption failed: alarm activated: CORRUPT",
    "[+]serializable_read ok",
    "[+]linearizable_read ok",
    "[-]non_learner failed: not supported for learner",
    "",
    "",
  ]);
  assert.equal((await get("/readyz?exclude=data_corruption&exclude=non_learner"))[0], 200);
  assert.equal((await get("/livez"))[0], 200);
});

test("/metrics counts calls under etcd's names", async (t) => {
  const { get, call, failure } = await callFixture(t);
  await call("/etcdserverpb.KV/Put", put("a"), { "client-api-version": "3.5" });
  await failure("/etcdserverpb.KV/Range");
  await get("/health");
  const [status, text] = await get("/metrics");
  assert.equal(status, 200);
  for (const line of [
    'etcd_server_client_requests_total{client_api_version="3.5",type="unary"} 1',
    "etcd_server_health_success 1",
    'grpc_server_handled_total{grpc_code="OK",grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1',
    'grpc_server_handled_total{grpc_code="InvalidArgument",grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1',
  ]) {
    assert.ok(text.split("\n").includes(line), `${line}\n${text}`);
  }
});

test("the number of client version labels is limited; further versions are counted as unknown", async (t) => {
  const { get, call } = await callFixture(t);
  for (let version = 0; version < 100; version++) {
    await call("/etcdserverpb.KV/Put", put("a"), { "client-api-version": `3.${version}` });
  }
  const [, text] = await get("/metrics");
  const lines = text
    .split("\n")
    .filter((line) => line.startsWith("etcd_server_client_requests_total{"));
  assert.ok(lines.length < 100, `${lines.length} lines`);
  const sum = lines.reduce((total, line) => total + Number(line.slice(line.lastIndexOf(" "))), 0);
  assert.equal(sum, 100, "every call is counted");
});

test("a change of the version changes the next responses of a running member", async (t) => {
  const { member, failure, get } = await callFixture(t);
  const answers = async (): Promise<string[]> => {
    member.learner = true;
    const ofLearner = await failure("/etcdserverpb.KV/Put", put("a"));
    member.learner = false;
    member.failWith = new RequestError("SERVER_NO_CLUSTER_VERSION", "not decided");
    const undecided = await failure("/etcdserverpb.KV/Put", put("a"));
    const [, error] = await get("/v3/kv/put", { method: "POST", body: "{}" });
    const [, metrics] = await get("/metrics");
    return [ofLearner, undecided, error, `gate: ${metrics.includes("FastLeaseKeepAlive")}`];
  };
  const before = await answers();
  assert.deepEqual(before, [
    "14 etcdserver: rpc not supported for learner",
    "14 etcdserver: cluster version not found during downgrade",
    '{"error":"etcdserver: key is not provided","code":3,"message":"etcdserver: key is not provided"}',
    "gate: false",
  ]);
  member.ownVersion.version = "3.7";
  assert.deepEqual(await answers(), [
    "9 etcdserver: rpc not supported for learner",
    "9 etcdserver: cluster version not found during downgrade",
    '{"code":3,"message":"etcdserver: key is not provided"}',
    "gate: true",
  ]);
  member.ownVersion.version = "3.5";
  assert.deepEqual(await answers(), before);
  // In a cluster of 3.5, `db` has no storage version, whichever version the member is.
  member.ownVersion.version = "3.6";
  assert.doesNotMatch((await get("/v3/maintenance/snapshot", { method: "POST" }))[1], /"version"/);
});

test("a feature gate is shown with the value of its option", async () => {
  const metrics = new PrometheusMetrics({
    includesProcess: false,
    features: { compactHashCheckMs: 60_000 },
  });
  const { text } = await metrics.exposition("3.6");
  assert.match(text, /^etcd_server_feature_enabled\{name="CompactHashCheck",stage="ALPHA"\} 1$/m);
  assert.match(text, /^etcd_server_feature_enabled\{name="LeaseCheckpoint",stage="ALPHA"\} 0$/m);
});

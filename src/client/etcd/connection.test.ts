import assert from "node:assert/strict";
import { test } from "node:test";
import { GrpcStatus } from "../../net/grpc/status.ts";
import type { Client } from "../client.ts";
import { LoginError, RpcError, UnsentError } from "../errors.ts";
import { UnreachableError } from "../unreachable.ts";
import { Connection } from "./connection.ts";

/** Calls that fail with these errors, one after the other, and then succeed. */
function failing(...errors: readonly Error[]): {
  call: () => Promise<string>;
  count: () => number;
} {
  let calls = 0;
  const call = (): Promise<string> => {
    const error = errors[calls++];
    return error === undefined ? Promise.resolve("done") : Promise.reject(error);
  };
  return { call, count: () => calls };
}

const connection = new Connection({ watchStreams: () => undefined } as unknown as Client, 1_000);
const lost = new RpcError(GrpcStatus.unavailable, "Connection dropped");

test("a read is repeated when the connection was lost; a write is not, and its error says what may have happened", async () => {
  const read = failing(lost, lost);
  assert.equal(await connection.read(read.call), "done");
  assert.equal(read.count(), 3);
  const write = failing(lost);
  const message =
    "WRITE_UNCERTAIN: the write may have been executed, read before you repeat it: Connection dropped";
  await assert.rejects(connection.write(write.call), { message, cause: lost });
  assert.equal(write.count(), 1);
});

test("a write that the server did not execute is repeated", async () => {
  const write = failing(
    new RpcError(GrpcStatus.resourceExhausted, "etcdserver: too many requests"),
  );
  assert.equal(await connection.write(write.call), "done");
  assert.equal(write.count(), 2);
});

test("a call ends with its timeout, and with its signal between two attempts", async () => {
  const errors = Array.from({ length: 100 }, () => lost);
  await assert.rejects(connection.read(failing(...errors).call, { timeoutMs: 1 }), {
    code: "CALL_TIMEOUT",
  });
  const stop = new AbortController();
  const reason = new Error("enough");
  const reading = connection.read(failing(...errors).call, { signal: stop.signal });
  stop.abort(reason);
  await assert.rejects(reading, reason);
});

test("errors have a code for programs and the server's text for people", async () => {
  const { invalidArgument, outOfRange, permissionDenied, resourceExhausted } = GrpcStatus;
  for (const [error, message] of [
    [
      new UnreachableError([{ endpoint: "http://a:1", failure: new Error("refused") }]),
      "NOT_CONNECTED: no connection to http://a:1: refused",
    ],
    [
      new RpcError(outOfRange, "etcdserver: mvcc: required revision has been compacted"),
      "REVISION_COMPACTED: etcdserver: mvcc: required revision has been compacted",
    ],
    [
      new RpcError(permissionDenied, "etcdserver: permission denied"),
      "PERMISSION_DENIED: etcdserver: permission denied",
    ],
    [
      new RpcError(invalidArgument, "etcdserver: user name is empty"),
      "PERMISSION_DENIED: the cluster requires a user: connect with the options user and password",
    ],
    [
      new RpcError(resourceExhausted, "grpc: received message larger than max (9 vs. 8)"),
      "CALL_REJECTED: grpc: received message larger than max (9 vs. 8)",
    ],
  ] as const) {
    await assert.rejects(connection.write(failing(error).call), { message });
  }
});

test("the code says whether a write may have been executed, and the reason why it failed, in all versions", async () => {
  const { unknown, unavailable, resourceExhausted, invalidArgument, notFound, failedPrecondition } =
    GrpcStatus;
  for (const [status, text, code, reason] of [
    [
      resourceExhausted,
      "etcdserver: mvcc: database space exceeded",
      "WRITE_UNCERTAIN",
      "DATABASE_FULL",
    ],
    [
      resourceExhausted,
      "grpc: trying to send message larger than max (9 vs. 8)",
      "WRITE_UNCERTAIN",
      undefined,
    ],
    [
      resourceExhausted,
      "Bandwidth exhausted or memory limit exceeded",
      "WRITE_UNCERTAIN",
      undefined,
    ],
    [GrpcStatus.unimplemented, "No message received", "WRITE_UNCERTAIN", undefined],
    [GrpcStatus.dataLoss, "a text of a later version", "WRITE_UNCERTAIN", undefined],
    [
      unavailable,
      "etcdserver: request timed out, possibly due to connection lost",
      "WRITE_UNCERTAIN",
      undefined,
    ],
    [unavailable, "etcdserver: server stopped", "WRITE_UNCERTAIN", undefined],
    [unknown, "context canceled", "WRITE_UNCERTAIN", undefined],
    [notFound, "etcdserver: requested lease not found", "CALL_REJECTED", "LEASE_NOT_FOUND"],
    [invalidArgument, "etcdserver: request is too large", "CALL_REJECTED", "REQUEST_TOO_LARGE"],
    [unknown, "etcdserver: too many requests", "CALL_REJECTED", "TOO_MANY_REQUESTS"],
    [unavailable, "etcdserver: no leader", "CALL_REJECTED", "NO_LEADER"],
    [unknown, "raft proposal dropped", "CALL_REJECTED", "NO_LEADER"],
    [
      unavailable,
      "etcdserver: rpc not supported for learner",
      "CALL_REJECTED",
      "MEMBER_IS_LEARNER",
    ],
    [
      failedPrecondition,
      "etcdserver: rpc not supported for learner",
      "CALL_REJECTED",
      "MEMBER_IS_LEARNER",
    ],
    [unavailable, "etcdserver: not capable", "CALL_REJECTED", undefined],
    [GrpcStatus.dataLoss, "etcdserver: corrupt cluster", "CALL_REJECTED", "CLUSTER_CORRUPT"],
    [unknown, "bcrypt: password length exceeds 72 bytes", "CALL_REJECTED", undefined],
    [unknown, "auth: permission denied", "PERMISSION_DENIED", undefined],
  ] as const) {
    const write = failing(new RpcError(status, text));
    await assert.rejects(connection.write(write.call, { timeoutMs: 1 }), { code, reason }, text);
  }
});

test("an idempotent write that is rejected after an attempt without a response is uncertain", async () => {
  const rejection = new RpcError(GrpcStatus.notFound, "etcdserver: requested lease not found");
  const unreachable = new UnreachableError([{ endpoint: "http://a:1", failure: undefined }]);
  for (const last of [rejection, unreachable]) {
    const writing = connection.write(failing(lost, last).call, {
      idempotent: true,
      timeoutMs: 60_000,
    });
    await assert.rejects(writing, { code: "WRITE_UNCERTAIN", cause: lost });
  }
});

test("a write that was not sent is not uncertain, and a login without a response is no wrong password", async () => {
  const unsent = new UnsentError(GrpcStatus.unavailable, "No connection established");
  const login = new LoginError(lost.status, lost.text, { cause: lost });
  assert.equal(await connection.write(failing(unsent, login).call, { timeoutMs: 60_000 }), "done");
  await assert.rejects(connection.write(failing(unsent).call, { timeoutMs: 1 }), {
    code: "NOT_CONNECTED",
  });
  await assert.rejects(connection.write(failing(login).call, { timeoutMs: 1 }), {
    code: "CALL_TIMEOUT",
  });
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { GrpcStatus } from "../../net/grpc/index.js";
import type { Client } from "../client.js";
import { RpcError } from "../errors.js";
import { UnreachableError } from "../unreachable.js";
import { Connection } from "./connection.js";

/** Calls that fail with these errors, one after the other, and then succeed. */
function failing(...errors: readonly Error[]): { call: () => Promise<string>; count: () => number } {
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
  const message = "WRITE_UNCERTAIN: the write may have been executed, read before you repeat it: Connection dropped";
  await assert.rejects(connection.write(write.call), { message, cause: lost });
  assert.equal(write.count(), 1);
});

test("a write that the server did not execute is repeated", async () => {
  const write = failing(new RpcError(GrpcStatus.resourceExhausted, "etcdserver: too many requests"));
  assert.equal(await connection.write(write.call), "done");
  assert.equal(write.count(), 2);
});

test("a call ends with its timeout, and with its signal between two attempts", async () => {
  const errors = Array.from({ length: 100 }, () => lost);
  await assert.rejects(connection.read(failing(...errors).call, { timeoutMs: 1 }), { code: "CALL_TIMEOUT" });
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
      new RpcError(resourceExhausted, "etcdserver: mvcc: database space exceeded"),
      "CALL_REJECTED: etcdserver: mvcc: database space exceeded",
    ],
  ] as const) {
    await assert.rejects(connection.write(failing(error).call), { message });
  }
});

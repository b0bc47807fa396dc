/** What the adapter does without a server: requests, errors, options and timers. */
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import test from "node:test";
import { inspect } from "node:util";
import { messageType } from "../../base/proto/descriptors.ts";
import { PutRequest, TxnResponse } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { Etcd3 } from "./client.ts";
import type { Lease } from "./coordination/lease.ts";
import { GRPCUnavailableError, isRecoverableError } from "./errors/errors.ts";
import { Range } from "./range.ts";
import type { ILeaseKeepAliveResponse, ITxnRequest, IWatchRequest } from "./rpc/messages.ts";
import { decodeMessage, encodeMessage } from "./rpc/codec.ts";

test("a request has the fields that were given, whatever form integers and bytes have", () => {
  const bytes = encodeMessage(messageType("etcdserverpb.PutRequest"), {
    key: "k",
    value: Buffer.from("v"),
    lease: "17",
  });
  assert.deepEqual(PutRequest.decode(bytes.finish()), {
    ...PutRequest.create(),
    key: new Uint8Array(Buffer.from("k")),
    value: new Uint8Array(Buffer.from("v")),
    lease: 17n,
  });
});

test("a request with a wrong value is rejected with what is allowed", () => {
  const request = messageType("etcdserverpb.RangeRequest");
  const rejects = (message: object, text: RegExp): void =>
    assert.throws(() => encodeMessage(request, message), text);
  rejects({ key: 5 }, /RangeRequest.key must be a Buffer or a string, found 5/);
  rejects({ key: ["a"] }, /RangeRequest.key must be a Buffer or a string, found \[ 'a' \]/);
  rejects({ limit: "many" }, /RangeRequest.limit must be an integer, found "many"/);
  rejects(
    { sort_order: "Up" },
    /RangeRequest.sort_order must be one of None, Ascend, Descend, found "Up"/,
  );
});

test("a response has all its fields; of a oneof the one that is set", () => {
  const bytes = TxnResponse.encode({
    header: undefined,
    succeeded: true,
    responses: [
      {
        response: {
          $case: "responseDeleteRange",
          value: { header: undefined, deleted: 2, prevKvs: [] },
        },
      },
    ],
  }).finish();
  assert.deepEqual(decodeMessage(messageType("etcdserverpb.TxnResponse"), bytes), {
    header: null,
    succeeded: true,
    responses: [
      {
        response: "response_delete_range",
        response_delete_range: { header: null, deleted: "2", prev_kvs: [] },
      },
    ],
  });
});

test("ranges include, and are before, after or over each other", () => {
  const range = new Range("b", "d");
  assert.deepEqual(
    ["a", "b", "c", "d"].map((key) => range.includes(key)),
    [false, true, true, false],
  );
  const others = [
    new Range("a"),
    new Range("a", "b"),
    new Range("c"),
    new Range("c", "\0"),
    new Range("d", "e"),
  ];
  assert.deepEqual(
    others.map((other) => range.compare(other)),
    [1, 1, 0, 0, -1],
  );
  assert.equal(Range.prefix("").compare(range), 0);
});

test("a server that is away is an error with its address, after dialTimeout", async () => {
  const client = new Etcd3({ hosts: "127.0.0.1:1", dialTimeout: 50 });
  await assert.rejects(client.get("a").exec(), (error: Error) => {
    assert.ok(error instanceof GRPCUnavailableError);
    assert.ok(isRecoverableError(error));
    assert.match(error.message, /127\.0\.0\.1:1/);
    return true;
  });
  client.close();
  await assert.rejects(client.get("a").exec(), /the client is closed/);
});

test("wrong options are rejected at once", async () => {
  assert.throws(() => new Etcd3({ hosts: [] }), /hosts is empty/);
  const client = new Etcd3();
  assert.throws(
    () => client.watch().only("puts" as "put"),
    /unknown operation "puts"; use one of put, delete/,
  );
  assert.throws(() => client.lease(0), /at least 1 second, found 0/);
  assert.throws(
    () => client.getAll().sort("Kye" as "Key", "Ascend"),
    /unknown sort target "Kye"; use one of Key, /,
  );
  assert.throws(
    () => client.put("a").value(undefined as unknown as string),
    /expected a string, .* found undefined/,
  );
  await assert.rejects(client.delete().exec(), /no keys to delete are selected/);
  client.close();
});

test("a name that is misspelt or has no effect gets one warning; other unknown names get none", async (t) => {
  const warn = t.mock.method(process, "emitWarning", () => undefined);
  for (let round = 0; round < 2; round++) {
    const client = new Etcd3({ hosts: "127.0.0.1:1", dialTimeOut: 5, prefix: "sess" } as object);
    const options = {
      signal: AbortSignal.abort(),
      dedline: 1,
      interceptors: [() => undefined],
      label: "x",
    };
    await assert.rejects(client.get("a").options(options).exec(), { name: "AbortError" });
    encodeMessage(messageType("etcdserverpb.RangeRequest"), { rangeEnd: "b", header: {} });
    client.close();
  }
  assert.deepEqual(
    warn.mock.calls.map((call) => call.arguments[0]),
    [
      'walnut/etcd3 ignores the option "dialTimeOut"; did you mean "dialTimeout"?',
      'walnut/etcd3 ignores the call option "dedline"; did you mean "deadline"?',
      'walnut/etcd3 ignores the call option "interceptors"; it does not use grpc-js',
      'walnut/etcd3 ignores the RangeRequest field "rangeEnd"; did you mean "range_end"?',
    ],
  );
});

test("a printed client does not show the password of its options", () => {
  const client = new Etcd3({
    hosts: "127.0.0.1:1",
    auth: { username: "root", password: "secret" },
  });
  assert.equal(client.options.auth?.password, "secret");
  assert.doesNotMatch(inspect(client, { depth: null }) + JSON.stringify(client), /secret/);
  client.close();
});

test("leases are renewed while a test replaces the global timers", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval", "setImmediate", "Date"] });
  const client = new Etcd3();
  const listeners = new Map<string, (response: ILeaseKeepAliveResponse) => void>();
  const stream = {
    on: (event: string, listener: (response: ILeaseKeepAliveResponse) => void) =>
      listeners.set(event, listener),
    write: () => listeners.get("data")!({ ID: "7", TTL: "1" } as ILeaseKeepAliveResponse),
    cancel: () => undefined,
  };
  client.mock({
    exec: () => Promise.resolve({ ID: "7", TTL: "1" }) as never,
    withConnection: () => Promise.resolve(stream) as never,
  });
  const lease = client.lease(1);
  let renewals = 0;
  await new Promise<void>((resolve) => {
    lease.on("keepaliveSucceeded", () => {
      if (++renewals === 3) resolve();
    });
  });
  lease.release();
  client.close();
});

/**
 * A client whose streams are mocks. @param responders what a stream does with each request, one
 * after the other
 */
function withMockStreams(responders: ((stream: EventEmitter, request: unknown) => void)[]): Etcd3 {
  const client = new Etcd3();
  client.mock({
    exec: () => Promise.resolve({ ID: "7", TTL: "60" }) as never,
    withConnection: () => {
      const stream = new EventEmitter();
      const write = (request: unknown): void => responders.shift()!(stream, request);
      return Promise.resolve(Object.assign(stream, { write, cancel: () => undefined })) as never;
    },
  });
  return client;
}

/** Collects the renewals and failures of a lease. */
function eventsOf(lease: Lease): string[] {
  const seen: string[] = [];
  for (const name of ["keepaliveFired", "keepaliveFailed", "lost"]) {
    (lease as EventEmitter).on(name, () => seen.push(name));
  }
  return seen;
}

test("fake timers send a renewal after each third of the TTL, and never lose the lease", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"] });
  const streams: EventEmitter[] = [];
  const client = withMockStreams(
    Array.from({ length: 6 }, () => (stream) => void streams.push(stream)),
  );
  t.after(() => client.close());
  const lease = client.lease(60);
  await once(lease, "keepaliveEstablished");
  const seen = eventsOf(lease);
  t.mock.timers.tick(19_999);
  assert.deepEqual(seen, []);
  t.mock.timers.tick(1);
  assert.deepEqual(seen, ["keepaliveFired"]);

  for (let i = 0; i < 100; i++) t.mock.timers.tick(20_000);
  assert.deepEqual(
    seen.splice(0),
    Array(3).fill("keepaliveFired"),
    "without responses the renewals pause",
  );
  streams[0]!.emit("data", { ID: "7", TTL: "60" });
  streams[0]!.emit("data", { ID: "7", TTL: "60" });
  t.mock.timers.tick(20_000);
  assert.deepEqual(seen.splice(0), ["keepaliveFired"]);

  lease.release();
  t.mock.timers.tick(60_000);
  assert.deepEqual(seen, []);
});

test("a lease opens another stream after a failure, and is lost when the server does not have it", async () => {
  const client = withMockStreams([
    (stream) => stream.emit("error", new GRPCUnavailableError("away")),
    (stream) => {
      stream.emit("data", { ID: "7", TTL: "60" });
      stream.emit("error", new GRPCUnavailableError("away"));
    },
    (stream) => stream.emit("data", { ID: "7", TTL: "0" }),
  ]);
  const lease = client.lease(60);
  const seen: string[] = [];
  for (const step of ["Established", "Fired", "Succeeded", "Failed"]) {
    (lease as EventEmitter).on(`keepalive${step}`, () => seen.push(step));
  }
  const [error] = (await once(lease, "lost")) as [Error];
  assert.equal(
    seen.join(" "),
    "Established Fired Failed Established Fired Succeeded Failed Established Fired",
  );
  assert.equal(error.name, "EtcdLeaseInvalidError");
  assert.ok(lease.revoked());
  client.close();
});

test("a watch continues at its revision after its stream has failed", async () => {
  const created = { created: true, watch_id: "0", header: { revision: "4" } };
  const requests: unknown[] = [];
  const client = withMockStreams([
    (stream) => {
      stream.emit("data", created);
      stream.emit("error", new GRPCUnavailableError("away"));
    },
    (stream, request) => {
      requests.push((request as IWatchRequest).create_request!.start_revision);
      stream.emit("data", created);
    },
  ]);
  const watcher = client.watch().key("a").watcher();
  await once(watcher, "disconnected");
  await once(watcher, "connected");
  assert.deepEqual(requests, [5]);
  await watcher.cancel();
  client.close();
});

test("a software transaction commits the last write of each key, with one condition for each", async () => {
  const client = new Etcd3();
  const requests: unknown[] = [];
  client.mock({
    exec: (_service, _method, request) => {
      requests.push(request);
      return Promise.resolve({ header: { revision: "9" }, kvs: [], succeeded: true }) as never;
    },
  });
  await client.stm().transact(async (tx) => {
    await Promise.all([tx.get("a"), tx.get("b"), tx.get("a")]);
    for (const key of ["a", "c", "dir/1", "a"]) await tx.put(key).value(key);
    await tx.delete().prefix("dir/");
    assert.deepEqual([await tx.get("c"), await tx.get("dir/1")], ["c", null]);
    await assert.rejects(
      tx.put("dir/2").value("").exec(),
      /deletes a range and then puts "dir\/2" in it/,
    );
  });
  const [first, second, { compare, success }] = requests as [
    unknown,
    unknown,
    Required<ITxnRequest>,
  ];
  assert.deepEqual(
    [first, second],
    [{ key: Buffer.from("a") }, { key: Buffer.from("b"), revision: "9" }],
  );
  assert.deepEqual(
    compare.map(({ key, range_end: end, mod_revision: revision }) =>
      [key, end, revision].join(" "),
    ),
    ["a  0", "b  0", "c  10", "dir/ dir0 10"],
  );
  assert.deepEqual(
    success.map((step) => String((step.request_put ?? step.request_delete_range)!.key)),
    ["c", "a", "dir/"],
  );
  client.close();
});

import assert from "node:assert/strict";
import { PassThrough, Readable } from "node:stream";
import { test } from "node:test";
import { until } from "../../base/test-support/until.ts";
import { GrpcStatus } from "../../net/grpc/status.ts";
import {
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from "../../base/proto/generated/etcdserverpb/watch.ts";
import { RpcError } from "../errors.ts";
import { SharedWatches } from "./shared-watches.ts";
import { decodeWatchResponse } from "./watch-response.ts";
import type { WatchCall } from "./watch-stream.ts";
import { Watch } from "./watch.ts";

/** A response with changes of keys at revisions. */
function response(
  revision: number,
  changes: readonly (readonly [key: string, revision: number])[],
  fragment = false,
) {
  return WatchResponse.fromPartial({
    header: { revision },
    fragment,
    events: changes.map(([key, modRevision]) => ({ kv: { key: Buffer.from(key), modRevision } })),
  });
}

/** A stream that sends these responses and then fails. */
function stream(responses: readonly WatchResponse[], asked: WatchRequest[]): WatchCall {
  const left = responses.map((each) => WatchResponse.encode(each).finish());
  const call = new Readable({
    objectMode: true,
    highWaterMark: 1, // reads ahead by one response, so that the error does not discard any
    read(): void {
      const next = left.shift();
      if (next === undefined) this.destroy(new RpcError(GrpcStatus.unavailable, "connection lost"));
      else this.push(next);
    },
  });
  return Object.assign(call, {
    cancel: () => void call.destroy(),
    write: (request: Uint8Array) => asked.push(WatchRequest.decode(request)) > 0,
  });
}

test("a stream that fails between fragments: all events arrive once, from the next stream", async () => {
  const asked: WatchRequest[] = [];
  const created = WatchResponse.fromPartial({ header: { revision: 4 }, created: true });
  const streams = [
    [created, response(5, [["a", 5]], true)],
    [
      created,
      response(5, [["a", 5]], true),
      response(5, [["b", 5]], true),
      response(5, [["c", 5]]),
    ],
    [created, response(6, [["d", 6]]), WatchResponse.fromPartial({ canceled: true })],
  ];
  const request = WatchCreateRequest.fromPartial({ key: Buffer.from("a"), fragment: true });
  const watch = new Watch(request, {
    open: () => Promise.resolve(stream(streams.shift()!, asked)),
    asError: (error) => error as Error,
  });

  const seen: string[][] = [];
  for await (const { events } of watch.answers()) {
    seen.push(events.map(({ kv }) => Buffer.from(kv!.key).toString()));
  }

  assert.deepEqual(seen, [["a", "b", "c"], ["d"], []]);
  assert.deepEqual(
    asked.flatMap(({ requestUnion }) =>
      requestUnion?.$case === "createRequest" ? [requestUnion.value.startRevision] : [],
    ),
    [0, 5, 6],
  );
  assert.equal(streams.length, 0);
});

test("watches that share a stream get their own responses; one that is removed early is canceled when it has an ID", async () => {
  const asked: (string | number)[] = [];
  const server = new PassThrough({ objectMode: true });
  const call: WatchCall = {
    [Symbol.asyncIterator]: () => server[Symbol.asyncIterator](),
    cancel: () => void server.destroy(),
    write: (bytes) => {
      const request = WatchRequest.decode(bytes).requestUnion!;
      if (request.$case === "createRequest") asked.push(Buffer.from(request.value.key).toString());
      if (request.$case === "cancelRequest") asked.push(request.value.watchId);
      return true;
    },
  };
  const shared = new SharedWatches({
    open: () => Promise.resolve(call),
    asError: (error) => error as Error,
  });
  const received: string[] = [];
  const [a, b, , d] = ["a", "b", "c", "d"].map((key) => {
    const request = WatchCreateRequest.fromPartial({ key: Buffer.from(key) });
    const subscription = {
      request,
      next: 0,
      storeRevision: 0,
      receive: () => received.push(key),
      fail: assert.ifError,
    };
    shared.add(subscription);
    return subscription;
  });
  const receiversOf = async (...sent: readonly Partial<WatchResponse>[]): Promise<string> => {
    for (const each of sent) {
      server.write(WatchResponse.encode({ ...response(4, []), ...each }).finish());
    }
    await new Promise(setImmediate);
    return received.splice(0).join();
  };

  assert.equal(await receiversOf({ created: true, watchId: 0 }), "a");
  shared.remove(b!);
  assert.equal(
    await receiversOf({ created: true, watchId: 1 }, { ...response(5, [["b", 5]]), watchId: 1 }),
    "",
  );
  assert.equal(await receiversOf({ created: true, canceled: true, watchId: -1 }), "c");
  assert.equal(await receiversOf({ created: true, watchId: 2 }), "d");
  assert.equal(await receiversOf({ ...response(7, [["d", 6]]), watchId: 2 }), "d");
  assert.deepEqual([a!.next, d!.next], [5, 7]);

  shared.requestProgress(d!);
  assert.equal(await receiversOf({ ...response(9, []), watchId: -1 }), "d");
  assert.deepEqual([a!.next, d!.next], [10, 10]);
  shared.remove(a!);
  shared.remove(d!);
  assert.equal(server.destroyed, true);
  assert.deepEqual(asked, ["a", "b", "c", 1, "d", 0]);
});

test("a large answer is decoded correctly and does not block the event loop", async () => {
  const changes = Array.from({ length: 20_000 }, (_, at) => [`key-${at}`.padEnd(40), 7] as const);
  const large = { ...response(9, changes, true), watchId: 3, cancelReason: "none" };
  let turns = 0;
  const count = (): void => {
    turns++;
    counting = setImmediate(count);
  };
  let counting = setImmediate(count);
  const decoded = await decodeWatchResponse(WatchResponse.encode(large).finish());
  clearImmediate(counting);
  assert.deepEqual(decoded, WatchResponse.decode(WatchResponse.encode(large).finish()));
  assert.ok(turns >= 3, `${turns} turns`);
});

test("a proxy that ignores the requested ID gets one watch at a time, because it may confirm them in any order", async () => {
  for (const [isMember, expected] of [
    [true, 4],
    [false, 2],
  ] as const) {
    const [ids, server] = [[] as unknown[], new PassThrough({ objectMode: true })];
    const call: WatchCall = {
      [Symbol.asyncIterator]: () => server[Symbol.asyncIterator](),
      cancel: () => void server.destroy(),
      write: (bytes) => {
        const request = WatchRequest.decode(bytes).requestUnion!;
        if (request.$case !== "createRequest") return true;
        const { watchId } = request.value;
        const created = WatchResponse.fromPartial({
          created: true,
          watchId: isMember ? watchId : 0,
        });
        return ids.push(watchId) > 1 || server.write(WatchResponse.encode(created).finish());
      },
    };
    const shared = new SharedWatches({
      open: () => Promise.resolve(call),
      asError: (error) => error as Error,
    });
    const watches = Array.from({ length: 4 }, () => new Watch(WatchCreateRequest.create(), shared));
    await Promise.race(watches.map((watch) => watch.read()));
    assert.equal(ids.length, expected);
    for (const watch of watches) watch.close();
  }
});

/** A stream whose answers the test writes. */
function scriptedStream() {
  const server = new PassThrough({ objectMode: true });
  const call: WatchCall = {
    [Symbol.asyncIterator]: () => server[Symbol.asyncIterator](),
    cancel: () => void server.destroy(),
    write: () => true,
  };
  const shared = new SharedWatches({
    open: () => Promise.resolve(call),
    asError: (error) => error as Error,
  });
  const send = async (revision: number, fields: Partial<WatchResponse>): Promise<void> => {
    server.write(WatchResponse.encode({ ...response(revision, []), ...fields }).finish());
    await new Promise(setImmediate);
  };
  const add = (next: number) => {
    const subscription = {
      request: WatchCreateRequest.create(),
      next,
      storeRevision: 0,
      receive: () => undefined,
      fail: assert.ifError,
    };
    shared.add(subscription);
    return subscription;
  };
  return { shared, send, add };
}

test("progress moves no watch on if the server has answered before it had a watch", async () => {
  const { shared, send, add } = scriptedStream();
  const watch = add(3);
  await send(9, { watchId: -1 });
  await send(9, { created: true });
  shared.requestProgress(watch);
  await send(12, { watchId: -1 });
  assert.equal(watch.next, 3);
  // A notification for one watch follows its events in every version.
  await send(12, { watchId: 0 });
  assert.equal(watch.next, 13);
  shared.remove(watch);
});

test("progress that was requested before a watch does not move it on, although it arrives after its confirmation", async () => {
  const { shared, send, add } = scriptedStream();
  const older = add(0);
  await send(4, { created: true, watchId: 2 ** 30 });
  shared.requestProgress(older);
  const newer = add(3);
  await send(9, { created: true, watchId: 1 });
  await send(9, { watchId: -1 });
  assert.deepEqual([older.next, newer.next], [10, 3]);
  shared.requestProgress(newer);
  await send(9, { watchId: -1 });
  assert.equal(newer.next, 10);
  for (const each of [older, newer]) shared.remove(each);
});

/** Streams to a server that says only what the test tells it to. */
function silentServer(readRevision?: () => Promise<number>) {
  const streams: PassThrough[] = [];
  const asked: string[] = [];
  const open = (): Promise<WatchCall> => {
    const server = new PassThrough({ objectMode: true });
    streams.push(server);
    return Promise.resolve({
      [Symbol.asyncIterator]: () => server[Symbol.asyncIterator](),
      cancel: () => void server.destroy(),
      write: (bytes) => asked.push(WatchRequest.decode(bytes).requestUnion!.$case) > 0,
    });
  };
  const source = { open, asError: (error: unknown) => error as Error, readRevision };
  const send = async (revision: number, fields: Partial<WatchResponse>): Promise<void> => {
    streams.at(-1)!.write(WatchResponse.encode({ ...response(revision, []), ...fields }).finish());
    await new Promise(setImmediate);
  };
  /** Confirms the first watch of a stream, as a member does. */
  const confirm = async (count: number, revision: number): Promise<void> => {
    await until(() => streams.length === count);
    await send(revision, { created: true, watchId: 2 ** 30 });
  };
  return { source, streams, asked, send, confirm };
}

test("a stream whose server is silent sends one ping, then asks ever more rarely, but requests a new watch at once", async () => {
  const { source, asked, send, confirm } = silentServer();
  /**
   * For each interval, how many requests were sent before it. The stream reads `intervalMs` when
   * one begins.
   */
  const askedBefore: number[] = [];
  const timing = {
    responseMs: 1,
    get intervalMs(): number {
      askedBefore.push(asked.length);
      return 1;
    },
  };
  const shared = new SharedWatches(source, false, timing);
  const [first, second] = [0, 1].map(() => new Watch(WatchCreateRequest.create(), shared));
  await Promise.all([first!.read(), confirm(1, 4)]);
  await until(() => asked.filter((each) => each === "createRequest").length === 2, "the ping");
  const ping = asked.lastIndexOf("createRequest");

  first!.requestProgress();
  await until(() => asked.length > ping + 3);
  assert.deepEqual(new Set(asked.slice(ping + 1)), new Set(["progressRequest"]));
  const pauses = [1, 2, 3].map((nth) => askedBefore.filter((count) => count === ping + nth).length);
  // The first pause has two intervals, but one of them began just before the ping.
  assert.deepEqual(pauses, [1, 4, 8]);

  // This request finds a connection that has died meanwhile.
  void second!.read();
  await until(() => asked.lastIndexOf("createRequest") > ping, "the request for the second watch");

  await send(4, { created: true, watchId: 2 ** 30 + 1 });
  const afterAnswer = asked.slice(asked.indexOf("cancelRequest"));
  assert.deepEqual(afterAnswer.slice(0, 2), ["cancelRequest", "progressRequest"]);
  for (const watch of [first!, second!]) watch.close();
});

test("after a restore, a watch of a future revision waits on, and one that continues a read ends", async () => {
  const outcomes: boolean[] = [];
  for (const startRevision of [11, 10]) {
    const { source, streams, send, confirm } = silentServer(() => Promise.resolve(2));
    const watch = new Watch(WatchCreateRequest.create({ startRevision }), source);
    const first = watch.answers().next();
    await confirm(1, 9);
    streams[0]!.end();
    await confirm(2, 2);
    if (!streams[1]!.destroyed) await send(11, { ...response(11, [["a", 11]]), watchId: 2 ** 30 });
    outcomes.push(((await first).value as WatchResponse).canceled);
    watch.close();
  }
  assert.deepEqual(outcomes, [false, true]);
});

test("a watch that resumes at an older revision ends after a restore, but not at a member that lags", async () => {
  const reads = [new RpcError(GrpcStatus.unavailable, "etcdserver: no leader"), 9, 8];
  const { source, streams, send, confirm } = silentServer(() => {
    const next = reads.shift()!;
    return next instanceof Error ? Promise.reject(next) : Promise.resolve(next);
  });
  const watch = new Watch(WatchCreateRequest.create({ startRevision: 10 }), source);
  const answers = watch.answers();
  const first = answers.next();
  await confirm(1, 9);
  streams[0]!.end();
  await confirm(2, 5);
  await until(() => reads.length === 1);
  await send(10, { ...response(10, [["a", 10]]), watchId: 2 ** 30 });
  assert.equal(((await first).value as WatchResponse).events.length, 1);

  const last = answers.next();
  streams[1]!.end();
  await confirm(3, 8);
  const { canceled, cancelReason } = (await last).value as WatchResponse;
  assert.equal(canceled, true);
  assert.equal(
    cancelReason,
    "the cluster was restored or replaced: it is at revision 8, and was at 10",
  );
});

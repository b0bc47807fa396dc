/** What a proxy or a restore does to the calls, watches and mirrors of a client. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";
import test, { type TestContext } from "node:test";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import { Etcd, type Mirror, WatchCreateRequest } from "../../src/client/exports.ts";
import { SharedWatches } from "../../src/client/watches/shared-watches.ts";
import { startEtcd, type TestEtcd } from "../../src/testing/exports.ts";

const PATIENT = { timeoutMs: HANG_MS };

/** A client of a proxy that ends each call in this way, and the paths of its calls. */
async function behindProxy(t: TestContext, end: (stream: ServerHttp2Stream) => void) {
  const paths: string[] = [];
  const proxy = createServer().on("stream", (stream: ServerHttp2Stream, headers) => {
    paths.push(headers[":path"]!);
    end(stream.on("error", () => undefined).resume()); // the client resets the stream
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const etcd = new Etcd(`http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, PATIENT);
  t.after(() => etcd.close().then(() => void proxy.close()));
  return {
    etcd,
    count: (method: string) => paths.filter((path) => path.endsWith(`/${method}`)).length,
  };
}

const withStatus = (status: number) => (stream: ServerHttp2Stream) =>
  stream.respond({ ":status": status }, { endStream: true });

const ENDINGS = {
  "a body without trailers": (stream: ServerHttp2Stream) => {
    stream.respond({ "content-type": "application/grpc" });
    stream.end();
  },
  "gRPC's headers without a status": (stream: ServerHttp2Stream) =>
    stream.respond({ "content-type": "application/grpc+proto" }, { endStream: true }),
  "HTTP status 408": withStatus(408),
  "HTTP status 503": withStatus(503),
};

for (const [ending, end] of Object.entries(ENDINGS)) {
  test(`after ${ending}, reads and watches are repeated, and a write is uncertain`, async (t) => {
    const { etcd, count } = await behindProxy(t, end);
    await assert.rejects(etcd.put("key", ""), { code: "WRITE_UNCERTAIN" });
    const stop = new AbortController();
    const calls = [
      etcd.get("key", { signal: stop.signal }),
      etcd.watch("key", { signal: stop.signal }),
    ];
    await Promise.race([...calls, until(() => count("Range") > 2 && count("Watch") > 2)]);
    stop.abort();
    await Promise.allSettled(calls);
    assert.equal(count("Put"), 1);
  });
}

const LASTING_FAILURES = {
  broken: (stream: ServerHttp2Stream) =>
    stream.respond({ "grpc-status": "13", "grpc-message": "broken" }, { endStream: true }),
  "HTTP status code 500": withStatus(500),
  "HTTP status code 200": withStatus(200),
  "no trailers": (stream: ServerHttp2Stream) => {
    stream.respond({ "content-type": "text/html" });
    stream.end();
  },
};

for (const [cause, end] of Object.entries(LASTING_FAILURES)) {
  test(`an error of the server or of a proxy's settings is named, and not repeated: ${cause}`, async (t) => {
    const { etcd, count } = await behindProxy(t, end);
    await assert.rejects(etcd.get("key"), new RegExp(cause));
    await assert.rejects(etcd.watch("key"), new RegExp(cause));
    assert.deepEqual([count("Range"), count("Watch")], [1, 1]);
  });
}

async function start(t: TestContext): Promise<{ server: TestEtcd; etcd: Etcd }> {
  const server = await startEtcd();
  const etcd = new Etcd(server.url, PATIENT);
  t.after(() => etcd.close().then(() => server.stop()));
  await etcd.put("flag", "old");
  return { server, etcd };
}

async function writeOthers(etcd: Etcd, count: number): Promise<number> {
  let revision = 0;
  for (let written = 0; written < count; written++) ({ revision } = await etcd.put("other", ""));
  return revision;
}

/**
 * A mirror whose watch has passed ten changes of other keys, as after the stream's own request for
 * progress.
 */
async function quietMirror(
  t: TestContext,
  etcd: Etcd,
): Promise<{ mirror: Mirror<string>; passed: number }> {
  const add = t.mock.method(SharedWatches.prototype, "add");
  const mirror = await etcd.mirror("flag");
  const passed = await writeOthers(etcd, 10);
  add.mock.calls[0]!.arguments[0].next = passed + 1;
  return { mirror, passed };
}

/** Cuts the watches, and lets them resume after the work. */
async function duringOutage(server: TestEtcd, work: () => Promise<unknown>): Promise<void> {
  const refusal = server.refuseCalls("Watch");
  server.cutWatches();
  await work();
  refusal.end();
}

/** Replaces the history with one in which the flag was changed. */
async function restore(server: TestEtcd, etcd: Etcd): Promise<void> {
  await duringOutage(server, async () => {
    await server.reset(); // ends the refusal, too
    await duringOutage(server, async () => {
      for (const value of ["old", "new"]) await etcd.put("flag", value);
    });
  });
}

test("a quiet mirror outlasts a compaction without reading its range again", async (t) => {
  const { server, etcd } = await start(t);
  const { mirror, passed } = await quietMirror(t, etcd);
  await etcd.client.compact({ revision: passed, physical: true });
  const range = t.mock.method(etcd.client, "range");
  await duringOutage(server, () => until(() => !mirror.isSynced));
  await mirror.sync();
  assert.ok(range.mock.calls.every(({ arguments: [request] }) => request.countOnly));
});

test("a quiet mirror follows a restore to a revision between its last change and its watch", async (t) => {
  const { server, etcd } = await start(t);
  const { mirror } = await quietMirror(t, etcd);
  await restore(server, etcd);
  await until(() => mirror.isSynced);
  await writeOthers(etcd, 20);
  await mirror.sync();
  assert.equal(mirror.get("flag"), "new");
});

test("a watch fails when the revision has gone back, but one of a future revision does not", async (t) => {
  const { server, etcd } = await start(t);
  const future = etcd.client.watch(
    WatchCreateRequest.create({ key: Buffer.from("other"), startRevision: 12 }),
  );
  const reached = future.answers().next();
  await duringOutage(server, () => writeOthers(etcd, 5));
  await writeOthers(etcd, 5);
  assert.equal((await reached).value?.events[0]?.kv?.modRevision, 12);
  future.close();

  const watch = await etcd.watch("flag");
  await restore(server, etcd);
  await assert.rejects(watch.next(), {
    code: "REVISION_COMPACTED",
    message: /the cluster was restored/,
  });
});

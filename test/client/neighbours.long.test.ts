/** Calls that share a connection do not harm each other, and each ends when its caller expects it. */
import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import { until } from "../../src/base/test-support/until.ts";
import {
  Client,
  type ClientOptions,
  Election,
  Etcd,
  Mutex,
  Session,
  WatchCreateRequest,
} from "../../src/client/exports.ts";
import { startEtcd } from "../../src/testing/exports.ts";

async function start(t: TestContext, options: Partial<ClientOptions> = {}) {
  const server = await startEtcd();
  const client = new Client({
    endpoints: [server.url],
    dialTimeoutMs: 2_000,
    callTimeoutMs: 60_000,
    ...options,
  });
  const session = await Session.open(client, { ttlSeconds: 3_600 });
  t.after(() => {
    session.orphan();
    client.close();
    return server.stop();
  });
  const watch = (key: string) =>
    client.watch(WatchCreateRequest.create({ key: Buffer.from(key), startRevision: 1 }));
  return { server, etcd: server.client, client, session, watch };
}

test("a watch does not get the deletions that closing its client causes", async (t) => {
  const etcd = new Etcd((await start(t)).server.url);
  await Promise.all([etcd.register("key", ""), etcd.lock("lock")]);
  const next = (await etcd.watch({ prefix: "" })).next();
  await etcd.close();
  assert.equal((await next).done, true);
});

test("an aborted wait leaves the queue, also if an earlier call has held the lock", async (t) => {
  const { etcd, session } = await start(t);
  const [mutex, stop] = [new Mutex(session, "lock"), new AbortController()];
  await mutex.lock();
  await etcd.delete(mutex.key);
  await etcd.lock("lock");
  const wait = assert.rejects(mutex.lock({ signal: stop.signal }), { name: "AbortError" });
  await until(() => etcd.entry(mutex.key));
  stop.abort();
  await wait;
  await until(async () => (await etcd.entry(mutex.key)) === undefined);
});

test("calls that are no waits fail while the server is down", async (t) => {
  const { server, client, session } = await start(t, { connectTimeoutMs: 2_000 });
  await server.stop();
  const calls = [
    Session.open(client),
    new Election(session, "a").leader(),
    new Mutex(session, "b").tryLock(),
  ];
  await Promise.all(calls.map((call) => assert.rejects(call, /no connection/)));
});

test("unlock does not wait for the unanswered request of an aborted lock", async (t) => {
  const { server, session } = await start(t);
  const mutex = new Mutex(session, "lock");
  server.delayCalls("Txn", 3_600_000);
  await assert.rejects(mutex.lock({ signal: AbortSignal.timeout(50) }), { name: "TimeoutError" });
  await mutex.unlock();
});

test("a watch gets progress on an idle cluster while its client holds a lock", async (t) => {
  const { etcd } = await start(t);
  await etcd.lock("lock");
  const watch = etcd.client.watch(WatchCreateRequest.create({ key: Buffer.from("quiet") }));
  let revision: number | undefined;
  void watch
    .answers()
    .next()
    .then(({ value }) => {
      revision = value?.header.revision;
    });
  assert.equal(
    await until(() => {
      watch.requestProgress();
      return revision;
    }),
    2,
  );
});

test("an answer that is too large ends only its own watch", async (t) => {
  const { etcd, watch } = await start(t, { responseBytesMax: 1_000 });
  const small = watch("small").answers().next();
  await etcd.put("large", "x".repeat(2_000));
  await assert.rejects(watch("large").answers().next(), /larger than max/);
  await etcd.put("small", "x");
  assert.equal((await small).value.events.length, 1);
});

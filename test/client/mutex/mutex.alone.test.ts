/** `Mutex` on a model of the server, with a network and a clock that the test controls. */
import assert from "node:assert/strict";
import test from "node:test";
import { chooseSeed } from "../../support/random.ts";
import { advance, loadWithVirtualTime, resetTime, untilIdle } from "./virtual-time.ts";

const { playSchedule } = await loadWithVirtualTime(() => import("./schedule.ts"));
const { Mutex } = await import("../../../src/client/sessions/mutex.ts");
const { ModelLink } = await import("./model-link.ts");
const { createdIn, ModelServer } = await import("./model-server.ts");

const SCHEDULES = Number(process.env["WALNUT_SCHEDULES"] ?? 2_000);

/** Two `Mutex`es of one session, and that of a rival. */
function scene() {
  resetTime();
  const server = new ModelServer();
  const link = new ModelLink(server, 1n);
  const [mutex, sibling] = [new Mutex(link.session, "lock"), new Mutex(link.session, "lock")];
  const rival = new Mutex(new ModelLink(server, 2n).session, "lock");
  return { server, link, mutex, sibling, rival };
}

/** Calls `lock`, and aborts it once its request is sent. */
async function giveUp(mutex: InstanceType<typeof Mutex>): Promise<void> {
  const stop = new AbortController();
  const failed = assert.rejects(mutex.lock({ signal: stop.signal }), { name: "AbortError" });
  await untilIdle();
  stop.abort();
  await advance(3_000);
  await failed;
}

test("no schedule gives two holders, or leaves a key that nobody wants", async () => {
  const first = chooseSeed(process.env["WALNUT_SEED"]);
  for (let seed = first; seed < first + SCHEDULES; seed++) await playSchedule(seed);
});

test("a free lock takes one request and its release another; a wait adds two reads and a watch", async () => {
  const { link, mutex, rival } = scene();
  await mutex.lock();
  await mutex.unlock();
  await rival.lock();
  const waiting = mutex.lock();
  await untilIdle();
  await rival.unlock();
  await waiting;
  await mutex.unlock();
  await advance(10_000);
  assert.deepEqual(link.sent, ["join", "deletion", "join", "read", "watch", "read", "deletion"]);
});

test("a lock is released while the database is full", async () => {
  const { server, mutex } = scene();
  await mutex.lock();
  server.isFull = true;
  await mutex.unlock();
  assert.equal(server.createdOf(mutex.key), 0);
});

test("a holder keeps the lock when its second call fails", async () => {
  const { server, link, mutex } = scene();
  await mutex.lock();
  link.isStalled = true;
  await giveUp(mutex);
  link.heal();
  await advance(10_000);
  assert.equal(server.createdOf(mutex.key), createdIn(mutex.isHeld));
});

test("a call that fails leaves no key, although an earlier holder has never unlocked its deleted key", async () => {
  const { server, link, mutex, sibling, rival } = scene();
  await mutex.lock();
  server.delete(mutex.key);
  link.isStalled = true;
  await giveUp(sibling);
  link.heal();
  await advance(10_000);
  assert.equal(await rival.tryLock(), true);
});

test("an earlier holder whose second call fails spares the key of the present holder", async () => {
  const { server, link, mutex, sibling, rival } = scene();
  await mutex.lock();
  server.delete(mutex.key);
  await sibling.lock();
  link.isStalled = true;
  await giveUp(mutex);
  link.heal();
  await advance(10_000);
  assert.equal(await rival.tryLock(), false);
});

test("unlock leaves the key to a call of another Mutex that is under way", async () => {
  const { mutex, sibling, rival } = scene();
  await mutex.lock();
  await Promise.all([sibling.lock(), mutex.unlock()]);
  assert.equal(await rival.tryLock(), false);
  await sibling.unlock();
  assert.equal(await rival.tryLock(), true);
});

test("a request that hangs blocks no later call, and its key is removed when it arrives", async () => {
  const { server, link, mutex, rival } = scene();
  link.isStalled = true;
  const stop = new AbortController();
  const failed = assert.rejects(mutex.lock({ signal: stop.signal }));
  await untilIdle();
  link.isStalled = false;
  stop.abort();
  const later = failed.then(() => mutex.lock()).then(() => mutex.unlock());
  await advance(10_000);
  await later;
  const { revision } = server.header;
  link.heal();
  await untilIdle();
  assert.equal(server.header.revision, revision + 2);
  assert.equal(await rival.tryLock(), true);
});

test("any Mutex of the session releases the lock, unless its own key was replaced", async () => {
  const { server, mutex, sibling } = scene();
  await mutex.lock();
  await sibling.unlock();
  assert.equal(server.createdOf(mutex.key), 0);

  await Promise.all([mutex.lock(), sibling.lock()]);
  await sibling.unlock();
  assert.equal(server.createdOf(mutex.key), 0);

  await sibling.lock();
  assert.notEqual(createdIn(mutex.isHeld), server.createdOf(mutex.key));
  await mutex.unlock();
  assert.equal(createdIn(sibling.isHeld), server.createdOf(mutex.key));
});

test("unlock takes a waiting Mutex out of the queue", async () => {
  const { server, mutex, rival } = scene();
  await rival.lock();
  const failed = assert.rejects(mutex.lock(), { code: "QUEUE_LEFT" });
  await untilIdle();
  await mutex.unlock();
  assert.equal(server.createdOf(mutex.key), 0);
  await rival.unlock();
  await failed;
});

test("a holder that locks again without waiting for its unlock goes to the end of the queue", async () => {
  const { mutex, rival } = scene();
  await mutex.lock();
  const waiting = rival.lock();
  await untilIdle();
  assert.deepEqual(await Promise.all([mutex.unlock(), mutex.tryLock()]), [undefined, false]);
  await waiting;
});

/**
 * Takes and releases the lock with a call whose first join loses its connection. @returns that
 * join, still on its way
 */
async function loseJoin({ link, mutex }: ReturnType<typeof scene>) {
  link.isStalled = true;
  const locked = mutex.lock();
  await untilIdle();
  const [join] = link.underWay;
  link.isStalled = false;
  join!.failCall();
  await advance(1_000);
  await locked;
  await mutex.unlock();
  await untilIdle();
  return join!;
}

test("the key of a lost join is removed, although its call has got the lock with another join", async () => {
  const parts = scene();
  parts.link.deliver(await loseJoin(parts));
  await untilIdle();
  assert.equal(await parts.rival.tryLock(), true);
});

test("after a later grant, a lost join costs no requests, and spares another Session of the lease", async () => {
  const parts = scene();
  const { server, link, sibling, rival } = parts;
  await loseJoin(parts);
  await sibling.lock();
  link.sent.length = 0;
  await sibling.unlock();
  await new Mutex(new ModelLink(server, 1n).session, "lock").lock();
  await advance(10_000);
  assert.equal(await rival.tryLock(), false);
  assert.deepEqual(link.sent, ["deletion"]);
});

test("no join overtakes the deletion without a condition that a full database needs", async () => {
  const { server, link, mutex, rival } = scene();
  await mutex.lock();
  server.isFull = true;
  link.isStalled = true;
  const unlocked = mutex.unlock();
  await untilIdle();
  while (link.sent.at(-1) !== "plain deletion") {
    link.deliver([...link.underWay][0]!);
    await untilIdle();
  }
  server.isFull = false;
  link.isStalled = false;
  const locked = mutex.lock();
  await advance(3_000);
  link.heal();
  await Promise.all([unlocked, locked]);
  assert.equal(await rival.tryLock(), false);
});

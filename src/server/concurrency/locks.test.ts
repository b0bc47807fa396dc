import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../base/test-support/seeded-random.ts";
import { bytesOf, textOf } from "../member/test-support/fixture.ts";
import { MvccError } from "../../storage/mvcc/errors.ts";
import { getKey } from "./requests.ts";
import {
  type ConcurrencyFixture,
  concurrencyFixture,
  PendingCall,
  withOverrides,
} from "./test-support/fixture.ts";

const NAME = bytesOf("l");
type LockResult = Awaited<ReturnType<ConcurrencyFixture["locks"]["lock"]>>;

const startLock = (
  { locks }: ConcurrencyFixture,
  lease: bigint,
  name = NAME,
): PendingCall<LockResult> => new PendingCall((context) => locks.lock({ name, lease }, context));

async function lockInOrder(
  fixture: ConcurrencyFixture,
  leases: readonly bigint[],
): Promise<PendingCall<LockResult>[]> {
  const all: PendingCall<LockResult>[] = [];
  for (const lease of leases) {
    await fixture.lease(lease);
    all.push(startLock(fixture, lease));
    await fixture.settled();
  }
  return all;
}

const statesOf = (all: readonly PendingCall<unknown>[]): string =>
  all.map(({ state }) => state).join(" ");

test("a lock is passed on in the order of the requests", async (t) => {
  const fixture = await concurrencyFixture(t);
  const all = await lockInOrder(fixture, [30n, 10n, 20n]);
  assert.equal(statesOf(all), "answered waiting waiting");
  assert.equal(textOf(all[0]!.answer!.key), "l/1e");
  await fixture.deleteKey("l/1e");
  await fixture.settled();
  assert.equal(statesOf(all), "answered answered waiting");
  await fixture.deleteKey("l/a");
  await fixture.settled();
  assert.equal(statesOf(all), "answered answered answered");
  assert.deepEqual(await fixture.keys(), ["l/14="]);
});

test("the owner can lock again; a canceled request leaves the queue", async (t) => {
  const fixture = await concurrencyFixture(t);
  const [first, second, third] = await lockInOrder(fixture, [1n, 2n, 3n]);
  const again = startLock(fixture, 1n);
  second!.cancel();
  await fixture.settled();
  assert.equal(statesOf([again, second!, third!]), "answered SERVER_CANCELED waiting");
  assert.deepEqual(await fixture.keys(), ["l/1=", "l/3="]);
  assert.deepEqual(again.answer!.key, first!.answer!.key);
});

test("a request that is canceled immediately leaves no key", async (t) => {
  const fixture = await concurrencyFixture(t);
  await fixture.lease(1n);
  const gone = startLock(fixture, 1n);
  gone.cancel();
  await fixture.settled();
  assert.equal(gone.state, "SERVER_CANCELED");
  assert.deepEqual(await fixture.keys(), []);
});

test("a lease that ends while its lock waits: the error is reported when no older key is left", async (t) => {
  const fixture = await concurrencyFixture(t);
  const [, second, third] = await lockInOrder(fixture, [1n, 2n, 3n]);
  await fixture.revoke(2n);
  await fixture.settled();
  assert.equal(statesOf([second!, third!]), "waiting waiting");
  await fixture.revoke(1n);
  await fixture.settled();
  assert.equal(statesOf([second!, third!]), "LOCK_SESSION_EXPIRED answered");
});

test("a lock without a lease gets one of 60 s, which is not renewed", async (t) => {
  const fixture = await concurrencyFixture(t);
  const started = startLock(fixture, 0n);
  await fixture.settled();
  assert.equal(started.state, "answered");
  await fixture.timePasses(30_000);
  assert.equal((await fixture.keys()).length, 1);
  await fixture.timePasses(40_000);
  assert.deepEqual(await fixture.keys(), []);
});

test("when history was compacted before the watch began, the queue is read again", async (t) => {
  let compactions = 1;
  const fixture = await concurrencyFixture(t, (member) =>
    withOverrides(member, {
      watches: {
        open: (receiver, options, context) => {
          const stream = member.watches.open(receiver, options, context);
          if (compactions-- > 0) {
            stream.close();
            const notice = {
              revision: 0,
              watchId: 0,
              created: false,
              canceled: true,
              rejection: undefined,
            };
            receiver.onNotice({ ...notice, compactRevision: 9 });
          }
          return stream;
        },
      },
    }),
  );
  const [, second] = await lockInOrder(fixture, [1n, 2n]);
  assert.equal(second!.state, "waiting");
  await fixture.deleteKey("l/1");
  await fixture.settled();
  assert.equal(second!.state, "answered");
  assert.ok(compactions < 0, "it watched again");
});

test("a waiting request that may not watch fails, and its key is removed", async (t) => {
  const refusal = new MvccError("MVCC_COMPACTED", "any reason");
  const fixture = await concurrencyFixture(t, (member) =>
    withOverrides(member, {
      watches: {
        open: (receiver, options, context) => {
          const stream = member.watches.open(receiver, options, context);
          const notice = {
            revision: 1,
            watchId: -1,
            created: true,
            canceled: true,
            compactRevision: 0,
          };
          receiver.onNotice({ ...notice, rejection: refusal });
          return stream;
        },
      },
    }),
  );
  const [, second] = await lockInOrder(fixture, [1n, 2n]);
  assert.equal(second!.state, "WATCH_REFUSED");
  assert.deepEqual(await fixture.keys(), ["l/1="]);
});

test("waiting requests fail when the member stops", async (t) => {
  const fixture = await concurrencyFixture(t);
  const all = await lockInOrder(fixture, [1n, 2n, 3n]);
  await fixture.stop();
  assert.equal(statesOf(all), "answered SERVER_STOPPED SERVER_STOPPED");
});

const CLIENTS = 50;

/**
 * Fifty clients compete for one lock, with a seeded order of events: the owner unlocks or loses its
 * lease; waiting clients cancel or lose theirs. There is never more than one owner, and the lock is
 * passed on by create revision.
 */
for (const seed of [1, 2, 3, 4, 5]) {
  test(`fifty clients compete, cancel and lose their leases: only the oldest owns the lock (seed ${seed})`, async (t) => {
    const fixture = await concurrencyFixture(t);
    const random = new SeededRandom(seed);
    const clients: { lease: bigint; started: PendingCall<LockResult>; ended: boolean }[] = [];
    for (let i = 1; i <= CLIENTS; i++) {
      const lease = BigInt(i);
      await fixture.lease(lease);
      clients.push({ lease, started: startLock(fixture, lease), ended: false });
      if (random.below(3) === 0) await fixture.settled();
    }
    await fixture.settled();
    const order: number[] = [];
    const counted = new Set<bigint>();
    for (let step = 0; step < 10 * CLIENTS && clients.some(({ ended }) => !ended); step++) {
      const holders = clients.filter(
        ({ started, ended }) => !ended && started.state === "answered",
      );
      assert.ok(
        holders.length <= 1,
        `two owners: ${holders.map(({ lease }) => lease).join(" and ")}`,
      );
      const waiting = clients.filter(({ started, ended }) => !ended && started.state === "waiting");
      for (const { lease, started } of holders) {
        if (counted.has(lease)) continue;
        counted.add(lease);
        const { kvs } = await fixture.member.reads.range({
          ...getKey(started.answer!.key),
          serializable: true,
        });
        order.push(kvs[0]!.createRevision);
      }
      const chosen =
        random.below(4) > 0 && waiting.length > 0
          ? waiting[random.below(waiting.length)]!
          : holders[0];
      if (chosen !== undefined) {
        chosen.ended = true;
        if (random.below(2) === 0) await fixture.revoke(chosen.lease);
        else if (chosen.started.state === "waiting") chosen.started.cancel();
        else await fixture.deleteKey(`l/${chosen.lease.toString(16)}`);
      }
      await fixture.settled();
    }
    assert.ok(
      clients.every(({ ended }) => ended),
      "a client is still waiting",
    );
    assert.deepEqual(
      order,
      order.toSorted((a, b) => a - b),
    );
    assert.ok(order.length >= 5, `${order.length} owners`);
    assert.deepEqual(await fixture.keys(), []);
    for (const { started } of clients) {
      assert.match(started.state, /^(answered|SERVER_CANCELED|LOCK_SESSION_EXPIRED)$/);
    }
  });
}

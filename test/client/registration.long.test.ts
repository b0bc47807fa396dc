/** A registration keeps its key alive, and puts it back. */
import assert from "node:assert/strict";
import { once } from "node:events";
import test, { after, beforeEach } from "node:test";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import { Etcd, type Registration } from "../../src/client/exports.ts";
import { startEtcd } from "../../src/testing/exports.ts";

const server = await startEtcd();
const etcd = server.client;
beforeEach(() => server.reset());
after(() => server.stop());

/** So long that no renewal finds out. */
const LONG = { ttlSeconds: 3_600 };
const WITHIN = { timeout: HANG_MS };

/** @returns why it was lost */
async function restoredAfter(
  registration: Registration<never>,
  cause: () => Promise<unknown>,
): Promise<string> {
  const [[reason]] = await Promise.all([
    once(registration, "lost"),
    once(registration, "restored"),
    cause(),
  ]);
  assert.equal(registration.isRegistered, true);
  return (reason as Error).message;
}

test(
  "the newest value is put back after a deletion, a revocation and an expiry",
  WITHIN,
  async () => {
    const registration = await etcd.namespace("workers/").json<number>().register("1", 1, LONG);
    await Promise.all([registration.update(2), registration.update(3)]);
    const causes = [
      () => etcd.delete("workers/1"),
      async () => etcd.client.leaseRevoke((await etcd.entry("workers/1"))!.leaseId!),
      () => server.advance(3_601_000),
    ];
    for (const cause of causes) {
      assert.match(await restoredAfter(registration, cause), /^LEASE_LOST: the key "workers\/1" /);
      const { value, leaseId } = (await etcd.entry("workers/1"))!;
      assert.deepEqual([value, (await etcd.client.leaseLeases()).leases], ["3", [{ ID: leaseId }]]);
    }
    await registration.release();
    assert.deepEqual([await etcd.get("workers/1"), registration.isRegistered], [undefined, false]);
    await assert.rejects(registration.update(4), /CLIENT_CLOSED: the registration was released/);
  },
);

test("a key whose lease was given up without renewals moves to a new lease", WITHIN, async () => {
  const refusal = server.refuseCalls("LeaseKeepAlive");
  const registration = await etcd.register("key", "value", { ttlSeconds: 1 });
  const before = (await etcd.entry("key"))!.leaseId;
  registration.once("lost", () => refusal.end());
  await restoredAfter(registration, () => Promise.resolve());
  assert.notEqual((await etcd.entry("key"))!.leaseId, before);
  await registration.release();
});

test("it says why the key is not back, and goes on trying", WITHIN, async () => {
  const registration = await etcd.register("key", "value", LONG);
  await server.fillDatabase();
  await assert.rejects(registration.update("other"), /database space exceeded/);
  await restoredAfter(registration, async () => {
    await etcd.delete("key");
    await until(() => registration.error?.message.includes("database space exceeded"));
    assert.equal(registration.isRegistered, false);
    await server.freeDatabase();
  });
  assert.deepEqual([await etcd.get("key"), registration.error], ["value", undefined]);
  await registration.release();
});

test(
  "of two registrations of a key the later one has it, until its client is closed",
  WITHIN,
  async () => {
    const other = new Etcd(server.url);
    const first = await etcd.register("key", "first", LONG);
    const reason = await restoredAfter(first, async () => {
      const second = await other.register("key", "second", LONG);
      await until(() => !first.isRegistered);
      assert.deepEqual([await etcd.get("key"), second.isRegistered], ["second", true]);
      await other.close();
    });
    assert.match(reason, /was overwritten by another client/);
    assert.equal(await etcd.get("key"), "first");
    await first.release();
  },
);

test(
  "an abandoned key stays until its lease expires, and a failed call leaves no lease",
  WITHIN,
  async () => {
    (await etcd.register("key", "value", LONG)).abandon();
    assert.equal(await etcd.get("key"), "value");
    await server.advance(3_601_000);
    await assert.rejects(etcd.register("", "value"), /key is not provided/);
    assert.deepEqual(
      [await etcd.get("key"), (await etcd.client.leaseLeases()).leases],
      [undefined, []],
    );
  },
);

test("a registration ends with a reset, and does not reach the next test", WITHIN, async () => {
  for (let round = 0; round < 20; round++) {
    const registration = await etcd.register("key", "value", LONG);
    await server.reset();
    await until(() => !registration.isRegistered, "the registration has ended");
    await assert.rejects(registration.update("again"), /CLIENT_CLOSED/);
    assert.equal(await etcd.get("key"), undefined);
  }
});

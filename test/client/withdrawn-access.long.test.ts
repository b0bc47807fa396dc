/** What the clients of a member see when access is withdrawn while they watch. */
import assert from "node:assert/strict";
import { once } from "node:events";
import test, { type TestContext } from "node:test";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import { Etcd3 } from "../../src/client/etcd3/exports.ts";
import { Etcd, Mutex, Session } from "../../src/client/exports.ts";
import { startEtcd } from "../../src/testing/exports.ts";

const BILLING = { prefix: "billing/" };
const SHOP = { prefix: "shop/" };
const DENIED = { code: "PERMISSION_DENIED" };

/** A member without authentication yet. Its user `app` may read and write `billing/` and `shop/`. */
async function start(t: TestContext) {
  const server = await startEtcd();
  const clients: Etcd[] = [];
  t.after(() => Promise.all(clients.map((client) => client.close())).then(() => server.stop()));
  const connect = (user?: string): Etcd => {
    const client = new Etcd(server.url, {
      timeoutMs: HANG_MS,
      ...(user && { user, password: user }),
    });
    clients.push(client);
    return client;
  };
  const root = connect("root");
  await root.users.add("root", "root", ["root"]);
  await root.users.addRole("app");
  for (const keys of [BILLING, SHOP]) await root.users.allow("app", "readwrite", keys);
  await root.users.add("app", "app", ["app"]);
  return { url: server.url, root, connect };
}

test("a watch fails when its permission is revoked, and the others of its client go on", async (t) => {
  const { root, connect } = await start(t);
  await root.users.enable();
  const app = connect("app");
  const [billing, shop] = [await app.watch(BILLING), await app.watch(SHOP)];
  await root.users.disallow("app", BILLING);
  await root.put("billing/card", "secret");
  await root.put("shop/a", "1");
  await assert.rejects(billing.next(), DENIED);
  assert.equal((await shop.next()).value?.key, "shop/a");
});

test("a watch fails when its user is deleted", async (t) => {
  const { root, connect } = await start(t);
  await root.users.enable();
  const watch = await connect("app").watch(BILLING);
  await root.users.delete("app");
  await root.put("billing/card", "secret");
  await assert.rejects(watch.next(), { code: "LOGIN_FAILED" });
});

test("when authentication is enabled, a client with a password logs in and misses nothing, and one without fails", async (t) => {
  const { root, connect } = await start(t);
  const [known, anonymous] = [await connect("app").watch(BILLING), await connect().watch(BILLING)];
  await root.users.enable();
  await root.put("billing/card", "secret");
  assert.equal((await known.next()).value?.value, "secret");
  await assert.rejects(anonymous.next(), { ...DENIED, message: /requires a user/ });
});

test("a watch goes on while its client knows the password, and fails when that has changed", async (t) => {
  const { root, connect } = await start(t);
  await root.users.enable();
  const watch = await connect("app").watch(BILLING);
  for (const value of "1234567") {
    await root.users.setPassword("app", "app");
    await root.put("billing/a", value);
    assert.equal((await watch.next()).value?.value, value);
  }
  await root.users.setPassword("app", "other");
  await root.put("billing/card", "secret");
  await assert.rejects(watch.next(), { code: "LOGIN_FAILED" });
});

test("a mirror is stale while it has no permission, and catches up when that returns", async (t) => {
  const { root, connect } = await start(t);
  await root.users.enable();
  const mirror = await connect("app").mirror(BILLING);
  await root.users.revoke("app", "app");
  await root.put("billing/card", "secret");
  await until(() => !mirror.isSynced);
  assert.match(String(mirror.error), /PERMISSION_DENIED/);
  assert.equal(mirror.size, 0);
  await root.users.grant("app", "app");
  await until(() => mirror.isSynced);
  assert.equal(mirror.get("billing/card"), "secret");
});

test("at the gateway, a watch is canceled, an observer ends, and a call that waits for a lock fails", async (t) => {
  const { url, root } = await start(t);
  await root.users.enable();
  const post = (path: string, body: object, authorization = ""): Promise<Response> =>
    fetch(`${url}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
      headers: authorization ? { authorization } : {},
    });
  const { token } = (await (
    await post("auth/authenticate", { name: "app", password: "app" })
  ).json()) as {
    token: string;
  };
  const name = btoa("billing/leader");
  await root.put("billing/leader/1", "harmless");
  const watch = await post("watch", { create_request: { key: btoa("billing/leader/1") } }, token);
  const observer = await post("election/observe", { name }, token);
  const lock = post("lock/lock", { name }, token);
  await until(async () => (await root.count(BILLING)) === 2);

  await root.users.disallow("app", BILLING);
  await root.put("billing/leader/1", "secret");
  assert.match(await (await lock).text(), /permission denied/);
  assert.equal(await root.count(BILLING), 1, "the call has left the queue");
  assert.deepEqual((await observer.text()).match(/"value":"[^"]*"/g), [
    `"value":"${btoa("harmless")}"`,
  ]);
  let received = "";
  for await (const part of watch.body!) {
    received += Buffer.from(part as Uint8Array).toString();
    if (/events|canceled/.test(received)) break;
  }
  assert.match(
    received,
    /"canceled":true,"compact_revision":"\d+","cancel_reason":"[^"]*permission denied"/,
  );
  assert.doesNotMatch(received, /events/);
});

test(
  "the gateway's response ends when its last watch loses the permission",
  { timeout: HANG_MS },
  async (t) => {
    const { url, root } = await start(t);
    await root.users.enable();
    const post = (path: string, body: object, headers = {}): Promise<Response> =>
      fetch(`${url}/v3/${path}`, { method: "POST", body: JSON.stringify(body), headers });
    const { token } = (await (
      await post("auth/authenticate", { name: "app", password: "app" })
    ).json()) as {
      token: string;
    };
    const response = await post(
      "watch",
      { create_request: { key: btoa("billing/card") } },
      { authorization: token },
    );
    await root.users.disallow("app", BILLING);
    assert.match(await response.text(), /"created":true.*"canceled":true.*permission denied/s);
  },
);

test("a session outlasts denied renewals, and is renewed when the permission returns", async (t) => {
  const { root, connect } = await start(t);
  await root.users.enable();
  const renewalMs = 100;
  const session = await Session.open(connect("app").client, {
    ttlSeconds: 600,
    renewalsPerTtl: 600_000 / renewalMs,
  });
  await new Mutex(session, "billing/lock").lock();
  const msSinceRenewal = (): number => session.ttlMs - session.msLeft;

  await root.users.disallow("app", BILLING);
  await until(() => msSinceRenewal() > 10 * renewalMs);
  await root.users.allow("app", "readwrite", BILLING);
  await until(() => session.isOver || msSinceRenewal() < 5 * renewalMs);
  assert.equal(session.isOver, false);
  await session.close();
});

test("a session whose renewals stay denied ends with its TTL", async (t) => {
  const { root, connect } = await start(t);
  await root.users.enable();
  const session = await Session.open(connect("app").client, { ttlSeconds: 3 });
  await new Mutex(session, "billing/lock").lock();
  await root.users.disallow("app", BILLING);
  await session.ended;
  assert.ok(session.msLeft < session.ttlMs / 3, "the first denial has not ended it");
});

test("a lease of etcd3 outlasts a denied renewal", { timeout: HANG_MS }, async (t) => {
  const { url, root } = await start(t);
  await root.users.enable();
  const client = new Etcd3({ hosts: url, auth: { username: "app", password: "app" } });
  try {
    const lease = client.lease(9);
    await lease.put("billing/alive").value("1");
    const denied = once(lease, "keepaliveFailed");
    await root.users.disallow("app", BILLING);
    await denied;
    const renewed = once(lease, "keepaliveSucceeded");
    await root.users.allow("app", "readwrite", BILLING);
    await renewed;
    assert.equal(lease.revoked(), false);
  } finally {
    client.close();
  }
});

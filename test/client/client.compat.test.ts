/** What `Etcd` of `walnut/client` promises, against Walnut and against real etcd. */
import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import {
  type Change,
  CompactionRequest,
  Etcd,
  type EtcdOptions,
  type Transaction,
  type Watcher,
} from "../../src/client/exports.ts";
import { reference, skipReason, underTest } from "../support/binaries.ts";
import { type Server, TestServers } from "../support/servers.ts";

const skip = skipReason();

interface Scene {
  readonly etcd: Etcd;
  /** Another client. */
  readonly connect: (options?: EtcdOptions) => Promise<Etcd>;
  /** Another client, which connects with its first call. */
  readonly unconnected: () => Etcd;
  /** Kills the server and starts it again after `meanwhile`. */
  readonly restart: (meanwhile?: () => Promise<void>) => Promise<void>;
}

const PARTS: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  "values are text, bytes or JSON": async ({ etcd }) => {
    const { revision, previous } = await etcd.put("greeting", "hällo\u{1f600}");
    assert.equal(previous, undefined);
    assert.equal(await etcd.get("greeting"), "hällo\u{1f600}");
    assert.equal(await etcd.get("missing"), undefined);
    await etcd.put("greeting", "");
    assert.equal(await etcd.get("greeting"), "");
    assert.equal(await etcd.get("greeting", { revision }), "hällo\u{1f600}");
    await etcd.bytes.put("raw", Uint8Array.of(255, 0));
    assert.deepEqual(await etcd.bytes.get("raw"), Uint8Array.of(255, 0));
    await assert.rejects(
      etcd.get("raw"),
      /the value of "raw" is not UTF-8 text: read it with etcd\.bytes/,
    );
    await etcd.json.put("settings", { level: 1 });
    assert.deepEqual(await etcd.json.get("settings"), { level: 1 });
    assert.equal(await etcd.get("settings"), '{"level":1}');
    await assert.rejects(etcd.json.get("raw"), /the value of "raw" is not JSON/);
  },

  "mistakes in a call are rejected before it is sent": async ({ etcd }) => {
    const untyped = etcd as unknown as Record<string, (...args: unknown[]) => Promise<unknown>>;
    await assert.rejects(
      untyped["put"]!("a", 1),
      /the value must be a string, found a number: use etcd\.json/,
    );
    await assert.rejects(untyped["put"]!("a"), /the value must be a string, found undefined/);
    await assert.rejects(
      untyped["get"]!(7),
      /the key must be a string or a Uint8Array, found a number/,
    );
    await assert.rejects(
      untyped["put"]!("a", "b", { laese: 1n }),
      /put: unknown option "laese"; the options are lease/,
    );
    await assert.rejects(
      untyped["delete"]!({ prefx: "a" }),
      /expected a key, \{ prefix \} or \{ from, to \}/,
    );
    assert.throws(
      () => new Etcd("http://127.0.0.1:1", { username: "root" } as object),
      /unknown option "username"/,
    );
    assert.equal(await etcd.get("a"), undefined);
  },

  "a range is read by pages, all at one revision": async ({ etcd }) => {
    const jobs = etcd.namespace("jobs/");
    for (const name of ["a", "b", "c", "d", "e"]) await jobs.put(name, name.toUpperCase());
    await etcd.put("jobs0", "is not one of them");
    const seen: string[] = [];
    for await (const { key, value } of jobs.entries({ prefix: "" }, { pageSize: 2 })) {
      if (seen.length === 0) await jobs.put("e", "later");
      seen.push(key + value);
    }
    assert.deepEqual(seen, ["aA", "bB", "cC", "dD", "eE"]);
    const keys = (range: Parameters<typeof jobs.keys>[0], options = {}): Promise<string[]> => {
      return jobs.keys(range, { pageSize: 2, ...options }).toArray();
    };
    assert.deepEqual(await keys({ from: "b", to: "d" }), ["b", "c"]);
    assert.deepEqual(await keys({ from: "b" }, { reverse: true }), ["e", "d", "c", "b"]);
    assert.deepEqual(await keys({ from: "b" }, { limit: 3 }), ["b", "c", "d"]);
    assert.equal(await jobs.count({ prefix: "" }), 5);
    assert.equal((await etcd.entry("jobs/e"))!.version, 2);
    const { deleted, previous } = await jobs.delete({ prefix: "" }, { previous: true });
    assert.deepEqual([deleted, previous.map(({ value }) => value).join()], [5, "A,B,C,D,later"]);
    assert.equal(await etcd.get("jobs0"), "is not one of them");
  },

  "a transaction has conditions and typed results": async ({ etcd }) => {
    const take = (name: string) =>
      etcd
        .transaction()
        .ifMissing("owner")
        .put("owner", name)
        .get("owner")
        .else()
        .get("owner")
        .delete("none")
        .commit();
    const first = await take("me");
    assert.deepEqual([first.succeeded, first.results], [true, [undefined, "me"]]);
    const second = await take("you");
    assert.deepEqual([second.succeeded, second.results], [false, ["me", 0]]);
    const entry = (await etcd.entry("owner"))!;
    const change = etcd
      .transaction()
      .ifUnchanged(entry)
      .if("owner", "value", "=", "me")
      .put("owner", "you");
    assert.equal((await change.commit()).succeeded, true);
    assert.equal((await change.commit()).succeeded, false);
  },

  "functions of stm do not lose updates": async ({ etcd, connect }) => {
    const others = [etcd, await connect()];
    await etcd.json.put("sum", 0);
    const add = (client: Etcd): Promise<void> =>
      client.json.stm(async (stm) => {
        const sum = (await stm.get("sum")) as number;
        stm.put("sum", sum + 1);
        assert.equal(await stm.get("sum"), sum + 1);
        if (sum === 3) stm.put("three", true);
      });
    await Promise.all(
      others.flatMap((client) => [add(client), add(client), add(client), add(client)]),
    );
    assert.deepEqual([await etcd.json.get("sum"), await etcd.json.get("three")], [8, true]);
  },

  "many watches continue when the server was killed: nothing is missed or repeated": async (
    scene,
  ) => {
    const { etcd, restart } = scene;
    const other = await scene.connect();
    await etcd.put("w/0", "old");
    const current = await etcd.namespace("w/").watch({ prefix: "" }, { current: true });
    const single = await etcd.watch("w/1", { previous: true });
    const called: string[] = [];
    const calls = await etcd.watch({ prefix: "w/" }, ({ type, key }) => called.push(type + key));
    await other.put("w/1", "a");
    assert.deepEqual(await take(current, 2), ["put 0=old", "put 1=a"]);
    let sentMeanwhile: Promise<unknown> | undefined;
    await restart(async () => {
      assert.deepEqual(await take(single, 1), ["put w/1=a"]);
      // Calls of a client without a connection wait for one, and are executed once.
      sentMeanwhile = Promise.all([etcd.get("w/0"), scene.unconnected().put("down", "x")]);
    });
    assert.equal(((await sentMeanwhile) as string[])[0], "old");
    assert.equal((await etcd.entry("down"))!.version, 1);
    await other.put("w/1", "b");
    await other.delete("w/1");
    assert.deepEqual(await take(current, 2), ["put 1=b", "delete 1"]);
    const change = (await single.next()).value!;
    assert.deepEqual([change.type, change.value, change.previous?.value], ["put", "b", "a"]);
    await until(() => called.length === 3);
    assert.deepEqual(called, ["putw/1", "putw/1", "deletew/1"]);
    calls.close();
    single.close();
    assert.deepEqual(await current.return(), { done: true, value: undefined });
    assert.equal((await single.next()).done, true);
  },

  "a watch whose changes were compacted says so": async ({ etcd }) => {
    const { revision } = await etcd.put("c", "1");
    await etcd.put("c", "2");
    await etcd.client.compact(CompactionRequest.create({ revision: revision + 1 }));
    const watch = await etcd.watch("c", { fromRevision: revision });
    const message = `REVISION_COMPACTED: changes from revision ${revision} on are requested, and the oldest kept is ${revision + 1}`;
    await assert.rejects(watch.next(), (error: Error) => error.message.startsWith(message));
    assert.equal((await watch.next()).done, true);
    await assert.rejects(etcd.get("c", { revision }), { code: "REVISION_COMPACTED" });
    const failed = new Promise<unknown>((onError) => {
      void etcd.watch("c", () => undefined, { fromRevision: revision, onError });
    });
    assert.equal(((await failed) as { code: string }).code, "REVISION_COMPACTED");
  },

  "a slow reader gets everything, and does not hold up the others": async ({ etcd }) => {
    const slow = await etcd.watch({ prefix: "many/" });
    const fast = await etcd.watch("many/end");
    const values = Array.from({ length: 100 }, (_, i) => String(i));
    for (let batch = 0; batch < 101; batch++) {
      let puts: Transaction<string, unknown[]> = etcd.transaction();
      for (const value of values) puts = puts.put(`many/${batch}-${value}`, value);
      await puts.commit();
    }
    await etcd.put("many/end", "now");
    assert.deepEqual(await take(fast, 1), ["put many/end=now"]);
    const seen = await take(slow, 10_101);
    assert.equal(new Set(seen).size, 10_101);
    assert.equal(seen.at(-1), "put many/end=now");
    slow.close();
    fast.close();
  },

  "a lock is held by one, passed on, and released with its client": async ({ etcd, connect }) => {
    const other = await connect();
    const lock = await other.lock("l", { ttlSeconds: 5 });
    assert.equal(await etcd.tryLock("l"), undefined);
    await assert.rejects(etcd.lock("l", { timeoutMs: 50 }), { code: "CALL_TIMEOUT" });
    const guarded = etcd.transaction().ifHeld(lock).put("guarded", "x");
    assert.equal((await guarded.commit()).succeeded, true);
    const waiting = etcd.lock("l", { ttlSeconds: 3 });
    await other.close();
    assert.equal(lock.signal.aborted, true);
    await assert.rejects(other.get("l"), { code: "CLIENT_CLOSED" });
    await assert.rejects(other.watch("l"), { code: "CLIENT_CLOSED" });
    const mine = await waiting;
    assert.equal((await guarded.commit()).succeeded, false);
    await etcd.client.leaseRevoke(
      BigInt(`0x${(await etcd.keys({ prefix: "l/" }).toArray())[0]!.slice(2)}`),
    );
    assert.equal((await mine.lost).code, "LEASE_LOST");
    assert.equal(mine.signal.aborted, true);
    await (await etcd.tryLock("l"))!.release();
  },

  "an election has one leader, whom everybody sees": async ({ etcd, connect }) => {
    const other = await connect();
    const leaders = etcd.leaders("e");
    assert.equal((await leaders.next()).value, undefined);
    const first = await etcd.campaign("e", "one");
    assert.equal((await leaders.next()).value, "one");
    const second = other.campaign("e", "two");
    await first.proclaim("uno");
    assert.equal(await other.leader("e"), "uno");
    assert.equal((await leaders.next()).value, "uno");
    await first.release();
    await second;
    assert.equal((await leaders.next()).value, "two");
    await leaders.return();
  },

  "keys of a lease are deleted with it": async ({ etcd }) => {
    const lease = await etcd.lease({ ttlSeconds: 5 });
    await etcd.put("leased", "x", { lease });
    assert.equal((await etcd.entry("leased"))!.leaseId, lease.id);
    await lease.release();
    assert.equal(await etcd.get("leased"), undefined);
  },

  "a mirror shows a registration, which is put back after its lease was revoked": async ({
    etcd,
  }) => {
    const instances = etcd.namespace("instances/");
    const mirror = await instances.mirror({ prefix: "" });
    const registration = await instances.register("1", "up");
    await etcd.put("elsewhere", "x");
    await mirror.sync();
    const first = mirror.entry("1")!.leaseId!;
    await etcd.client.leaseRevoke(first);
    await until(() => (mirror.entry("1")?.leaseId ?? first) !== first);
    await registration.release();
    await mirror.sync();
    assert.equal(mirror.size, 0);
    mirror.close();
  },

  "a call ends with its signal, and a wait for a lock too": async ({ etcd }) => {
    const reason = new Error("enough");
    await assert.rejects(etcd.get("a", { signal: AbortSignal.abort(reason) }), reason);
    const held = await etcd.lock("s");
    const stop = new AbortController();
    const waiting = assert.rejects(etcd.lock("s", { signal: stop.signal }), reason);
    const watch = await etcd.watch("s", { signal: stop.signal });
    await until(async () => (await etcd.count({ prefix: "s/" })) === 2);
    stop.abort(reason);
    await waiting;
    await assert.rejects(watch.next(), reason);
    await held.release();
  },

  "users have what their roles permit; watches outlive their token": async ({
    etcd,
    connect,
    restart,
  }) => {
    const { users } = etcd;
    await users.addRole("root");
    await users.addRole("app");
    await users.allow("app", "readwrite", { prefix: "app/" });
    await users.add("root", "secret", ["root"]);
    await users.add("app", "password", ["app"]);
    await users.enable();
    await assert.rejects(etcd.get("app/x"), /PERMISSION_DENIED: the cluster requires a user/);
    await assert.rejects(connect({ user: "app", password: "x" }), { code: "LOGIN_FAILED" });
    const app = await connect({ user: "app", password: "password" });
    const watch = await app.watch({ prefix: "app/" });
    await assert.rejects(app.watch("other"), { code: "PERMISSION_DENIED" });
    await assert.rejects(app.get("other"), { code: "PERMISSION_DENIED" });
    await assert.rejects(app.mirror("other"), { code: "PERMISSION_DENIED" });
    const mirror = await app.mirror({ prefix: "app/" });
    await restart();
    await (await connect({ user: "app", password: "password" })).put("app/x", "1");
    await until(() => mirror.isSynced && mirror.get("app/x") === "1");
    assert.deepEqual(await take(watch, 1), ["put app/x=1"]);
    const root = await connect({ user: "root", password: "secret" });
    assert.deepEqual(
      [await root.users.list(), await root.users.rolesOf("app")],
      [["app", "root"], ["app"]],
    );
    await root.users.disable();
  },
};

async function withReplacedTimers(etcd: Etcd): Promise<void> {
  const watch = await etcd.watch("key");
  const lock = await etcd.lock("timers", { ttlSeconds: 2 });
  await assert.rejects(etcd.lock("timers", { timeoutMs: 20 }), { code: "CALL_TIMEOUT" });
  await etcd.put("key", "value");
  assert.deepEqual(await take(watch, 1), ["put key=value"]);
  const ID = (await etcd.entries({ prefix: "timers/" }).toArray())[0]!.leaseId!;
  const renewals = etcd.client.leaseKeepAlive(ID);
  for (let renewal = 0; renewal < 2; renewal++) assert.equal((await renewals.next()).done, false);
  await renewals.return(undefined);
  await lock.release();
  watch.close();
}

/** The next changes, as text. */
async function take(watcher: Watcher<string>, count: number): Promise<string[]> {
  const seen: string[] = [];
  while (seen.length < count) {
    const { key, type, value } = (await watcher.next()).value as Change<string>;
    seen.push(value === undefined ? `${type} ${key}` : `${type} ${key}=${value}`);
  }
  return seen;
}

async function checkClient(t: TestContext, binary: ReturnType<typeof underTest>): Promise<void> {
  const testServers = TestServers.for(t);
  const memberConfig = await testServers.memberConfig();
  const flags = ["--bcrypt-cost=4"];
  let server: Server = await testServers.start(binary, memberConfig, { flags });
  const clients: Etcd[] = [];
  const connect = async (options?: EtcdOptions): Promise<Etcd> => {
    const client = await Etcd.connect(`http://${server.address}`, options);
    clients.push(client);
    return client;
  };
  const unconnected = (): Etcd => {
    const client = new Etcd(`http://${server.address}`, { timeoutMs: 60_000 });
    clients.push(client);
    return client;
  };
  const restart = async (meanwhile?: () => Promise<void>): Promise<void> => {
    await server.kill();
    await meanwhile?.();
    server = await testServers.start(binary, memberConfig, { flags });
  };
  const scene = { etcd: await connect(), connect, unconnected, restart };
  for (const [title, part] of Object.entries(PARTS)) {
    await t.test(title, { timeout: HANG_MS }, () => part(scene));
  }
  await t.test("a test may replace the timers", { timeout: HANG_MS }, async (part) => {
    const etcd = await connect();
    part.mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"] });
    await withReplacedTimers(etcd);
  });
  await Promise.all(clients.map((client) => client.close()));
}

for (const binary of skip === false ? [reference(), underTest()] : []) {
  test(`the client against ${binary.name}`, (t) => checkClient(t, binary));
}
if (skip !== false) test("the client against Walnut and etcd", { skip }, () => undefined);

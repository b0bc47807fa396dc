/**
 * What programs in JavaScript pass to npm `etcd3` although its types forbid it, and the properties
 * that they read. Each case runs with `etcd3` and with `walnut/etcd3`, and must have the same
 * outcome.
 */
import assert from "node:assert/strict";
import test from "node:test";
import * as npm from "etcd3";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import * as adapter from "../../src/client/etcd3/exports.ts";
import { startEtcd, type TestEtcd } from "../../src/testing/exports.ts";
import { event, type Library } from "./etcd3-programs.ts";

interface Scene {
  readonly lib: Library;
  readonly etcd: TestEtcd;
  /** Of a store with the keys `a`, `b` and `c`, whose values are `1`, `2` and `3`. */
  readonly client: npm.Etcd3;
  /** Another client, with these options beside `hosts`. */
  readonly connect: (options: object) => npm.Etcd3;
}

type Case = readonly [title: string, run: (scene: Scene) => unknown, expected: unknown];

/** A value that the types forbid. */
const as = (value: unknown): never => value as never;
const bytes = (text: string): Buffer => Buffer.from(text);
const className = (error: unknown): string => (error as Error).constructor.name;
const property = (owner: object, name: string): unknown => Reflect.get(owner, name);
const each = <T>(values: readonly unknown[], run: (value: never) => PromiseLike<T>): Promise<T[]> =>
  Promise.all(values.map(async (value) => run(as(value))));

async function grantedTtl(client: npm.Etcd3, id: string | null): Promise<string> {
  return (await client.leaseClient.leaseTimeToLive({ ID: id! })).grantedTTL;
}

/** The kinds of the events that a watch of the key `w` receives for a put and a delete. */
async function watched(
  client: npm.Etcd3,
  describe: (watch: npm.WatchBuilder) => npm.WatchBuilder,
): Promise<string> {
  const watcher = await describe(client.watch().key("w")).create();
  const seen: string[] = [];
  watcher.on("data", ({ events }) => void seen.push(...events.map(({ type }) => type)));
  await client.put("w").value("1");
  await client.delete().key("w");
  await until(() => seen.includes("Delete"));
  await watcher.cancel();
  return seen.join();
}

const OPTIONS: readonly Case[] = [
  [
    "options that are unknown, null or text",
    ({ connect }) =>
      each(
        [
          { prefix: "sess", skipTouch: false },
          { auth: null },
          { auth: false },
          { credentials: null },
          { grpcOptions: null },
          { grpcOptions: { "grpc.keepalive_time_ms": -1, "grpc.max_receive_message_length": -1 } },
          { faultHandling: null },
          { faultHandling: { global: null, host: null, watchBackoff: null } },
          { defaultCallOptions: null },
          { defaultCallOptions: () => undefined },
          { dialTimeout: null },
          { dialTimeout: 0 },
          { dialTimeout: "30000" },
        ],
        (options) => connect(options).get("a"),
      ).then((values) => values.join("")),
    "1".repeat(13),
  ],
  [
    "hosts in the forms of gRPC",
    ({ etcd, connect }) => {
      const { host } = new URL(etcd.url);
      return each([`dns:///${host}`, `ipv4:${host},${host}`, [`ipv4:${host}`]], (hosts) =>
        connect({ hosts }).get("a"),
      );
    },
    ["1", "1", "1"],
  ],
  [
    "client.options is what was given, in namespaces too, and can be assigned",
    ({ lib, etcd }) => {
      const options = { hosts: etcd.url, prefix: "sess" };
      const client = new lib.Etcd3(options);
      const found = [client, client.namespace("n/")].map(
        (owner) => property(owner, "options") === options,
      );
      client.close();
      return [...found, Reflect.set(client, "options", {})];
    },
    [true, true, true],
  ],
  [
    "call options that are unknown or null",
    ({ client }) =>
      each(
        [null, { deadline: null }, { signal: null }, { timeout: 1 }, { interceptors: [] }],
        (options) => client.get("a").options(options),
      ),
    ["1", "1", "1", "1", "1"],
  ],
];

const VALUES: readonly Case[] = [
  [
    "limits",
    ({ client }) =>
      each(["1", "2", 1.9, "2.5", null, undefined, Number.NaN, Infinity, "many"], async (limit) =>
        (await client.getAll().limit(limit).keys()).join(""),
      ),
    ["a", "ab", "a", "ab", "abc", "abc", "abc", "abc", "abc"],
  ],
  [
    "revisions",
    async ({ client }) => {
      const revision = Number((await client.get("b").exec()).kvs[0]!.mod_revision);
      const old = await each([revision + 0.5, `${revision}.5`, null, undefined, Number.NaN], (at) =>
        client.getAll().revision(at).count(),
      );
      return [
        ...old,
        ...(await each([Infinity, 2 ** 60], (max) => client.getAll().maxModRevision(max).count())),
      ];
    },
    [2, 2, 3, 3, 3, 3, 3],
  ],
  [
    "comparisons with numbers",
    ({ client }) =>
      each(
        ["1", 1.5, null, undefined],
        async (version) => (await client.if("a", "Version", "==", version).commit()).succeeded,
      ),
    [true, true, false, false],
  ],
  [
    "flags that are no booleans",
    async ({ client }) => [
      await each([1, 0, "yes", undefined], (flag) => client.get("a").serializable(flag)),
      (await client.kv.range({ key: bytes("a"), count_only: as(1) })).kvs.length,
    ],
    [["1", "1", "1", "1"], 0],
  ],
  [
    "keys and values that Buffer.from accepts",
    async ({ client }) => {
      const values = [
        [104, 105],
        new Uint8Array([104, 105]).buffer,
        bytes("hi").toJSON(),
        Object("hi"),
      ];
      for (const [i, value] of values.entries()) await client.put(as(70 + i)).value(as(value));
      return client.getAll().prefix(as(7)).strings();
    },
    { 70: "hi", 71: "hi", 72: "hi", 73: "hi" },
  ],
  [
    "a put with no lease",
    ({ client }) =>
      each([null, undefined, "", 0, false, Number.NaN], async (lease) => {
        await client.put("a").value("1").lease(lease);
        return (await client.get("a").exec()).kvs[0]!.lease;
      }),
    ["0", "0", "0", "0", "0", "0"],
  ],
  [
    "a response as a request",
    async ({ client }) => {
      const granted = await client.leaseClient.leaseGrant({ TTL: 60.5 });
      await client.leaseClient.leaseRevoke(granted);
      await client.kv.put({ ...(await client.get("a").exec()).kvs[0], key: bytes("copy") });
      return [granted.TTL, await client.get("copy")];
    },
    ["60", "1"],
  ],
  [
    "numbers as names and passwords, and a permission with an undefined range",
    async ({ client }) => {
      const role = await client.role(as(7)).create();
      const user = await client.user(as(8)).create(as(1234));
      await user.addRole(as(7));
      await role.grant(as({ permission: "Read", key: "a", range: undefined }));
      const found = [
        (await user.roles())[0]!.name,
        (await role.permissions())[0]!.range.start.toString(),
      ];
      await Promise.all([user.delete(), role.delete()]);
      return found;
    },
    ["7", "a"],
  ],
  [
    "kinds of changes and start revisions of a watch",
    async ({ client }) => [
      await watched(client, (watch) => watch.only()),
      await watched(client, (watch) => watch.only(as(["delete"]))),
      await watched(client, (watch) => watch.only(as("Delete"))),
      await watched(client, (watch) => watch.startRevision(as(""))),
      await watched(client, (watch) => watch.startRevision(as(Number.NaN))),
    ],
    ["Put,Delete", "Delete", "Delete", "Put,Delete", "Put,Delete"],
  ],
  [
    "watcher.request has the revision with which the watch continues",
    async ({ client }) => {
      const watcher = await client.watch().key("w").create();
      const first = Number(watcher.request.start_revision);
      const [{ header }] = await Promise.all([client.put("w").value("1"), event(watcher, "put")]);
      const next = Number(watcher.request.start_revision);
      await watcher.cancel();
      return [first, next].map((revision) => revision - Number(header.revision));
    },
    [0, 1],
  ],
];

const COORDINATION: readonly Case[] = [
  [
    "TTLs of leases and locks",
    ({ client }) =>
      each([60.5, "61", "62.5"], async (ttl) => {
        const lease = client.lease(ttl);
        const lock = await client
          .lock(`lock${String(ttl)}`)
          .ttl(ttl)
          .acquire();
        const found = [
          await grantedTtl(client, await lease.grant()),
          await grantedTtl(client, await lock.leaseId()),
        ];
        await Promise.all([lease.revoke(), lock.release()]);
        return found.join();
      }),
    ["60,60", "61,61", "62,62"],
  ],
  [
    "only autoKeepAlive: false stops renewals",
    async ({ client }) => {
      const lease = client.lease(60, as({ autoKeepAlive: null, name: "mine" }));
      await event(lease, "keepaliveSucceeded");
      return lease.revoke(as(null));
    },
    undefined,
  ],
  [
    "a put and a renewal after revoke() emit lost",
    async ({ client }) => {
      const lease = client.lease(60);
      const seen: string[] = [];
      lease.on("lost", (error) => void seen.push(className(error)));
      await lease.grant();
      await lease.revoke();
      seen.push("revoked");
      await assert.rejects(lease.put("a").value("x").exec());
      await assert.rejects(lease.keepaliveOnce());
      return seen;
    },
    ["revoked", "EtcdLeaseInvalidError", "EtcdLeaseInvalidError"],
  ],
  [
    "properties of leases and locks",
    async ({ lib, client }) =>
      client
        .lock("l")
        .options(as(null))
        .do(
          as(async (lock: npm.Lock) => {
            const lease = property(lock, "lease") as npm.Lease;
            const isSame = (await property(lease, "leaseID")) === (await lock.leaseId());
            return [property(lease, "ttl"), isSame, lib.LeaseState[lease.state]];
          }),
        ),
    [30, true, "Alive"],
  ],
  [
    "release() after an acquire() that failed",
    async ({ client }) => {
      const held = await client.lock("l").acquire();
      const other = client.lock("l");
      const failure = await other.acquire().catch(className);
      await other.release();
      const isHeld = await client.get("l").exists();
      await held.release();
      return [failure, isHeld];
    },
    ["EtcdLockFailedError", true],
  ],
  [
    "retries of a software transaction",
    async ({ client }) => {
      const runs: number[] = [];
      for (const retries of [-1, null, undefined]) {
        let count = 0;
        await client.stm({ retries: as(retries) }).transact(async (tx) => {
          await tx.get("a");
          if (++count < 3) await client.put("a").value(count);
        });
        runs.push(count);
      }
      return runs;
    },
    [3, 3, 3],
  ],
];

/** With authentication, for `root` with the password 1234. */
const LOGINS: readonly Case[] = [
  [
    "a number as password",
    ({ connect }) => connect({ auth: { username: "root", password: 1234 } }).get("a"),
    "1",
  ],
  [
    "auth.callOptions and defaultCallOptions are asked for the login",
    async ({ connect }) => {
      const asked = new Set<string>();
      const note = (who: string) => (call: npm.CallContext) =>
        void asked.add(`${who} ${call.service}.${call.method}`);
      const auth = { username: "root", password: "1234", callOptions: note("auth") };
      await connect({ auth, defaultCallOptions: note("default") }).get("a");
      return [...asked].sort();
    },
    ["auth Auth.authenticate", "default Auth.authenticate", "default KV.range"],
  ],
  [
    "the deadline of auth.callOptions ends the login",
    ({ connect }) => {
      const auth = {
        username: "root",
        password: "1234",
        callOptions: { deadline: Date.now() - 1 },
      };
      return connect({ auth, defaultCallOptions: { deadline: Date.now() + 60_000 } })
        .get("a")
        .catch(className);
    },
    "GRPCDeadlineExceededError",
  ],
];

async function outcomeOf(
  lib: Library,
  etcd: TestEtcd,
  run: Case[1],
  auth?: object,
): Promise<unknown> {
  const clients: npm.Etcd3[] = [];
  const connect = (options: object): npm.Etcd3 => {
    clients.push(new lib.Etcd3({ hosts: etcd.url, ...options }));
    return clients.at(-1)!;
  };
  try {
    const client = connect({ auth });
    await client.delete().all();
    for (const [i, key] of ["a", "b", "c"].entries()) await client.put(key).value(i + 1);
    return await run({ lib, etcd, client, connect });
  } finally {
    for (const client of clients) client.close();
  }
}

test("the adapter tolerates what etcd3 tolerates", { timeout: HANG_MS }, async (t) => {
  const etcd = await startEtcd();
  t.after(() => etcd.stop());
  const warnings: string[] = [];
  process.on("warning", ({ message }) => void warnings.push(message));
  const compare = async (cases: readonly Case[], auth?: object): Promise<void> => {
    for (const [title, run, expected] of cases) {
      await t.test(title, async () => {
        assert.deepEqual(await outcomeOf(npm, etcd, run, auth), expected, "etcd3");
        assert.deepEqual(
          await outcomeOf(adapter as unknown as Library, etcd, run, auth),
          expected,
          "adapter",
        );
      });
    }
  };
  await compare([...OPTIONS, ...VALUES, ...COORDINATION]);

  const admin = new adapter.Etcd3({ hosts: etcd.url });
  t.after(() => admin.close());
  await (await admin.user("root").create("1234")).addRole(await admin.role("root").create());
  await admin.auth.authEnable();
  await compare(LOGINS, { username: "root", password: "1234" });
  assert.deepEqual(
    warnings.filter((text) => text.startsWith("walnut/etcd3")),
    [],
  );
});

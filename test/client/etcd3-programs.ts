/**
 * Programs against the interface of npm `etcd3`. Each notes what it sees: the notes must be the
 * same with `etcd3` and with `walnut/etcd3`, on etcd and on Walnut.
 */
import { type EventEmitter, once } from "node:events";
import type * as npm from "etcd3";
import { until } from "../../src/base/test-support/until.ts";

/** `etcd3`, or the adapter in its place. */
export type Library = typeof npm;

export interface Scene {
  readonly lib: Library;
  readonly client: npm.Etcd3;
  /** Another client of the same server. */
  readonly connect: (options?: Partial<npm.IOptions>) => npm.Etcd3;
  readonly note: (...values: unknown[]) => void;
}

const WITHIN_MS = 60_000;

export async function event(emitter: EventEmitter, name: string): Promise<void> {
  await once(emitter, name, { signal: AbortSignal.timeout(WITHIN_MS) });
}

/** The class and the text of the error of a call. */
async function failureOf(lib: Library, call: () => unknown): Promise<string> {
  try {
    await call();
    return "no error";
  } catch (thrown) {
    const error = thrown as Error;
    const again = lib.isRecoverableError(error) ? " (recoverable)" : "";
    return `${error.constructor.name}${again}: ${error.message}`;
  }
}

async function reads({ lib, client, note }: Scene): Promise<void> {
  for (const [key, value] of [
    ["a", "1"],
    ["b", "grün"],
    ["c", 3],
    ["d", Buffer.from([0, 255])],
    ["j", "[1]"],
  ] as const) {
    note(await client.put(key).value(value));
  }
  note(await client.get("a").exec(), await client.get("none").exec(), await client.get("none"));
  note(
    await client.get("b").string("latin1"),
    await client.get("c").number(),
    await client.get("b").number(),
  );
  note(
    await client.get("j").json(),
    await client.get("none").json(),
    await client.get("d").buffer(),
  );
  note(await client.get("a").exists(), await client.get("none").exists());
  note(
    await client.getAll().exec(),
    await client.getAll().strings(),
    await client.getAll().prefix("j").json(),
  );
  note(
    await client.getAll().inRange({ start: "a", end: "d" }).numbers(),
    await client.getAll().inRange({ prefix: "b" }).keys(),
  );
  note(
    await client.getAll().inRange({ prefix: "d" }).buffers(),
    await client.getAll().all().keyBuffers(),
  );
  for (const [target, order] of [
    ["Key", "Descend"],
    ["Value", "Ascend"],
    ["Create", "Descend"],
  ] as const) {
    note(await client.getAll().sort(target, order).limit(3).keys());
  }
  const { header } = await client.put("a").value("2");
  const before = String(Number(header.revision) - 1);
  note(
    await client.get("a").revision(before),
    await client.getAll().minModRevision(header.revision).keys(),
  );
  note(
    await client.getAll().maxModRevision(before).keys(),
    await client.getAll().maxCreateRevision(before).count(),
  );
  note(
    await client.getAll().minCreateRevision(before).count(),
    await client.get("a").serializable(true),
  );
  note(
    await client.put("a").value("3").getPrevious(),
    await client.put("new").value("").getPrevious(),
  );
  note(await client.put("a").touch(), await client.get("a").exec());
  note(
    await client.delete().key("a").getPrevious(),
    await client.delete().key("a"),
    await client.delete().prefix("b"),
  );
  note(
    await client.delete().range(lib.Range.prefix("c")),
    await client.delete().inRange({ start: "d", end: "e" }),
  );
  note(await client.delete().all(), await client.getAll().count());
}

async function transactions({ client, note }: Scene): Promise<void> {
  await client.put("a").value("1");
  for (let round = 0; round < 2; round++) {
    // oxlint-disable-next-line promise/valid-params -- it is a transaction, not a promise
    const outcome = await client
      .if("a", "Value", "==", "1")
      .and("a", "Version", "<", 2)
      .and("b", "Create", "===", 0)
      .and("a", "Mod", "!==", 0)
      .and("a", "Lease", "==", 0)
      .then(
        client.put("b").value("2"),
        client.get("a"),
        client.delete().key("a"),
        client.getAll().prefix("b"),
      )
      .else(client.getAll(), {
        request_txn: { success: [{ request_range: { key: Buffer.from("b") } }] },
      })
      .commit();
    note(outcome);
  }
}

async function namespaces({ client, note }: Scene): Promise<void> {
  const space = client.namespace("space/");
  const inner = space.namespace("inner/");
  await space.put("a").value("1");
  await inner.put("b").value("2");
  note(await client.getAll().keys(), await space.getAll().strings(), await inner.getAll().exec());
  note(await space.get("a").exec(), await space.getAll().inRange({ start: "a", end: "b" }).keys());
  note(
    await space
      .if("a", "Value", "==", "1")
      .then(space.put("a").value("2"))
      .else(space.get("a"))
      .commit(),
  );
  note(await space.delete().key("a").getPrevious(), inner.prefix, space.range("a"));
  note(await space.delete().all(), await client.getAll().count());
}

async function failures({ lib, client, connect, note }: Scene): Promise<void> {
  const fails = (call: () => unknown): Promise<string> => failureOf(lib, call);
  note(await fails(() => client.put("").value("x")));
  note(await fails(() => client.get("a").revision(1_000_000)));
  const withoutLease = await fails(() => client.put("a").value("x").lease(12_345));
  note(withoutLease.split(":")[0], withoutLease.includes("etcdserver: requested lease not found"));
  note(await fails(() => client.put("none").touch()));
  // On a client of its own: after errors of this kind, `etcd3` rejects all calls for a while.
  const late = connect()
    .get("a")
    .options({ deadline: Date.now() - 1000 });
  note((await fails(() => late)).split(":")[0]);
  const twice = client
    .if("a", "Mod", ">", -1)
    .then(client.put("c").value("1"), client.put("c").value("2"));
  note(await fails(() => twice.commit()));
  note(
    await fails(() => client.role("none").permissions()),
    await fails(() => client.user("none").roles()),
  );
  note(
    await fails(() => client.cluster.memberRemove({ ID: 1 })),
    await fails(() => client.kv.compact({ revision: 1e6 })),
  );
  const closed = connect();
  await closed.get("a");
  closed.close();
  note((await fails(() => closed.get("a"))).split(":")[0]);
}

async function leases({ lib, client, note }: Scene): Promise<void> {
  const lease = client.lease(100);
  note(lease.state);
  const id = await lease.grant();
  note(
    lease.state,
    await lease.put("leased").value("x"),
    (await client.get("leased").exec()).kvs[0]!.lease === id,
  );
  const renewed = await lease.keepaliveOnce();
  const { TTL, grantedTTL, keys } = await client.leaseClient.leaseTimeToLive({
    ID: id,
    keys: true,
  });
  note(renewed.ID === id, renewed.TTL, Number(TTL) > 90, grantedTTL, keys);
  note((await client.leaseClient.leaseLeases()).leases.filter(({ ID }) => ID === id).length);
  await lease.revoke();
  note(lease.state, lease.revoked(), await client.get("leased"));
  const gone = client.lease(100);
  const lost = event(gone, "lost");
  await client.leaseClient.leaseRevoke({ ID: await gone.grant() });
  note((await failureOf(lib, () => gone.put("a").value("x"))).split(":")[0]);
  await lost;
  note(
    gone.revoked(),
    await failureOf(lib, async () => client.lease(0)).then((text) => text.split(":")[0]),
  );
}

async function watches({ client, note }: Scene): Promise<void> {
  const { header } = await client.put("w/old").value("0");
  const seen: unknown[] = [];
  const watcher = await client.watch().prefix("w/").withPreviousKV().create();
  watcher.on("put", (kv, previous) => void seen.push(["put", kv, previous]));
  watcher.on("delete", (kv, previous) => void seen.push(["delete", kv, previous]));
  watcher.on(
    "data",
    ({ events, canceled, created }) => void seen.push(["data", events.length, canceled, created]),
  );
  await client.put("w/a").value("1");
  await client
    .if("w/a", "Mod", ">", 0)
    .then(client.put("w/a").value("2"), client.delete().key("w/old"))
    .commit();
  await client.put("other").value("x");
  await client.delete().key("w/a");
  await until(() => seen.length >= 7);
  note(...seen);
  const ended = event(watcher, "end");
  await watcher.cancel();
  await ended;

  const past: string[] = [];
  const deletes = await client
    .namespace("w/")
    .watch()
    .prefix("")
    .only("delete")
    .startRevision(header.revision)
    .create();
  deletes.on("delete", ({ key, value }) => void past.push(`${key.toString()}=${value.toString()}`));
  await until(() => past.length === 2);
  note(past);
  await deletes.cancel();
}

async function locks({ lib, client, connect, note }: Scene): Promise<void> {
  const other = connect();
  const held = await client.lock("l").ttl(60).acquire();
  note(await failureOf(lib, () => other.lock("l").acquire()).then((text) => text.split(":")[0]));
  note(
    (await client.get("l").exec()).kvs[0]!.lease === (await held.leaseId()),
    await client.get("l"),
  );
  await held.release();
  note(await other.lock("l").do(() => client.get("l").exists()), await client.get("l").exists());
  const failed = client.lock("l").do(() => Promise.reject(new RangeError("inside")));
  note(await failureOf(lib, () => failed), await client.get("l").exists());
}

async function elections({ client, connect, note }: Scene): Promise<void> {
  const election = client.election("boss", 60);
  const observer = await election.observe();
  const changes: unknown[] = [];
  observer.on("change", (value) => void changes.push(value));
  note(await election.leader(), observer.leader());
  const first = election.campaign("one");
  await first.wait();
  await until(() => changes.length === 1);
  const second = connect().election("boss", 60).campaign("two");
  const elected = event(second, "elected");
  await until(async () => (await client.getAll().prefix("election/boss/").count()) === 2);
  await first.proclaim("uno");
  await until(() => changes.length === 2);
  note(
    await election.leader(),
    await client.get(await first.getCampaignKey()),
    observer.leader("buffer"),
  );
  await first.resign();
  await elected;
  await until(() => changes.length === 3);
  await second.resign();
  await until(() => changes.length === 4);
  note(changes, observer.leader());
  await observer.cancel();
}

async function softwareTransactions({ lib, client, connect, note }: Scene): Promise<void> {
  await client.put("count").value(0);
  const add = (writer: npm.Etcd3): Promise<void> =>
    writer.stm({ retries: 100 }).transact(async (tx) => {
      const count = (await tx.get("count").number())!;
      await tx.put("count").value(count + 1);
      if ((await tx.get("count").number()) !== count + 1) {
        throw new Error("a transaction does not see its own write");
      }
    });
  await Promise.all([client, connect(), connect(), connect()].map(add));
  note(await client.get("count").number());
  const conflict = client.stm({ retries: 0 }).transact(async (tx) => {
    await tx.get("count");
    await client.put("count").value(0);
    await tx.put("count").value(1);
  });
  note((await failureOf(lib, () => conflict)).split(":")[0], await client.get("count").number());
  note(
    await client.stm().transact(async (tx) => {
      await tx.get("count");
      await tx.delete().key("count");
      return tx.get("count").exists();
    }),
    await client.get("count"),
  );
}

async function users({ lib, client, connect, note }: Scene): Promise<void> {
  const role = await client.role("readers").create();
  await role.grant([
    { permission: "Read", range: lib.Range.prefix("r/") },
    { permission: "Readwrite", key: "own" },
  ]);
  const user = await client.user("reader").create("secret");
  await user.addRole(role);
  const root = await client.user("root").create("root");
  await client.role("root").create();
  await root.addRole("root");
  const permissions = (await role.permissions()).map(({ permission, range }) => [
    permission,
    range.start,
    range.end,
  ]);
  note(
    permissions,
    (await user.roles()).map(({ name }) => name),
    (await client.getRoles()).length,
  );
  note(
    await failureOf(lib, () => client.role("readers").create()),
    await failureOf(lib, () => user.create("x")),
  );
  note(
    await failureOf(lib, () => user.removeRole("none")),
    (await client.getUsers()).map(({ name }) => name).sort(),
  );
  await client.put("r/a").value("1");
  await client.auth.authEnable();
  const reader = connect({ auth: { username: "reader", password: "secret" } });
  const admin = connect({ auth: { username: "root", password: "root" } });
  note(await reader.get("r/a"), await failureOf(lib, () => reader.put("r/a").value("2")));
  note(
    await failureOf(lib, () => reader.get("else")),
    await failureOf(lib, () => client.get("r/a")),
  );
  const stranger = connect({ auth: { username: "reader", password: "wrong" } });
  note((await failureOf(lib, () => stranger.get("r/a"))).split(":")[0]);
  await admin.auth.authDisable();
  await role.revoke({ permission: "Readwrite", key: "own" });
  note((await role.permissions()).length);
  for (const each of await client.getUsers()) await each.delete();
  for (const each of await client.getRoles()) await each.delete();
  note((await client.getUsers()).length, (await client.getRoles()).length);
}

async function upkeep({ client, note }: Scene): Promise<void> {
  const { members } = await client.cluster.memberList({});
  const status = await client.maintenance.status();
  note(
    members.length,
    status.leader === members[0]!.ID,
    members[0]!.isLearner,
    status.isLearner,
    status.errors,
  );
  const { header } = await client.put("a").value("x".repeat(50_000));
  note(
    await client.kv.compact({ revision: header.revision, physical: true }),
    await client.maintenance.defragment(),
  );
  note((await client.maintenance.alarm({ action: "Get" })).alarms);
  let bytes = 0;
  const copy = await client.maintenance.snapshot();
  for await (const { blob } of copy as unknown as AsyncIterable<{ readonly blob: Buffer }>) {
    bytes += blob.length;
  }
  note(bytes > 50_000);
}

async function mocks({ client, note }: Scene): Promise<void> {
  const calls: unknown[] = [];
  const kv = { key: Buffer.from("foo"), value: Buffer.from("bar") };
  client.mock({
    exec: (service: string, method: string, params: unknown) => {
      calls.push([service, method, params]);
      return Promise.resolve({ kvs: [kv] }) as never;
    },
  });
  note(await client.get("foo"), await client.getAll().prefix("f").strings(), calls);
  client.unmock();
  note(await client.get("foo"));
}

/** By their names. They leave the store empty, except for keys. */
export const PROGRAMS = {
  reads,
  transactions,
  namespaces,
  failures,
  leases,
  watches,
  locks,
  elections,
  softwareTransactions,
  users,
  upkeep,
  mocks,
} satisfies Record<string, (scene: Scene) => Promise<void>>;

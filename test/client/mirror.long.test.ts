/** The mirror of a range. `test/campaigns/client/mirror.ts` makes the seeded run with more keys. */
import assert from "node:assert/strict";
import { once } from "node:events";
import test, { type TestContext } from "node:test";
import { HANG_MS, until } from "../../src/base/test-support/until.ts";
import { Etcd, type Mirror } from "../../src/client/exports.ts";
import { startEtcd, type TestEtcd } from "../../src/testing/exports.ts";
import { chooseSeed } from "../support/random.ts";
import { FAULTS, runMirror } from "./mirror-run.ts";

const ALL = { prefix: "" };
const PATIENT = { timeoutMs: HANG_MS };

async function start(t: TestContext): Promise<{ server: TestEtcd; etcd: Etcd }> {
  const server = await startEtcd();
  const etcd = new Etcd(server.url, PATIENT);
  t.after(() => etcd.close().then(() => server.stop()));
  return { server, etcd };
}

/** The events from now on, as text. */
function eventsOf(mirror: Mirror<unknown>): string[] {
  const events: string[] = [];
  mirror.on("change", ({ type, key, previous }) =>
    events.push(`${type} ${key}, was ${JSON.stringify(previous?.value)}`),
  );
  mirror.on("stale", () => events.push("stale")).on("synced", () => events.push("synced"));
  return events;
}

/** Makes changes that the mirror does not get until they are all made. */
async function unseen(
  server: TestEtcd,
  mirror: Mirror<unknown>,
  changes: () => Promise<unknown>,
): Promise<void> {
  const refusal = server.refuseCalls("Watch");
  server.cutWatches();
  await until(() => !mirror.isSynced);
  await changes();
  refusal.end();
}

test("a mirror equals a fresh read after cut connections, compactions and a restart", async (t) => {
  const { server } = await start(t);
  const seed = chooseSeed(process.env["WALNUT_SEED"]);
  t.diagnostic(`seed ${seed}`);
  const port = Number(new URL(server.url).port);
  await runMirror({
    seed,
    keys: 300,
    rounds: FAULTS.length,
    port,
    restart: () => server.restart(),
    report: () => {},
  });
});

test("a mirror is read like a map, and has a transaction whole or not at all", async (t) => {
  const { etcd } = await start(t);
  const app = etcd.namespace("app/").json<number>();
  await app.transaction().put("a", 1).put("b", 2).commit();
  const mirror = await app.mirror(ALL);
  assert.deepEqual(
    [Object.fromEntries(mirror), mirror.size, mirror.isSynced],
    [{ a: 1, b: 2 }, 2, true],
  );
  assert.deepEqual(
    [mirror.get("a"), mirror.has("c"), mirror.entry(Buffer.from("b"))],
    [1, false, await app.entry("b")],
  );
  const seen: unknown[] = [];
  mirror.on("change", () => seen.push([...mirror.keys(), ...mirror.values()].join()));
  await app.transaction().delete("a").put("c", 3).commit();
  const { revision } = await etcd.put("outside", "");
  await mirror.sync();
  assert.deepEqual([seen, mirror.revision], [["b,c,2,3", "b,c,2,3"], revision]);
});

test("keys that are not UTF-8 stay apart", async (t) => {
  const { etcd } = await start(t);
  const keys = [Uint8Array.of(0xfe), Uint8Array.of(0xff), "\ufffd"];
  for (const [i, key] of keys.entries()) await etcd.put(key, String(i));
  const mirror = await etcd.mirror(ALL);
  assert.deepEqual(
    keys.map((key) => mirror.get(key)),
    ["0", "1", "2"],
  );
});

test("after a compaction a mirror reports only the differences, and keeps its entries until then", async (t) => {
  const { server, etcd } = await start(t);
  await etcd.transaction().put("changed", "1").put("deleted", "2").put("same", "3").commit();
  const mirror = await etcd.mirror(ALL);
  const events = eventsOf(mirror);
  await unseen(server, mirror, async () => {
    await etcd.transaction().put("changed", "4").delete("deleted").put("new", "5").commit();
    await server.compactUnderWatches();
    await assert.rejects(mirror.sync({ timeoutMs: 50 }), { code: "CALL_TIMEOUT" });
    assert.match(mirror.error!.message, /^NOT_CONNECTED: the watch of the mirror is interrupted: /);
    assert.equal(mirror.get("deleted"), "2");
  });
  await mirror.sync();
  const changes = ['delete deleted, was "2"', 'put changed, was "1"', "put new, was undefined"];
  assert.deepEqual([events, mirror.error], [["stale", ...changes, "synced"], undefined]);
});

test("a mirror follows a server whose history was replaced, by a shorter one or a longer one", async (t) => {
  const { server, etcd } = await start(t);
  for (const key of ["a", "b", "c"]) await etcd.put(key, "first");
  const mirror = await etcd.mirror(ALL);
  const replaceWith = async (keys: readonly string[], value: string): Promise<void> => {
    await unseen(server, mirror, async () => {
      await server.reset(); // ends the refusal, too
      const refusal = server.refuseCalls("Watch");
      for (const key of keys) await etcd.put(key, value);
      refusal.end();
    });
    await mirror.sync();
    assert.deepEqual(new Map(mirror), new Map(keys.map((key) => [key, value])));
  };
  await replaceWith(["a", "x"], "second");
  await replaceWith(["y", "y", "z", "y"], "third");
});

test("a key keeps its last valid value while its value is invalid", async (t) => {
  const { etcd } = await start(t);
  await etcd.transaction().put("a", "{").put("b", "1").commit();
  const invalid: string[] = [];
  const mirror = await etcd.json.mirror(ALL, { onInvalid: ({ key }) => invalid.push(key) });
  const events = eventsOf(mirror);
  await etcd.transaction().put("a", "2").put("b", "{").commit();
  await mirror.sync();
  assert.deepEqual(
    [[...mirror], invalid, events],
    [
      [
        ["b", 1],
        ["a", 2],
      ],
      ["a", "b"],
      ["put a, was undefined"],
    ],
  );
  await etcd.delete("b");
  await etcd.put("b", "{");
  await mirror.sync();
  assert.deepEqual([[...mirror], events.slice(1)], [[["a", 2]], ["delete b, was 1"]]);
});

test("a mirror ends with close, its signal and its client, and keeps its entries", async (t) => {
  const { server, etcd } = await start(t);
  await etcd.put("key", "old");
  const stop = new AbortController();
  const mirrors = [
    await etcd.mirror(ALL),
    await etcd.mirror("key", { signal: stop.signal }),
    await etcd.mirror(ALL),
  ];
  mirrors[0]!.close();
  stop.abort(new Error("enough"));
  const changed = once(mirrors[2]!, "change");
  await server.client.put("key", "new");
  await changed;
  await etcd.close();
  assert.deepEqual(
    mirrors.map((mirror) => `${mirror.get("key")} ${mirror.isSynced}`),
    ["old false", "old false", "new false"],
  );
  await assert.rejects(mirrors[0]!.sync(), { code: "CLIENT_CLOSED" });
  await assert.rejects(mirrors[1]!.sync(), /enough/);
  await assert.rejects(etcd.mirror(ALL), { code: "CLIENT_CLOSED" });
  await assert.rejects(
    server.client.mirror({ from: "b", to: "a" }),
    /^EtcdError: CALL_REJECTED: .*range is empty/,
  );
  await assert.rejects(
    server.client.mirror(ALL, { current: true } as object),
    /mirror: unknown option "current"/,
  );
});

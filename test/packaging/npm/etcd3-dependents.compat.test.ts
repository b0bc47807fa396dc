/**
 * Published packages that depend on npm `etcd3`, with the adapter put in its place by the files
 * that docs/develop/etcd3.md shows.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { after, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import { until } from "../../../src/base/test-support/until.ts";
import type * as Adapter from "../../../src/client/etcd3/exports.ts";
import { startEtcd } from "../../../src/testing/exports.ts";
import { PROJECT } from "../../support/binaries.ts";

const PINNED = { "@keyv/etcd": "2.1.1", keyv: "5.6.0", moleculer: "0.14.36" };

/** The code block of the manual after the line that ends with the name of the file. */
function shownFile(name: string): string {
  const page = readFileSync(join(PROJECT, "docs/develop/etcd3.md"), "utf8");
  const block = page.split(`\`${name}\`:\n\n\`\`\``)[1];
  assert.ok(block !== undefined, `docs/develop/etcd3.md does not show ${name}`);
  return block.slice(block.indexOf("\n") + 1, block.indexOf("```"));
}

function install(folder: string): void {
  mkdirSync(join(folder, "etcd3"));
  for (const name of ["etcd3/package.json", "etcd3/index.js"]) {
    writeFileSync(join(folder, name), shownFile(name));
  }
  const shown = JSON.parse(shownFile("package.json")) as { readonly dependencies: object };
  const dependencies = { ...shown.dependencies, ...PINNED };
  writeFileSync(
    join(folder, "package.json"),
    JSON.stringify({ ...shown, private: true, dependencies }),
  );
  // See scripts/test.ts.
  const env = { NODE_EXTRA_CA_CERTS: process.env["WALNUT_NPM_CA_CERTS"], ...process.env };
  const flags = ["--no-audit", "--no-fund", "--prefer-offline", "--ignore-scripts"];
  const run = spawnSync("npm", ["install", ...flags], { cwd: folder, env, encoding: "utf8" });
  assert.equal(run.status, 0, run.stdout + run.stderr);
  // Cheaper than packing it, with the same exports.
  symlinkSync(PROJECT, join(folder, "node_modules", "walnut"));
}

const folder = mkdtempSync(join(tmpdir(), "walnut-dependents-"));
after(() => rmSync(folder, { recursive: true, force: true }));
install(folder);
const load = createRequire(join(folder, "program.js"));
const { Etcd3 } = load("walnut/etcd3") as typeof Adapter;

/** A server, and a client that shows what the package under test has stored. */
async function serve(
  t: TestContext,
): Promise<{ host: string; store: Adapter.Etcd3; advance: (ms: number) => Promise<void> }> {
  const etcd = await startEtcd();
  const store = new Etcd3({ hosts: etcd.url });
  t.after(async () => {
    store.close();
    await etcd.stop();
  });
  return { host: new URL(etcd.url).host, store, advance: (ms) => etcd.advance(ms) };
}

interface KeyvModules {
  Keyv: new (options: object) => {
    set(key: string, value: unknown): Promise<boolean>;
    get(key: string | string[]): Promise<unknown>;
    delete(key: string): Promise<boolean>;
    disconnect(): Promise<void>;
  };
  KeyvEtcd: new (url: string, options: object) => { readonly client: unknown };
}

test("@keyv/etcd stores values with a TTL of 9,500 ms", async (t) => {
  const { host, store, advance } = await serve(t);
  // As an ES module, which needs the names that the folder exports.
  writeFileSync(
    join(folder, "keyv.mjs"),
    'export { Keyv } from "keyv"; export { KeyvEtcd } from "@keyv/etcd";',
  );
  const { Keyv, KeyvEtcd } = (await import(
    pathToFileURL(join(folder, "keyv.mjs")).href
  )) as KeyvModules;
  const backend = new KeyvEtcd(`etcd://${host}`, { ttl: 9_500 });
  const cache = new Keyv({ store: backend });
  try {
    assert.ok(backend.client instanceof Etcd3);
    assert.deepEqual([await cache.set("a", { n: 1 }), await cache.set("b", 2)], [true, true]);
    assert.deepEqual(await cache.get(["a", "b", "c"]), [{ n: 1 }, 2, undefined]);
    assert.deepEqual([await cache.delete("b"), await cache.delete("b")], [true, false]);
    assert.deepEqual(await store.getAll().keys(), ["keyv:a"]);
    await advance(10_000);
    assert.equal(await cache.get("a"), undefined);
  } finally {
    await cache.disconnect();
  }
});

interface Broker {
  readonly registry: { readonly discoverer: { readonly client: unknown; beat(): Promise<void> } };
  createService(schema: object): void;
  start(): Promise<void>;
  stop(): Promise<void>;
  call(action: string, params: object): Promise<unknown>;
}

test("Moleculer's discoverer finds the service of another node, and removes a node that stops", async (t) => {
  const { host, store } = await serve(t);
  const { ServiceBroker } = load("moleculer") as { ServiceBroker: new (options: object) => Broker };
  const [caller, server] = ["caller", "server"].map(
    (nodeID) =>
      new ServiceBroker({
        nodeID,
        // Carries calls within the process; only etcd says which nodes there are.
        transporter: "Fake",
        registry: { discoverer: `etcd3://${host}`, stopDelay: 0 },
        logger: false,
        metrics: false,
        tracing: false,
        skipProcessEventRegistration: true,
      }),
  ) as [Broker, Broker];
  const double = ({ params }: { params: { n: number } }): number => 2 * params.n;
  server.createService({ name: "math", actions: { double } });
  const answer = async (): Promise<unknown> => {
    await caller.registry.discoverer.beat();
    return caller.call("math.double", { n: 21 }).catch((error: Error) => error.name);
  };
  try {
    await Promise.all([caller.start(), server.start()]);
    assert.ok(caller.registry.discoverer.client instanceof Etcd3);
    await until(async () => (await answer()) === 42);
    assert.ok(await store.get("moleculer/discovery/info/server").exists());
    await server.stop();
    assert.equal(await answer(), "ServiceNotAvailableError");
    assert.equal(await store.getAll().prefix("moleculer/discovery/beats/server/").count(), 0);
  } finally {
    await Promise.allSettled([server.stop(), caller.stop()]);
  }
});

// The package itself is not installed: the registry that CI reaches does not have it.
test("the calls of express-session-etcd3 work: its own options among the client's, and a released lease for each session", async (t) => {
  const { host, advance } = await serve(t);
  const config = Object.freeze({ hosts: host, prefix: "sess", skipTouch: false });
  const client = new Etcd3(config);
  try {
    for (const [id, ttl] of Object.entries({ short: 60, long: 6_442_450 })) {
      const lease = client.lease(ttl);
      await lease.put(`sess/${id}`).value(JSON.stringify({ id }));
      lease.release();
    }
    assert.deepEqual(await client.get("sess/short").json(), { id: "short" });
    await advance(61_000);
    assert.deepEqual(await client.getAll().prefix("sess/").json(), { "sess/long": { id: "long" } });
    await client.delete().prefix("sess/long");
    assert.equal(await client.getAll().prefix("sess/").count(), 0);
  } finally {
    client.close();
  }
});

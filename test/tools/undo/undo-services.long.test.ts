/** `walnut undo` and the addresses of Kubernetes' Services. */
import assert from "node:assert/strict";
import test, { type TestContext } from "node:test";
import { startEtcd } from "../../../src/testing/start.ts";
import { runWalnut } from "../../support/recovered.ts";

const UNRESERVED = /may not be reserved until \d{4}-.* every 3 minutes/;

const keyOf = (name: string, root = "registry"): string => `/${root}/services/specs/${name}`;
const service = (spec: object): string =>
  JSON.stringify({ apiVersion: "v1", kind: "Service", spec });
const withPort = (nodePort: number): string => service({ ports: [{ port: 80, nodePort }] });

interface Site {
  readonly client: Awaited<ReturnType<typeof startEtcd>>["client"];
  readonly undo: (from: number, to: number, ...flags: string[]) => ReturnType<typeof runWalnut>;
}

async function startSite(t: TestContext): Promise<Site> {
  const etcd = await startEtcd();
  t.after(() => etcd.stop());
  return {
    client: etcd.client,
    undo: (from, to, ...flags) =>
      runWalnut(
        "undo",
        `--endpoints=${etcd.url}`,
        `--from=rev:${from}`,
        `--to=rev:${to}`,
        ...flags,
      ),
  };
}

test("a Service whose address is taken is left out, and the others are not reserved yet", async (t) => {
  const { client, undo } = await startSite(t);
  const services = {
    port: withPort(31000),
    health: service({ healthCheckNodePort: 31001 }),
    ip: service({ clusterIP: "10.96.0.7", clusterIPs: ["10.96.0.7", "fd00::7"] }),
    free: withPort(31002),
    headless: service({ clusterIP: "None", ports: [{ port: 80 }] }),
  };
  for (const [name, value] of Object.entries(services)) {
    await client.put(keyOf(`shop/${name}`), value);
  }
  const { revision } = await client.delete({ prefix: keyOf("shop/") });
  const ports = [{ nodePort: 31000, protocol: "UDP" }, { nodePort: 31001 }];
  await client.put(keyOf("other/web"), service({ clusterIPs: ["fd00::7"], ports }));
  await client.put(keyOf("other/headless"), services.headless);
  await client.put(keyOf("other/web", "second-cluster"), services.free);

  const { code, stdout, stderr } = await undo(revision, revision);
  assert.equal(code, 1);
  assert.match(stdout, /^2 keys restored.*3 left out because their addresses are taken/m);
  const conflicts = stderr.matchAll(/the (.*) of \S+ is taken by \/registry\S+other\/web\./g);
  assert.deepEqual(
    Array.from(conflicts, ([, address]) => address),
    ["node port 31001", "cluster IP fd00::7", "node port 31000"],
  );
  assert.match(stderr, UNRESERVED);
  assert.equal(await client.get(keyOf("shop/port")), undefined);

  const forced = await undo(revision, revision, "--force");
  assert.match(forced.stdout, /^3 keys restored/m);
  assert.match(forced.stderr, /31000 .* Both Services have it now/);
});

test("an address is free if the same undo takes it from its holder", async (t) => {
  const { client, undo } = await startSite(t);
  await client.put(keyOf("shop/a"), withPort(31000));
  const { revision } = await client.delete(keyOf("shop/a"));
  await client.put(keyOf("shop/b"), withPort(31000));

  assert.equal((await undo(revision, revision + 1)).code, 1);
  assert.equal((await undo(revision, revision + 1, "--delete-created")).code, 0);
});

test("a Service that keeps its addresses needs no note, and an encrypted one cannot be checked", async (t) => {
  const { client, undo } = await startSite(t);
  await client.put(keyOf("shop/a"), withPort(31000));
  const { revision } = await client.put(keyOf("shop/a"), service({ ports: [{ nodePort: 31000 }] }));
  assert.doesNotMatch((await undo(revision, revision)).stderr, /port/);

  await client.put(keyOf("shop/b"), "k8s:enc:aescbc:v1:key1:secret");
  const deletion = await client.delete(keyOf("shop/b"));
  const { stderr } = await undo(deletion.revision, deletion.revision);
  assert.match(stderr, /not all Services could be read/);
  assert.match(stderr, UNRESERVED);
});

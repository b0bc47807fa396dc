/** The chart as a dependency of another chart. Part of `chart.ts`. */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type TestContext } from "node:test";
import { parse } from "yaml";
import { PROJECT } from "../../support/binaries.ts";
import type { ControlPlane } from "../../support/control-plane.ts";
import { CHART, mustFind, renderAsGiven } from "./helm.ts";
import { CHART_REFERENCE, Section } from "./pods/manual.ts";

/** Each real parent keeps values of its own under the alias. */
const OF_PARENT = ["--set=etcd.prefix=/shop"];
/** Without a cluster, the chart cannot generate Secrets. */
const insecure = (...aliases: readonly string[]): string[] =>
  aliases.map((alias) => `--set=${alias}.insecure=true`);

/** Writes a chart that has `chart` under each alias, and returns its folder. */
function makeParent(t: TestContext, aliases: readonly string[], chart = CHART): string {
  const folder = mkdtempSync(join(tmpdir(), "walnut-parent-"));
  t.after(() => rmSync(folder, { recursive: true }));
  cpSync(chart, join(folder, "charts/dependency"), { recursive: true });
  const dependencies = aliases.map((alias) => ({ name: "walnut", alias, version: "*" }));
  writeFileSync(
    join(folder, "Chart.yaml"),
    JSON.stringify({ apiVersion: "v2", name: "parent", version: "1.0.0", dependencies }),
  );
  return folder;
}

test("two aliases give two clusters, which may share no name or selector", async (t) => {
  const parent = makeParent(t, ["etcd", "events"]);
  const flags = insecure("etcd", "events");
  const manifests = await renderAsGiven(
    { etcd: { prefix: "/shop" }, global: { storageClass: "fast" } },
    flags,
    parent,
  );
  for (const alias of ["etcd", "events"]) {
    const labels = { "app.kubernetes.io/name": alias, "app.kubernetes.io/instance": "walnut" };
    assert.deepEqual(mustFind(manifests, "Service", `walnut-${alias}`).spec.selector, labels);
    const [claim] = mustFind(manifests, "StatefulSet", `walnut-${alias}`).spec.volumeClaimTemplates;
    assert.equal(claim!.spec.storageClassName, "fast");
  }
  await assert.rejects(
    renderAsGiven({ events: { nameOverride: "etcd" } }, [...OF_PARENT, ...flags], parent),
    /both have the name walnut-etcd/,
  );
  const named = { etcd: { fullnameOverride: "a" }, events: { fullnameOverride: "b" } };
  await assert.rejects(renderAsGiven(named, flags, parent), /both have the selector/);
});

test("without a cluster, a dependency is named after its alias, unless it has a nameOverride", async (t) => {
  const parent = makeParent(t, ["etcd"]);
  await assert.rejects(
    renderAsGiven({}, [], parent),
    /etcd.insecure to true \(and etcd.nameOverride to walnut, if/,
  );
  mustFind(await renderAsGiven({}, insecure("etcd"), parent), "StatefulSet", "walnut-etcd");
  mustFind(
    await renderAsGiven({ etcd: { nameOverride: "walnut" } }, insecure("etcd"), parent),
    "StatefulSet",
    "walnut",
  );
});

test("a value for Bitnami's chart that protects the data is not ignored", async (t) => {
  const parent = makeParent(t, ["etcd"]);
  const cases: [bitnami: object, error: RegExp, own: object][] = [
    [{ replicaCount: 5 }, /give replicas the same/, { replicas: 5 }],
    [{ persistence: { size: "2Gi" } }, /give storage.size the same/, { storage: { size: "2Gi" } }],
    [
      { auth: { rbac: { create: true } } },
      /set auth.rootPassword/,
      { auth: { rbac: { create: true }, rootPasswordSecretName: "root" } },
    ],
    [
      { auth: { rbac: { rootPassword: "x" } } },
      /set auth.rootPassword/,
      { auth: { rbac: { rootPassword: "x", create: false } } },
    ],
    [
      { auth: { tls: { enabled: true } } },
      /set tls.client/,
      { tls: { client: { secretName: "client" } } },
    ],
    [{ startFromSnapshot: { enabled: true } }, /set awaitRestore/, { awaitRestore: true }],
    [
      { extraEnvVars: [{ name: "ETCD_MAX_TXN_OPS" }] },
      /sets ETCD_MAX_TXN_OPS/,
      { extraArgs: ["--max-txn-ops=9"] },
    ],
  ];
  for (const [bitnami, error, own] of cases) {
    await assert.rejects(
      renderAsGiven({ etcd: { ...bitnami, insecure: true } }, OF_PARENT, parent),
      error,
    );
    mustFind(
      await renderAsGiven({ etcd: { ...bitnami, ...own, insecure: true } }, OF_PARENT, parent),
      "StatefulSet",
      "walnut-etcd",
    );
  }
});

test("a parent that connects without a password or TLS does not get a cluster that demands them", async (t) => {
  const parent = makeParent(t, ["etcd"]);
  for (const auth of [
    { rbac: { create: false } },
    { rbac: { enabled: false } },
    { tls: { enabled: false } },
    { client: { secureTransport: false } },
  ]) {
    await assert.rejects(
      renderAsGiven({ etcd: { auth } }, OF_PARENT, parent),
      /is false: set insecure to true/,
    );
    mustFind(
      await renderAsGiven({ etcd: { auth, insecure: true } }, OF_PARENT, parent),
      "StatefulSet",
      "walnut-etcd",
    );
  }
});

test("the recipe for leaving Bitnami's chart renders, and keeps the URLs without TLS", async () => {
  const recipe = parse(
    new Section("Move to Walnut", "docs/operate/from-bitnami.md").values,
  ) as object;
  const { args } = mustFind(await renderAsGiven(recipe), "StatefulSet", "etcd").spec.template.spec
    .containers[0]!;
  assert.ok(args.includes("--initial-root-password-file=/etc/walnut/root/password"));
  assert.doesNotMatch(args.join(), /https:/);
});

test("each recipe of the manual gives the Services that the parents address", async (t) => {
  const page = readFileSync(join(PROJECT, CHART_REFERENCE), "utf8");
  const section = page.split("\n## As a dependency\n")[1]!.split("\n## ")[0]!;
  const recipes = [...section.matchAll(/^```yaml\n(.*?)^```/gms)].map(
    ([, text]) => parse(text!) as object,
  );
  assert.equal(recipes.length, 3);
  for (const recipe of recipes) {
    const manifests = await renderAsGiven(recipe, OF_PARENT, makeParent(t, ["etcd"]));
    for (const name of ["walnut-etcd", "walnut-etcd-headless"]) {
      mustFind(manifests, "Service", name);
    }
  }
});

/** The subtests that need an API server. */
export async function testUpgradesOfParents(
  t: TestContext,
  plane: ControlPlane,
  install: (release: string, values: object, chart: string) => Promise<unknown>,
): Promise<void> {
  const namesOf = (kind: string, release: string): Promise<string> =>
    plane.kubectl([
      "get",
      kind,
      `-l=app.kubernetes.io/instance=${release}`,
      "-o=jsonpath={.items[*].metadata.name}",
    ]);
  const parent = makeParent(t, ["store"]);

  await t.test("keeps the StatefulSet and the Secrets of a former dependency", async () => {
    await install(
      "etcd",
      {},
      makeParent(t, [], join(PROJECT, "test/campaigns/chart/pods/etcd-chart")),
    );
    await assert.rejects(
      install("etcd", {}, parent),
      /set store.fullnameOverride to etcd and store.selectorLabels/,
    );
    const selectorLabels = Object.fromEntries(
      ["name", "instance", "component"].map((key) => [`app.kubernetes.io/${key}`, "etcd"]),
    );
    const takeOver = (rootPasswordSecretName: string, isInsecure = true): Promise<unknown> =>
      install(
        "etcd",
        {
          store: {
            fullnameOverride: "etcd",
            selectorLabels,
            insecure: isInsecure,
            auth: { rootPasswordSecretName },
          },
        },
        parent,
      );
    await plane.kubectl(["set", "env", "statefulset/etcd", "ETCD_ROOT_PASSWORD=sesame"]);
    await assert.rejects(takeOver(""), /etcd has a root password/);
    await assert.rejects(takeOver("etcd"), /need the Secret etcd, which the upgrade deletes/);
    await plane.kubectl(["set", "env", "statefulset/etcd", "ETCD_ROOT_PASSWORD-"]);
    await assert.rejects(takeOver("copy", false), /add store.insecure=true to its values/);
    const guarded = ["ETCD_LISTEN_CLIENT_URLS=https://0.0.0.0:2379", "ETCD_DISASTER_RECOVERY=yes"];
    const limit = (ingress: object): Promise<string> =>
      plane.kubectl([
        "patch",
        "networkpolicy/etcd",
        `--patch=${JSON.stringify({ spec: { ingress: [ingress] } })}`,
      ]);
    await plane.kubectl(["set", "env", "statefulset/etcd", ...guarded]);
    await limit({ from: [{ podSelector: {} }] });
    await assert.rejects(
      takeOver("copy"),
      /store.allowLossOf=\{client-tls,backup,client-policy,peer-policy\}/,
    );
    await plane.kubectl([
      "set",
      "env",
      "statefulset/etcd",
      ...guarded.map((each) => each.replace(/=.*/, "-")),
    ]);
    await limit({ ports: [{ port: 2379 }, { port: 2380 }] });
    await takeOver("copy");
    assert.equal(await namesOf("statefulsets", "etcd"), "etcd");
  });

  await t.test("does not leave the volumes that chart 0.1.0 gave a dependency", async () => {
    // That chart ignored the alias and the global class.
    const named = { store: { nameOverride: "walnut" } };
    const asksForName =
      /data-old-walnut-\d belongs to this release.*set store.nameOverride to walnut/;
    await install("old", named, parent);
    await plane.until("old has volumes", async () => (await namesOf("pvc", "old")) !== "");
    await assert.rejects(install("old", {}, parent), asksForName);
    await install("old", { ...named, global: { storageClass: "fast" } }, parent);
    assert.equal(await namesOf("statefulsets", "old"), "old-walnut");

    await plane.kubectl(["delete", "statefulset/old-walnut", "configmap/old-walnut-members"]);
    await assert.rejects(install("old", {}, parent), asksForName);
    await install("old", named, parent);
    const renamed = { renamed: { nameOverride: "renamed" } };
    await assert.rejects(
      install("old", renamed, makeParent(t, ["renamed"])),
      /old-renamed would start without its data/,
    );
    const both = makeParent(t, ["store", "events"]);
    await install("old", { ...named, events: { otherStatefulSets: ["old-walnut"] } }, both);
    await install("old", named, both);
    assert.equal(await namesOf("statefulsets", "old"), "old-events old-walnut");
  });
}

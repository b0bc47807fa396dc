/** The values that most charts have. `npm run campaign -- chart` runs these tests. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { PROJECT } from "../../support/binaries.ts";
import { CHART, helm, mustFind, render, type PodSpec } from "./helm.ts";

const SELECTOR = { "app.kubernetes.io/name": "walnut", "app.kubernetes.io/instance": "walnut" };

const podOf = async (values: object, ...flags: readonly string[]): Promise<PodSpec> =>
  mustFind(await render(values, flags), "StatefulSet").spec.template.spec;

test("the image has the registry, the digest and the pull secrets of the values", async () => {
  const digest = `sha256:${"0".repeat(64)}`;
  const global = { imageRegistry: "mirror.test/all", imagePullSecrets: ["a", { name: "b" }] };
  const cases: [object, object, string][] = [
    [{ repository: "host:5000/walnut", digest }, {}, `host:5000/walnut@${digest}`],
    [{ repository: "team/walnut", registry: "own.test" }, {}, "own.test/team/walnut:1"],
    [{ repository: "own.test/walnut", registry: "parent.test" }, {}, "own.test/walnut:1"],
    [{ repository: "own.test/team/walnut" }, global, "mirror.test/all/team/walnut:1"],
    [{ repository: "team/walnut" }, global, "mirror.test/all/team/walnut:1"],
  ];
  for (const [image, shared, expected] of cases) {
    assert.equal(
      (await podOf({ image: { ...image, tag: "1" }, global: shared })).containers[0]!.image,
      expected,
    );
  }
  const { imagePullSecrets } = await podOf({ global, image: { pullSecrets: ["b", "c"] } });
  assert.deepEqual(imagePullSecrets, [{ name: "a" }, { name: "b" }, { name: "c" }]);
});

test("labels reach every object and the pods, and change no selector", async () => {
  const manifests = await render({
    commonLabels: { team: "a" },
    podLabels: { tier: "b", "app.kubernetes.io/name": "c" },
  });
  assert.ok(manifests.every(({ metadata }) => metadata.labels["team"] === "a"));
  const { template, selector } = mustFind(manifests, "StatefulSet").spec;
  assert.deepEqual(template.metadata.labels, { ...SELECTOR, team: "a", tier: "b" });
  assert.deepEqual(selector, { matchLabels: SELECTOR });
});

test("affinity keeps the members apart, and a spread constraint selects them", async () => {
  const [rule, labelSelector] = [
    "requiredDuringSchedulingIgnoredDuringExecution",
    { matchLabels: SELECTOR },
  ];
  const own = { topologyKey: "rack", labelSelector: { matchLabels: { app: "other" } } };
  const { affinity, topologySpreadConstraints } = await podOf({
    antiAffinity: "required",
    affinity: { podAffinity: { [rule]: [own] }, podAntiAffinity: { [rule]: [own] } },
    topologySpreadConstraints: [own, { topologyKey: "zone" }],
  });
  const apart = { topologyKey: "kubernetes.io/hostname", labelSelector };
  assert.deepEqual(affinity, {
    podAffinity: { [rule]: [own] },
    podAntiAffinity: { [rule]: [own, apart] },
  });
  assert.deepEqual(topologySpreadConstraints, [own, { topologyKey: "zone", labelSelector }]);
});

test("the Service has its values, and the disruption budget can be left out", async () => {
  const fields = {
    type: "LoadBalancer",
    externalTrafficPolicy: "Local",
    loadBalancerSourceRanges: ["10.0.0.0/8"],
  };
  const manifests = await render({
    service: { ...fields, port: 80, nodePort: 31_379 },
    podDisruptionBudget: { enabled: false },
  });
  const ports = [{ name: "client", port: 80, targetPort: "client", nodePort: 31_379 }];
  assert.deepEqual(mustFind(manifests, "Service").spec, { ...fields, selector: SELECTOR, ports });
  assert.ok(manifests.every(({ kind }) => kind !== "PodDisruptionBudget"));
});

test("with a list of clients, only they and the members reach the client port", async () => {
  const client = { podSelector: { matchLabels: { app: "shop" } } };
  const { ingress } = mustFind(
    await render({ networkPolicy: { clients: [client] } }),
    "NetworkPolicy",
    "walnut-peers",
  ).spec;
  const admitting = ingress.filter(({ ports }) =>
    ports.some(({ port = 0, endPort = port }) => port <= 2379 && endPort >= 2379),
  );
  assert.deepEqual(
    admitting.map(({ from }) => from),
    [[client, { podSelector: { matchLabels: SELECTOR } }]],
  );
});

test("OpenShift assigns the IDs, unless the values have chosen them", async () => {
  const api = "--api-versions=security.openshift.io/v1";
  const idsOf = async (values: object, ...flags: string[]): Promise<unknown[]> =>
    Object.values((await podOf(values, ...flags)).securityContext).filter(
      (value) => typeof value === "number",
    );
  assert.deepEqual([await idsOf({}, api), await idsOf({ openShift: true })], [[], []]);
  assert.deepEqual(await idsOf({ openShift: false }, api), [65_534, 65_534, 65_534]);
  assert.deepEqual(await idsOf({ podSecurityContext: { runAsUser: 7 } }, api), [65_534, 65_534, 7]);
});

test("prefixQuotas become a file, and change no pod", async () => {
  const values = { prefixQuotas: { "/shop/": "100MiB", "/registry/*/": "1GiB" } };
  const manifests = JSON.stringify(await render(values, []));
  assert.ok(manifests.includes(String.raw`"quotas":"/registry/*/=1GiB\n/shop/=100MiB\n"`));
  assert.deepEqual(await podOf(values), await podOf({}));
  await render({ prefixQuotas: { "/my app/": "0.5 Gi", "/shard=1/": "1B" } }, []);
  for (const prefixQuotas of [
    ...["/a/*", "", "#a", "“/a/”", "- /a/", ";a/", "/a/ <", "/a/,/b/", "/a/\nb"].map((prefix) => ({
      [prefix]: "1MiB",
    })),
    ...["much", "0MiB", "1.2.3MB", ".5MB", "0.1B", "9999TB"].map((size) => ({ "/a/": size })),
    Object.fromEntries(Array.from({ length: 257 }, (_, at) => [`/${at}/`, "1MiB"])),
  ]) {
    await assert.rejects(render({ prefixQuotas }, []), /prefixQuotas/);
  }
});

test("awaitRestore forbids a new cluster, and mounts the key of another cluster's backup", async () => {
  const { containers, volumes } = await podOf({
    awaitRestore: true,
    backup: { identitySecretName: "theirs" },
  });
  assert.deepEqual(
    containers[0]!.args.filter((arg) => /state|backup/.test(arg)),
    ["--initial-cluster-state=existing"],
  );
  assert.ok(volumes.some(({ secret }) => secret?.secretName === "theirs"));
});

test("the rules have each alert that the table of the backup's metrics recommends", async () => {
  const rulesWith = async (rehearsalInterval: string): Promise<string> => {
    const manifests = await render({
      alerts: { enabled: true },
      backup: { url: "s3://bucket", recipients: ["none"], rehearsalInterval },
    });
    return mustFind(manifests, "PrometheusRule")
      .spec.groups.flatMap(({ rules }) => rules.map(({ expr }) => expr))
      .join("\n");
  };
  const table = readFileSync(join(PROJECT, "docs/reference/metrics.md"), "utf8")
    .split("\n## Of the backup")[1]!
    .split("\n## ")[0]!;
  const recommended = [...table.matchAll(/^\| `(\w+)` +\|[^|]+\| \S/gm)].map(([, name]) => name!);
  assert.ok(recommended.includes("conditional_writes"), recommended.join());
  const rules = await rulesWith("");
  assert.deepEqual(
    recommended.filter((name) => !rules.includes(`walnut_backup_${name}{`)),
    [],
  );
  assert.match(rules, /rehearsal_age_seconds.* > 172800$/m);
  assert.match(await rulesWith("7d"), /rehearsal_age_seconds.* > 1209600$/m);
  assert.match(await rulesWith("0"), /rehearsal_age_seconds.* > \+Inf$/m);
});

test("the alerts and the dashboard name pods, link below docsUrl, and have no backup without one", async () => {
  const manifests = await render({
    alerts: { enabled: true, docsUrl: "https://example.com/manual/" },
    dashboard: { enabled: true },
  });
  const rules = JSON.stringify(mustFind(manifests, "PrometheusRule").spec);
  const [dashboard] = Object.values(mustFind(manifests, "ConfigMap", "walnut-dashboard").data);
  assert.ok(rules.includes('"https://example.com/manual/recover/quorum-is-lost.md"'), rules);
  assert.ok(rules.includes("$labels.pod") && dashboard!.includes("{{pod}}"));
  assert.doesNotMatch(
    rules + dashboard!,
    /walnut_backup|labels\.instance|\{instance\}|\$job|"docs\//,
  );
});

test("the notes warn of a volume that is too small for the quota", async () => {
  const eightGibibytes = String(8 * 2 ** 30);
  const cases: [object, boolean][] = [
    [{}, false],
    [{ storage: { size: "1Gi" } }, true],
    [{ storage: { size: "1Gi" }, extraArgs: ["--quota-backend-bytes=300000000"] }, false],
    [{ storage: { size: "1Gi" }, extraArgs: ["--quota-backend-bytes=-1"] }, false],
    [{ extraArgs: [`--quota-backend-bytes=${eightGibibytes}`] }, true],
    [{ extraEnv: [{ name: "ETCD_QUOTA_BACKEND_BYTES", value: eightGibibytes }] }, true],
  ];
  for (const [values, isWarned] of cases) {
    const { code, stdout, stderr } = await helm(["install", "walnut", CHART, "--dry-run=client"], {
      ...values,
      insecure: true,
    });
    assert.equal(code, 0, stderr);
    assert.equal(stdout.includes("WARNING: storage.size"), isWarned, JSON.stringify(values));
  }
});

/**
 * The Helm chart, against `helm`, a real API server, `promtool` and Walnut. No pod is run:
 * `pods/main.ts` does that.
 *
 *     scripts/install/kubernetes.sh --promtool
 *     npm run campaign -- chart
 */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test, { type TestContext } from "node:test";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { parse } from "yaml";
import { ALERTS_FILE } from "../../../packaging/monitoring.ts";
import { VERSION } from "../../../packaging/release.ts";
import { isObject } from "../../../src/base/input/json.ts";
import { TestAuthority } from "../../../src/net/tls/test-support/authority.ts";
import { queriesOf, selectorsIn } from "../../packaging/monitoring/files.ts";
import { PROJECT, walnut } from "../../support/binaries.ts";
import { ControlPlane } from "../../support/control-plane.ts";
import { metricsOf, nameOf } from "../../support/metrics-page.ts";
import { runWalnut } from "../../support/recovered.ts";
import { TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";
import { assertAlertsFire } from "./alerts.ts";
import { testDefaults } from "./defaults.ts";
import { testUpgradesOfParents } from "./dependency.ts";
import {
  CHART,
  helm,
  mustFind,
  PROGRAMS,
  render,
  renderAsGiven,
  type Manifest,
  type PodSpec,
} from "./helm.ts";
import { hostOf, Members, type Secrets } from "./members.ts";
import { testUpgradesBesideDownPods } from "./down-pods.ts";
import { testUpgradesOfProtections } from "./protections.ts";
import { revokeAsInManual } from "./revocation.ts";

const PASSWORD = "sesame";
const identity = await generateX25519Identity();

/** Values that need no custom resources. */
const SECURED = {
  tls: { client: { secretName: "client", clientCertAuth: true }, peer: { secretName: "peer" } },
  auth: { rootPasswordSecretName: "root", jwt: { secretName: "jwt", signMethod: "ES256" } },
  backup: {
    url: "file:///backup/shop",
    credentialsSecretName: "store",
    recipients: [await identityToRecipient(identity)],
    identitySecretName: "identity",
  },
  extraVolumes: [{ name: "backup", persistentVolumeClaim: { claimName: "backup" } }],
  extraVolumeMounts: [{ name: "backup", mountPath: "/backup/shop" }],
  extraArgs: ["--log-level=info"],
  extraEnv: [{ name: "TZ", value: "UTC" }],
  image: { pullSecrets: ["registry"] },
  storage: { className: "fast" },
  antiAffinity: "required",
  nodeSelector: { disk: "ssd" },
  tolerations: [{ key: "dedicated", operator: "Exists" }],
  serviceAccountName: "default",
  podAnnotations: { team: "shop" },
  commonLabels: { team: "shop" },
  topologySpreadConstraints: [
    { maxSkew: 1, topologyKey: "zone", whenUnsatisfiable: "DoNotSchedule" },
  ],
  service: { type: "NodePort", nodePort: 31_379 },
  networkPolicy: { clients: [{ podSelector: {} }] },
  dashboard: { enabled: true },
};
const MONITORED = {
  ...SECURED,
  prefixQuotas: { "/shop/": "1MiB" },
  podMonitor: { enabled: true },
  alerts: { enabled: true },
};
const ISSUED = {
  tls: { client: { issuerRef: { name: "clients" } }, peer: { issuerRef: { name: "peers" } } },
};
const PLAIN = { insecure: true, replicas: 5 };
const MUTUAL = { tls: { mutual: true } };
const OWN_AUTHORITIES = { tls: { authoritiesSecretName: "own", extraHosts: ["etcd.example.com"] } };

const readYaml = (name: string): Record<string, unknown> =>
  parse(readFileSync(join(CHART, name), "utf8")) as Record<string, unknown>;

test("helm lint --strict passes", async () => {
  for (const values of [{}, MONITORED, ISSUED, OWN_AUTHORITIES]) {
    const { code, stdout, stderr } = await helm(["lint", "--strict", CHART], values);
    assert.equal(code, 0, stdout + stderr);
  }
});

test("the chart has the version of the package", () => {
  const { version, appVersion } = readYaml("Chart.yaml");
  assert.deepEqual([version, appVersion], [VERSION, VERSION]);
});

test("the manual's table has every value", () => {
  const page = readFileSync(join(PROJECT, "docs/reference/chart.md"), "utf8");
  const undocumented = (path: string, value: unknown): string[] => {
    if (page.includes(`| \`${path}\` `)) return [];
    const fields = typeof value === "object" ? Object.entries(value!) : [];
    return fields.length === 0
      ? [path]
      : fields.flatMap(([key, inner]) => undocumented(`${path}.${key}`, inner));
  };
  assert.deepEqual(
    Object.entries(readYaml("values.yaml")).flatMap(([key, value]) => undocumented(key, value)),
    [],
  );
});

test("wrong values are rejected by name", async () => {
  const cases: [object, RegExp][] = [
    [{ replica: 3 }, /'replica' not allowed/],
    [{ replicas: 0 }, /replicas.*minimum/],
    [{ backup: { url: "bucket/prod" } }, /backup\/url/],
    [{ backup: { credentialsSecretName: "store" } }, /no url/],
    [{ extraArgs: ["--data-dir=/tmp/x"] }, /that path is on no volume/],
    [{ auth: { rootPassword: "sesame" } }, /'rootPassword' not allowed/],
    [{ auth: { jwt: { signMethod: "none" } } }, /auth\/jwt\/signMethod/],
    [{ fullnameOverride: "My etcd" }, /fullnameOverride/],
    [{ tls: { client: { clientCertAuth: true } } }, /clientCertAuth needs/],
    [{ tls: { peer: { secretName: "peer", issuerRef: { name: "peers" } } } }, /tls.peer has both/],
    [
      { tls: { mutual: true, peer: { secretName: "peer" } } },
      /remove secretName and issuerRef from tls.peer/,
    ],
    [{ tls: { extraHosts: ["etcd.example.com"] } }, /extraHosts needs tls.mutual/],
    [{ tls: { mutual: true, extraHosts: ["etcd.example.com:2379"] } }, /tls\/extraHosts/],
    // Kubernetes would drop the unknown field, and admit every pod of the namespace.
    [
      { networkPolicy: { clients: [{ podSelector: { app: "shop" } }] } },
      /networkPolicy\/clients\/0\/podSelector/,
    ],
    [{ networkPolicy: { enabled: "no" } }, /networkPolicy\/enabled/],
    [
      { networkPolicy: { enabled: false, clients: [{ podSelector: {} }] } },
      /clients would have no effect/,
    ],
    [{ service: { nodePort: 31_379 } }, /nodePort needs the service.type/],
    [
      { tls: { ...SECURED.tls, authoritiesSecretName: "own" } },
      /authoritiesSecretName would have no effect/,
    ],
    [{ allowLossOf: ["tls"] }, /allowLossOf\/0/],
    [{ image: { digest: "latest" } }, /image\/digest/],
  ];
  await Promise.all(cases.map(([values, error]) => assert.rejects(render(values), error)));
});

test("--force-new-cluster is rejected in each spelling, with the command for a lost quorum", async () => {
  const name = "ETCD_FORCE_NEW_CLUSTER";
  const args = [
    "--force-new-cluster",
    "-force-new-cluster",
    "--force-new-cluster=1",
    "--force-new-cluster true",
    "--force-new-cluster=$(FORCE)",
  ];
  const variables = [
    { name, value: "true" },
    { name, value: true },
    { name, valueFrom: { configMapKeyRef: { name: "settings", key: "force" } } },
    { name: "WALNUT_FORCE_NEW_CLUSTER", value: "T" },
  ];
  const harmless = await render({
    extraArgs: ["--force-new-cluster=false"],
    extraEnv: [{ name, value: "0" }],
  });
  const [container] = mustFind(harmless, "StatefulSet").spec.template.spec.containers;
  const dataDir = container!.args.find((arg) => arg.startsWith("--data-dir="))!.split("=")[1]!;
  const advice = new RegExp(
    `from extra.*kubectl exec -it POD --namespace shop -- walnut autopilot continue ${dataDir}$`,
    "m",
  );
  for (const arg of args) await assert.rejects(render({ extraArgs: [arg] }), advice);
  for (const variable of variables) await assert.rejects(render({ extraEnv: [variable] }), advice);
});

test("a change of replicas leaves the pod template as it is", async () => {
  const [three, five] = await Promise.all([
    render(MONITORED),
    render({ ...MONITORED, replicas: 5 }),
  ]);
  assert.deepEqual(
    mustFind(five, "StatefulSet").spec.template,
    mustFind(three, "StatefulSet").spec.template,
  );
});

test("the pods mount the Secrets of cert-manager's certificates, which have their names", async () => {
  const manifests = await render(ISSUED);
  const { volumes } = mustFind(manifests, "StatefulSet").spec.template.spec;
  for (const kind of ["client", "peer"]) {
    const { secretName, dnsNames } = mustFind(manifests, "Certificate", `walnut-${kind}`).spec;
    assert.deepEqual(volumes.find(({ name }) => name === `${kind}-tls`)?.secret, { secretName });
    assert.ok(dnsNames.includes("*.walnut-headless.shop.svc.cluster.local"));
  }
});

test("the NetworkPolicy closes only the peer port, and not to the pods of a former chart", async () => {
  const matchLabels = { app: "etcd" };
  const manifests = await render({ selectorLabels: matchLabels, networkPolicy: { enabled: true } });
  const { spec } = mustFind(manifests, "NetworkPolicy", "walnut-peers");
  assert.deepEqual([spec.policyTypes, spec.podSelector], [["Ingress"], { matchLabels }]);
  const open = spec.ingress
    .flatMap(({ from, ports }) => (from ? [] : ports))
    .filter(({ protocol }) => protocol === "TCP");
  const isClosed = (number: number): boolean =>
    !open.some(
      ({ port, endPort = port }) => port === undefined || (port <= number && number <= endPort!),
    );
  assert.deepEqual(
    Array.from({ length: 65_535 }, (_, index) => index + 1).filter(isClosed),
    [2380],
  );
  assert.deepEqual(spec.ingress[0], {
    from: [{ podSelector: { matchLabels } }],
    ports: [{ protocol: "TCP", port: 2380 }],
  });
});

test("no NetworkPolicy is rendered unless the values ask for one, since it could open a port", async () => {
  const labels = { tier: "store" };
  for (const values of [
    {},
    { podLabels: labels, commonLabels: labels },
    { networkPolicy: { enabled: false } },
  ]) {
    for (const flags of [[], ["--is-upgrade"]]) {
      assert.ok((await render(values, flags)).every(({ kind }) => kind !== "NetworkPolicy"));
    }
  }
});

test("the values of an older release, as --reuse-values passes them, give the same objects as the defaults", async () => {
  const older = { tls: { mutual: null, authoritiesSecretName: null, extraHosts: null } };
  const newer = [
    "service",
    "podDisruptionBudget",
    "affinity",
    "commonLabels",
    "podLabels",
    "openShift",
    "nameOverride",
  ];
  assert.deepEqual(
    await render({ ...older, ...Object.fromEntries(newer.map((key) => [key, null])) }),
    await render({}),
  );
});

test("null removes each default that is not required, whether or not Helm has removed it already", async (t) => {
  const required =
    /^(image(.repository)?|replicas|clusterDomain|storage(.size)?|tls(.client|.peer)?|auth(.jwt(.signMethod|.ttl)?)?|backup)$/;
  const pathsIn = (value: unknown): string[][] =>
    Object.entries(isObject(value) ? value : {}).flatMap(([key, inner]) => [
      [key],
      ...pathsIn(inner).map((path) => [key, ...path]),
    ]);
  const removable = pathsIn(readYaml("values.yaml")).filter(
    (path) => !required.test(path.join(".")),
  );
  // With --reuse-values, the defaults lack what was removed. Here they lack everything, so each
  // null stays.
  const bare = join(TestServers.for(t).folder, "walnut");
  cpSync(CHART, bare, { recursive: true });
  writeFileSync(join(bare, "values.yaml"), "{}");
  // A null hides those below it, so each depth has its own turn.
  for (const depth of [1, 2, 3]) {
    const values = readYaml("values.yaml");
    for (const path of removable.filter(({ length }) => length === depth)) {
      const section = path
        .slice(0, -1)
        .reduce((outer, key) => outer[key] as Record<string, unknown>, values);
      section[path.at(-1)!] = null;
    }
    const features =
      "--set=podMonitor.enabled=true,alerts.enabled=true,dashboard.enabled=true,backup.url=s3://a/b";
    const flags = depth === 1 ? [] : [features, "--set=backup.recipients={none}"];
    const manifests = await render(values, flags);
    assert.deepEqual(await render(values, flags, bare), manifests);
    assert.doesNotMatch(JSON.stringify(manifests), /<nil>|<no value>|":null/);
    assert.doesNotMatch(
      JSON.stringify(manifests),
      /-urls=https|"secretName":""/,
      "a removed Secret does not turn TLS on",
    );
  }
});

test("a null section of TLS, authentication or the backup is rejected, while its fields stay nullable", async (t) => {
  const client =
    "tls.client.secretName=null,tls.client.issuerRef=null,tls.client.clientCertAuth=null";
  const peer = "tls.peer.secretName=null,tls.peer.issuerRef=null";
  const cases = [
    [
      "tls",
      `tls.mutual=null,tls.authoritiesSecretName=null,tls.extraHosts=null,${client},${peer}`,
      /--(peer-)?cert-file/,
    ],
    ["tls.client", client, /--cert-file/],
    ["tls.peer", peer, /--peer-cert-file/],
    [
      "auth",
      "auth.rootPasswordSecretName=null,auth.jwt.secretName=null",
      /--initial-root-password-file|--auth-token/,
    ],
    ["auth.jwt", "auth.jwt.secretName=null", /--auth-token/],
    [
      "backup",
      "backup.url=null,backup.credentialsSecretName=null,backup.recipients=null,backup.identitySecretName=null",
      /--backup-url/,
    ],
  ] as const;
  // With --reuse-values, the defaults may lack the section, and Helm then passes its null on.
  const bare = join(TestServers.for(t).folder, "walnut");
  cpSync(CHART, bare, { recursive: true });
  const { tls: _tls, auth: _auth, backup: _backup, ...others } = readYaml("values.yaml");
  writeFileSync(join(bare, "values.yaml"), JSON.stringify(others));
  const values = {
    ...SECURED,
    auth: { ...SECURED.auth, jwt: { ...SECURED.auth.jwt, ttl: "10m" } },
  };
  const secured = JSON.stringify(await render(values));
  for (const [section, off, flag] of cases) {
    const error = new RegExp(`: ${section} is null, or a heading without fields`);
    for (const chart of [CHART, bare]) {
      await assert.rejects(render(values, [`--set=${section}=null`], chart), error);
    }
    assert.match(secured, flag);
    assert.doesNotMatch(JSON.stringify(await render(values, [`--set=${off}`])), flag);
  }
});

test("an empty networkPolicy in a second file is rejected, while its fields stay nullable", async (t) => {
  const first = join(TestServers.for(t).folder, "first.yaml");
  writeFileSync(first, JSON.stringify({ networkPolicy: { clients: [{ podSelector: {} }] } }));
  const hasPolicy = async (second: object): Promise<boolean> =>
    (await render(second, [`--values=${first}`])).some(({ kind }) => kind === "NetworkPolicy");
  await assert.rejects(
    hasPolicy({ networkPolicy: null }),
    /: networkPolicy is null, or a heading without fields/,
  );
  assert.equal(await hasPolicy({ resources: null, podSecurityContext: null }), true);
  assert.equal(await hasPolicy({ networkPolicy: { enabled: null } }), true);
  assert.equal(await hasPolicy({ networkPolicy: { clients: null } }), false);
  assert.equal(await hasPolicy({ networkPolicy: { clients: null, enabled: false } }), false);
});

test("helm template generates no Secret, and takes existing ones", async () => {
  const authorities =
    /walnut init .*\n *kubectl create secret generic walnut-authorities --namespace shop/;
  await assert.rejects(render(MUTUAL), authorities);
  await assert.rejects(renderAsGiven({}), authorities);
  await assert.rejects(
    renderAsGiven({}),
    /kubectl create secret generic walnut-root --namespace shop/,
  );
  const manifests = await renderAsGiven({
    ...OWN_AUTHORITIES,
    auth: { rootPasswordSecretName: "root" },
  });
  assert.ok(manifests.every(({ kind }) => kind !== "Secret"));
  const { volumes, containers } = mustFind(manifests, "StatefulSet").spec.template.spec;
  assert.deepEqual(volumes.find(({ name }) => name === "authorities")?.secret, {
    secretName: "own",
  });
  const hosts = "walnut,walnut.shop,walnut.shop.svc,walnut.shop.svc.cluster.local,etcd.example.com";
  assert.ok(containers[0]!.args.includes(`--certificate-hosts=${hosts}`));
});

test("each alert of the shipped file fires for its case, and for no other", (t) =>
  assertAlertsFire(ALERTS_FILE, "walnut", TestServers.for(t).folder));

test("promtool accepts the chart's rules, and they fire too", async (t) => {
  const { spec } = mustFind(await render(MONITORED), "PrometheusRule");
  const path = join(TestServers.for(t).folder, "rules.json");
  writeFileSync(path, JSON.stringify(spec));
  const { code, stdout, stderr } = await run(join(PROGRAMS, "promtool"), ["check", "rules", path]);
  assert.equal(code, 0, stdout + stderr);
  assert.match(
    stdout,
    new RegExp(`SUCCESS: ${spec.groups.flatMap(({ rules }) => rules).length} rules`),
  );
  await assertAlertsFire(path, "shop/walnut", dirname(path), "shop");
});

test("members with TLS, a password and a backup serve, and have every metric of the rules and the dashboard", async (t) => {
  const manifests = await render(MONITORED);
  const { secrets, clientFlags } = makeSecrets(t);
  const members = await Members.start(t, manifests, secrets);
  const put = ["put", "greeting", "hello", `--endpoints=https://${members.address(0, "client")}`];
  assert.match(
    (await runWalnut(...put, ...clientFlags)).stderr,
    /user name is empty|permission denied/,
  );
  // In a pod, a command needs no flags for TLS, and may still have them.
  const { code, stderr } = await members.exec(0, ...put, ...clientFlags, `--user=root:${PASSWORD}`);
  assert.equal(code, 0, stderr);
  const listed = await members.exec(0, "member", "list", `--user=root:${PASSWORD}`);
  assert.equal(listed.stdout.match(/ started/g)?.length, 3, listed.stderr);

  const named = metricsNamedIn(manifests);
  assert.ok(
    named.includes("etcd_server_is_leader") && named.includes("walnut_backup_rejected"),
    named.join(),
  );
  const pages = await Promise.all(
    [0, 1, 2].map((ordinal) => metricsOf(members.address(ordinal, "metrics"))),
  );
  const served = new Set(pages.flatMap(({ series }) => [...series.keys()].map(nameOf)));
  assert.deepEqual(
    named.filter((name) => !served.has(name)),
    [],
  );
});

test("a real API server", async (t) => {
  await TestServers.with(async (servers) => {
    const { address } = await servers.start(walnut(), await servers.memberConfig());
    const folder = join(servers.folder, "kubernetes");
    const plane = new ControlPlane({
      programs: PROGRAMS,
      folder,
      etcdUrl: `http://${address}`,
      compactionInterval: "5m",
    });
    const access = ["--kubeconfig", join(folder, "kubeconfig.json")];
    const install = async (release: string, values: object, chart = CHART): Promise<string> => {
      const args = ["upgrade", "--install", release, chart, "--reset-values", ...access];
      const { code, stdout, stderr } = await helm(args, values);
      assert.equal(code, 0, stderr);
      return stdout;
    };
    const manage = async (...args: string[]): Promise<void> => {
      const { code, stderr } = await run(join(PROGRAMS, "helm"), [...args, ...access]);
      assert.equal(code, 0, stderr);
    };
    const pods = (release: string, count: number): Promise<void> =>
      plane.until(`${release} has ${count} pods`, async () => {
        const names = await plane.kubectl([
          "get",
          "pods",
          "-o=name",
          `-l=app.kubernetes.io/instance=${release}`,
        ]);
        return names.split("\n").length - 1 === count;
      });
    const markReady = (ordinal: number): Promise<string> => {
      const patch = JSON.stringify({ status: { conditions: [{ type: "Ready", status: "True" }] } });
      return plane.kubectl([
        "patch",
        "pod",
        `plain-walnut-${ordinal}`,
        "--subresource=status",
        `--patch=${patch}`,
      ]);
    };
    try {
      await plane.start();
      await plane.kubectl([
        "label",
        "namespace",
        "default",
        "pod-security.kubernetes.io/enforce=restricted",
      ]);

      await t.test("rejects a pod with a capability under the level restricted", async () => {
        const { spec } = mustFind(await render({}), "StatefulSet").spec.template;
        await assert.rejects(
          plane.kubectl(
            ["create", "--dry-run=server", "-f", "-"],
            JSON.stringify(privilegedPod(spec)),
          ),
          /violates PodSecurity "restricted:latest": .*"SYS_ADMIN"/,
        );
      });

      await t.test("admits the pods of the chart under that level", async () => {
        await Promise.all([
          install("plain", PLAIN),
          install("secured", SECURED),
          install("default", {}),
        ]);
        await pods("default", 3);
        await pods("plain", 5);
        await pods("secured", 3);
      });

      await t.test("keeps no service account from before an upgrade", async () => {
        await install("account", { replicas: 1, serviceAccountName: "former" });
        await install("account", { replicas: 1 });
        const path = "--output=jsonpath={.spec.template.spec.serviceAccountName}";
        assert.equal(
          await plane.kubectl(["get", "statefulset", "account-walnut", path]),
          "default",
        );
      });

      await t.test("is not sent an upgrade that would harm the cluster", async () => {
        await Promise.all([1, 2, 3, 4].map(markReady));
        const cases: [object, RegExp][] = [
          [{ replicas: 2 }, /from 5 to 2 would lose the quorum. Go to 3 first/],
          [{ replicas: 3 }, /only 2 of the remaining pods are ready/],
          [{ replicas: 4, image: { tag: "next" } }, /in an upgrade of its own/],
          [{ tls: { peer: { secretName: "peer" } } }, /peer URLs cannot change/],
          [
            MUTUAL,
            /from none to plain-walnut-authorities.*\n *kubectl delete statefulset plain-walnut/,
          ],
          [{ fullnameOverride: "other" }, /set fullnameOverride to plain-walnut/],
          [{ selectorLabels: { app: "other" } }, /set selectorLabels to .*"plain"/],
          [{ storage: { size: "9Gi" } }, /set storage.size to 8Gi/],
          [{ storage: { className: "fast" } }, /set storage.className to ""/],
        ];
        await Promise.all(
          cases.map(([values, error]) =>
            assert.rejects(install("plain", { ...PLAIN, ...values }), error),
          ),
        );
        await markReady(0);
        await install("plain", { ...PLAIN, replicas: 3, storage: { size: "8192Mi" } });
        await pods("plain", 3);
      });

      await testUpgradesBesideDownPods(t, plane, access);

      await t.test("keeps a default removed at an upgrade that reuses the values", async () => {
        const read = (): Promise<string> =>
          plane.kubectl([
            "get",
            "statefulset",
            "removed-walnut",
            "-o=jsonpath={.spec.template.spec}",
          ]);
        await install("removed", {
          replicas: 1,
          resources: { limits: { cpu: null } },
          podSecurityContext: { runAsUser: null },
          podLabels: { tier: "a" },
          prefixQuotas: { "/shop/": "1MiB" },
          backup: { retention: null },
        });
        const installed = await read();
        assert.match(installed, /"limits":\{"memory":"1Gi"\}/);
        const reuse = ["upgrade", "removed", CHART, "--reuse-values"];
        await manage(
          ...reuse,
          "--set=podLabels.tier=null,prefixQuotas./shop/=null,nodeSelector.disk=null",
        );
        await manage(...reuse);
        assert.equal(await read(), installed);
      });

      await testUpgradesOfParents(t, plane, install);
      await testUpgradesOfProtections(t, plane, access);

      await t.test("gets authorities once, which no command of Helm changes", async () => {
        const secret = "mutual-walnut-authorities";
        const read = async (): Promise<Manifest["data"]> =>
          (JSON.parse(await plane.kubectl(["get", "secret", secret, "-o=json"])) as Manifest).data;
        const patch = (data: object): Promise<string> =>
          plane.kubectl(["patch", "secret", secret, `--patch=${JSON.stringify({ data })}`]);
        await install("mutual", MUTUAL);
        const generated = await read();
        assert.notEqual(generated["peer-ca-key.pem"], generated["client-ca-key.pem"]);
        for (const kind of ["peer", "client"]) {
          const { ca, publicKey, validTo } = new X509Certificate(
            Buffer.from(generated[`${kind}-ca.pem`]!, "base64"),
          );
          assert.deepEqual([ca, publicKey.asymmetricKeyDetails?.namedCurve], [true, "prime256v1"]);
          assert.ok(new Date(validTo).getFullYear() >= new Date().getFullYear() + 49, validTo);
        }

        const replaced = { ...generated, "peer-ca.pem": btoa("replaced") };
        await patch(replaced);
        await install("mutual", MUTUAL);
        await install("mutual", { tls: { authoritiesSecretName: secret } });
        await manage("rollback", "mutual", "1");
        await manage("uninstall", "mutual");
        await install("mutual", MUTUAL);
        assert.deepEqual(await read(), replaced);

        for (const values of [OWN_AUTHORITIES, { tls: SECURED.tls }]) {
          await assert.rejects(install("mutual", values), /cannot change while the members run/);
        }
        await patch({ "client-ca-key.pem": null });
        await assert.rejects(install("mutual", MUTUAL), /has no key client-ca-key.pem/);
        await plane.kubectl(["delete", "secret", secret]);
        await assert.rejects(install("mutual", MUTUAL), /is missing.*Restore the Secret/);
      });

      await testDefaults(t, plane, (values) => install("walnut", values));

      await t.test(
        "gets a revocation from the manual's commands, which ends that certificate in each pod",
        (sub) => revokeAsInManual(sub, access[1]!),
      );

      await t.test(
        "gets a NetworkPolicy only on request, and the notes say which ports are open",
        async () => {
          const after = async (values: object): Promise<string> => {
            const notes = await install("policy", { insecure: true, replicas: 1, ...values });
            const names = await plane.kubectl(["get", "networkpolicies", "-o=name"]);
            return `${names.includes("/policy-walnut-peers") ? "installed" : "absent"}: ${notes}`;
          };
          const unprotected = /^absent: .*every pod can reach .*WARNING: The peer port has no TLS/s;
          const openToClients = /^installed: .*WARNING: .* admits everybody to the client port/s;
          assert.match(await after({}), unprotected);
          assert.match(
            await after({ networkPolicy: { clients: [{ podSelector: {} }] } }),
            /^installed: .*all other ports/s,
          );
          assert.match(await after({ allowLossOf: ["client-policy", "peer-policy"] }), unprotected);
          assert.match(await after({ networkPolicy: { enabled: true } }), openToClients);
          await assert.rejects(after({}), /would lose these protections:\s+peer-policy /);
          assert.match(await after({ networkPolicy: { enabled: false } }), unprotected);
        },
      );
    } finally {
      await plane.stop();
    }
  });
});

/** The Secrets that `SECURED` mounts, and the flags of a client with a certificate. */
function makeSecrets(t: TestContext): { secrets: Secrets; clientFlags: string[] } {
  const authority = TestAuthority.for(t);
  const { certificate, key } = authority.issue({ hosts: [0, 1, 2].map(hostOf) });
  const trusted = authority.trustedAuthority;
  const read = ({ path }: { readonly path: string }): string => readFileSync(path, "utf8");
  const tls = { "tls.crt": read(certificate), "tls.key": read(key), "ca.crt": read(trusted) };
  return {
    secrets: {
      client: tls,
      peer: tls,
      identity: { identity },
      root: { password: PASSWORD },
      jwt: { "private-key": read(key) },
    },
    clientFlags: [`--cacert=${trusted.path}`, `--cert=${certificate.path}`, `--key=${key.path}`],
  };
}

/** The metrics in the rules and the dashboard. */
function metricsNamedIn(manifests: readonly Manifest[]): string[] {
  const [dashboard] = Object.values(mustFind(manifests, "ConfigMap", "walnut-dashboard").data);
  const rules = mustFind(manifests, "PrometheusRule").spec.groups.flatMap((group) => group.rules);
  const selectors = [...rules.map(({ expr }) => expr), ...queriesOf(dashboard)].flatMap(
    selectorsIn,
  );
  return [...new Set(selectors.map(([name]) => name))];
}

function privilegedPod(spec: PodSpec): object {
  const securityContext = { capabilities: { add: ["SYS_ADMIN"] } };
  const containers = spec.containers.map((container) => ({ ...container, securityContext }));
  const volumes = [...spec.volumes, { name: "data", emptyDir: {} }];
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "control" },
    spec: { ...spec, containers, volumes },
  };
}

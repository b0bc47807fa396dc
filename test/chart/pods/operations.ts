/** The life of a release with TLS, a root password and an encrypted backup in S3. The operator uses only `helm` and `kubectl`. */
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "node:tls";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import { until } from "../../../src/base/testing/until.js";
import { RangeRequest } from "../../../src/client/index.js";
import { TestAuthority, type CertificateFiles } from "../../../src/net/tls/testing/authority.js";
import { SteadyLoad } from "../../cluster/backup/steady-load.js";
import { s3Environment } from "../../support/s3-environment.js";
import { Seaweedfs } from "../../support/seaweedfs.js";
import { TcpProxy } from "../../support/tcp-proxy.js";
import { GATEWAY } from "../stand-in/network.js";
import { DOMAIN } from "../stand-in/objects.js";
import { NEXT_TAG, REPOSITORY, type Site } from "./site.js";
import { PATIENCE, Workload, type Ids } from "./workload.js";

const ROOT = { name: "root", password: "open-sesame" };
const SERVICE = `walnut.${DOMAIN}`;
const ROLLOUT = "kubectl rollout status statefulset/walnut --timeout=5m";
const PODS = "--selector=app.kubernetes.io/instance=walnut";

export async function operations(site: Site): Promise<void> {
  const [client, peer] = [new Certificates(site, "client", 2379), new Certificates(site, "peer", 2380)];
  await client.issue();
  await peer.issue();
  await writeValues(site);
  const tls = { ca: client.authority };
  const load = new Workload(site, "walnut", { tls, user: ROOT });
  const upgrade = (value: string): Promise<string> =>
    site.shell(`helm upgrade walnut packaging/chart/walnut --reset-then-reuse-values --set ${value}\n${ROLLOUT}`);
  const firstPods = (): string[] =>
    [0, 1, 2].map((ordinal) => site.objects.pods.get(`walnut-${ordinal}`)!.metadata.uid);

  const stranger = load.connect(SERVICE, { tls });
  const withoutPassword = new SteadyLoad("stranger/", 20, () => [stranger]);
  const founders = await load.step("install", 3, () =>
    site.shell(`helm install walnut packaging/chart/walnut --values values.json\n${ROLLOUT}`),
  );
  withoutPassword.stop();
  assert.deepEqual(withoutPassword.acknowledged, []);
  await assert.rejects(stranger.range(RangeRequest.create({ key: Buffer.from("a") })), /user name is empty/);
  stranger.close();
  const nodes = [...site.objects.pods.values()].map(({ spec }) => spec.nodeName);
  assert.equal(new Set(nodes).size, 3, "each member has its own node");

  const installed = firstPods();
  assert.deepEqual(await load.step("rolling upgrade", 3, () => upgrade(`image.tag=${NEXT_TAG}`)), founders);
  const upgraded = firstPods();
  assert.equal(new Set([...installed, ...upgraded]).size, 6, "all pods were replaced");

  await load.step("grow to 5", 5, () => upgrade("replicas=5"));
  assert.deepEqual(await load.step("shrink to 3", 3, () => upgrade("replicas=3")), founders);
  await load.step("grow to 5 on the volumes of the removed members", 5, () => upgrade("replicas=5"));
  assert.deepEqual(await load.step("shrink to 3", 3, () => upgrade("replicas=3")), founders);

  await load.step("renew the certificates", 3, async () => {
    for (const certificates of [client, peer]) await certificates.issue();
    for (const certificates of [client, peer])
      for (const ordinal of [0, 1, 2]) await certificates.untilShownBy(load.hostOf(ordinal));
  });
  assert.deepEqual(firstPods(), upgraded, "no pod was replaced since the upgrade");

  const repaired = await load.step("delete one volume", 3, () =>
    site.shell(`kubectl delete pvc data-walnut-0 --wait=false\nkubectl delete pod walnut-0\n${ROLLOUT}`),
  );
  assert.deepEqual(withNewId(founders, repaired), ["walnut-0"]);

  const restored = await load.step("delete all volumes", 3, () =>
    site.shell(`kubectl delete pvc ${PODS} --wait=false\nkubectl delete pod ${PODS}\n${ROLLOUT}`),
  );
  assert.deepEqual(withNewId(repaired, restored), ["walnut-0", "walnut-1", "walnut-2"]);

  await checkContainer(site);
  load.stop();
  await site.shell(`helm uninstall walnut --cascade=foreground --wait\nkubectl delete pvc ${PODS}`);
}

/** The command of the manual works in a pod. The server has run as the pod's user, and its root is read-only. */
async function checkContainer(site: Site): Promise<void> {
  const flags = `--endpoints=https://localhost:2379 --cacert=/etc/walnut/client-tls/ca.crt --user=root:${ROOT.password}`;
  const exec = (command: string): Promise<string> => site.shell(`kubectl exec walnut-0 -- walnut ${command} ${flags}`);
  assert.equal((await exec("member list")).match(/started/g)?.length, 3);
  await assert.rejects(exec("snapshot save /copy.db"), /EROFS/);
  assert.equal(statSync(join(site.objects.folderOf("data-walnut-0")!, "data/member/snap/db")).uid, 65_534);
}

const withNewId = (before: Ids, after: Ids): string[] =>
  Object.keys(after)
    .filter((name) => after[name] !== before[name])
    .sort();

/** Starts the S3 server, makes the Secrets but those for TLS, and writes `values.json`. */
async function writeValues(site: Site): Promise<void> {
  const store = await Seaweedfs.start();
  const { port } = await TcpProxy.listen({ host: GATEWAY, port: 0 }, { host: "127.0.0.1", port: store.port });
  const variables = Object.entries(s3Environment(`http://${GATEWAY}:${port}`));
  writeFileSync(join(site.home, "store.env"), variables.map(([name, value]) => `${name}=${value}\n`).join(""));
  const identity = await generateX25519Identity();
  writeFileSync(join(site.home, "identity"), identity);
  await site.shell(`kubectl create secret generic root --from-literal=password=${ROOT.password}
kubectl create secret generic store --from-env-file=store.env
kubectl create secret generic identity --from-file=identity`);
  const values = {
    image: { repository: REPOSITORY },
    tls: { client: { secretName: "client" }, peer: { secretName: "peer" } },
    auth: { rootPasswordSecretName: "root" },
    backup: {
      url: store.url("walnut"),
      credentialsSecretName: "store",
      recipients: [await identityToRecipient(identity)],
      identitySecretName: "identity",
    },
  };
  writeFileSync(join(site.home, "values.json"), JSON.stringify(values));
}

/** An authority, and the Secret with its latest certificate. */
class Certificates {
  readonly #site: Site;
  readonly #secret: "client" | "peer";
  readonly #port: number;
  readonly #issuer = TestAuthority.for({ after: () => undefined });
  readonly authority = readFileSync(this.#issuer.trustedAuthority.path);
  #latest!: CertificateFiles;

  constructor(site: Site, secret: "client" | "peer", port: number) {
    this.#site = site;
    this.#secret = secret;
    this.#port = port;
  }

  /** With the names and uses that the manual asks for. */
  async issue(): Promise<void> {
    const pods = `*.walnut-headless.${DOMAIN}`;
    const { certificate, key } = (this.#latest = this.#issuer.issue(
      this.#secret === "peer" ? { hosts: [pods] } : { hosts: [pods, SERVICE, "localhost"], uses: ["server"] },
    ));
    const files = `tls.crt=${certificate.path},tls.key=${key.path},ca.crt=${this.#issuer.trustedAuthority.path}`;
    await this.#site.shell(
      `kubectl create secret generic ${this.#secret} --from-file=${files} --dry-run=client -o yaml | kubectl apply -f -`,
    );
  }

  /** Waits until new connections to a pod get the latest certificate. */
  async untilShownBy(host: string): Promise<void> {
    const [cert, key] = [readFileSync(this.#latest.certificate.path), readFileSync(this.#latest.key.path)];
    const isShown = async (): Promise<boolean> => {
      const socket = connect({
        host,
        port: this.#port,
        ca: this.authority,
        ...(this.#secret === "peer" && { cert, key }),
      });
      await once(socket, "secureConnect");
      const { serialNumber } = socket.getPeerX509Certificate()!;
      socket.destroy();
      return serialNumber === new X509Certificate(cert).serialNumber;
    };
    await until(isShown, `${host} shows the new ${this.#secret} certificate`, PATIENCE);
  }
}

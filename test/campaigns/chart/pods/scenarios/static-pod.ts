/**
 * Switches kubeadm's static pod, the store of the node's own API server, from real etcd to Walnut
 * and back, with the commands of `walnut check switch`.
 */
import assert from "node:assert/strict";
import { readFileSync, symlinkSync } from "node:fs";
import { basename, join } from "node:path";
import { IMAGE_NAME, PACKAGES, VERSION } from "../../../../../packaging/release.ts";
import { until } from "../../../../../src/base/test-support/until.ts";
import type { SwitchReport } from "../../../../../src/tools/switch/command/report.ts";
import { Client } from "../../../../../src/client/exports.ts";
import {
  FORCE_WITH_KUBEADM,
  UNFORCE_WITH_KUBEADM,
} from "../../../../../src/tools/doctor/cluster/machine-lines.ts";
import { SteadyLoad } from "../../../cluster/backup/steady-load.ts";
import { assertProblems, checkSwitch } from "../../../../support/check-switch.ts";
import { run } from "../../../../support/tools.ts";
import { ETCD_IMAGE } from "../etcd-image.ts";
import { Section } from "../manual.ts";
import type { Site } from "../site.ts";
import { PATIENCE, PUTS_PER_SECOND } from "../workload.ts";

const PKI = "/etc/kubernetes/pki/etcd";
const POD = "etcd-node --namespace=kube-system";
/** The flags with which operators of kubeadm run `etcdctl`. */
const TLS_FLAGS = `--endpoints=https://127.0.0.1:2379 --cacert=${PKI}/ca.crt --cert=${PKI}/server.crt --key=${PKI}/server.key`;

const commandsOf = (steps: SwitchReport["switch"]): string[] =>
  steps.flatMap(({ commands }) => commands);
const asRoot = (lines: readonly string[]): string[] =>
  lines.map((line) => line.replace(/^sudo /, ""));

export async function staticPod(site: Site): Promise<void> {
  const store = new Store(site);
  symlinkSync(PACKAGES.image, join(site.home, basename(PACKAGES.image)));
  await store.step(
    "write to etcd",
    ETCD_IMAGE,
    new Section("Switch a control plane from etcd", "docs/reference/applications.md").inline(
      "images import",
    ),
  );
  const report = await checkSwitch("", [PACKAGES.executable]);
  assertProblems(report, []);
  assert.equal(report.service, "static-pod");
  // The last command of each direction is `doctor`, which needs the new pod.
  const [there, back] = [commandsOf(report.switch), commandsOf(report.goBack)];
  await store.step("switch to Walnut", IMAGE_NAME, ...there.slice(0, -1));
  assert.ok((await doctor(site, there.at(-1)!)).includes(VERSION));
  await site.shell(
    `kubectl exec ${POD} -- etcdctl ${TLS_FLAGS} snapshot save /var/lib/etcd/snapshot.db`,
    `kubectl exec ${POD} -- etcdutl snapshot status /var/lib/etcd/snapshot.db`,
  );
  await store.step(
    "force a new cluster, as doctor advises",
    IMAGE_NAME,
    ...asRoot(FORCE_WITH_KUBEADM),
  );
  await store.step("remove that flag", IMAGE_NAME, ...asRoot(UNFORCE_WITH_KUBEADM));
  await store.step("go back to etcd", ETCD_IMAGE, ...back.slice(0, -1));
  assert.ok(!(await doctor(site, back.at(-1)!)).includes(VERSION));
}

/** Shows and returns the report. A busy machine may cause a warning, which has the exit code 3. */
async function doctor(site: Site, command: string): Promise<string> {
  const report = await site.shell(`${command} || [ $? = 3 ]`);
  console.log(report);
  return report;
}

/** The static pod, under continuous writes. */
class Store {
  readonly #site: Site;
  readonly #client = new Client({
    endpoints: ["127.0.0.1:2379"],
    dialTimeoutMs: 2_000,
    callTimeoutMs: 10_000,
    proxyVariables: {},
    tls: {
      ca: readFileSync(`${PKI}/ca.crt`),
      cert: readFileSync(`${PKI}/healthcheck-client.crt`),
      key: readFileSync(`${PKI}/healthcheck-client.key`),
    },
  });
  readonly #load = new SteadyLoad("load/", PUTS_PER_SECOND, () => [this.#client]);
  /** One for each step so far. */
  readonly #containerIds: string[] = [];

  constructor(site: Site) {
    this.#site = site;
  }

  /**
   * Runs commands. Then a new container of this image must become ready with all acknowledged puts,
   * and Kubernetes must work.
   */
  async step(title: string, image: string, ...commands: readonly string[]): Promise<void> {
    console.log(`  ${title}`);
    await this.#site.shell(...commands);
    this.#containerIds.push(await this.#untilNewContainer(image));
    await this.#checkKubernetes();
    const { acknowledged } = this.#load;
    const settled = acknowledged.length;
    await until(
      () => acknowledged.length >= settled + PUTS_PER_SECOND,
      "puts are acknowledged",
      PATIENCE,
    );
    const due = acknowledged.length;
    const lost = await this.#load.missingIn(this.#client);
    assert.deepEqual(lost, []);
    console.log(`    ok: ${due} puts acknowledged so far, none lost`);
  }

  async #untilNewContainer(image: string): Promise<string> {
    const fields =
      "{range .status.containerStatuses[*]}{.containerID} {.ready} {.image} {.restartCount}{end}";
    let seen = "";
    const look = async (): Promise<string | false> => {
      const { stdout, stderr } = await run("kubectl", [
        "get",
        "pod",
        ...POD.split(" "),
        "-o",
        `jsonpath=${fields}`,
      ]);
      seen = stdout + stderr;
      const id = stdout.split(" ")[0]!;
      return stdout === `${id} true ${image} 0` && !this.#containerIds.includes(id) && id;
    };
    return until(look, () => `a new, ready container of ${image}; last seen: ${seen}`, {
      ...PATIENCE,
      everyMs: 1_000,
    });
  }

  /**
   * A controller gives each new namespace an account, so this needs working watches. Those of the
   * earlier steps must still exist.
   */
  async #checkKubernetes(): Promise<void> {
    const namespaces = this.#containerIds.map((_, step) => `step-${step}`);
    await this.#site.shell(
      `kubectl create namespace ${namespaces.at(-1)}`,
      `kubectl wait serviceaccount/default --namespace=${namespaces.at(-1)} --for=create --timeout=2m`,
      `kubectl get namespace ${namespaces.join(" ")}`,
    );
  }
}

/**
 * Makes the manual's picture of the Timeline. A real Kubernetes control plane runs on three members
 * with autopilot and a backup. One member has lost its disk, and a namespace is deleted. The manual
 * is part of the npm package, so reduce the picture to 256 colours before you commit it.
 *
 *     node test/campaigns/page/picture.ts BIN_DIR                                  `BIN_DIR` has kube-apiserver, kube-controller-manager and kubectl
 *     WALNUT_SCREENSHOTS=pictures node test/campaigns/page/picture.ts BIN_DIR      also writes every view, light and dark, wide and narrow
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { generateIdentity } from "age-encryption";
import { PROJECT, walnut } from "../../support/binaries.ts";
import { Cluster } from "../../support/cluster.ts";
import { ControlPlane, missingPrograms } from "../../support/control-plane.ts";
import { KubeApi, type KubeObject } from "../../support/kube-api.ts";
import { TestServers } from "../../support/servers.ts";
import { Chromium, type Page } from "./chromium.ts";
import { idOf } from "./expressions.ts";
import { startOpen } from "./open-command.ts";

const QUOTA_BYTES = 64_000_000;
const NAMESPACES = ["shop", "billing", "search", "monitoring"];
const REPLICAS = { api: 5, cache: 2, web: 6, worker: 3 };
/** The chart of the writes has a bar for each second, so the Pods start one after another. */
const POD_PAUSE_MS = 400;
const PODS = idOf("/registry/pods/billing/");
/** The one view that the manual shows, and its file. */
const MANUAL_VIEW = "deletion";
const MANUAL_FILE = join(PROJECT, "docs/pictures/timeline.png");
const MANUAL_HEIGHT_MAX = 945;
/**
 * An expression that replaces the temporary data directory with the one that the manual's text
 * names.
 */
const USUAL_PATH = `for (const each of document.querySelectorAll("#source, .word"))
  if (each.textContent.endsWith(".etcd")) each.textContent = "/var/lib/etcd"`;

const pictures = process.env["WALNUT_SCREENSHOTS"];
const programs = resolve(process.argv[2] ?? ".");

async function deploy(plane: ControlPlane, api: KubeApi, namespace: string): Promise<void> {
  const path = `/v1/namespaces/${namespace}`;
  await api.call("POST", "/api/v1/namespaces", { metadata: { name: namespace } });
  for (const [name, replicas] of Object.entries(REPLICAS)) {
    const [metadata, labels] = [{ name }, { app: name }];
    const containers = [{ name: "app", image: `registry.invalid/${name}:1.27` }];
    const spec = {
      replicas,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers } },
    };
    await api.call("POST", `/api${path}/secrets`, {
      metadata,
      stringData: { password: "example" },
    });
    await api.call("POST", `/api${path}/services`, {
      metadata,
      spec: { selector: labels, ports: [{ port: 80 }] },
    });
    await api.call("POST", `/apis/apps${path}/deployments`, { metadata, spec });
  }
  const pods = async (): Promise<KubeObject[]> =>
    (await api.call<{ items: KubeObject[] }>("GET", `/api${path}/pods`))!.items;
  const count = Object.values(REPLICAS).reduce((sum, replicas) => sum + replicas);
  await plane.until(`${namespace} has its Pods`, async () => (await pods()).length === count);
  for (const [i, { metadata }] of (await pods()).entries()) {
    await api.call("PATCH", `/api${path}/pods/${metadata.name}/status`, {
      status: podStatus(i !== 5),
    });
    await sleep(POD_PAUSE_MS);
  }
}

/** What a kubelet would report. */
function podStatus(ready: boolean): object {
  const state = ready ? { running: {} } : { waiting: { reason: "CrashLoopBackOff" } };
  return {
    phase: "Running",
    conditions: [{ type: "Ready", status: ready ? "True" : "False" }],
    containerStatuses: [{ name: "app", ready, restartCount: ready ? 0 : 4, state }],
  };
}

const go = (address: string): string =>
  `document.querySelector("main").replaceChildren(); location.hash = "#/${address}"`;
const click = (selector: string): string => `document.querySelector("${selector}").click()`;

/**
 * @param action an expression that leads to the view @param ready a selector that matches when it
 *   is shown
 */
async function save(page: Page, name: string, action: string, ready: string): Promise<void> {
  await page.evaluate(action);
  await page.until(
    `document.querySelector("${ready}") && ![...document.querySelectorAll("td")].some((cell) => cell.textContent === "…")`,
  );
  if (name === MANUAL_VIEW) {
    await page.evaluate(USUAL_PATH);
    writeFileSync(MANUAL_FILE, await page.picture(MANUAL_HEIGHT_MAX));
  }
  if (pictures === undefined) return;
  mkdirSync(pictures, { recursive: true });
  for (const width of [400, 1280]) {
    for (const scheme of ["dark", "light"] as const) {
      await page.show(width, scheme);
      writeFileSync(join(pictures, `${name}-${scheme}-${width}.png`), await page.picture());
    }
  }
}

async function withPage(source: string, work: (page: Page) => Promise<void>): Promise<void> {
  const [browser, open] = [await Chromium.start(), await startOpen(source)];
  try {
    const page = await browser.open(open.url);
    await page.send("Emulation.setScrollbarsHidden", { hidden: true });
    await page.show(1280, "light");
    await work(page);
  } finally {
    await Promise.all([browser.close(), open.stop()]);
  }
}

async function saveLiveViews(page: Page, plane: ControlPlane, cluster: Cluster): Promise<void> {
  await plane.start();
  const api = new KubeApi(plane.access);
  try {
    for (const namespace of NAMESPACES) await deploy(plane, api, namespace);
  } finally {
    api.close();
  }
  await save(page, "cluster", "", ".clients");
  await page.evaluate(go(`browse?key=${idOf("/registry/")}`));
  await plane.kubectl(["delete", "namespace", "shop"]);
  await plane.stop();
  await save(page, "prefixes", "", ".feed li");
  await save(page, "events", go(`browse?key=${idOf("/registry/events/billing/")}`), ".preview");
  await save(page, "pods", go(`browse?key=${PODS}`), ".preview");
  await save(page, "value", click("tr:nth-child(6) a"), "#value pre");
  await save(page, "key", click("#value a"), "article");
  await save(page, "leases", go("leases"), ".leases a");
  await save(page, "search", go("search?text=billing/cache"), ".found li");
  await save(page, "sizes", go("keys"), ".parts");
  await cluster.others(await cluster.leader())[0]!.kill();
  await save(page, "down", go("cluster"), "main:has(.scope) .journal .badge");
}

async function saveDirectoryViews(page: Page): Promise<void> {
  await save(page, "verdict", "", ".verdict");
  await save(page, "stored-pods", go(`keys?key=${PODS}`), ".preview");
  await save(page, "stored-value", click("a[data-key]"), "#value pre");
  await save(page, "timeline", go("timeline"), ".tl-callout");
  await save(page, "deletion", click(".tl-callout"), ".tl-range:not([aria-busy]) pre");
}

const missing = missingPrograms(programs);
if (missing.length > 0) {
  throw new Error(`${programs} lacks ${missing.join(", ")}: name the folder that has them`);
}
await TestServers.with(async (servers) => {
  const backup = join(servers.folder, "backup");
  mkdirSync(backup);
  const identity = join(servers.folder, "backup.key");
  writeFileSync(identity, await generateIdentity(), { mode: 0o600 });
  const flags = [
    "--autopilot",
    `--backup-identity-file=${identity}`,
    `--backup-url=${pathToFileURL(backup).href}`,
    `--quota-backend-bytes=${QUOTA_BYTES}`,
  ];
  const cluster = await Cluster.start(servers, [walnut(), walnut(), walnut()], { flags });
  const lost = cluster.members[2]!;
  await lost.kill();
  rmSync(lost.memberConfig.dataDir, { recursive: true });
  await cluster.restart(lost);
  const etcdUrl = `http://${cluster.addresses[0]}`;
  const plane = new ControlPlane({
    programs,
    folder: join(servers.folder, "plane"),
    etcdUrl,
    compactionInterval: "1h",
  });
  try {
    await withPage(`--endpoints=${etcdUrl}`, (page) => saveLiveViews(page, plane, cluster));
  } finally {
    await plane.stop();
  }
  await withPage(cluster.members[0]!.memberConfig.dataDir, saveDirectoryViews);
});

/**
 * Makes the picture of the Cluster view in the manual: three members with autopilot and a backup, under load, one of which has lost its disk.
 *
 *     node dist/test/page/picture.js                                   writes docs/operate/open-cluster.png
 *     WALNUT_SCREENSHOTS=pictures node dist/test/page/picture.js       also every live view, light and dark, wide and narrow, and with a member down
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { Etcd } from "../../src/client/index.js";
import { PROJECT, walnut } from "../support/binaries.js";
import { Cluster } from "../support/cluster.js";
import { TestServers } from "../support/servers.js";
import { Chromium, type Page } from "./chromium.js";
import { idOf } from "./expressions.js";
import { startOpen } from "./open-command.js";

const QUOTA_BYTES = 64_000_000;
/** The chart of the writes has a bar for each second. */
const LOAD_MS = 42_000;
const BATCH = 40;
const KINDS = { pods: 900, configmaps: 240, events: 1500, deployments: 120, secrets: 80, services: 60, minions: 12 };
const NAMESPACES = ["shop", "billing", "search", "monitoring"];

const pictures = process.env["WALNUT_SCREENSHOTS"];
const keyOf = (kind: string, n: number): string => `/registry/${kind}/${NAMESPACES[n % NAMESPACES.length]}/web-${n}`;

function objectOf(n: number, restarts: number): string {
  const metadata = { name: `web-${n}`, namespace: NAMESPACES[n % NAMESPACES.length], labels: { app: "web" } };
  const spec = { containers: [{ name: "web", image: "web:1.27", ports: [{ containerPort: 8080 }] }] };
  return JSON.stringify({ kind: "Pod", apiVersion: "v1", metadata, spec, status: { ready: true, restarts } });
}

async function fill(etcd: Etcd): Promise<void> {
  for (const [kind, count] of Object.entries(KINDS)) {
    const padding = kind === "pods" ? "" : " ".repeat(6_000);
    for (let first = 0; first < count; first += BATCH) {
      const numbers = Array.from({ length: Math.min(BATCH, count - first) }, (_, i) => first + i);
      await Promise.all(numbers.map((n) => etcd.put(keyOf(kind, n), objectOf(n, 0) + padding)));
    }
  }
  for (const [name, ttl] of Object.entries({ scheduler: 15, "controller-manager": 60, "nightly-report": 3600 })) {
    await etcd.put(`/registry/leader-${name}`, JSON.stringify({ holder: "node-1", ttl }), {
      lease: await etcd.lease({ ttlSeconds: ttl }),
    });
  }
}

/** Writes in waves, and lists, until the signal. */
async function load(writer: Etcd, lister: Etcd, signal: AbortSignal): Promise<void> {
  for (let round = 1; !signal.aborted; round++) {
    const writes = Math.round(14 + 7 * Math.sin(round / 19) + 4 * Math.sin(round / 6));
    const pod = (i: number): number => (round * 31 + i * 4) % KINDS.pods;
    await Promise.all(
      Array.from({ length: writes }, (_, i) => writer.put(keyOf("pods", pod(i)), objectOf(pod(i), round))),
    );
    if (round % 3 === 0) await writer.put(`/registry/events/shop/event-${round}`, "Pulled");
    if (round % 5 === 0) await writer.delete(keyOf("events", round));
    if (round % 4 === 0) await lister.entries({ prefix: "/registry/configmaps/" }).toArray();
    await sleep(100);
  }
}

async function saveAll(page: Page, name: string): Promise<void> {
  if (pictures === undefined) return;
  mkdirSync(pictures, { recursive: true });
  for (const scheme of ["light", "dark"] as const) {
    for (const width of [1280, 400]) {
      await page.show(width, scheme);
      writeFileSync(join(pictures, `${name}-${scheme}-${width}.png`), await page.picture());
    }
  }
}

async function saveOthers(page: Page, cluster: Cluster, endLoad: () => Promise<void>): Promise<void> {
  const views = {
    browse: [`browse?key=${idOf("/registry/")}`, ".feed li:nth-child(15)"],
    key: [`versions?key=${idOf(keyOf("pods", 4))}`, "article"],
    leases: ["leases", ".leases a"],
    search: ["search?text=web-11", ".found li"],
    sizes: ["keys", ".parts"],
  };
  for (const [name, [address, ready]] of Object.entries(views)) {
    await page.evaluate(`location.hash = "#/${address}"`);
    await page.until(`document.querySelector("${ready}")`);
    await saveAll(page, name);
  }
  await page.evaluate(`location.hash = "#/cluster"`);
  await endLoad();
  await cluster.others(await cluster.leader())[0]!.kill();
  await page.until("document.querySelector('.down') && document.querySelector('.finding')");
  await saveAll(page, "down");
}

await TestServers.with(async (servers) => {
  const backup = join(servers.folder, "backup");
  mkdirSync(backup);
  const flags = ["--autopilot", `--backup-url=${pathToFileURL(backup).href}`, `--quota-backend-bytes=${QUOTA_BYTES}`];
  const cluster = await Cluster.start(servers, [walnut(), walnut(), walnut()], { flags });
  const lost = cluster.members[2]!;
  await lost.kill();
  rmSync(lost.memberConfig.dataDir, { recursive: true });
  await cluster.restart(lost);
  const endpoints = cluster.addresses.map((address) => `http://${address}`);
  const [writer, lister] = [await Etcd.connect(endpoints), await Etcd.connect(endpoints.toReversed())];
  await fill(writer);
  const [browser, open, loading] = [
    Chromium.start(),
    await startOpen(`--endpoints=${endpoints[0]}`),
    new AbortController(),
  ];
  const loaded = load(writer, lister, loading.signal);
  const endLoad = async (): Promise<void> => {
    loading.abort();
    await loaded;
    await Promise.all([writer.close(), lister.close()]);
  };
  try {
    const page = await browser.open(open.url);
    await page.show(1280, "light");
    await sleep(LOAD_MS);
    writeFileSync(join(PROJECT, "docs/operate/open-cluster.png"), await page.picture());
    await saveAll(page, "cluster");
    if (pictures !== undefined) await saveOthers(page, cluster, endLoad);
  } finally {
    await Promise.all([endLoad(), browser.close(), open.stop()]);
  }
});

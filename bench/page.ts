/**
 * Measures the page of `walnut open` in Chromium, against three members of Walnut and of real etcd with many keys: when each view opens, a new key
 * appears, a killed member shows, and the page recovers.
 *
 *     npm run bench -- page [KEYS] [walnut]      1,000,000 keys by default, a multiple of 125; `walnut` leaves etcd out
 */
import { Chromium, type Page } from "../test/page/chromium.js";
import { has, idOf } from "../test/page/expressions.js";
import { startOpen } from "../test/page/open-command.js";
import { reference, type ServerBinary, walnut } from "../test/support/binaries.js";
import { Cluster } from "../test/support/cluster.js";
import { TestServers } from "../test/support/servers.js";
import { describeMachine } from "./figures.js";
import { LoadGenerator } from "./load/generator.js";
import { BENCH_FLAGS, loadKeys } from "./load-runner.js";

const KEYS = Number(process.argv[2] ?? 1_000_000);
const BINARIES = process.argv[3] === "walnut" ? [walnut()] : [walnut(), reference()];
const NEW_KEYS = 5;
const ANSWERING = "document.querySelectorAll('.members .size .meter').length";
const any = (selector: string): string => `document.querySelector(${JSON.stringify(selector)})`;

/** The address of each view, and when it counts as open. */
const VIEWS = {
  Cluster: ["cluster", `${ANSWERING} === 3`],
  Keys: ["browse", has(".preview", "first")],
  "a value beside the list": [`browse?open=${idOf("!0")}`, any("#value pre")],
  "a key": [`versions?key=${idOf("!0")}`, any("article")],
  Leases: ["leases", any("main .card")],
  "search, first step": ["search?text=absent", has(".lead", "match")],
  "Sizes, numbers of keys": ["keys", any(".listing a, .tile")],
  "Timeline, first chart": ["timeline", any(".tl-bars i")],
} as const;
/** The views that go on with a snapshot. */
const WHOLE = {
  "complete: Sizes": ["keys", any(".tile")],
  "complete: Timeline": ["timeline", any(".tl-changes li")],
} as const;

async function report(name: string, work: () => Promise<unknown>): Promise<void> {
  const began = performance.now();
  await work();
  console.log(`  ${name.padEnd(36)}${((performance.now() - began) / 1000).toFixed(2).padStart(6)} s`);
}

/** Each view gets a new `walnut open`, which has read nothing. */
async function withPage(
  browser: Chromium,
  source: string,
  work: (page: Page, url: string) => Promise<void>,
): Promise<void> {
  const open = await startOpen(source);
  const page = await browser.open("about:blank");
  try {
    await work(page, open.url);
  } finally {
    await page.send("Page.close");
    await open.stop();
  }
}

async function go(page: Page, url: string, ready: string): Promise<void> {
  await page.goto(url);
  await page.until(ready);
}

async function measure(servers: TestServers, browser: Chromium, binary: ServerBinary): Promise<void> {
  const cluster = await Cluster.start(servers, [binary, binary, binary], { flags: BENCH_FLAGS });
  const generator = new LoadGenerator();
  try {
    await loadKeys(generator, (await cluster.leader()).server, KEYS);
  } finally {
    await generator.stop();
  }
  const leader = await cluster.leader();
  const [named, killed] = cluster.others(leader);
  await leader.client.put("!0", "first");
  await cluster.settled();
  const endpoint = `--endpoints=http://${named!.address}`;
  console.log(`${binary.name}, ${KEYS.toLocaleString("en")} keys; ${describeMachine(servers.folder)}`);
  for (const [name, [address, ready]] of Object.entries(VIEWS)) {
    await withPage(browser, endpoint, (page, url) =>
      report(`opens: ${name}`, () => go(page, `${url}#/${address}`, ready)),
    );
  }
  await withPage(browser, endpoint, async (page, url) => {
    await go(page, `${url}#/browse`, `${any(".listing a")} && ${has("#as-of", "Live")}`);
    for (let i = 1; i <= NEW_KEYS; i++) {
      await report(`new key ${i} appears`, () =>
        Promise.all([leader.client.put(`!${i}`, ""), page.until(has(".listing a", `!${i}`))]),
      );
    }
    await go(page, `${url}#/cluster`, `${ANSWERING} === 3`);
    await report("a killed member shows", () => Promise.all([killed!.kill(), page.until(any(".members .down"))]));
    await cluster.restart(killed!);
    await report("recovers after the member is ready", () => page.until(`${ANSWERING} === 3`));
  });
  for (const [name, [address, ready]] of Object.entries(WHOLE)) {
    await withPage(browser, endpoint, (page, url) => report(name, () => go(page, `${url}#/${address}`, ready)));
  }
}

const browser = await Chromium.start();
try {
  for (const binary of BINARIES) await TestServers.with((servers) => measure(servers, browser, binary));
} finally {
  await browser.close();
}

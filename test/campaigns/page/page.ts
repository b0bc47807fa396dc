/**
 * The page of `walnut open` in a real browser: every view, by keyboard alone, with keys and values
 * that look like HTML.
 *
 *     npm run campaign -- page                                   needs Chromium: apt-get install chromium
 *     WALNUT_SCREENSHOTS=pictures npm run campaign -- page       also writes a picture of each view, light and dark, wide and narrow
 */
import assert from "node:assert/strict";
import {
  closeSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { changeSum } from "../../../src/storage/bolt/test-support/change-sum.ts";
import {
  CREDENTIAL,
  HTML,
  startMember,
  writeSampleKeys,
} from "../../../src/tools/explorer/test-support/sample-keys.ts";
import { fingerprint } from "../../support/tree.ts";
import { Chromium } from "./chromium.ts";
import { checkFits, checkHarmless, checkWidths, contains, idOf, WIDTHS } from "./expressions.ts";
import { shows } from "./visibility.ts";
import { startOpen } from "./open-command.ts";

const folder = mkdtempSync(join(tmpdir(), "walnut-page-"));
const pictures = process.env["WALNUT_SCREENSHOTS"];
const browser = await Chromium.start();
after(async () => {
  await browser.close();
  rmSync(folder, { recursive: true });
});

const healthy = join(folder, "healthy.etcd");
const damaged = join(folder, "damaged.etcd");
const member = await startMember(healthy);
await writeSampleKeys(member);
await member.stop();
cpSync(healthy, damaged, { recursive: true });
zeroSector(join(damaged, "member", "wal"), 8192);

/** Loses a sector of the first segment. */
function zeroSector(walDir: string, offset: number): void {
  const [segment] = readdirSync(walDir).filter((name) => name.endsWith(".wal"));
  const file = openSync(join(walDir, segment!), "r+");
  writeSync(file, Buffer.alloc(512), 0, 512, offset);
  closeSync(file);
}

const title = (text: string): string =>
  `document.querySelector("h1")?.textContent === ${JSON.stringify(text)}`;

test("every view can be reached and used with the keyboard, and keys and values stay text", async (t) => {
  const before = fingerprint(healthy);
  const open = await startOpen(healthy);
  t.after(() => open.stop());
  const page = await browser.open(open.url);
  await page.until(`${shows("h1.passed", "Healthy")} && ${shows("#as-of", "As of")}`);

  await page.tabTo('a[href="#/keys"]');
  await page.press("Enter");
  await page.until("document.querySelector('a.tile') && document.querySelector('.parts')");
  await page.tabTo("a.tile");
  const first = await page.evaluate<string>("document.activeElement.title");
  await page.press("ArrowRight");
  const second = await page.evaluate<string>("document.activeElement.title");
  assert.notEqual(second, first);
  await page.press("Enter");
  await page.until("document.querySelector('h1.key')");

  await page.tabTo("#key");
  await page.send("Input.insertText", { text: HTML });
  await page.press("Enter");
  await page.until("document.querySelector('article pre')");
  assert.equal(await page.evaluate("document.querySelector('article pre').textContent"), HTML);

  await page.evaluate(`location.hash = "#/search?text=GONE"`);
  await page.until(shows(".found li", "app/gone (deleted)"));

  await page.evaluate(`location.hash = "#/versions?key=${idOf("large/one")}"`);
  await page.until(title("large/one"));
  await page.press("Escape");
  await page.until(title("large/"));
  await page.press("Escape");
  await page.until(title("All keys"));
  await page.tabTo("button.more");
  await page.press("Enter");
  assert.equal(await page.evaluate("document.activeElement.matches('tr:nth-child(21) a')"), true);
  assert.equal(await page.evaluate("document.querySelector('#warnings').textContent"), "");
  await checkHarmless(page, open.url);
  assert.equal(await open.stop(), 0, "Ctrl-C ends the command");
  assert.deepEqual(fingerprint(healthy), before, "the directory is unchanged");
});

test("the keys of a directory have previews, and a value opens beside them", async (t) => {
  const open = await startOpen(healthy);
  t.after(() => open.stop());
  const page = await browser.open(`${open.url}#/keys?key=${idOf("app/")}`);
  await page.show(1280, "light");
  await page.until(
    `${contains(".preview", '{"color":"blue","size":4}')} && ${contains(".preview", "deleted")}`,
  );
  await page.tabTo("a[data-key]");
  await page.press("Enter");
  await page.until(`${shows("#value pre", '"size": 4')} && ${title("app/")}`);
  await page.tabTo("#value .stored summary");
  await page.press("Enter");
  await page.until(shows("#value .stored pre", '{"color":"blue","size":4}'));
  await checkWidths(page, "a stored value");
  await page.evaluate(
    `location.hash = "#/keys?key=${idOf("/registry/secrets/")}&open=${idOf("/registry/secrets/default/token")}"`,
  );
  await page.until(
    `${contains(".preview", "Secret 1 entry")} && ${shows("#value", "credentials are masked")}`,
  );
  assert.ok(!(await page.evaluate<string>("document.body.innerHTML")).includes(CREDENTIAL));
  await checkHarmless(page, open.url);
});

test("the terminal's warning of damage stands above every view, and each time has its zone", async (t) => {
  const file = join(folder, "damaged.db");
  const bytes = readFileSync(join(healthy, "member", "snap", "db"));
  const key = "/registry/events/namespace-1/object-4";
  for (let at = bytes.indexOf(key); at >= 0; at = bytes.indexOf(key)) {
    bytes.fill(0, at - (at % 4096), at - (at % 4096) + 4096);
  }
  writeFileSync(file, bytes);
  for (const view of [`search?text=${key}`, `versions?key=${idOf(key)}`, "timeline", "keys"]) {
    const open = await startOpen(file);
    t.after(() => open.stop());
    const page = await browser.open(`${open.url}#/${view}`);
    await page.until(
      `${shows("#warnings", `${file} is damaged`)} && document.querySelector("h1:not(.waiting)")`,
    );
    if (view.startsWith("search")) {
      await page.until(shows(".lead", "keys that were read"));
      await page.send("Emulation.setTimezoneOverride", { timezoneId: "Asia/Kolkata" });
      await page.reload();
      await page.until(
        `${shows("#as-of", "UTC+05:30")} && ${shows("#warnings small", "UTC+05:30")}`,
      );
      await checkWidths(page, "a damaged file");
    }
    await checkHarmless(page, open.url);
    assert.equal(await open.stop(), 1);
  }
});

test("a snapshot that is cut off claims no compaction and no revision", async (t) => {
  const file = join(folder, "cut.db");
  const bytes = readFileSync(join(healthy, "member", "snap", "db"));
  // Where the page with the last compaction lies differs from run to run, so it is lost with all
  // its copies.
  for (let at = bytes.indexOf("members_removed"); at >= 0; at = bytes.indexOf("members_removed")) {
    bytes.fill(0, at - (at % 4096), at - (at % 4096) + 4096);
  }
  writeFileSync(file, bytes.subarray(0, 2 ** 21));
  const open = await startOpen(file);
  t.after(() => open.stop());
  const page = await browser.open(`${open.url}#/keys`);
  await page.until(
    `${shows("#warnings", "is damaged")} && ${shows("main", "older versions cannot be read")}`,
  );
  const claimsRevision = String.raw`/revision \d/.test(document.querySelector("#as-of").textContent + document.querySelector("main").textContent)`;
  await page.until(`${shows("main", "revision unknown")} && ${contains("#warnings", " onwards ")}`);
  assert.equal(await page.evaluate(claimsRevision), false);
  await page.evaluate(`location.hash = "#/timeline"`);
  await page.until(shows(".tl-notes", "its history cannot be read"));
  assert.equal(await page.evaluate(claimsRevision), false);
  await checkWidths(page, "a cut file");
});

test("a lost write, which reading does not notice, is reported in the views of db and of the log", async (t) => {
  const path = join(folder, "lost-write.etcd");
  const db = join(path, "member", "snap", "db");
  cpSync(healthy, path, { recursive: true });
  writeFileSync(db, changeSum(readFileSync(db), "wrong"));
  for (const [source, view] of [
    [db, "keys"],
    [path, `versions?key=${idOf("app/config")}`],
    [path, "timeline"],
  ] as const) {
    const open = await startOpen(source);
    t.after(() => open.stop());
    const page = await browser.open(`${open.url}#/${view}`);
    await page.until(shows("#warnings", "is not the one that was written"));
    assert.equal(await open.stop(), 1);
  }
});

test("the directory of a running member has no green mark, because its db was not checked", async (t) => {
  const path = join(folder, "running.etcd");
  const running = await startMember(path);
  t.after(() => running.stop());
  const open = await startOpen(path);
  t.after(() => open.stop());
  const page = await browser.open(open.url);
  await page.until(shows("h1.verdict:not(.passed)", "In use by a server"));
});

test("no view is wider than the window, light or dark, from a phone to a wide screen", async (t) => {
  if (pictures !== undefined) mkdirSync(pictures, { recursive: true });
  const views = {
    verdict: "verdict",
    keys: "keys",
    prefix: `keys?key=${idOf("/registry/pods/")}`,
    versions: `versions?key=${idOf("app/config")}`,
    html: `versions?key=${idOf(HTML)}`,
    object: `versions?key=${idOf("/registry/pods/namespace-0/object-0")}`,
    large: `versions?key=${idOf("large/one")}`,
  };
  for (const [name, path] of Object.entries({ healthy, damaged })) {
    const open = await startOpen(path);
    t.after(() => open.stop());
    const page = await browser.open(open.url);
    await page.until("document.querySelector('h1:not(.waiting)')");
    for (const [view, address] of Object.entries(views)) {
      if (name === "damaged" && view !== "verdict") continue;
      await page.evaluate(`document.querySelector("h1").remove(); location.hash = "#/${address}"`);
      if (view === "verdict") {
        await page.evaluate("dispatchEvent(new HashChangeEvent('hashchange'))");
      }
      const ready = { keys: ".parts" }[view] ?? "h1:not(.waiting)";
      await page.until(`document.querySelector(${JSON.stringify(ready)})`);
      for (const scheme of ["light", "dark"] as const) {
        for (const width of WIDTHS) {
          await page.show(width, scheme);
          await checkFits(page, view, width);
          if (pictures === undefined) continue;
          writeFileSync(
            join(pictures, `${name}-${view}-${scheme}-${width}.png`),
            await page.picture(),
          );
        }
      }
    }
    await checkHarmless(page, open.url);
  }
});

/**
 * The Timeline of `walnut open` in a real browser. The commands that it gives are run in a shell,
 * and must bring the deleted keys back.
 *
 *     npm run campaign -- page
 *     WALNUT_SCREENSHOTS=pictures npm run campaign -- page       also writes pictures of it, light and dark, wide and narrow
 */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test, type TestContext } from "node:test";
import { RangeRequest } from "../../../src/base/proto/generated/etcdserverpb/kv.ts";
import { shellWord } from "../../../src/base/display/shell-word.ts";
import { Client } from "../../../src/client/exports.ts";
import { HTML } from "../../../src/tools/explorer/test-support/sample-keys.ts";
import {
  deletionOf,
  prefixDeletionOf,
  putMany,
  putOf,
  startMemberAt,
  writeClusterHistory,
} from "../../../src/tools/explorer/test-support/timeline-history.ts";
import { etcd, skipReason, walnut } from "../../support/binaries.ts";
import { TestServers } from "../../support/servers.ts";
import { run } from "../../support/tools.ts";
import { Chromium, type Page } from "./chromium.ts";
import { checkFits } from "./expressions.ts";
import { startOpen } from "./open-command.ts";

const folder = mkdtempSync(join(tmpdir(), "walnut-timeline-"));
const pictures = process.env["WALNUT_SCREENSHOTS"];
const browser = await Chromium.start();
after(async () => {
  await browser.close();
  rmSync(folder, { recursive: true });
});

const SHIFT = 8;
const KEY_CODES = { End: 35, Home: 36, ArrowLeft: 37, ArrowRight: 39, Escape: 27 };

/** The Timeline of a source, as a user handles it. */
class Timeline {
  readonly page: Page;
  readonly #url: string;

  private constructor(page: Page, url: string) {
    this.page = page;
    this.#url = url;
  }

  static async open(t: TestContext, ...source: readonly string[]): Promise<Timeline> {
    const open = await startOpen(...source);
    t.after(() => open.stop());
    const page = await browser.open(`${open.url}#/timeline`);
    await page.show(1280, "light");
    await page.until("document.querySelector('.tl-changes li')");
    return new Timeline(page, open.url);
  }

  text(selector: string): Promise<string> {
    return this.page.evaluate(`document.querySelector(${JSON.stringify(selector)}).textContent`);
  }

  /** The middle of an element, in the window. */
  pointOf(selector: string): Promise<{ x: number; y: number }> {
    return this.page.evaluate(`(() => {
      const found = document.querySelector(${JSON.stringify(selector)});
      found.scrollIntoView({ block: "nearest" });
      const { x, y, width, height } = found.getBoundingClientRect();
      return { x: x + width / 2, y: y + height / 2 };
    })()`);
  }

  async drag(device: "mouse" | "touch", from: string, to: string): Promise<void> {
    const [start, end] = [await this.pointOf(from), await this.pointOf(to)];
    const steps = [["mousePressed", "touchStart", start], ["mouseMoved", "touchMove", end], ["mouseReleased", "touchEnd", end]] as const; // prettier-ignore
    for (const [mouse, touch, point] of steps) {
      if (device === "mouse") {
        await this.page.send("Input.dispatchMouseEvent", {
          type: mouse,
          ...point,
          button: "left",
          clickCount: 1,
        });
      } else {
        await this.page.send("Input.dispatchTouchEvent", {
          type: touch,
          touchPoints: touch === "touchEnd" ? [] : [point],
        });
      }
    }
  }

  click(selector: string): Promise<void> {
    return this.drag("mouse", selector, selector);
  }

  async press(key: keyof typeof KEY_CODES, modifiers = 0): Promise<void> {
    for (const type of ["rawKeyDown", "keyUp"] as const) {
      await this.page.send("Input.dispatchKeyEvent", {
        type,
        key,
        code: key,
        windowsVirtualKeyCode: KEY_CODES[key],
        modifiers,
      });
    }
  }

  /** The command that lists the plan of the chosen range. */
  async command(): Promise<string> {
    await this.page.until("document.querySelector('.tl-range:not([aria-busy]) pre')");
    return this.text(".tl-range pre");
  }

  /** Runs the command that writes, as the page has it. @param endpoint is typed into its field */
  async undo(endpoint?: string): Promise<void> {
    await this.command();
    if (endpoint !== undefined) {
      await this.page.evaluate("document.querySelector('#tl-endpoint').select()");
      await this.page.send("Input.insertText", { text: endpoint });
    }
    await shell(
      await this.page.evaluate(
        "[...document.querySelectorAll('.tl-range pre')].at(-1).textContent",
      ),
    );
  }

  /**
   * Nothing failed, nothing was loaded from elsewhere, no text became HTML, and nothing is wider
   * than the window.
   */
  async check(name: string): Promise<void> {
    const { page } = this;
    for (const [width, scheme] of [
      [320, "light"],
      [400, "dark"],
      [1920, "dark"],
      [1280, "light"],
    ] as const) {
      await page.show(width, scheme);
      await checkFits(page, name, width);
      if (pictures === undefined) continue;
      mkdirSync(pictures, { recursive: true });
      writeFileSync(
        join(pictures, `timeline-${name}-${scheme}-${width}.png`),
        await page.picture(),
      );
    }
    assert.deepEqual(page.problems, []);
    assert.deepEqual(
      page.requests.filter((url) => !url.startsWith(this.#url) && !url.startsWith("data:")),
      [],
    );
    assert.equal(await page.evaluate("document.querySelector('main img, main script')"), null);
  }
}

async function shell(command: string): Promise<void> {
  const program = `walnut() { ${walnut().command.map(shellWord).join(" ")} "$@"; }`;
  const { code, stdout, stderr } = await run("sh", ["-c", `${program}\n${command}`], {
    cwd: folder,
  });
  assert.equal(code, 0, `${command}\n${stdout}${stderr}`);
}

function clientOf(t: TestContext, endpoint: string): Client {
  const client = new Client({ endpoints: [endpoint], dialTimeoutMs: 2_000, callTimeoutMs: 10_000 });
  t.after(() => client.close());
  return client;
}

async function contentOf(client: Client): Promise<Map<string, string>> {
  const { kvs } = await client.range(
    RangeRequest.fromPartial({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) }),
  );
  return new Map(
    kvs.map(({ key, value }) => [Buffer.from(key).toString(), Buffer.from(value).toString()]),
  );
}

/** A running member whose clock the test sets. */
async function startScene(
  t: TestContext,
  name: string,
): Promise<{ path: string; endpoint: string; client: Client; clock: { now: number } }> {
  const [path, clock] = [join(folder, name), { now: Date.now() - 3_600_000 }];
  const member = await startMemberAt(path, clock);
  const endpoint = member.clientUrls[0]!;
  const client = clientOf(t, endpoint);
  t.after(() => member.stop());
  return { path, endpoint, client, clock };
}

test("a deleted namespace is marked, and the command of its marker brings back it and nothing else", async (t) => {
  const { path, endpoint, client, clock } = await startScene(t, "etcd");
  const lost = await writeClusterHistory(client, clock);
  const left = await contentOf(client);
  const timeline = await Timeline.open(t, path);
  assert.match(
    await timeline.text(".tl-callout"),
    new RegExp(`^(about )?${lost.size} keys deletednamespace shop$`),
  );
  await timeline.check("start");
  await timeline.click(".tl-callout");
  const command = await timeline.command();
  assert.match(command, / --namespace=shop$/);
  await timeline.page.reload();
  await timeline.page.until("document.querySelector('.tl-range pre')");
  assert.equal(await timeline.command(), command, "the address has the range");
  await timeline.check("namespace");
  await timeline.undo(endpoint);
  assert.deepEqual(await contentOf(client), new Map([...left, ...lost]));
});

test("mouse, touch and keyboard choose the same range, and its command undoes exactly that", async (t) => {
  const { path, endpoint, client, clock } = await startScene(t, "it's a $(dir)");
  const prefix = `-'$(x)\u001b\n${HTML.replaceAll("/", "|")}/`;
  for (const [each, count] of [[prefix, 30], ["app/", 5], ["early/", 5], ["late/", 5]] as const) await putMany(client, each, count); // prettier-ignore
  const minutes = [
    () => client.deleteRange(prefixDeletionOf("early/")),
    async () => {
      for (let i = 0; i < 30; i++) await client.deleteRange(deletionOf(`${prefix}key-${i}`));
    },
    () => client.put(putOf("app/key-1", "overwritten")),
    () => client.deleteRange(prefixDeletionOf("late/")),
  ];
  const wanted = new Map(
    [...(await contentOf(client))].filter(([key]) => !/^(early|late)\//.test(key)),
  );
  for (const minute of minutes) {
    clock.now += 60_000;
    await minute();
  }
  const timeline = await Timeline.open(t, path);
  const { page } = timeline;
  assert.ok((await timeline.text(".tl-callout .tl-what")).includes("<script>"));
  const bar = (nth: number): string => `.tl-bars > :nth-child(${nth} of :has(i))`;
  await timeline.drag("mouse", bar(4), bar(3));
  const command = await timeline.command();
  assert.match(await timeline.text(".tl-facts"), /1 updated, 30 deleted in 31 requests/);
  assert.match(
    await timeline.text(".tl-range .tl-warning"),
    /the requests of all clients, and the command undoes them all/,
  );

  await timeline.press("Escape");
  await page.until("location.hash === '#/timeline' && !document.querySelector('.tl-range pre')");
  await timeline.press("End");
  await timeline.press("ArrowLeft");
  await timeline.press("ArrowLeft", SHIFT);
  assert.equal(await timeline.command(), command);
  await page.tabTo(".tl-range .commands button");
  await page.press("Enter");
  await page.until("/Copied|Selected/.test(document.activeElement.textContent)");

  await timeline.click(".tl-deletions button");
  assert.match(await timeline.command(), / --prefix=/);
  assert.equal(await page.evaluate("document.querySelector('.tl-range .tl-warning')"), null);
  await timeline.check("markup");
  await timeline.undo(endpoint);
  assert.deepEqual(await contentOf(client), new Map([...wanted, ["app/key-1", "overwritten"]]));

  await page.show(400, "light");
  await page.send("Emulation.setTouchEmulationEnabled", { enabled: true });
  await timeline.drag("touch", bar(3), bar(4));
  assert.equal(await timeline.command(), command);
  await timeline.undo();
  assert.deepEqual(await contentOf(client), wanted);

  await page.evaluate("location.hash = '#/timeline?index=20'");
  await page.until("document.querySelector('.tl-recovery pre')?.textContent.includes(' --to 20 ')");
  await timeline.check("moment");
});

test("a click on one of ten mass deletions brings its command into view", async (t) => {
  const { path, client } = await startScene(t, "ten");
  for (let i = 0; i < 10; i++) {
    await putMany(client, `p${i}/`, 20);
    await client.deleteRange(prefixDeletionOf(`p${i}/`));
  }
  const timeline = await Timeline.open(t, path);
  for (const width of [1280, 375]) {
    await timeline.page.show(width, "light");
    await timeline.page.evaluate("scrollTo(0, 0)");
    await timeline.click(".tl-deletions button");
    await timeline.command();
    await timeline.page.until(`(() => {
      const { top, bottom } = document.querySelector(".tl-range pre").getBoundingClientRect();
      return top >= 0 && bottom <= innerHeight;
    })()`);
  }
});

test(
  "real etcd: its directory, the running server and a snapshot each give a command that works",
  { skip: skipReason() },
  async (t) => {
    const servers = TestServers.for(t);
    const { address, memberConfig } = await servers.start(
      etcd("newest"),
      await servers.memberConfig(),
    );
    const client = clientOf(t, address);
    await putMany(client, "app/", 40);
    const wanted = await contentOf(client);
    const sources = {
      directory: [memberConfig.dataDir],
      server: [`--endpoints=${address}`],
      snapshot: [join(folder, "saved.db")],
    };
    for (const [name, source] of Object.entries(sources)) {
      await client.deleteRange(prefixDeletionOf("app/"));
      if (name === "snapshot") await shell(`walnut snapshot save saved.db --endpoints=${address}`);
      const timeline = await Timeline.open(t, ...source);
      assert.match(await timeline.text(".tl-foot .tl-notes"), /no times.* so the axis shows/);
      if (name === "server") {
        assert.match(await timeline.text(".tl-warning"), /^Times and users are missing.* etcd/);
      }
      await timeline.click(".tl-deletions li:last-child button");
      await timeline.undo(name === "server" ? undefined : address);
      assert.deepEqual(await contentOf(client), wanted, name);
      assert.deepEqual(
        readdirSync(folder).filter((file) => file.startsWith("undo-")),
        [],
      );
      await timeline.check(name);
    }
  },
);

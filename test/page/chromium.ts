/**
 * Drives a headless Chromium through its DevTools protocol, over two pipes. `WALNUT_CHROMIUM` names the program; by default it is found on `PATH`.
 */
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";

/** A browser for tests must not look up or contact anything but the page. */
const FLAGS = [
  "--headless",
  "--remote-debugging-pipe",
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--disable-extensions",
  "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1",
];
const NAMES = ["chromium", "chromium-browser", "google-chrome"];
/** Chromium does not start as root with its sandbox. */
const ROOT_FLAGS = process.getuid?.() === 0 ? ["--no-sandbox"] : [];
const POLL_MS = 20;
const WAIT_MS_MAX = 30_000;

type Json = Readonly<Record<string, unknown>>;
interface Message {
  readonly id?: number;
  readonly sessionId?: string;
  readonly method?: string;
  readonly params?: Json;
  readonly result?: Json;
  readonly error?: { readonly message: string };
}

export class Chromium {
  readonly #child: ChildProcess;
  readonly #ended: Promise<Message>;
  readonly #closed: Promise<unknown>;
  readonly #profile: string;
  readonly #pending = new Map<number, (message: Message) => void>();
  readonly #pages = new Map<string, Page>();
  #lastId = 0;

  private constructor(program: string) {
    this.#profile = mkdtempSync(join(tmpdir(), "walnut-chromium-"));
    const flags = [...FLAGS, ...ROOT_FLAGS, `--user-data-dir=${this.#profile}`, "about:blank"];
    this.#child = spawn(program, flags, { stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"] });
    this.#closed = once(this.#child, "close");
    // Otherwise a test would wait for ever after a crash of the browser.
    this.#ended = once(this.#child, "exit").then(([code, signal]) => ({
      error: { message: `Chromium has ended with ${signal ?? `exit code ${code}`}` },
    }));
    (this.#child.stdio[3] as Writable).on("error", () => {}); // its end is reported instead
    let parts: Buffer[] = [];
    (this.#child.stdio[4] as Readable).on("data", (chunk: Buffer) => {
      let from = 0;
      for (let end = chunk.indexOf(0); end >= 0; end = chunk.indexOf(0, from)) {
        const text = Buffer.concat([...parts, chunk.subarray(from, end)]).toString();
        parts = [];
        from = end + 1;
        this.#receive(JSON.parse(text) as Message);
      }
      parts.push(chunk.subarray(from));
    });
  }

  /** @throws when no Chromium is installed */
  static start(): Chromium {
    const named = process.env["WALNUT_CHROMIUM"];
    const program = named ?? NAMES.find((name) => spawnSync("sh", ["-c", `command -v "$0"`, name]).status === 0);
    if (program === undefined)
      throw new Error(
        "Chromium is not installed: run 'apt-get install chromium', or name the program in WALNUT_CHROMIUM",
      );
    return new Chromium(program);
  }

  async open(url: string): Promise<Page> {
    const { targetId } = await this.send("Target.createTarget", { url: "about:blank" });
    const { sessionId } = await this.send("Target.attachToTarget", { targetId, flatten: true });
    const page = new Page((method, params) => this.send(method, params, String(sessionId)));
    this.#pages.set(String(sessionId), page);
    for (const domain of ["Page", "Runtime", "Log", "Network"]) await page.send(`${domain}.enable`);
    await page.send("Page.navigate", { url });
    return page;
  }

  async send(method: string, params: Json = {}, sessionId?: string): Promise<Json> {
    const id = ++this.#lastId;
    const answer = new Promise<Message>((resolve) => this.#pending.set(id, resolve));
    const text = JSON.stringify({ id, method, params, ...(sessionId === undefined ? {} : { sessionId }) });
    (this.#child.stdio[3] as Writable).write(`${text}\0`);
    const { result, error } = await Promise.race([answer, this.#ended]);
    if (error !== undefined) throw new Error(`${method}: ${error.message}`);
    return result ?? {};
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.send("Browser.close")]); // it may end before it answers
    await this.#closed;
    rmSync(this.#profile, { recursive: true, force: true });
  }

  #receive(message: Message): void {
    if (message.id === undefined) {
      this.#pages.get(message.sessionId ?? "")?.receive(message.method ?? "", message.params ?? {});
      return;
    }
    this.#pending.get(message.id)?.(message);
    this.#pending.delete(message.id);
  }
}

/** Names and codes of the keys that the tests press. */
const KEYS: Readonly<Record<string, { readonly code: number; readonly text?: string }>> = {
  Tab: { code: 9 },
  Enter: { code: 13, text: "\r" },
  Escape: { code: 27 },
  ArrowLeft: { code: 37 },
  ArrowRight: { code: 39 },
};

export class Page {
  /** Errors, violations of the security policy, and dialogs. */
  readonly problems: string[] = [];
  /** The URLs of all requests. */
  readonly requests: string[] = [];
  readonly send: (method: string, params?: Json) => Promise<Json>;
  #onLoad: (() => void) | undefined;

  constructor(send: (method: string, params?: Json) => Promise<Json>) {
    this.send = send;
  }

  receive(method: string, params: Json): void {
    if (method === "Network.requestWillBeSent") this.requests.push((params["request"] as { url: string }).url);
    if (method === "Page.loadEventFired") this.#onLoad?.();
    const isProblem = ["Runtime.exceptionThrown", "Log.entryAdded", "Page.javascriptDialogOpening"].includes(method);
    if (isProblem) this.problems.push(JSON.stringify(params));
  }

  /** Waits for the new document: an expression that is evaluated during the change fails. */
  async reload(): Promise<void> {
    await Promise.all([new Promise<void>((resolve) => (this.#onLoad = resolve)), this.send("Page.reload")]);
  }

  /** The value of an expression in the page. */
  async evaluate<Value>(expression: string): Promise<Value> {
    const { result, exceptionDetails } = await this.send("Runtime.evaluate", {
      expression,
      returnByValue: true,
      awaitPromise: true,
    });
    if (exceptionDetails !== undefined) throw new Error(`${expression}: ${JSON.stringify(exceptionDetails)}`);
    return (result as { value: Value }).value;
  }

  /** Waits until the expression is true, and repeats `meanwhile` until then. */
  async until(expression: string, meanwhile?: () => Promise<unknown>): Promise<void> {
    const end = performance.now() + WAIT_MS_MAX;
    while (!(await this.evaluate<boolean>(`Boolean(${expression})`))) {
      if (performance.now() > end) {
        const text = await this.evaluate<string>("document.body.innerText");
        throw new Error(`not true after ${WAIT_MS_MAX} ms: ${expression}\nThe page has:\n${text.slice(0, 2000)}`);
      }
      await Promise.all([meanwhile?.(), sleep(POLL_MS)]);
    }
  }

  async press(key: string): Promise<void> {
    const { code, text } = KEYS[key]!;
    const event = { key, code: key, windowsVirtualKeyCode: code };
    await this.send("Input.dispatchKeyEvent", { ...event, type: text === undefined ? "rawKeyDown" : "keyDown", text });
    await this.send("Input.dispatchKeyEvent", { ...event, type: "keyUp" });
  }

  /** Presses Tab until the focus is on an element that matches the selector. */
  async tabTo(selector: string): Promise<void> {
    for (let i = 0; i < 200; i++) {
      await this.press("Tab");
      if (await this.evaluate<boolean>(`document.activeElement.matches(${JSON.stringify(selector)})`)) return;
    }
    throw new Error(`the Tab key does not reach ${selector}`);
  }

  async show(width: number, scheme: "light" | "dark"): Promise<void> {
    const size = { width, height: 900, deviceScaleFactor: 1, mobile: false };
    await this.send("Emulation.setDeviceMetricsOverride", size);
    await this.send("Emulation.setEmulatedMedia", { features: [{ name: "prefers-color-scheme", value: scheme }] });
  }

  /** A picture of the whole page as PNG. */
  async picture(heightMax = 3_000): Promise<Buffer> {
    const [width, height] = await this.evaluate<[number, number]>(
      `[innerWidth, Math.min(${heightMax}, document.documentElement.scrollHeight)]`,
    );
    const clip = { x: 0, y: 0, width, height, scale: 1 };
    const { data } = await this.send("Page.captureScreenshot", { captureBeyondViewport: true, clip });
    return Buffer.from(String(data), "base64");
  }
}

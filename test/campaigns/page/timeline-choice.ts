/** Makes a choice on the Timeline as a user does, and reads what the page then shows. */
import type { Filter } from "../../../src/tools/explorer/timeline/views.ts";
import type { Page } from "./chromium.ts";

/** A request in the list beside the chart. */
export interface ListedRequest {
  /** Its revision; null if it has made none. */
  readonly revision: number | null;
  /** What it did, such as `1 updated, 2 deleted`. */
  readonly effect: string;
  /** Its key, or the prefix of its keys followed by `…`. */
  readonly key: string;
  readonly by: string;
}

export interface ShownChoice {
  readonly requests: readonly ListedRequest[];
  /** The command that lists the plan, and the one that writes. */
  readonly commands: readonly string[];
}

const textsOf = (selector: string): string =>
  `[...document.querySelectorAll(${JSON.stringify(selector)})].map((each) => each.textContent)`;

/** The texts of the buttons of all mass deletions, once the Timeline is read. */
export async function massDeletions(page: Page): Promise<string[]> {
  await page.until("document.querySelector('.tl-changes li')");
  return page.evaluate(
    "[...document.querySelectorAll('.tl-deletions button')].map((button) => [...button.children].slice(0, -1).map((part) => part.textContent).join(' '))",
  );
}

/** @param endpoint is typed into the field that a source without a server has */
export async function choose(page: Page, selector: string, endpoint: string): Promise<ShownChoice> {
  await page.click(selector);
  return shownChoice(page, endpoint);
}

/** Drags the mouse across the chart, between two bars that have changes. They count from 1. */
export async function dragAcross(page: Page, firstBar: number, lastBar: number): Promise<void> {
  const steps = [
    ["mousePressed", firstBar],
    ["mouseMoved", lastBar],
    ["mouseReleased", lastBar],
  ] as const;
  for (const [type, bar] of steps) {
    const point = await page.evaluate<{ x: number; y: number }>(`(() => {
      const bar = document.querySelector(".tl-bars > :nth-child(${bar} of :has(i))");
      bar.scrollIntoView({ block: "nearest" });
      const { x, y, width, height } = bar.getBoundingClientRect();
      return { x: x + width / 2, y: y + height / 2 };
    })()`);
    await page.send("Input.dispatchMouseEvent", { type, ...point, button: "left", clickCount: 1 });
  }
}

/** Fills in the fields above the list, which must be empty. */
export async function narrow(page: Page, { prefix, user, onlyDeletes }: Filter): Promise<void> {
  if (prefix !== undefined) {
    await page.click("#tl-prefix");
    await page.send("Input.insertText", { text: prefix });
  }
  // The menu of a `select` is a window of its own, which the page's events do not reach.
  if (user !== undefined) {
    await page.evaluate(`(() => {
      const select = document.querySelector("#tl-user");
      select.value = ${JSON.stringify(user)};
      select.dispatchEvent(new Event("change"));
    })()`);
  }
  if (onlyDeletes === true) await page.click("#tl-deletes");
}

/** Reads the whole list, and the commands. */
export async function shownChoice(page: Page, endpoint: string): Promise<ShownChoice> {
  await page.until("document.querySelector('.tl-range:not([aria-busy]) h2')");
  const rowCount = "document.querySelectorAll('.tl-changes li').length";
  while (await page.evaluate("!document.querySelector('.tl-scroller > button').hidden")) {
    const shown = await page.evaluate<number>(rowCount);
    await page.click(".tl-scroller > button");
    await page.until(`${rowCount} > ${shown}`);
  }
  if (await page.evaluate("document.querySelector('#tl-endpoint') !== null")) {
    await page.evaluate("document.querySelector('#tl-endpoint').select()");
    await page.send("Input.insertText", { text: endpoint });
  }
  const requests = await page.evaluate<
    ListedRequest[]
  >(`[...document.querySelectorAll(".tl-changes li")].map((item) => ({
    revision: Number(/revision (\\d+)/.exec(item.querySelector("button").title)?.[1]) || null,
    effect: item.querySelector(".tl-verb").textContent,
    key: item.querySelector(".tl-key")?.textContent ?? "…",
    by: item.querySelector(".tl-by")?.textContent ?? "",
  }))`);
  return { requests, commands: await page.evaluate(textsOf(".tl-range pre")) };
}

/** The selector of a mass deletion's button. @param nth from 0 */
export function massDeletion(nth: number): string {
  return `.tl-deletions li:nth-child(${nth + 1}) button`;
}

/** Whether the list names the key, by itself or by a prefix. */
export function names({ requests }: ShownChoice, key: string): boolean {
  return requests.some((request) =>
    request.key.endsWith("…") ? key.startsWith(request.key.slice(0, -1)) : key === request.key,
  );
}

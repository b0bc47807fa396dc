/** What the tests of the page ask it, and the checks that every view must pass. */
import assert from "node:assert/strict";
import type { Page } from "./chromium.js";

/** A key as it is named in addresses. */
export const idOf = (key: string): string => Buffer.from(key).toString("base64url");

/** An expression: whether an element that matches the selector contains the text. */
export function has(selector: string, text: string): string {
  return `[...document.querySelectorAll(${JSON.stringify(selector)})].some((each) => each.textContent.includes(${JSON.stringify(text)}))`;
}

/** The view is not wider than the window, from 400 to 1280 pixels. */
export async function checkWidths(page: Page, view: string): Promise<void> {
  for (const width of [400, 1280]) {
    await page.show(width, "light");
    const found = await page.evaluate<number>("document.documentElement.scrollWidth");
    assert.ok(found <= width, `${view} is ${found} pixels wide in a window of ${width}`);
  }
}

/** Nothing failed, nothing was loaded from elsewhere, and no text became HTML. */
export async function checkHarmless(page: Page, url: string): Promise<void> {
  assert.deepEqual(page.problems, []);
  assert.deepEqual(
    page.requests.filter((request) => !request.startsWith(url) && !request.startsWith("data:")),
    [],
  );
  assert.equal(
    await page.evaluate(
      "document.title.includes('broken') || document.querySelector('main img, main script') !== null",
    ),
    false,
  );
}

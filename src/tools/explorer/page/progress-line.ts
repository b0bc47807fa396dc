/**
 * The line below the top bar of the web page of `walnut open`. It shows the progress of a long
 * read.
 */
import { byId, element } from "./dom.ts";

/** A read that ends sooner shows no progress. */
const APPEAR_DELAY_MS = 150;

/** The progress of one read. The page has only one line for it, which the newest read takes over. */
export class ProgressLine {
  static #newest: ProgressLine | undefined;

  readonly #bar = element("progress", {});
  readonly #label = element("span", {}, "Reading");
  readonly #appearTimer: number;

  constructor() {
    ProgressLine.#newest = this;
    this.#appearTimer = window.setTimeout(() => {
      if (ProgressLine.#newest === this) byId("status").replaceChildren(this.#label, this.#bar);
    }, APPEAR_DELAY_MS);
  }

  /** Shows the name of the current step and its progress. A `total` of 0 means that it is unknown. */
  update(step: string, done: number, total: number): void {
    if (this.#label.textContent !== step) this.#label.textContent = step;
    if (total > 0) this.#bar.value = done / total;
    else this.#bar.removeAttribute("value");
  }

  /** Removes the line, unless a newer read has taken it over. */
  end(): void {
    window.clearTimeout(this.#appearTimer);
    if (ProgressLine.#newest === this) byId("status").replaceChildren();
  }
}

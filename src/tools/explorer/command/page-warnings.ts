/**
 * Collects the notes of `walnut open`, which the page shows as warnings above each view. So the
 * page never says less than the terminal. A warning about the state of the files holds only until
 * the files are read again.
 */
import { wallNow } from "../../../base/platform/node/real-time.ts";
import type { WarningsView, WarningView } from "../views.ts";

export class PageWarnings {
  #warnings: readonly WarningView[] = [];
  /** The number of warnings at the beginning of the list that `clear` keeps. */
  #lastingCount = 0;
  /** Grows with each change, so that the page can tell whether its warnings are current. */
  #version = 0;

  get view(): WarningsView {
    return { version: this.#version, list: this.#warnings };
  }

  /** Adds a warning, unless the list already has its text. */
  add(text: string): void {
    if (this.#warnings.some((warning) => warning.text === text)) return;
    this.#replaceWarnings([...this.#warnings, { time: wallNow(), text }]);
  }

  /** Protects all present warnings from `clear`. */
  keepAll(): void {
    this.#lastingCount = this.#warnings.length;
  }

  /** Removes the warnings that were added after the last `keepAll`. */
  clear(): void {
    this.#replaceWarnings(this.#warnings.slice(0, this.#lastingCount));
  }

  #replaceWarnings(warnings: readonly WarningView[]): void {
    this.#warnings = warnings;
    this.#version++;
  }
}

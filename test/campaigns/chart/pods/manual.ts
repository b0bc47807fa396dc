/** Takes commands from the manual, so that the scenarios run them as they are written. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { stepsOf } from "../../../manual/page.ts";
import { PROJECT } from "../../../support/binaries.ts";

/** The page with the chart's values, its security settings and the recipes for a dependency. */
export const CHART_REFERENCE = "docs/reference/chart.md";

/** The text of a page from a heading to the next one. */
export class Section {
  readonly #place: string;
  readonly #text: string;

  constructor(heading: string, page = "docs/operate/kubernetes.md") {
    const sections = readFileSync(join(PROJECT, page), "utf8").split(/^##+ /m);
    this.#place = `"${heading}" in ${page}`;
    this.#text =
      sections.find((text) => text.startsWith(`${heading}\n`)) ??
      assert.fail(`there is no ${this.#place}`);
  }

  /** Its `sh` blocks. The tests of the manual skip them, since they have no cluster. */
  get blocks(): string[] {
    const steps = stepsOf(this.#text.replaceAll(/<!-- test: skip: .*-->/g, ""), this.#place);
    assert.ok(steps.length > 0, `${this.#place} has no commands`);
    return steps.map(({ commands }) => commands);
  }

  /** Its first `yaml` block. */
  get values(): string {
    return (
      /^( *)```yaml\n([^]*?)^\1```/m.exec(this.#text)?.[2] ??
      assert.fail(`${this.#place} has no values`)
    );
  }

  /** The first command within a sentence that contains these words. */
  inline(words: string): string {
    const spans = [...this.#text.matchAll(/`([^`\n]+)`/g)].map(([, span]) => span!);
    return (
      spans.find((span) => span.includes(words)) ??
      assert.fail(`${this.#place} has no command with "${words}"`)
    );
  }
}

/** All `sh` blocks of a section, as one script. */
export const manual = (heading: string, page?: string): string =>
  new Section(heading, page).blocks.join("");

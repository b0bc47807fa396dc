/** The manual's lines that install the packages. They are run as they are written. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { PROJECT } from "../../../packaging/release.ts";

const PAGE = "docs/start/install.md";

/** The one line of the page that names this package. */
export function installLine(path: string): string {
  const lines = readFileSync(join(PROJECT, PAGE), "utf8").split("\n");
  const found = lines.filter((line) => line.split(/[ /]/).includes(basename(path)));
  assert.equal(found.length, 1, `${PAGE} must have one line that installs ${basename(path)}`);
  return found[0]!;
}

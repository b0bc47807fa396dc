/** The test that the README shows. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PROJECT } from "../../support/binaries.ts";

/** Writes it into a folder, under the name in its first line, and returns that name. */
export function writeReadmeExample(folder: string): string {
  const [, code, name] =
    /^```js\n(\/\/ (\S+\.test\.mjs)[^]*?)^```/m.exec(
      readFileSync(join(PROJECT, "README.md"), "utf8"),
    ) ?? [];
  assert.ok(
    code !== undefined && name !== undefined,
    "README.md has no js block that begins with `// NAME.test.mjs`",
  );
  writeFileSync(join(folder, name), code);
  return name;
}

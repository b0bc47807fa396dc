/** Runs the commands of the documentation. */
import assert from "node:assert/strict";
import test from "node:test";
import { PROJECT, skipReason } from "../support/binaries.ts";
import { readManual } from "./manual.ts";
import { hasCommands, runPages, stepsOf } from "./page.ts";
import { stagesOf } from "./stages.ts";

const paths = [...readManual(PROJECT)]
  .filter(([, text]) => hasCommands(text))
  .map(([path]) => path);

for (const { pages, before } of stagesOf(paths)) {
  test(
    `the commands of ${pages.join(", ")} succeed and print what is shown`,
    { skip: skipReason() },
    async (t) => {
      t.diagnostic(`${await runPages(pages, before)} blocks`);
    },
  );
}

test("a page's commands are found in order, without those that are skipped", () => {
  const page = [
    "<!-- test: set up -->",
    "```sh\nfirst\n```\n\n```text\n1\n```",
    "<!-- test: skip: not here -->",
    "```sh\nnever\n```",
    "<!-- test: exits with 2 -->",
    "   ```sh\n   second \\\n     line\n   ```",
    "```js\nother\n```",
  ].join("\n\n");
  assert.deepEqual(stepsOf(page, "a.md"), [
    { commands: "set up", place: "a.md:1", output: undefined, exitCode: 0 },
    { commands: "first\n", place: "a.md:3", output: "1\n", exitCode: 0 },
    { commands: "second \\\n  line\n", place: "a.md:19", output: undefined, exitCode: 2 },
  ]);
});

/** The examples of `walnut/testing`. Those of docs/develop/testing-with-etcd.md are one program, which prints what the page says. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { PROJECT } from "../support/binaries.js";
import { run } from "../support/tools.js";

test("the program of docs/develop/testing-with-etcd.md prints what the page says", async () => {
  const page = readFileSync(join(PROJECT, "docs/develop/testing-with-etcd.md"), "utf8");
  const blocks = (language: string): string =>
    [...page.matchAll(new RegExp(`^\`\`\`${language}\n([^]*?)^\`\`\``, "gm"))].map(([, code]) => code).join("");
  // A program in the project's folder finds `walnut` by its own name.
  const { code, stdout, stderr } = await run(process.execPath, ["--input-type=module", "--eval", blocks("js")], {
    cwd: PROJECT,
  });
  assert.deepEqual([stdout, stderr, code], [blocks("text"), "", 0]);
});

test("the README's test passes", async () => {
  const [, program = ""] = /```js\n([^]*?)```/.exec(readFileSync(join(PROJECT, "README.md"), "utf8")) ?? [];
  const args = ["--test-reporter=tap", "--input-type=module", "--eval", program];
  // With this runner's variable, the program would report to it instead of printing.
  const { code, stdout, stderr } = await run("env", ["-u", "NODE_TEST_CONTEXT", process.execPath, ...args], {
    cwd: PROJECT,
  });
  assert.deepEqual([stderr, code], ["", 0], stdout);
  assert.match(stdout, /^# pass 1$/m);
});

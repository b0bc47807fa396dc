/**
 * The examples of `walnut/testing`. Those of docs/develop/testing-with-etcd.md are one program,
 * which prints what the page says.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { PROJECT } from "../support/binaries.ts";
import { run } from "../support/tools.ts";
import { runScript, scriptsOf } from "./scripts.ts";

const PAGE = "docs/develop/testing-with-etcd.md";

test("the program of docs/develop/testing-with-etcd.md prints what the page says", async (t) => {
  const [program] = scriptsOf(readFileSync(join(PROJECT, PAGE), "utf8"), PAGE);
  await runScript(t, program!);
});

test("the README's test passes", async () => {
  const [, program = ""] =
    /```js\n([^]*?)```/.exec(readFileSync(join(PROJECT, "README.md"), "utf8")) ?? [];
  const args = ["--test-reporter=tap", "--input-type=module", "--eval", program];
  // With this runner's variable, the program would report to it instead of printing.
  const { code, stdout, stderr } = await run(
    "env",
    ["-u", "NODE_TEST_CONTEXT", process.execPath, ...args],
    {
      cwd: PROJECT,
    },
  );
  assert.deepEqual([stderr, code], ["", 0], stdout);
  assert.match(stdout, /^# pass 1$/m);
});

/** The generated pages below docs/reference/ match the code. */
import assert from "node:assert/strict";
import { join } from "node:path";
import test from "node:test";
import { PROJECT } from "../support/binaries.ts";
import { run } from "../support/tools.ts";

test("the reference is up to date", async () => {
  const { code, stderr } = await run(process.execPath, [
    join(PROJECT, "scripts/generate/reference.ts"),
    "--check",
  ]);
  assert.equal(code, 0, stderr);
});

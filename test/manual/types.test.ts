/**
 * Every example in JavaScript or TypeScript of the README and the manual compiles as strict
 * TypeScript.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { PROJECT } from "../support/binaries.ts";
import { readManual } from "./manual.ts";
import { compileScripts, scriptsOf } from "./scripts.ts";

test("the examples of the manual compile as strict TypeScript", async (t) => {
  const scripts = [...readManual(PROJECT)].flatMap(([page, text]) => scriptsOf(text, page));
  assert.ok(scripts.length > 20, `${scripts.length} examples`);
  await compileScripts(t, scripts);
});

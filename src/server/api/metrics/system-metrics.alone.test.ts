import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { openDescriptors } from "./system-metrics.ts";

test("open descriptors are listed only where the size of their directory is not their number", () => {
  const listed = readdirSync("/proc/self/fd").length - 1;
  assert.equal(openDescriptors(), listed);
  assert.equal(openDescriptors({ size: 0 }), listed);
  assert.equal(openDescriptors({ size: 5_000 }), 5_000);
});

/** A rewrite of the bundle that no longer matches fails the build. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { PROJECT } from "../support/binaries.ts";

test("a build names the rewrite that matches nothing, and writes no package", (t) => {
  const root = mkdtempSync(join(tmpdir(), "walnut-bundle-"));
  t.after(() => rmSync(root, { recursive: true }));
  for (const name of ["scripts", "src", "package.json", "tsconfig.json"]) {
    cpSync(join(PROJECT, name), join(root, name), {
      recursive: true,
      filter: (path) => !path.endsWith(".test.ts"),
    });
  }
  symlinkSync(join(PROJECT, "node_modules"), join(root, "node_modules"));
  // As if a new bundler gave the variables of packages other names.
  const step = join(root, "scripts/bundle/lazy-modules.ts");
  writeFileSync(
    step,
    readFileSync(step, "utf8").replace('startsWith("import_")', 'startsWith("other_")'),
  );

  const { status, stderr } = spawnSync(process.execPath, [join(root, "scripts/bundle.ts")], {
    encoding: "utf8",
  });
  assert.equal(status, 1);
  assert.match(stderr, /these rewrites of the bundle match nothing: lazy packages[,;]/);
  assert.equal(existsSync(join(root, "dist/package")), false);
});

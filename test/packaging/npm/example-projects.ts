/**
 * Installs the projects of `examples/` as their readers have them: outside the checkout, with
 * everything but Walnut from the npm registry.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { PROJECT } from "../../support/binaries.ts";

/** A folder with copies of some examples and one installation for all of them. */
export function project(
  t: TestContext,
  examples: readonly string[],
  walnut: (folder: string) => string,
): string {
  const folder = mkdtempSync(join(tmpdir(), "walnut-examples-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const isSource = (path: string): boolean => !/[/\\](?:node_modules|dist)$/.test(path);
  for (const name of examples) {
    cpSync(join(PROJECT, "examples", name), join(folder, name), {
      recursive: true,
      filter: isSource,
    });
  }
  const devDependencies = { walnut: walnut(folder) };
  writeFileSync(
    join(folder, "package.json"),
    JSON.stringify({ private: true, workspaces: examples, devDependencies }),
  );
  const printed = npm(folder, "install", "--no-audit", "--no-fund", "--prefer-offline");
  assert.doesNotMatch(
    printed,
    /install-scripts.*(?:walnut|koromix|node-rs)/,
    "nothing of Walnut runs a script",
  );
  return folder;
}

/** Returns all that npm printed. */
export function npm(cwd: string, ...args: readonly string[]): string {
  // The examples' runners would take the variables of this one for their own.
  const { NODE_TEST_CONTEXT: _context, NODE_OPTIONS: _options, ...env } = process.env;
  env["NODE_EXTRA_CA_CERTS"] ??= env["WALNUT_NPM_CA_CERTS"]; // see scripts/test.ts
  const run = spawnSync("npm", args, { cwd, env, encoding: "utf8" });
  const printed = run.stdout + run.stderr;
  assert.equal(run.status, 0, `npm ${args.join(" ")} in ${cwd}\n${printed}`);
  return printed;
}

/** What follows `npm ci` in a checkout. It runs in a copy without packages, so it needs no registry. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { PROJECT } from "../support/binaries.ts";

test("the nested installs do not inherit allow-scripts, which npm rejects in a variable", (t) => {
  const root = mkdtempSync(join(tmpdir(), "walnut-prepare-"));
  t.after(() => rmSync(root, { recursive: true }));
  cpSync(join(PROJECT, "scripts"), join(root, "scripts"), { recursive: true });
  writeFileSync(join(root, "scripts/package.json"), '{ "type": "module" }');
  writeFileSync(join(root, "scripts/bundle.ts"), "");
  writeFileSync(
    join(root, "scripts/project/link-toolchain.ts"),
    "export function linkToolchain() {}",
  );
  // It stands for the releases of npm that have this setting, whichever release the machine has.
  const npm = join(root, "npm-cli.js");
  writeFileSync(
    npm,
    `if (process.env.npm_config_allow_scripts !== undefined) throw new Error("EALLOWSCRIPTS");
    if (process.argv[2] === "ci") require("node:fs").mkdirSync(process.argv[4] + "/node_modules");`,
  );
  mkdirSync(join(root, "toolchain/runtime"), { recursive: true });
  const env = { npm_command: "ci", npm_execpath: npm, npm_config_allow_scripts: "some-tool" };
  const run = spawnSync(process.execPath, [join(root, "scripts/project/prepare.ts")], {
    env,
    encoding: "utf8",
  });
  assert.equal(run.status, 0, run.stderr);
  for (const folder of ["toolchain", "toolchain/runtime"]) {
    assert.ok(existsSync(join(root, folder, "node_modules")));
  }
});

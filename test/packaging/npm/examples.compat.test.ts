/** The example projects with the package from `npm pack`. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { pack } from "../../support/packed.ts";
import { npm, project } from "./example-projects.ts";

test("from the packed package: the tests with Vitest and Jest pass, and compile with each kind of module resolution", (t) => {
  const folder = project(t, ["vitest", "jest", "node-test"], (target) => `file:${pack(target)}`);
  for (const name of ["vitest", "jest"]) npm(join(folder, name), "test");

  const tsc = join(folder, "node_modules/typescript/bin/tsc");
  for (const compilerOptions of [
    { module: "node16" },
    { module: "nodenext" },
    { module: "preserve", moduleResolution: "bundler" },
  ]) {
    const common = {
      strict: true,
      noEmit: true,
      skipLibCheck: true,
      target: "es2023",
      types: ["node"],
    };
    const include = ["vitest", "jest", "node-test"].flatMap((name) => [
      `${name}/src`,
      `${name}/test`,
    ]);
    const settings = { compilerOptions: { ...common, ...compilerOptions }, include };
    writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(settings));
    const run = spawnSync(process.execPath, [tsc, "-p", folder], { encoding: "utf8" });
    assert.deepEqual([run.status, run.stdout], [0, ""], JSON.stringify(compilerOptions));
  }
});

/**
 * The package in programs of every kind: CommonJS and ES modules, strict TypeScript, and bundles
 * with and without its native parts.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { after } from "node:test";
import { checkPackage, createPackageFromTarballData } from "@arethetypeswrong/core";
import { publint } from "publint";
import { HANG_MS } from "../../../src/base/test-support/until.ts";
import { PROJECT } from "../../support/binaries.ts";
import { BUNDLERS } from "./bundlers.ts";
import { installPacked } from "../../support/packed.ts";

const folder = mkdtempSync(join(tmpdir(), "walnut-package-"));
after(() => rmSync(folder, { recursive: true, force: true }));
const packed = installPacked(folder, ["@types", "undici-types"]);
const entries = Object.keys(packed.exports).map((entry) => entry.replace(/^\./, "walnut"));

/** Runs Node in the program's folder, or below it, and returns what it printed. */
function node(args: readonly string[], cwd = folder): string {
  const run = spawnSync(process.execPath, args, { cwd, encoding: "utf8", timeout: HANG_MS });
  assert.deepEqual([run.status, run.stderr], [0, ""], run.stdout);
  return run.stdout;
}

test("publint and attw report nothing", async () => {
  const archive = readFileSync(packed.archive);
  const bytes = archive.buffer.slice(archive.byteOffset, archive.byteOffset + archive.length);
  const { messages } = await publint({ pack: { tarball: bytes }, strict: true });
  assert.deepEqual(messages, []);
  const types = await checkPackage(createPackageFromTarballData(new Uint8Array(bytes)));
  assert.ok(types.types !== false);
  // The resolution `node10` ignores `exports`. TypeScript has removed it.
  const problems = types.problems.filter(
    (problem) => !("resolutionKind" in problem && problem.resolutionKind === "node10"),
  );
  assert.deepEqual(problems, []);
  assert.deepEqual(Object.keys(types.entrypoints), Object.keys(packed.exports));
});

test("each entry point has the same names and values when it is required and when it is imported", () => {
  const program = `
    (async () => {
      for (const name of ${JSON.stringify(entries)}) {
        const required = require(name);
        const { default: whole, "module.exports": _same, ...imported } = await import(name);
        const names = Object.keys(required);
        const isSame = whole === required && names.every((each) => imported[each] === required[each]);
        console.log(name, names.length > 0 && isSame && names.length === Object.keys(imported).length);
      }
    })();`;
  writeFileSync(join(folder, "same.cjs"), program);
  assert.equal(node(["same.cjs"]), entries.map((name) => `${name} true\n`).join(""));
});

test("strict TypeScript compiles a CommonJS and an ES module, the package's declarations included", () => {
  const imports = entries.map((name, i) => `import * as part${i} from "${name}";`).join("\n");
  const use = `
    export const parts = [${entries.map((_, i) => `part${i}`).join()}];
    export const options: part0.WalnutOptions = { dataDir: "data" };
    // @ts-expect-error the types are known
    export const wrong: part0.WalnutOptions = { dataDir: 7 };`;
  for (const file of ["program.mts", "program.cts"]) {
    writeFileSync(join(folder, file), imports + use);
  }
  const settings = ["--strict", "--noEmit", "--types", "node", "--module", "node16"];
  const tsc = join(PROJECT, "node_modules/typescript/bin/tsc");
  assert.equal(node([tsc, ...settings, "program.mts", "program.cts"]), "");
});

test("the command keeps its compiled code, and uses none of a file that has changed", () => {
  const files = join(folder, "node_modules/walnut/dist/package");
  const version = (): string => node([join(files, "walnut.cjs"), "version"]);
  const printed = version();
  assert.match(printed, /^walnut version: /m);
  const kept = readFileSync(join(files, "cache/commands"));
  assert.equal(version(), printed);
  assert.deepEqual(readFileSync(join(files, "cache/commands")), kept, "nothing is compiled again");

  const name = readdirSync(files).find(
    (each) => each.endsWith(".cjs") && textOf(each).includes("walnut version: "),
  )!;
  writeFileSync(join(files, name), textOf(name).replace("walnut version: ", "WALNUT VERSION: "));
  assert.match(version(), /^WALNUT VERSION: /m);

  function textOf(file: string): string {
    return readFileSync(join(files, file), "utf8");
  }
});

/** For each argument, `here` or `worker`, prints `served`, or why the member did not start. */
const PROGRAM = `
  import { mkdtempSync, rmSync } from "node:fs";
  import { tmpdir } from "node:os";
  import { join } from "node:path";
  import { Walnut } from "walnut";

  async function main() {
    const dataDir = mkdtempSync(join(tmpdir(), "walnut-bundle-"));
    try {
      for (const worker of process.argv.slice(2).map((where) => where === "worker")) {
        const walnut = await Walnut.start({ dataDir, worker, auth: { bcryptCost: 4 }, listenClientUrls: "http://127.0.0.1:0" });
        const health = await fetch(walnut.clientUrls[0] + "/health");
        await walnut.client.put("a", "1");
        await walnut.stop();
        console.log(health.ok ? "served" : health.status);
      }
    } catch (error) {
      console.log(error.message);
    } finally {
      rmSync(dataDir, { recursive: true });
    }
  }
  main();`;

test("bundles run beside the native parts, also in a worker thread; without them, the error names the package to install", async (t) => {
  writeFileSync(join(folder, "bundled.mjs"), PROGRAM);
  const alone = join(folder, "..", `${folder.split("/").at(-1)}-alone`);
  mkdirSync(alone);
  t.after(() => rmSync(alone, { recursive: true, force: true }));
  for (const [name, bundle] of Object.entries(BUNDLERS)) {
    const file = await bundle(folder, "bundled.mjs");
    assert.equal(node([file, "here", "worker"]), "served\nserved\n", name);
    copyFileSync(join(folder, file), join(alone, file));
    const native = `@koromix/koffi-${process.platform}-${process.arch}`;
    const advice = `run 'npm install ${native}@${packed.optionalDependencies[native]}'`;
    // The thread's code is the same text in every bundle, so one shows that it needs no file of the
    // package.
    for (const where of name === "webpack" ? ["here", "worker"] : ["here"]) {
      assert.ok(node([file, where], alone).includes(advice), name);
    }
  }
});

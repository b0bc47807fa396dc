/** Every example in JavaScript or TypeScript of the README and the manual compiles as strict TypeScript. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { PROJECT } from "../support/binaries.js";
import { run } from "../support/tools.js";

/** The `js` blocks of these pages are one program. All other blocks stand alone. */
const PROGRAMS = ["docs/develop/client.md", "docs/develop/testing-with-etcd.md"];

/** What a block may use without declaring it, and the packages that this project does not install. */
const CONTEXT = `
  declare const etcd: import("walnut/client").Etcd;
  declare const startEtcd: typeof import("walnut/testing").startEtcd;
  declare const Walnut: typeof import("walnut").Walnut;
  declare const node: import("walnut/raft").RawNode;
  declare const send: Step, save: Step, apply: Step;
  type Step = (...parts: unknown[]) => void;
  declare module "vitest";
  declare module "zod";`;

/** The modules of a page. Each line of code has the number that it has on the page. */
function modulesOf(path: string): string[] {
  const page = readFileSync(join(PROJECT, path), "utf8");
  const program: string[] = [];
  const modules = [program];
  for (const { index, 1: language, 2: code } of page.matchAll(/^ *```(js|ts)\n([^]*?)^ *```$/gm)) {
    const lines = language === "js" && PROGRAMS.includes(path) ? program : [];
    if (lines !== program) modules.push(lines);
    const first = page.slice(0, index).split("\n").length;
    for (const [i, line] of code!.trimEnd().split("\n").entries()) lines[first + i] = line;
  }
  return modules.filter((lines) => lines.length > 0).map((lines) => lines.join("\n"));
}

test("the examples of the manual compile as strict TypeScript", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "walnut-types-"));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(PROJECT, join(folder, "node_modules", "walnut"));
  for (const scope of ["@types", "@grpc"]) {
    symlinkSync(join(PROJECT, "node_modules", scope), join(folder, "node_modules", scope));
  }
  const pages = readdirSync(join(PROJECT, "docs"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => `docs/${name}`);
  const files = ["README.md", ...pages].flatMap((path) =>
    modulesOf(path).map((code, i) => ({ name: `${path.replaceAll("/", "_")}.${i}.mts`, code })),
  );
  assert.ok(files.length > 20, `${files.length} examples`);
  for (const { name, code } of files) writeFileSync(join(folder, name), code);
  writeFileSync(join(folder, "context.d.ts"), CONTEXT);

  const tsc = join(PROJECT, "node_modules/typescript/bin/tsc");
  const settings = ["--strict", "--noEmit", "--skipLibCheck", "--types", "node", "--module", "nodenext"];
  const args = [tsc, ...settings, "context.d.ts", ...files.map(({ name }) => name)];
  const { code, stdout, stderr } = await run(process.execPath, args, { cwd: folder });
  assert.equal(code, 0, `the numbers of the lines are those of the page:\n${stdout}${stderr}`);
});

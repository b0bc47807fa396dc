/** Finds, compiles and runs the examples in JavaScript and TypeScript of a manual. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { PROJECT } from "../support/binaries.ts";
import { run } from "../support/tools.ts";

/** A module of a page. */
export interface Script {
  readonly page: string;
  /** Each line has the number that it has on the page. */
  readonly code: string;
  /** What it prints, if it is the program of its page. */
  readonly output?: string;
}

/**
 * The `js` blocks of these pages are one program, and their `text` blocks its output. All other
 * blocks stand alone.
 */
const PROGRAMS = [
  "docs/develop/client.md",
  "docs/reference/client.md",
  "docs/develop/testing-with-etcd.md",
];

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

/** The modules of a page. Its program, if it has one, is the first. */
export function scriptsOf(text: string, page: string): Script[] {
  const program: string[] = [];
  const others: Script[] = [];
  for (const { index, 1: language, 2: code } of text.matchAll(/^ *```(js|ts)\n([^]*?)^ *```$/gm)) {
    const lines = language === "js" && PROGRAMS.includes(page) ? program : [];
    const first = text.slice(0, index).split("\n").length;
    for (const [i, line] of code!.trimEnd().split("\n").entries()) lines[first + i] = line;
    if (lines !== program) others.push({ page, code: lines.join("\n") });
  }
  if (program.length === 0) return others;
  const output = [...text.matchAll(/^```text\n([^]*?)^```/gm)].map(([, lines]) => lines).join("");
  return [{ page, code: program.join("\n"), output }, ...others];
}

/** @throws unless all compile as strict TypeScript */
export async function compileScripts(t: TestContext, scripts: readonly Script[]): Promise<void> {
  const folder = projectFolder(t);
  const files = scripts.map(({ page, code }, i) => ({
    name: `${page.replaceAll("/", "_")}.${i}.mts`,
    code,
  }));
  for (const { name, code } of files) writeFileSync(join(folder, name), code);
  writeFileSync(join(folder, "context.d.ts"), CONTEXT);

  const tsc = join(PROJECT, "node_modules/typescript/bin/tsc");
  const settings = [
    "--strict",
    "--noEmit",
    "--skipLibCheck",
    "--types",
    "node",
    "--module",
    "nodenext",
  ];
  const args = [tsc, ...settings, "context.d.ts", ...files.map(({ name }) => name)];
  const { code, stdout, stderr } = await run(process.execPath, args, { cwd: folder });
  assert.equal(code, 0, `the numbers of the lines are those of the page:\n${stdout}${stderr}`);
}

/**
 * @param serverUrl replaces the URL of a server that the page assumes
 * @throws if the script fails, or prints something other than its page shows
 */
export async function runScript(t: TestContext, script: Script, serverUrl?: string): Promise<void> {
  const program =
    serverUrl === undefined
      ? script.code
      : script.code.replaceAll("http://127.0.0.1:2379", serverUrl);
  // With this runner's variable, a test in the script would report to it instead of printing.
  const args = [
    "-u",
    "NODE_TEST_CONTEXT",
    process.execPath,
    "--input-type=module",
    "--eval",
    program,
  ];
  const { code, stdout, stderr } = await run("env", args, { cwd: projectFolder(t) });
  assert.deepEqual(
    [stderr, code],
    ["", 0],
    `an example of ${script.page} failed:\n${stdout}${stderr}`,
  );
  if (script.output !== undefined) assert.equal(stdout, script.output);
}

/** A temporary project that has installed this package. */
function projectFolder(t: TestContext): string {
  const folder = mkdtempSync(join(tmpdir(), "walnut-scripts-"));
  t.after(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(PROJECT, join(folder, "node_modules", "walnut"));
  for (const scope of ["@types", "@grpc"]) {
    symlinkSync(join(PROJECT, "node_modules", scope), join(folder, "node_modules", scope));
  }
  return folder;
}

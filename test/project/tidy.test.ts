/**
 * Rules for source files that the compiler and the linter do not check. Each failure names the
 * file, the line and what to do instead. `architecture.test.ts` has the rules for modules.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { isTestCode } from "../../scripts/project/architecture.ts";
import { PROJECT } from "../support/binaries.ts";
import { catalogued, collectCodes } from "../support/error-codes.ts";
import { codeOf, expectNone, findLines, readFiles } from "../support/source-files.ts";

const sources = readFiles("{src,sim,test,bench,packaging,scripts}/**/*.{ts,sh}");

test("the source files are found", () => {
  assert.ok(sources.some(({ path }) => path === "src/base/errors.ts"));
});

test("no code searches the text of one of our own errors", () => {
  // The names `message` and `text` are left out, because they also hold the words of etcd, Node and
  // libraries. `base/errors.ts` joins the parts of a text, and so may search them.
  const text = String.raw`(\b(detail|finding|advice)|\b(String|describeError)\(error\))`;
  const searched = String.raw`${text}[?!]?\.(includes|startsWith|endsWith|indexOf|match|search)\(`;
  const pattern = new RegExp(
    String.raw`${searched}|\b(detail|finding|advice)\.split\(|\.(test|exec)\([\w.]*${text}\)`,
  );
  const files = sources.filter(
    ({ path }) => path.startsWith("src/") && !isTestCode(path) && path !== "src/base/errors.ts",
  );
  expectNone(
    findLines(files, (line) => pattern.test(codeOf(line))),
    "give the error a code, or the fields of DetailParts in base/errors.ts: its text may be reworded",
  );
});

test("no file contains a path of one machine", () => {
  // The paths inside Bitnami's image are the same for all its users.
  const machinePath = /(^|["'`\s(=])\/(work|home|root|opt(?!\/bitnami\/)|Users)\/|\/tmp\/walnut/;
  const files = [...sources, ...readFiles("README.md", "CHANGELOG.md", ".ci/run", "docs/**/*.md")];
  expectNone(
    findLines(files, (line) => machinePath.test(line)),
    "use a path relative to the project's directory, os.tmpdir() or an option",
  );
});

test("every source file begins with a comment on its purpose", () => {
  const found = sources
    .filter(({ path }) => path.endsWith(".ts") && !path.endsWith(".test.ts"))
    .filter(({ lines }) => !/^(\/\*\*|\/\/ |#!)/.test(lines[0] ?? ""))
    .map(({ path }) => path);
  expectNone(found, "begin with a comment: purpose, invariants, format");
});

// The linter checks only the last part of a path, and no shell script.
test("the paths of source files are in kebab case", () => {
  const found = sources.map(({ path }) => path).filter((path) => !/^[a-z0-9./-]+$/.test(path));
  expectNone(found, "use kebab case, and name the file after what it exports");
});

test("docs/reference/errors.md lists every error code, and no others", () => {
  const codes = collectCodes(PROJECT);
  const page = catalogued(PROJECT);
  const missing = [...codes]
    .filter(([code]) => !page.has(code))
    .map(([code, where]) => `${code} (${where})`);
  expectNone(missing, "add a row for each: what it means, what to do");
  const obsolete = [...page.keys()].filter((code) => !codes.has(code));
  expectNone(obsolete, "remove the rows: nothing throws these errors any more");
  const empty = [...page]
    .filter(([, { meaning, advice }]) => meaning.length < 10 || advice.length < 10)
    .map(([code]) => code);
  expectNone(empty, "describe what it means and what to do");
});

test("the chart and the manual have the version of package.json", () => {
  const script = join(PROJECT, "scripts/project/copy-version.ts");
  const { status, stderr } = spawnSync(process.execPath, [script, "--check"], { encoding: "utf8" });
  assert.equal(status, 0, stderr);
});

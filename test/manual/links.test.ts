/** Links between the pages, and mentions of pages in the code, lead somewhere. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";
import { PROJECT } from "../support/binaries.ts";
import { anchorsOf, brokenLinks, fileOf, linksOf, resolves } from "./links.ts";

const read = (path: string): string => readFileSync(join(PROJECT, path), "utf8");

const filesIn = (...folders: readonly string[]): string[] =>
  folders.flatMap((folder) =>
    readdirSync(join(PROJECT, folder), { recursive: true, encoding: "utf8" }).map(
      (name) => `${folder}/${name}`,
    ),
  );

const sources = filesIn("src", "sim", "test", "bench", "packaging", "scripts");
const pages = [
  ...readdirSync(PROJECT),
  "examples/README.md",
  ...filesIn("docs"),
  ...sources,
].filter((path) => path.endsWith(".md"));

test("links and anchors are found outside of code", () => {
  const page =
    "# `a`, b\n[x](b.md#c) `f[0](y)` [z](https://example.com)\n```sh\n# no [n](o)\n```\n## A b\n";
  assert.deepEqual([linksOf(page), anchorsOf(page)], [["b.md#c"], ["a-b", "a-b-1"]]);
});

test("every relative link leads to a file, and to a heading if it names one", () => {
  assert.deepEqual(brokenLinks(PROJECT, pages), []);
});

test("every page that a comment, a message or an alert names exists", () => {
  const broken = [...sources, ...filesIn("examples", "docs", ".github")]
    .filter(
      (path) =>
        /\.(ts|mjs|sh|ya?ml|tpl|txt|service|html)$/.test(path) && !path.includes("node_modules"),
    )
    .flatMap((path) =>
      [...read(path).matchAll(/(?<![\w/])docs\/[\w/-]+\.md(#[\w-]+)?/g)]
        .filter(([mention]) => !resolves(PROJECT, ".", mention))
        .map(([mention]) => `${path}: ${mention}`),
    );
  assert.deepEqual(broken, []);
});

test("the index of the manual names each page of its folders", () => {
  const named = linksOf(read("docs/README.md")).map((link) => fileOf("docs/README.md", link));
  const inFolders = pages.filter((path) =>
    /^docs\/(start|operate|recover|develop|reference|internals)\//.test(path),
  );
  assert.deepEqual(
    inFolders.filter((path) => !named.includes(path)),
    [],
  );
});

test("the index of the decisions names each of them", () => {
  const index = "docs/decisions/README.md";
  const named = [index, ...linksOf(read(index)).map((link) => fileOf(index, link))];
  assert.deepEqual(
    pages.filter((path) => path.startsWith("docs/decisions/") && !named.includes(path)),
    [],
  );
});

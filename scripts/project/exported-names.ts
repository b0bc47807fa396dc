/**
 * Lists the names that the package exports, with their kinds and documentation, for `reference.ts`.
 *
 * It reads the sources with patterns. These assume only that each export starts a line, and that a
 * doc comment ends on the line above its declaration. The formatter ensures both.
 */
import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { entryPoints } from "../bundle/entry-points.ts";

export interface ExportedName {
  readonly kind: "function" | "class" | "constant" | "type";
  /** The first sentence of its documentation. It is empty if there is none. */
  readonly summary: string;
}

type Exports = Map<string, ExportedName>;

/** Matches an exported declaration. The groups are its keyword and its name. */
const DECLARATION =
  /^export (?:declare )?(?:abstract )?(?:async )?(function|class|const|let|interface|type)\*? ([A-Za-z_$][\w$]*)/gm;
/** Matches `export { a, b as c } from "path"`. The groups are the list and the path. */
const EXPORT_LIST = /^export (?:type )?\{([^}]*)\}(?: from "([^"]+)")?;/gm;
const EXPORT_ALL = /^export \* from "([^"]+)";/gm;

const KIND_BY_KEYWORD: Readonly<Record<string, ExportedName["kind"]>> = {
  function: "function",
  class: "class",
  const: "constant",
  let: "constant",
  interface: "type",
  type: "type",
};

/** A doc comment's first paragraph ends at a blank line, a code block, a list item or a tag. */
const PARAGRAPH_END = /\n\s*\n|\n```|\n- |(?:^|\s)@(?:param|returns|throws)\b/;
const SENTENCE_END = /(?<=\.) (?=[A-Z`])/;

/** Returns the sorted exports of each entry point, by a name such as `walnut/client`. */
export function exportedNames(): Map<string, Exports> {
  const exportsByEntryPoint = new Map<string, Exports>();
  for (const { name, source } of entryPoints()) {
    if (readFileSync(source, "utf8").includes("export *")) {
      throw new Error(`${source} must list each name`);
    }
    const sortedExports = [...exportsOf(source)].sort(([a], [b]) => (a < b ? -1 : 1));
    exportsByEntryPoint.set(name, new Map(sortedExports));
  }
  return exportsByEntryPoint;
}

function exportsOf(file: string): Exports {
  const text = readFileSync(file, "utf8");
  const exportsOfImport = (path: string): Exports => exportsOf(join(dirname(file), path));
  const exports: Exports = new Map();

  for (const [, path] of text.matchAll(EXPORT_ALL)) {
    for (const [name, exported] of exportsOfImport(path!)) exports.set(name, exported);
  }

  for (const match of text.matchAll(DECLARATION)) {
    const name = match[2]!;
    // A constant and a type of the same name are one export, which the earlier one describes.
    const earlier = exports.get(name);
    const kind = earlier?.kind ?? KIND_BY_KEYWORD[match[1]!]!;
    const summary =
      earlier?.summary || summaryAbove(text, match.index) || summaryOfFile(text, file, name);
    exports.set(name, { kind, summary });
  }

  for (const [, list, path] of text.matchAll(EXPORT_LIST)) {
    const available = path?.startsWith(".") ? exportsOfImport(path) : undefined;
    for (const [, original, alias] of list!.matchAll(/(?:type )?([\w$]+)(?: as ([\w$]+))?/g)) {
      const exported = available?.get(original!);
      if (exported === undefined) {
        throw new Error(`${file}: the declaration of ${original} was not found`);
      }
      exports.set(alias ?? original!, exported);
    }
  }
  return exports;
}

/** Returns the first sentence of the doc comment that ends directly above `offset`, if any. */
function summaryAbove(text: string, offset: number): string {
  const textBefore = text.slice(0, offset);
  if (!textBefore.endsWith("*/\n")) return "";
  return firstSentence(textBefore.slice(textBefore.lastIndexOf("/**")));
}

/** If a file is named after the declaration, the first sentence of its header describes both. */
function summaryOfFile(text: string, file: string, name: string): string {
  const kebabCaseName = name.replace(/(?<=[a-z\d])(?=[A-Z])/g, "-").toLowerCase();
  if (basename(file, ".ts") !== kebabCaseName || !text.startsWith("/**")) return "";
  return firstSentence(text);
}

/** Returns the first sentence of the doc comment with which `text` begins, on one line. */
function firstSentence(text: string): string {
  const comment = text
    .slice("/**".length, text.indexOf("*/"))
    .replace(/\n[ \t]*\* ?/g, "\n")
    .trim()
    .replace(/^@deprecated\b/, "Deprecated:");
  const paragraph = comment.split(PARAGRAPH_END)[0]!.replace(/\s+/g, " ").trim();
  return paragraph.split(SENTENCE_END)[0]!.replace(/:$/, ".");
}

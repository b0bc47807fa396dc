/**
 * The names that users of a checkout can rely on. Exports, commands, flags, variables and error
 * codes are read from its reference, which other tests keep equal to the code. Metrics are read
 * from the source, and the chart's values from their schema.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { readManual } from "../manual/manual.ts";

/** Names by their kind, such as `export of walnut/wal` or `flag of walnut put`. */
export type Names = Readonly<Record<string, readonly string[]>>;

/** The part of a JSON schema that names values. */
interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly definitions?: Readonly<Record<string, Schema>>;
  readonly $ref?: string;
}

const METRIC = /\b(?:walnut|etcd|grpc|process|nodejs)_[a-z\d_]*[a-z\d]\b/g;

/** The names that a checkout has. */
export function offeredNames(root: string): Names {
  const reference = (name: string): string =>
    readFileSync(join(root, "docs/reference", name), "utf8");
  const schema = JSON.parse(
    readFileSync(join(root, "packaging/chart/walnut/values.schema.json"), "utf8"),
  ) as Schema;
  const flags = reference("flags.md");
  const [server = "", commands = ""] = flags.split(/^## Commands$/m);
  const flagsIn = (text: string): string[] =>
    firstCellsOf(text).flatMap((cell) => matchesOf(cell, /(?<![\w-])--?[a-z][\w-]*/gi));
  return {
    ...Object.fromEntries(
      sectionsOf(reference("exports.md")).map(([entry, text]) => [
        `export of ${entry}`,
        firstCellsOf(text),
      ]),
    ),
    command: sectionsOf(commands).map(([command]) => command.replace("walnut ", "")),
    "flag of the server": flagsIn(server),
    "flag of all commands": flagsIn(commands.split(/^### /m)[0]!),
    ...Object.fromEntries(
      sectionsOf(commands).map(([command, text]) => [`flag of ${command}`, flagsIn(text)]),
    ),
    variable: matchesOf(flags, /\b(?:ETCD|ETCDCTL|WALNUT)_[A-Z\d_]*[A-Z\d]\b/g),
    "error code": firstCellsOf(reference("errors.md")),
    metric: matchesOf(sourceOf(root), METRIC),
    "value of the chart": valuesOf(schema, schema),
  };
}

/** Those of them that its manual shows. */
export function shownNames(root: string): Names {
  const names = offeredNames(root);
  const shown = new Set(matchesOf([...readManual(root).values()].join("\n"), METRIC));
  return { ...names, metric: names["metric"]!.filter((name) => shown.has(name)) };
}

/**
 * The names that are gone, and that `changes` does not have as code. There, `walnut_backup_*`
 * stands for all names that begin so.
 */
export function silentRemovals(before: Names, after: Names, changes: string): string[] {
  const spans = matchesOf(changes, /`[^`\n]+`/g).join("");
  const prefixes = matchesOf(spans, /\w+_(?=\*)/g);
  const isNamed = (name: string): boolean =>
    new RegExp(String.raw`(?<![\w-])${name.replaceAll(".", "\\.")}(?![\w-])`).test(spans) ||
    prefixes.some((prefix) => name.startsWith(prefix));
  return Object.entries(before).flatMap(([kind, names]) =>
    names
      .filter((name) => after[kind]?.includes(name) !== true && !isNamed(name))
      .map((name) => `${kind}: ${name}`),
  );
}

function matchesOf(text: string, pattern: RegExp): string[] {
  return [...new Set(text.match(pattern))].sort();
}

/** The sections of a page whose heading is code. */
function sectionsOf(page: string): (readonly [heading: string, text: string])[] {
  return page
    .split(/^#+ `/m)
    .slice(1)
    .map((text) => [text.slice(0, text.indexOf("`")), text]);
}

/** The code with which the rows of tables begin. */
function firstCellsOf(text: string): string[] {
  return matchesOf(text, /(?<=^\| `)[^`]+/gm);
}

/** The text of the product's source files. */
function sourceOf(root: string): string {
  return readdirSync(join(root, "src"), { recursive: true, encoding: "utf8" })
    .filter((path) => /(?<!\.test)\.ts$/.test(path) && !path.includes("/test-support/"))
    .map((path) => readFileSync(join(root, "src", path), "utf8"))
    .join("\n");
}

function valuesOf(root: Schema, { properties = {} }: Schema): string[] {
  return Object.entries(properties).flatMap(([name, given]) => {
    const schema =
      given.$ref === undefined ? given : root.definitions![given.$ref.split("/").at(-1)!]!;
    return [name, ...valuesOf(root, schema).map((inner) => `${name}.${inner}`)];
  });
}

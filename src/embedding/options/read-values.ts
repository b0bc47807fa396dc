/**
 * Checks the options of a program against the tables in `forms.ts`, and converts each value to the
 * type that the server takes.
 *
 * No option is ever ignored, because it may be an option that protects the data, such as a misspelt
 * `clientTls`. An unknown name, or a value of the wrong type, is an error.
 */
import { fileURLToPath } from "node:url";
import { parseInitialCluster } from "../../base/addresses/initial-cluster.ts";
import { closestWord } from "../../base/display/closest-word.ts";
import { MemberError } from "../../server/member/errors.ts";
import { type OptionForm, type OptionTable, WALNUT_OPTIONS } from "./forms.ts";

/** Converted values, by the names of their options. */
export type OptionValues = Record<string, unknown>;

/**
 * Returns the converted values of the options of `Walnut.start`. An option that is undefined or
 * null is left out.
 *
 * @throws MemberError `OPTIONS_INVALID`
 */
export function readValues(options: object): OptionValues {
  return readGroup(options, WALNUT_OPTIONS, "");
}

/** @param prefix the group's path for error messages, such as `log.rotation.` */
function readGroup(group: object, table: OptionTable, prefix: string): OptionValues {
  const unknownName = Object.keys(group).find((name) => !Object.hasOwn(table, name));
  if (unknownName !== undefined) rejectUnknownName(unknownName, table, prefix);

  const values: OptionValues = {};
  for (const [name, form] of Object.entries(table)) {
    const value: unknown = Reflect.get(group, name);
    if (value === undefined || value === null) continue;
    values[name] = readValue(value, form, prefix + name);
  }
  return values;
}

function readValue(value: unknown, form: OptionForm, path: string): unknown {
  if (typeof form === "object") {
    checkType(value, "object", path);
    return readGroup(value as object, form, `${path}.`);
  }

  switch (form) {
    case "any":
      return value;
    case "list":
      return readList(value, path);
    case "cluster":
      return readCluster(value, path);
    case "path":
      return value instanceof URL && value.protocol === "file:" ? fileURLToPath(value) : value;
    case "number":
      // An integer may be given as a string, as it comes from an environment variable.
      if (typeof value === "string" && /^-?\d+$/.test(value)) return Number(value);
      checkType(value, form, path);
      return value;
    case "string":
    case "boolean":
    case "function":
    case "object":
      checkType(value, form, path);
      return value;
  }
}

function checkType(value: unknown, type: string, path: string): void {
  if (typeof value === type) return;
  rejectOptions(`the option "${path}" must be ${withArticle(type)}, found ${describeType(value)}`);
}

function rejectUnknownName(name: string, table: OptionTable, prefix: string): never {
  const suggestion = maybeIntendedPath(name, table, prefix);
  const advice =
    suggestion === undefined ? "its type lists the options" : `did you mean "${suggestion}"?`;
  rejectOptions(`unknown option ${JSON.stringify(prefix + name)}; ${advice}`);
}

/**
 * Returns the path of the option that was probably meant by an unknown name. That option may have
 * another spelling, belong to another group, or have a similar name. If several groups have it, the
 * group of the unknown name is preferred.
 */
function maybeIntendedPath(name: string, table: OptionTable, prefix: string): string | undefined {
  // A program may write `cert` for `certFile`.
  if (Object.hasOwn(table, `${name}File`)) return `${prefix}${name}File`;

  const normalize = (text: string): string => text.toLowerCase().replace(/[-_]/g, "");
  const siblingPaths = Object.keys(table).map((sibling) => prefix + sibling);
  const pathByName = new Map<string, string>();
  for (const path of [...siblingPaths, ...allPathsIn(WALNUT_OPTIONS)]) {
    const optionName = normalize(path.slice(path.lastIndexOf(".") + 1));
    if (!pathByName.has(optionName)) pathByName.set(optionName, path);
  }

  const closestName = closestWord(normalize(name), pathByName.keys());
  return closestName === undefined ? undefined : pathByName.get(closestName);
}

/** Returns the names in a table, followed by the dotted paths of the options in its groups. */
function allPathsIn(table: OptionTable): string[] {
  const nestedPaths = Object.entries(table).flatMap(([name, form]) =>
    typeof form === "object" ? allPathsIn(form).map((path) => `${name}.${path}`) : [],
  );
  return [...Object.keys(table), ...nestedPaths];
}

/**
 * Reads a string, a `URL`, or an iterable of these. A lone string is split at its commas, like the
 * value of a flag.
 */
function readList(value: unknown, path: string): string[] {
  if (typeof value === "string") {
    const parts = value.split(",").map((part) => part.trim());
    return parts.filter((part) => part !== "");
  }

  const items = isIterable(value) ? [...value] : [value];
  return items.map((item) => {
    if (item instanceof URL) return urlText(item);
    if (typeof item === "string") return item;
    return rejectOptions(
      `the option "${path}" must be a string or a list of strings, found ${describeType(item)}`,
    );
  });
}

/**
 * Formats a URL as the server expects it: with a port, and without a trailing slash. `URL.href`
 * drops the scheme's default port, and adds the slash.
 */
function urlText({ protocol, hostname, port, pathname, href }: URL): string {
  const isHttpOrigin = /^https?:$/.test(protocol) && pathname === "/";
  if (!isHttpOrigin) return href;
  const defaultPort = protocol === "http:" ? "80" : "443";
  return `${protocol}//${hostname}:${port === "" ? defaultPort : port}`;
}

/** Reads any form of `InitialCluster`, and returns the peer URLs of each member by its name. */
function readCluster(value: unknown, path: string): Map<string, string[]> {
  const expectation = `the option "${path}" must be { NAME: URL, … } or "NAME=URL,…"`;

  // The first form is etcd's `NAME=URL,NAME=URL`, or a list of such strings.
  const isStringList = Array.isArray(value) && value.every((item) => typeof item === "string");
  if (typeof value === "string" || isStringList) {
    return parseInitialCluster(readList(value, path).join(), ({ name, url }, text) => {
      if (name.trim() === "" || url.trim() === "") {
        rejectOptions(`${expectation}, found ${JSON.stringify(text)}`);
      }
      return { name: name.trim(), url: url.trim() };
    });
  }

  // The second form is an object or a map, with the names as its keys.
  if (typeof value !== "object" || value instanceof URL) {
    rejectOptions(`${expectation}, found ${describeType(value)}`);
  }
  const entries = isIterable(value) ? [...value] : Object.entries(value!);
  const urlsByName = new Map<string, string[]>();
  for (const entry of entries) {
    if (!Array.isArray(entry)) {
      rejectOptions(`${expectation}, found a list with ${describeType(entry)}`);
    }
    const name = String(entry[0]);
    urlsByName.set(name, readList(entry[1], `${path}.${name}`));
  }
  return urlsByName;
}

function isIterable(value: unknown): value is Iterable<unknown> {
  return typeof value === "object" && value !== null && Symbol.iterator in value;
}

/**
 * Names the type of a value for an error message, such as "a string". It never shows the value
 * itself, because that may be a secret.
 */
export function describeType(value: unknown): string {
  if (value === undefined || value === null) return String(value);
  return withArticle(typeof value);
}

function withArticle(type: string): string {
  return type === "object" ? "an object" : `a ${type}`;
}

/** @throws MemberError `OPTIONS_INVALID`, always */
export function rejectOptions(detail: string): never {
  throw new MemberError("OPTIONS_INVALID", detail);
}

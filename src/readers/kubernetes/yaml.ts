/**
 * Writes the YAML in which commands such as `walnut export` show Kubernetes objects. It has the
 * form that kubectl prints, and kubectl reads it back as the same object.
 *
 * The `yaml` library decides how a string is written. Maps, lists and the most common strings are
 * written here, because that is twenty times as fast, and an export has millions of them. The
 * result equals the library's, except where kubectl's Go parser would read that differently.
 */
import { stringify } from "yaml";
import { escapeLine, hasControls, unicodeEscape } from "../../base/display/control-characters.ts";
import { isJsonObject, type Json, type JsonObject } from "./json.ts";

const LIBRARY_OPTIONS = { compat: "yaml-1.1", lineWidth: 0 } as const;

/**
 * Strings that need no quotes, unless they are `RESERVED`. They begin with a letter, and have no
 * character with a meaning in YAML. A colon is never followed by a space.
 */
const PLAIN = /^\p{L}[\p{L}\d_./-]*(?:[: ][\p{L}\d_./-]+)*$/u;
/** Words that are booleans or null in YAML 1.1, which kubectl reads. */
const RESERVED = /^(?:y|yes|n|no|true|false|on|off|null)$/i;

/** UIDs and quantities, which most objects have, need no quotes. */
const UID_OR_QUANTITY = /^(?:[0-9a-f]{8}-(?:[0-9a-f]{4}-){3}[0-9a-f]{12}|\d+(?:m|k|[KMG]i))$/;
/** Timestamps need quotes, because YAML 1.1 has a type for them. */
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z$/;

/**
 * One line of ASCII without `#` and `'`. If it contains a `"`, as embedded JSON does, it cannot be
 * read as a number, a time or a reserved word.
 */
const SIMPLE_LINE = /^[ -"$-&(-~]+$/;
/** The beginnings of a string that have a meaning in YAML. */
const INDICATOR = /^(?:[ !"%&*,>@[\]`{|}]|[?-] )/;

/**
 * What Go's parser reads as a number, after it has dropped the underscores. It accepts the prefix
 * of a base in upper and lower case.
 */
const GO_NUMBER = /^[-+]?(?:0x[\da-f]+|0o[0-7]+|0b[-+]?[01]+|(?:\.\d+|\d+\.?\d*)(?:e[-+]?\d+)?)$/i;
/** The characters that Go's parser rejects or drops, besides control characters. */
const NOT_ALLOWED = /[\ufeff\ufffe\uffff\p{Surrogate}]/gu;
/** Go's parser looks only about this many characters ahead for the colon after a name. */
const NAME_LENGTH_MAX = 1000;

/** The library's output for short strings. The cache is emptied when it is full. */
const libraryCache = new Map<string, string>();
const CACHE_ENTRIES_MAX = 10_000;
const CACHED_LENGTH_MAX = 100;

/**
 * Returns the YAML of a value, with a final line feed. The fields of maps are sorted by name.
 *
 * @param hideManagedFields whether to leave out `metadata.managedFields`
 */
export function formatYaml(value: Json, hideManagedFields = false): string {
  const shown = hideManagedFields ? withoutManagedFields(value) : value;
  return `${nodeText(shown, "").replace(/^\n/, "")}\n`;
}

/** Returns a copy of an object without `metadata.managedFields`. Other values are unchanged. */
export function withoutManagedFields(value: Json): Json {
  if (!isJsonObject(value) || !isJsonObject(value["metadata"])) return value;
  const { managedFields: _, ...metadata } = value["metadata"];
  return { ...value, metadata };
}

/**
 * Returns the text that follows `name:` or `-`. A map or a list that has lines of its own begins
 * with a line feed, and those lines begin with `indent`.
 */
function nodeText(value: Json, indent: string): string {
  if (typeof value === "string") return scalarText(value, indent);
  if (typeof value === "number" && !Number.isInteger(value)) {
    return stringify(value, LIBRARY_OPTIONS).trimEnd();
  }
  if (Array.isArray(value)) return value.length === 0 ? "[]" : listText(value, indent);
  if (!isJsonObject(value)) return String(value);
  const names = Object.keys(value);
  return names.length === 0 ? "{}" : mapText(value, names, indent);
}

function mapText(value: JsonObject, names: string[], indent: string): string {
  let text = "";
  for (const name of names.sort()) {
    const item = value[name]!;
    // As in kubectl's output, the items of a list are not indented below their name.
    const shown = nodeText(item, Array.isArray(item) ? indent : `${indent}  `);
    const shownName = name.includes("\n") ? doubleQuoted(name) : scalarText(name, indent);
    // A long name needs YAML's explicit form, which announces the name with a question mark.
    const keyText = shownName.length > NAME_LENGTH_MAX ? `? ${shownName}\n${indent}` : shownName;
    text += `\n${indent}${keyText}:${shown.startsWith("\n") ? "" : " "}${shown}`;
  }
  return text;
}

function listText(items: readonly Json[], indent: string): string {
  let text = "";
  for (const item of items) {
    // The first line of a nested map or list goes on the line of the dash.
    text += `\n${indent}- ${nodeText(item, `${indent}  `).replace(/^\n */, "")}`;
  }
  return text;
}

/** Returns a string as a YAML scalar. The common forms come first, and avoid the library. */
function scalarText(text: string, indent: string): string {
  if ((PLAIN.test(text) && !RESERVED.test(text)) || UID_OR_QUANTITY.test(text)) return text;
  if (TIME.test(text)) return `"${text}"`;
  if (text.includes('"') && SIMPLE_LINE.test(text)) {
    const needsQuotes =
      INDICATOR.test(text) || text.includes(": ") || text.endsWith(":") || text.endsWith(" ");
    return needsQuotes ? `'${text}'` : text;
  }

  const scalar = cachedLibraryScalar(text);
  if (!scalar.includes("\n")) return scalar;
  // The library has already indented the further lines by two spaces.
  return scalar.replace(/\n(?=[^\n])/g, `\n${indent.slice(2)}`);
}

function cachedLibraryScalar(text: string): string {
  const cached = libraryCache.get(text);
  if (cached !== undefined) return cached;

  const scalar = libraryScalar(text);
  if (text.length <= CACHED_LENGTH_MAX) {
    if (libraryCache.size === CACHE_ENTRIES_MAX) libraryCache.clear();
    libraryCache.set(text, scalar);
  }
  return scalar;
}

/** Returns the library's form of a string, or double quotes if kubectl would misread that form. */
function libraryScalar(text: string): string {
  // The string is written as the value of a map, so that its further lines are indented.
  const lines = stringify({ a: text }, LIBRARY_OPTIONS).slice("a: ".length);
  const scalar = lines.endsWith("\n") ? lines.slice(0, -1) : lines;
  return isMisread(text, scalar) ? doubleQuoted(text) : scalar;
}

/** Whether kubectl would reject the scalar that the library has written, or read another value. */
function isMisread(text: string, scalar: string): boolean {
  // The library leaves some characters as they are, and only double quotes have escapes.
  if (hasControls(scalar.replaceAll("\n", "")) || text.search(NOT_ALLOWED) >= 0) return true;

  // A block of only white space has no line that shows its indentation.
  if (scalar.startsWith("|")) return text.trim() === "";

  // Without quotes, `<<` merges maps, and Go's parser knows more forms of numbers than the library.
  if (scalar !== text) return false;
  if (text === "<<") return true;
  return /^[-+.\d]/.test(text) && GO_NUMBER.test(text.replaceAll("_", ""));
}

/** Returns a string in double quotes, on one line, with every difficult character escaped. */
function doubleQuoted(text: string): string {
  // Kubernetes also reads a lone surrogate in JSON as U+FFFD.
  const wellFormed = text.replace(/\p{Surrogate}/gu, "\ufffd");
  return escapeLine(JSON.stringify(wellFormed)).replace(NOT_ALLOWED, unicodeEscape);
}

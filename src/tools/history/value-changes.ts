/**
 * Describes what has changed between two values of a key, for `walnut history` and the other
 * commands that show changes. JSON documents are compared by path, other texts by line, and binary
 * values by their size and their first difference.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { formatJson, isJsonObject, parseJson } from "../../readers/kubernetes/json.ts";

/** At most this many changes are listed, each with at most this many characters. */
const CHANGES_MAX = 20;
const CHANGE_LENGTH_MAX = 200;

/**
 * Returns the differences as lines for the user. Two plain texts of one line each give no lines,
 * since they can be compared at a glance.
 */
export function describeChanges(before: Uint8Array, after: Uint8Array): string[] {
  if (equalBytes(before, after)) return ["the same value"];

  const oldText = textOf(before);
  const newText = textOf(after);
  if (oldText === undefined || newText === undefined) {
    const offset = firstDifference(before, after);
    return [`${before.length} bytes became ${after.length}; they differ from byte ${offset} on`];
  }

  if (newText === `${oldText}\n` && oldText.includes("\n")) {
    return ["a line feed was added at the end"];
  }
  if (oldText === `${newText}\n` && newText.includes("\n")) {
    return ["the line feed at the end was removed"];
  }

  const oldJson = maybeParseJson(oldText);
  const newJson = maybeParseJson(newText);
  if (isContainer(oldJson) && isContainer(newJson)) {
    return shortenList([...jsonChanges(oldJson, newJson, "")]);
  }

  const hasSeveralLines = oldText.includes("\n") || newText.includes("\n");
  if (!hasSeveralLines) return [];
  return shortenList(changedLines(oldText.split("\n"), newText.split("\n")));
}

/** Returns the bytes as text if they are printable UTF-8. Line breaks and tabs are allowed. */
export function textOf(bytes: Uint8Array): string | undefined {
  const text = textFromUtf8(bytes);
  if (/[^\P{C}\n\t\r]/u.test(text)) return undefined;
  // If the bytes are invalid UTF-8, encoding the text again gives other bytes.
  return equalBytes(utf8FromText(text), bytes) ? text : undefined;
}

function firstDifference(a: Uint8Array, b: Uint8Array): number {
  let offset = 0;
  while (offset < a.length && a[offset] === b[offset]) offset++;
  return offset;
}

function shortenList(changes: readonly string[]): string[] {
  const lines = changes.slice(0, CHANGES_MAX).map(shortenChange);
  if (changes.length > CHANGES_MAX) lines.push(`… and ${changes.length - CHANGES_MAX} more`);
  return lines;
}

function shortenChange(text: string): string {
  if (text.length <= CHANGE_LENGTH_MAX) return text;
  return `${text.slice(0, CHANGE_LENGTH_MAX)}… (${text.length} characters)`;
}

/** Parses a JSON object or array, and returns undefined for other texts. Numbers keep their digits. */
function maybeParseJson(text: string): unknown {
  return /^\s*[[{]/.test(text) ? parseJson(text) : undefined;
}

/** Whether a JSON value is an object or an array. */
function isContainer(value: unknown): value is Readonly<Record<string, unknown>> {
  return Array.isArray(value) || isJsonObject(value);
}

/** Yields a line for each difference between two JSON values, which are both at `path`. */
function* jsonChanges(before: unknown, after: unknown, path: string): Generator<string> {
  const areSameKindOfContainer =
    isContainer(before) && isContainer(after) && Array.isArray(before) === Array.isArray(after);
  if (!areSameKindOfContainer) {
    const oldJson = formatJson(before);
    const newJson = formatJson(after);
    if (oldJson !== newJson) yield `${path}: ${oldJson} → ${newJson}`;
    return;
  }

  for (const name of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const fieldPath = path === "" ? name : `${path}.${name}`;
    const childPath = Array.isArray(after) ? `${path}[${name}]` : fieldPath;
    if (!Object.hasOwn(after, name)) {
      yield `${childPath}: ${formatJson(before[name])} removed`;
    } else if (!Object.hasOwn(before, name)) {
      yield `${childPath}: ${formatJson(after[name])} added`;
    } else {
      yield* jsonChanges(before[name], after[name], childPath);
    }
  }
}

/** Returns the old and the new lines between the common beginning and the common end of two texts. */
function changedLines(before: readonly string[], after: readonly string[]): string[] {
  const commonMax = Math.min(before.length, after.length);
  let headCount = 0;
  while (headCount < commonMax && before[headCount] === after[headCount]) headCount++;

  const tailMax = commonMax - headCount;
  let tailCount = 0;
  while (tailCount < tailMax && before.at(-1 - tailCount) === after.at(-1 - tailCount)) tailCount++;

  return [
    ...before.slice(headCount, before.length - tailCount).map((line) => `- ${line}`),
    ...after.slice(headCount, after.length - tailCount).map((line) => `+ ${line}`),
  ];
}

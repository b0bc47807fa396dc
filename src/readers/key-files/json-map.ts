/**
 * Reads a file for `walnut import` or `walnut diff` that is one JSON object, in which each field is
 * a key with its value.
 *
 * `JSON.parse` checks the syntax and decodes the strings. Its result must not be written to etcd,
 * though: it has rounded long numbers, moved fields such as `"404"` to the front, and dropped one
 * of two fields with the same name. A reviver could only restore the numbers. So the values are
 * copied from the text, token by token.
 */
import { maybeJson } from "../../base/input/json.ts";
import { Budget, type MapContent } from "./budget.ts";
import { invalidFileError, MalformedFileError, repeatedKeyError } from "./errors.ts";
import { isClosing, isOpening, isPunctuation, JsonTokens, stringOf } from "./json-tokens.ts";
import { bytesOfText, type MapEntry } from "./key-value.ts";

/** The most levels of a nested value. Go's `encoding/json` has the same limit. */
const DEPTH_MAX = 10_000;

/** Returns the location that an error names for a line of the text. */
export type LocationOfLine = (line: number) => string;

/**
 * Parses JSON after checking that it stays within the limits of `budget.ts`. Returns undefined if
 * it is invalid.
 *
 * @throws KeyFileError if it is too large
 */
export function maybeBoundedJson(
  text: string,
  location: string,
  content: MapContent = "keys",
): unknown {
  const budget = new Budget(text, location, content);
  const tokens = new JsonTokens(text);
  for (let token = tokens.next(); token !== ""; token = tokens.next()) {
    if (!isPunctuation(token)) budget.spendNode();
  }
  return maybeJson(text);
}

/**
 * Returns the error for a text that `JSON.parse` rejects. The error names the line. It does not
 * repeat V8's message, which may quote a secret from the text.
 */
export function jsonSyntaxError(text: string, locationOfLine: LocationOfLine): MalformedFileError {
  const message = syntaxMessageOf(text);
  // Only some of V8's messages have a position.
  const line = Number(
    /\(line (\d+) column \d+\)$/.exec(message)?.[1] ?? lineOfUnexpectedToken(text),
  );
  const advice = message.startsWith("Unexpected non-whitespace character after JSON")
    ? "more follows the end of the object; for one object on each line, convert the file with `jq -c . FILE`"
    : "look for a missing or extra comma, quote or bracket, or a comment";
  return new MalformedFileError(locationOfLine(line), `invalid JSON; ${advice}`);
}

/**
 * Yields the entries of an object in the order of the text. A value that is a string is decoded,
 * and any other value is JSON without spaces.
 *
 * @param text an object that `maybeBoundedJson` has accepted
 * @throws KeyFileError
 */
export function* jsonEntries(text: string, locationOfLine: LocationOfLine): Generator<MapEntry> {
  const tokens = new JsonTokens(text);
  for (let token = tokens.next(); token !== ""; token = tokens.next()) {
    // Skip the braces and commas around the entries. Each string that is left is a name.
    if (!token.startsWith('"')) continue;
    const { line } = tokens;
    const location = locationOfLine(line);
    const key = bytesOfText(stringOf(token), location);

    // Skip the colon, and read the value.
    tokens.next();
    const first = tokens.next();
    const isNested = isOpening(first);
    const value = isNested ? nestedJson(first, tokens, locationOfLine) : scalarOf(first);
    yield { key, value: bytesOfText(value, location), line, isNested };
  }
}

/**
 * Returns which of the `names` are top-level fields of an object, without the memory that parsing
 * takes. Returns undefined unless the text begins with a complete object.
 */
export function maybeFieldsAmong(
  text: string,
  names: ReadonlySet<string>,
): Set<string> | undefined {
  const tokens = new JsonTokens(text);
  if (tokens.next() !== "{") return undefined;

  const fields = new Set<string>();
  let depth = 1;
  let previous = "";
  for (let token = tokens.next(); token !== ""; token = tokens.next()) {
    if (isOpening(token)) depth++;
    if (isClosing(token)) depth--;
    if (depth === 0) return fields;
    const name = depth === 1 && token === ":" ? maybeJson(previous) : undefined;
    if (typeof name === "string" && names.has(name)) fields.add(name);
    previous = token;
  }
  return undefined;
}

/** Reads the tokens up to the bracket that closes `opening`, and joins them without spaces. */
function nestedJson(opening: string, tokens: JsonTokens, locationOfLine: LocationOfLine): string {
  const parts = [opening];
  // For each open bracket, this has the names of the fields that were seen in it.
  const openBrackets = [new Set<string>()];
  while (openBrackets.length > 0) {
    const token = tokens.next();
    if (isOpening(token)) openBrackets.push(new Set());
    if (isClosing(token)) openBrackets.pop();
    if (openBrackets.length > DEPTH_MAX) {
      throw invalidFileError(
        locationOfLine(tokens.line),
        `this value is nested more than ${DEPTH_MAX} levels deep`,
      );
    }

    if (token === ":") {
      const name = parts.at(-1)!;
      const names = openBrackets.at(-1)!;
      if (names.has(name)) {
        throw repeatedKeyError(locationOfLine(tokens.line), Buffer.from(stringOf(name)));
      }
      names.add(name);
    }

    // A string is stored with the fewest escapes, however the file has spelled it.
    parts.push(token.includes("\\") ? JSON.stringify(stringOf(token)) : token);
  }
  return parts.join("");
}

/** Returns the message with which `JSON.parse` rejects the text. */
function syntaxMessageOf(text: string): string {
  try {
    JSON.parse(text);
    return "";
  } catch (error) {
    return (error as SyntaxError).message;
  }
}

/** Returns the line of the first invalid word, or of punctuation where a value is missing. */
function lineOfUnexpectedToken(text: string): number {
  const tokens = new JsonTokens(text);
  let previous = "";
  for (let token = tokens.next(); token !== ""; token = tokens.next()) {
    const lacksValue = isPunctuation(token) && (previous === "," || previous === ":");
    const isInvalidWord =
      !isPunctuation(token) && !isOpening(token) && maybeJson(token) === undefined;
    if (lacksValue || isInvalidWord) break;
    previous = token;
  }
  return tokens.line;
}

/** Returns the text to store for a scalar: a decoded string, or a word as it was typed. */
function scalarOf(token: string): string {
  return token.startsWith('"') ? stringOf(token) : token;
}

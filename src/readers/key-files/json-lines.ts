/**
 * Reads JSON lines for `walnut import` and `walnut diff`. Such a file has one object for each key,
 * such as `{"key":"a","value":"1"}`. `walnut export` writes them (docs/reference/json.md), and
 * people may write them by hand.
 */
import { quoteBytes } from "../../base/go/go-quote.ts";
import { isObject, maybeJson } from "../../base/input/json.ts";
import { hasPrefix } from "../../base/key-ranges.ts";
import { MAP_CHARACTERS_MAX } from "./budget.ts";
import { incompleteValueError, invalidFileError, locationOf } from "./errors.ts";
import { maybeCiphertext, maybeForeignDocument, maybeForeignList } from "./foreign-formats.ts";
import { jsonEntries, maybeBoundedJson, maybeFieldsAmong } from "./json-map.ts";
import { bytesOfBase64, bytesOfText, type FileKeyValue } from "./key-value.ts";

type Fields = Readonly<Record<string, unknown>>;

const NO_BYTES = new Uint8Array(0);

/**
 * The fields that `export` writes. Other fields are rejected, because they may change what a value
 * means, as a field `encoding` would.
 */
const KNOWN_FIELDS: ReadonlySet<string> = new Set(
  "key keyBase64 value valueBase64 lease revision createRevision version object masked note".split(
    " ",
  ),
);

/**
 * A line of this length cannot exceed the parser's limits (`budget.ts`), so its nodes need not be
 * counted.
 */
const SHORT_LINE_CHARACTERS_MAX = 1_000_000;

/**
 * Whether a file consists of JSON lines. A JSON map that is written on one line looks similar.
 *
 * @param start the beginning of the file, with its first two lines
 * @param hasMapName whether the file has the extension of a map, such as `.json`. A single line
 *   then counts as a JSON line only if it has the field `revision`, as a line of `export` has.
 */
export function isJsonLines(start: string, hasMapName: boolean): boolean {
  const [first = "", second] = start.trim().split(/\n+/, 2);
  const fields = maybeFieldsAmong(first, KNOWN_FIELDS);
  if (fields === undefined) return false;
  const hasAny = (...names: string[]): boolean => names.some((name) => fields.has(name));
  const hasKey = hasAny("key", "keyBase64");

  // A JSON map would have ended with its first line.
  if (second !== undefined) return hasKey || /^\s*\{/.test(second);

  // A single line could also be a map with the keys `key` and `value`.
  if (!hasKey) return false;
  return hasAny("revision") || (!hasMapName && hasAny("value", "valueBase64"));
}

/**
 * Reads one line. Returns undefined if it is blank, or if its key does not begin with the prefix.
 *
 * @param name the name of the file in errors
 * @throws KeyFileError
 */
export function maybeKeyValueOfLine(
  text: string,
  name: string,
  line: number,
  prefix: Uint8Array | undefined,
): FileKeyValue | undefined {
  const json = text.trim();
  if (json === "") return undefined;

  const location = locationOf(name, line);
  const fields = fieldsOfLine(json, location);
  const key = maybeFieldBytes(fields, "key", json, location) ?? NO_BYTES;
  if (key.length === 0) throw invalidFileError(location, 'the field "key" is missing or empty');
  if (!hasPrefix(key, prefix)) return undefined;

  const lease = leaseOf(fields, location);
  // A key with a lease belongs to a running program and is never imported, so it needs no value.
  const value = lease === 0n ? valueOfLine(fields, key, json, location) : NO_BYTES;
  return { key, value, lease, line };
}

/**
 * Parses a line.
 *
 * @throws KeyFileError unless the line is one object that has only known fields
 */
function fieldsOfLine(json: string, location: string): Fields {
  const fields = maybeParsedLine(json, location);
  if (!isObject(fields)) {
    // This is the first line of a list that is spread over several lines.
    if (json === "[") {
      throw invalidFileError(
        location,
        "this is a list; convert it to JSON lines with `jq -c '.[]' FILE`",
      );
    }
    const foreignFormat = Array.isArray(fields) ? maybeForeignList(fields) : undefined;
    throw invalidFileError(
      location,
      foreignFormat ?? 'expected one whole JSON object, such as {"key":"a","value":"1"}',
    );
  }

  for (const field in fields) {
    if (KNOWN_FIELDS.has(field)) continue;
    const advice =
      'a line has "key" and "value"; convert the file, or remove the field if it means nothing';
    throw invalidFileError(
      location,
      maybeForeignDocument(fields) ??
        `the field ${quoteBytes(Buffer.from(field))} is not known: ${advice}`,
    );
  }
  return fields;
}

/** Returns undefined for invalid JSON. */
function maybeParsedLine(json: string, location: string): unknown {
  return json.length <= SHORT_LINE_CHARACTERS_MAX
    ? maybeJson(json)
    : maybeBoundedJson(json, location);
}

/**
 * Returns the bytes to store for a line.
 *
 * @throws KeyFileError if the line lacks them: its value is missing, masked, decoded or encrypted
 */
function valueOfLine(fields: Fields, key: Uint8Array, json: string, location: string): Uint8Array {
  // `export` writes the field `object` if it has decoded an object of Kubernetes, and the field
  // `masked` if it has hidden credentials.
  const isDecoded = "object" in fields;
  if ("masked" in fields) {
    throw incompleteValueError(
      location,
      key,
      "masked",
      isDecoded ? "--raw --show-secrets" : "--show-secrets",
    );
  }
  if (isDecoded) throw incompleteValueError(location, key, "decoded", "--raw");

  const value = maybeFieldBytes(fields, "value", json, location);
  // `export` writes a note without a value for a damaged object, which may contain credentials.
  if (value === undefined && "note" in fields) {
    throw incompleteValueError(location, key, "masked", "--show-secrets");
  }
  if (value === undefined) throw invalidFileError(location, 'the field "value" is missing');

  // A value that `export` has read from a cluster, or that is given in base64, is meant as it is,
  // even if it looks encrypted.
  const isVerbatim = "revision" in fields || "valueBase64" in fields;
  if (isVerbatim) return value;
  const ciphertext = maybeCiphertext(value, typeof fields["value"] === "object");
  if (ciphertext !== undefined) throw invalidFileError(location, ciphertext);
  return value;
}

/**
 * Returns the bytes of the field `key` or `value`, or of its variant `keyBase64` or `valueBase64`.
 * Returns undefined if the line has neither.
 */
function maybeFieldBytes(
  fields: Fields,
  name: "key" | "value",
  json: string,
  location: string,
): Uint8Array | undefined {
  const plain = fields[name];
  const encoded = fields[name === "key" ? "keyBase64" : "valueBase64"];
  if (encoded !== undefined) {
    if (plain !== undefined) {
      throw invalidFileError(
        location,
        `there are both "${name}" and "${name}Base64"; remove one of them`,
      );
    }
    if (typeof encoded !== "string") {
      throw invalidFileError(location, `"${name}Base64" must be a string`);
    }
    return bytesOfBase64(encoded, location);
  }

  if (plain === undefined) return undefined;
  if (typeof plain === "string") return bytesOfText(plain, location);
  if (name === "key") throw invalidFileError(location, '"key" must be a string');
  return valueAsTyped(json, location);
}

/**
 * Returns the JSON of a field `value` that is no string. The line is read a second time for that,
 * because `JSON.parse` has lost the digits with which its numbers were typed.
 */
function valueAsTyped(json: string, location: string): Uint8Array {
  if (json.length > MAP_CHARACTERS_MAX) {
    throw invalidFileError(
      location,
      "a value of more than 16 million characters must be a string; quote it",
    );
  }
  const entries = [...jsonEntries(json, () => location)];
  return entries.findLast(({ key }) => Buffer.from(key).toString() === "value")!.value;
}

/** Returns the ID in the field `lease`, or 0 if the key has no lease. */
function leaseOf({ lease }: Fields, location: string): bigint {
  if (lease === undefined || lease === null || lease === 0 || lease === "") return 0n;
  if (typeof lease === "string" && /^[\da-f]{1,16}$/i.test(lease)) return BigInt(`0x${lease}`);
  throw invalidFileError(location, '"lease" must be an ID in hexadecimal, as a string');
}

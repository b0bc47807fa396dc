/**
 * Reads a file for `walnut import` or `walnut diff` that is one YAML or JSON map from keys to
 * values. `yaml-map.ts` and `json-map.ts` read the entries, and this file applies the rules that
 * hold for both syntaxes.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import { isObject, maybeJson } from "../../base/input/json.ts";
import { hasPrefix } from "../../base/key-ranges.ts";
import type { MapContent } from "./budget.ts";
import {
  incompleteValueError,
  invalidFileError,
  locationOf,
  MalformedFileError,
  repeatedKeyError,
} from "./errors.ts";
import {
  FOREIGN_FIELD_NAMES,
  maybeCiphertext,
  maybeForeignDocument,
  maybeForeignList,
} from "./foreign-formats.ts";
import { jsonEntries, jsonSyntaxError, maybeBoundedJson } from "./json-map.ts";
import type { FileKeyValue, MapEntry } from "./key-value.ts";
import { withLineFeeds } from "./text-pieces.ts";
import { EXPECTED_MAP, YamlMap } from "./yaml-map.ts";

/**
 * `walnut export` replaces a value that has credentials by a map with this single name. The reader
 * rejects such a value, so that it never overwrites the real credentials.
 */
export const MASKED_MARK = "masked by walnut, export with --show-secrets to import";

/**
 * The beginning of the output of `export --format=yaml`. That format has its keys in comments, so
 * the fields of a value would be mistaken for keys.
 */
const EXPORTED_DOCUMENT = /^---\n# .* revision \d+\n/;

export interface MapOptions {
  /** The name of the file, for errors. */
  readonly name: string;
  readonly syntax: "yaml" | "json";
  /** The default is `keys`. With `users`, a key may come several times with parts of its value. */
  readonly content?: MapContent | undefined;
  /** Only the keys that begin with this prefix are returned. */
  readonly prefix?: Uint8Array | undefined;
  /** Called for each key that does not begin with the prefix. */
  readonly onOutside?: ((key: Uint8Array, line: number) => void) | undefined;
}

/**
 * Returns the key-values of a map in the order of the file. A value that is a map or a list is
 * returned as JSON. The time and the memory are bounded for any text (`budget.ts`).
 *
 * @throws KeyFileError
 */
export function readKeyMap(text: string, options: MapOptions): FileKeyValue[] {
  return [...keysOfMap(text, options)];
}

/**
 * Works like `readKeyMap`, but yields one key at a time. The caller must not act on any key before
 * it has the last key, because the end of the file may show that the file is invalid.
 */
export function* keysOfMap(
  text: string,
  { name, syntax, content = "keys", prefix, onOutside }: MapOptions,
): Generator<FileKeyValue> {
  const lineFeedText = withLineFeeds(text, name);
  const entriesOf = syntax === "json" ? entriesOfJson : entriesOfYaml;
  const entries = entriesOf(lineFeedText, name, content);
  const seenKeys = new Set<string>();
  // These are the top-level fields by which the format of another program can be recognized.
  const foreignFields: Record<string, unknown> = {};

  for (const entry of entries) {
    const { key, value, line } = entry;
    const keyText = latin1FromBytes(key);
    if (keyText === "") {
      throw invalidFileError(locationOf(name, line), "the key is empty, which etcd does not allow");
    }
    if (seenKeys.has(keyText) && entry.isContinued !== true) {
      throw repeatedKeyError(locationOf(name, line), key);
    }
    seenKeys.add(keyText);

    if (FOREIGN_FIELD_NAMES.has(keyText)) foreignFields[keyText] = parsedValueOf(entry);
    if (hasPrefix(key, prefix)) {
      checkValue(entry, name);
      yield { key, value, lease: 0n, line };
    } else {
      onOutside?.(key, line);
    }
  }

  const foreignFormat = maybeForeignDocument(foreignFields);
  if (foreignFormat !== undefined) throw invalidFileError(name, foreignFormat);
}

function entriesOfYaml(text: string, name: string, content: MapContent): Iterable<MapEntry> {
  if (!EXPORTED_DOCUMENT.test(text)) return new YamlMap(text, name, content).entries();
  const problem =
    "this is the output of --format=yaml, which is no map; export the keys with --format=yaml-map";
  throw invalidFileError(locationOf(name, 1), problem);
}

function entriesOfJson(text: string, name: string, content: MapContent): Iterable<MapEntry> {
  if (!/\S/.test(text)) return [];
  const locationOfLine = (line: number): string => locationOf(name, line);
  const document = maybeBoundedJson(text, name, content);
  if (document === undefined) throw jsonSyntaxError(text, locationOfLine);
  if (isObject(document)) return jsonEntries(text, locationOfLine);

  const foreignFormat = Array.isArray(document) ? maybeForeignList(document) : undefined;
  if (foreignFormat !== undefined) throw invalidFileError(name, foreignFormat);
  throw new MalformedFileError(locationOfLine(1), EXPECTED_MAP);
}

/** @throws KeyFileError if the value is encrypted or masked, and so only stands for the real value */
function checkValue({ key, value, line, isNested }: MapEntry, name: string): void {
  const ciphertext = maybeCiphertext(value, isNested);
  if (ciphertext !== undefined) throw invalidFileError(locationOf(name, line), ciphertext);
  if (isNested && Buffer.from(value).includes(`"${MASKED_MARK}":`)) {
    throw incompleteValueError(locationOf(name, line), key, "masked", "--show-secrets");
  }
}

/** Returns a nested value as an object or an array, and a scalar as its text. */
function parsedValueOf({ value, isNested }: MapEntry): unknown {
  const text = Buffer.from(value).toString();
  return isNested ? maybeJson(text) : text;
}

/**
 * Reads key files: the files in which people keep keys and values for `walnut import`, `walnut
 * diff` and the initial keys of test clusters (docs/reference/import.md). This file finds out which
 * format a file has, and passes it to that format's reader:
 *
 * - A YAML or JSON map from keys to values (`key-map.ts`) is read into memory as a whole.
 * - JSON lines, as `walnut export` writes them (`json-lines.ts`), are read in bounded memory.
 * - A directory has a file for each key (`directory.ts`), and is read in bounded memory, too.
 *
 * What is read here replaces the values that applications run on, so the readers do not guess. They
 * keep a value as it was typed, where a parser would turn `1.10` into `1.1`. They reject a file
 * that would pass for a key file but is none (`foreign-formats.ts`), and a file that could fill the
 * memory (`budget.ts`).
 */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { describeError } from "../../base/errors.ts";
import { mebibytes } from "../../base/units.ts";
import { MAP_CHARACTERS_MAX, type MapContent, USERS_CHARACTERS_MAX } from "./budget.ts";
import { type DirectoryOptions, readKeyDirectory } from "./directory.ts";
import { invalidFileError, locationOf, MalformedFileError, repeatedKeyError } from "./errors.ts";
import { isJsonLines, maybeKeyValueOfLine } from "./json-lines.ts";
import { keysOfMap } from "./key-map.ts";
import type { FileKeyValue } from "./key-value.ts";
import { type TextPiece, textPieces, tooLongError } from "./text-pieces.ts";

const LINES_NAME = /\.(?:jsonl|ndjson)$/i;
const YAML_NAME = /\.ya?ml$/i;
const JSON_NAME = /\.json$/i;

/** The beginning of a line in a `.env`, `.properties` or TOML file. */
const ASSIGNMENT = /^(?:export +)?[\w.-]+ *=/;

const FORMATS_ADVICE =
  "Keys are read from a YAML or JSON map, from JSON lines, or from a directory of files";

/** A batch ends at either of these limits. */
const BATCH_KEYS_MAX = 1_000;
const BATCH_BYTES_MAX = mebibytes(1);

export interface ReadOptions extends DirectoryOptions {
  /** What a map holds. The default is `keys`. */
  readonly content?: MapContent;
  /** Called for each key of a map that does not begin with the prefix. */
  readonly onOutside?: (key: Uint8Array, line: number) => void;
  /** Called with the number of bytes that have been read of a file, and with the file's size. */
  readonly onProgress?: (done: number, total: number) => void;
}

/** Whether the path has the extension of a map or of JSON lines. */
export function hasKeyFileName(path: string): boolean {
  return [LINES_NAME, YAML_NAME, JSON_NAME].some((name) => name.test(path));
}

/**
 * Reads a whole key file into memory. Keys with a lease are left out, because they belong to a
 * running program, as a lock does.
 *
 * @throws KeyFileError
 */
export async function keysOfFile(path: string): Promise<FileKeyValue[]> {
  const byKey = new Map<string, FileKeyValue>();
  for await (const batch of readKeyFile(path)) {
    for (const keyValue of batch) {
      const latin1 = Buffer.from(keyValue.key).toString("latin1");
      if (byKey.has(latin1)) throw repeatedKeyError(locationOf(path, keyValue.line), keyValue.key);
      byKey.set(latin1, keyValue);
    }
  }
  return [...byKey.values()].filter(({ lease }) => lease === 0n);
}

/**
 * Yields the key-values of a file or a directory in batches, in the order of the file. JSON lines
 * may repeat a key, and the caller must detect that.
 *
 * @throws KeyFileError
 */
export async function* readKeyFile(
  path: string,
  options: ReadOptions = {},
): AsyncGenerator<readonly FileKeyValue[]> {
  try {
    const stats = await stat(path);
    if (stats.isDirectory()) {
      yield* inBatches(readKeyDirectory(path, options));
      return;
    }

    // An empty file may be a snapshot that was never written, unless its name says otherwise.
    if (stats.isFile() && stats.size === 0 && !hasKeyFileName(path)) {
      throw invalidFileError(path, `the file is empty. ${FORMATS_ADVICE}`);
    }

    const stream = createReadStream(path);
    for await (const batch of readKeyStream(stream, path, options)) {
      // A pipe has the size 0, so there is no total for its progress.
      if (stats.size > 0) options.onProgress?.(stream.bytesRead, stats.size);
      yield batch;
    }
  } catch (error) {
    const isSystemError = typeof error === "object" && error !== null && "syscall" in error;
    if (isSystemError) throw invalidFileError(path, `cannot be read: ${describeError(error)}`);
    throw error;
  }
}

/**
 * Works like `readKeyFile` on a stream of bytes, such as standard input.
 *
 * @param name the name of the stream in errors. Its extension, if it has one, helps to choose the
 *   format.
 */
export async function* readKeyStream(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
  options: ReadOptions = {},
): AsyncGenerator<readonly FileKeyValue[]> {
  try {
    yield* readText(textPieces(chunks, name), name, options);
  } catch (error) {
    const mayHaveOtherFormat = options.content !== "users" && !hasKeyFileName(name);
    if (error instanceof MalformedFileError && mayHaveOtherFormat) error.addAdvice(FORMATS_ADVICE);
    throw error;
  }
}

/**
 * Yields JSON lines as they arrive, and a map once its text is complete. Unless the name says that
 * the file has JSON lines, the first piece of text that is not blank decides between the two.
 */
async function* readText(
  pieces: AsyncIterable<TextPiece>,
  name: string,
  { content, prefix, onOutside }: ReadOptions,
): AsyncGenerator<readonly FileKeyValue[]> {
  let format: "lines" | "map" | "undecided" = LINES_NAME.test(name) ? "lines" : "undecided";
  let mapText = "";
  for await (const piece of pieces) {
    if (format === "undecided" && /\S/.test(piece.text)) {
      format = isJsonLines(piece.text, hasKeyFileName(name)) ? "lines" : "map";
    }
    if (format === "lines") {
      yield* inBatches(keyValuesOfLines(piece, name, prefix));
      continue;
    }
    mapText += piece.text;
    checkMapLength(mapText, name, content);
  }

  if (format === "map") {
    const syntax = mapSyntaxOf(mapText, name);
    yield* inBatches(keysOfMap(mapText, { name, syntax, content, prefix, onOutside }));
  }
}

function checkMapLength(text: string, name: string, content: MapContent | undefined): void {
  if (content !== "users" && text.length > MAP_CHARACTERS_MAX) throw tooLongError(name);
  if (text.length > USERS_CHARACTERS_MAX) {
    throw invalidFileError(name, "it has more than 250 million characters; check what wrote it");
  }
}

function* keyValuesOfLines(
  { text, firstLine }: TextPiece,
  name: string,
  prefix: Uint8Array | undefined,
): Generator<FileKeyValue> {
  let line = firstLine;
  for (let start = 0; start < text.length; line++) {
    const lineFeed = text.indexOf("\n", start);
    const end = lineFeed < 0 ? text.length : lineFeed;
    const keyValue = maybeKeyValueOfLine(text.slice(start, end), name, line, prefix);
    if (keyValue !== undefined) yield keyValue;
    start = end + 1;
  }
}

/**
 * Decides whether a map is YAML or JSON, by the file's extension or else by its beginning.
 *
 * @throws MalformedFileError for lines such as `NAME=value`, some of which YAML would read as a map
 */
function mapSyntaxOf(text: string, name: string): "yaml" | "json" {
  if (YAML_NAME.test(name)) return "yaml";
  if (JSON_NAME.test(name) || /^\s*[{[]/.test(text)) return "json";

  const firstStatement = /^[ \t]*([^\s#].*)/m.exec(text)?.[1] ?? "";
  if (!ASSIGNMENT.test(firstStatement)) return "yaml";
  throw new MalformedFileError(
    name,
    "this has lines such as NAME=value; write them as `NAME: value`",
  );
}

function* inBatches(keyValues: Iterable<FileKeyValue>): Generator<readonly FileKeyValue[]> {
  let batch: FileKeyValue[] = [];
  let batchBytes = 0;
  for (const keyValue of keyValues) {
    batch.push(keyValue);
    batchBytes += keyValue.value.length;
    if (batch.length < BATCH_KEYS_MAX && batchBytes < BATCH_BYTES_MAX) continue;
    yield batch;
    batch = [];
    batchBytes = 0;
  }
  if (batch.length > 0) yield batch;
}

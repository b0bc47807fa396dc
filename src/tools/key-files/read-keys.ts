/** Finds out which kind of file has the keys, and reads it. JSON lines and folders take bounded memory; a map is read whole. */
import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { describeError } from "../../base/errors.js";
import { decodeTextFile } from "../../base/input/text-file.js";
import { type FilePair, invalid, placeOf, repeatedKey } from "./file-pair.js";
import { readFolder } from "./folder.js";
import { isExportedLine, maybePairOfLine } from "./json-lines.js";
import { readKeyMap } from "./key-map.js";

const LINES_NAME = /\.(?:jsonl|ndjson)$/i;
const YAML_NAME = /\.ya?ml$/i;
const JSON_NAME = /\.json$/i;
const LINE_FEED = 0x0a;
const UTF16_MARK_BYTE_MIN = 0xfe;
/** The parser of a map takes up to 100 times its size in memory. */
const MAP_CHARACTERS_MAX = 16_000_000;
const MAP_TOO_LARGE =
  "a map may have 16 million characters at most; give the keys as JSON lines, as `walnut export` writes them";
/** A longer line of UTF-8 has more characters than a map may have. It is refused before it fills the memory. */
const LINE_BYTES_MAX = 3 * MAP_CHARACTERS_MAX;

export interface ReadOptions {
  /** Only keys that begin with it are returned. */
  readonly prefix?: Uint8Array | undefined;
  /** Called for each key of a map that does not begin with the prefix. */
  readonly onOutside?: (key: Uint8Array, line: number) => void;
  /** Whether a folder with these names holds private keys, so that its files are refused. */
  readonly hasPrivateKeys?: (has: (name: string) => boolean) => boolean;
  /** Called with the bytes of a file that were read, and its size. */
  readonly onProgress?: (done: number, total: number) => void;
}

/** Whether the name ends as that of a map or of JSON lines does. */
export function hasKeyFileName(path: string): boolean {
  return [LINES_NAME, YAML_NAME, JSON_NAME].some((name) => name.test(path));
}

/** All keys of a map, of JSON lines or of a folder, except those with a lease. @throws KeyFileError */
export async function keysOfFile(path: string): Promise<FilePair[]> {
  const found = new Map<string, FilePair>();
  for await (const pairs of readKeyFile(path)) {
    for (const pair of pairs) {
      const latin1 = Buffer.from(pair.key).toString("latin1");
      if (found.has(latin1)) throw repeatedKey(placeOf(path, pair.line), pair.key);
      found.set(latin1, pair);
    }
  }
  return [...found.values()].filter(({ lease }) => lease === 0n);
}

/** The keys in batches, in the order of the file. The caller must look for keys that JSON lines repeat. @throws KeyFileError */
export async function* readKeyFile(path: string, options: ReadOptions = {}): AsyncGenerator<readonly FilePair[]> {
  try {
    const found = await stat(path);
    if (found.isDirectory()) {
      for (const pair of readFolder(path, options.prefix, options.hasPrivateKeys)) yield [pair];
      return;
    }
    const stream = createReadStream(path);
    for await (const pairs of readKeyStream(stream, path, options)) {
      if (found.size > 0) options.onProgress?.(stream.bytesRead, found.size);
      yield pairs;
    }
  } catch (error) {
    const isOfSystem = typeof error === "object" && error !== null && "syscall" in error;
    throw isOfSystem ? invalid(path, `cannot be read: ${describeError(error)}`) : error;
  }
}

/** The same for the bytes of a file. Unless its name says what it is, its first line does. */
export async function* readKeyStream(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
  { prefix, onOutside }: ReadOptions = {},
): AsyncGenerator<readonly FilePair[]> {
  let kind: "lines" | "map" | "undecided" = LINES_NAME.test(name) ? "lines" : "undecided";
  let [unread, line] = ["", 0];
  const linesRead = (): number => line + unread.split("\n").length - 1;
  for await (const piece of textPieces(chunks, name, linesRead)) {
    unread += piece;
    if (kind === "undecided" && /\S/.test(unread)) {
      const [first = "", second] = unread.trim().split(/[\r\n]/, 2);
      kind = isExportedLine(first, hasKeyFileName(name) && second === undefined) ? "lines" : "map";
    }
    if (kind === "map" && unread.length > MAP_CHARACTERS_MAX) throw invalid(name, MAP_TOO_LARGE);
    if (kind !== "lines") continue;
    const lines = unread.replace(/\r?\n$/, "").split(/\r\n?|\n/);
    unread = "";
    yield lines.flatMap((text) => maybePairOfLine(text, name, ++line, prefix) ?? []);
  }
  if (kind !== "map") return;
  const isJson = JSON_NAME.test(name) || (!YAML_NAME.test(name) && /^\s*\{/.test(unread));
  yield readKeyMap(unread, { name, syntax: isJson ? "json" : "yaml", prefix, onOutside });
}

/** The text in pieces that end with a line. UTF-16 is one piece, because its line feeds cannot be told by a byte. */
async function* textPieces(
  chunks: AsyncIterable<Uint8Array>,
  name: string,
  linesRead: () => number,
): AsyncGenerator<string> {
  const decode = (parts: readonly Uint8Array[]): string => {
    const { text, fault } = decodeTextFile(Buffer.concat(parts));
    if (fault === undefined) return text;
    // Empty lines stand for the earlier pieces, so that the fault names the line in the file.
    const inFile = decodeTextFile(Buffer.concat([Buffer.alloc(linesRead(), LINE_FEED), ...parts]));
    throw invalid(name, `the file ${inFile.fault ?? fault}; save it as UTF-8`);
  };
  let parts: Uint8Array[] = [];
  let partsBytes = 0;
  let firstByte: number | undefined;
  for await (const chunk of chunks) {
    firstByte ??= chunk[0];
    const isUtf8 = (firstByte ?? 0) < UTF16_MARK_BYTE_MIN;
    const end = isUtf8 ? chunk.lastIndexOf(LINE_FEED) + 1 : 0;
    if (end > 0) {
      yield decode([...parts, chunk.subarray(0, end)]);
      parts = [];
      partsBytes = 0;
    }
    parts.push(chunk.subarray(end));
    partsBytes += chunk.length - end;
    if (isUtf8 && partsBytes > LINE_BYTES_MAX) throw invalid(name, MAP_TOO_LARGE);
  }
  yield decode(parts);
}

/**
 * Parses a YAML file of keys and values in bounded memory, for `walnut import` and `walnut diff`.
 *
 * The `yaml` library builds two trees of a document, which together take several hundred bytes for
 * each token. So the finished entries of the top-level map are taken out of the parser while it
 * reads on. Each such group of entries is a "part", and is returned as a map of its own.
 *
 * What cannot be split that way, such as one large value, has a limit. Memory is estimated as
 * "weight", whose unit is the memory of one short token.
 *
 * A file of users has only two entries, its sections. So these are split too, and a long section is
 * in several parts. That file has no limit on its weight (`budget.ts`).
 */
import {
  Composer,
  type CST,
  type Document,
  isScalar,
  Lexer,
  LineCounter,
  type ParsedNode,
  Parser,
  type YAMLError,
} from "yaml";
import { type Budget, type MapContent, TOO_LARGE_ADVICE } from "./budget.ts";
import { invalidFileError, locationOf, MalformedFileError } from "./errors.ts";
import { countOf } from "./text-pieces.ts";

/** The most levels of maps and lists. The library and the code that reads its tree are recursive. */
export const DEPTH_MAX = 200;

/** The weight at which a part ends. */
const PART_WEIGHT = 2_000;
/** The most weight that may be in memory at once. A file that needs more is rejected. */
const HELD_WEIGHT_MAX = 400_000;

/**
 * The library joins a string in double quotes from single characters. This many characters weigh as
 * much as one token.
 */
const QUOTED_CHARACTERS_PER_TOKEN = 12;

/** The weight of a document marker. The library creates a schema for each document. */
const DOCUMENT_WEIGHT = 50;

/**
 * These options leave every scalar a string, and `<<` an ordinary key. The library's search for
 * repeated keys is off, because it would take quadratic time.
 */
const COMPOSER_OPTIONS = {
  schema: "failsafe",
  resolveKnownTags: false,
  merge: false,
  uniqueKeys: false,
} as const;

export class YamlParts {
  readonly #text: string;
  readonly #name: string;
  readonly #content: MapContent;
  readonly #lines = new LineCounter();
  readonly #parser: Parser;

  /** The weight of the tokens that have been read since the last part ended. */
  #partWeight = 0;
  #partHasAnchor = false;
  /** The weight of earlier parts with an anchor, which stay in memory for later aliases. */
  #anchoredWeight = 0;

  /**
   * @param text the whole file, with line feeds as line ends
   * @param name the name of the file in errors
   * @param budget is charged one node for each line
   */
  constructor(text: string, name: string, budget: Budget, content: MapContent) {
    this.#text = text;
    this.#content = content;
    this.#name = name;
    this.#lines.addNewLine(0);
    this.#parser = new Parser((offset) => {
      budget.spendNode();
      this.#lines.addNewLine(offset);
    });
  }

  /**
   * Yields the content of the file's only document. A long map comes as several maps, in order.
   *
   * @throws KeyFileError
   */
  *read(): Generator<ParsedNode> {
    const tokens: CST.Token[] = [];
    let isFirstDocument = true;
    for (const lexeme of new Lexer().lex(this.#text)) {
      this.#weigh(lexeme);
      for (const token of this.#parser.next(lexeme)) {
        tokens.push(token);
        if (token.type === "document") isFirstDocument = false;
      }
      if (this.#parser.stack.length > DEPTH_MAX) this.rejectDepth(this.#parser.offset);
      if (isFirstDocument && this.#partWeight >= PART_WEIGHT) yield* this.#takeFinishedEntries();
    }
    yield* this.#compose([...tokens, ...this.#parser.end()]);
  }

  /** Returns the line of an offset in the text that the parser has already passed. */
  lineAt(offset: number): number {
    return this.#lines.linePos(offset).line;
  }

  locationAt(offset: number): string {
    return locationOf(this.#name, this.lineAt(offset));
  }

  /** Throws the error for a value that has more than `DEPTH_MAX` levels. */
  rejectDepth(offset: number): never {
    throw invalidFileError(
      this.locationAt(offset),
      `this value is nested more than ${DEPTH_MAX} levels deep; give it as a string`,
    );
  }

  /** Adds a lexeme to the weight of the current part, and rejects the file if it is too heavy. */
  #weigh(lexeme: string): void {
    this.#partWeight += weightOf(lexeme);
    if (lexeme.startsWith("&")) this.#partHasAnchor = true;
    if (this.#content === "users") return;
    if (this.#anchoredWeight + this.#partWeight <= HELD_WEIGHT_MAX) return;
    throw invalidFileError(
      this.locationAt(this.#parser.offset),
      `this is too much YAML to hold in memory; ${TOO_LARGE_ADVICE}`,
    );
  }

  /** Ends the current part, and returns it as one map. Returns nothing if it cannot end yet. */
  #takeFinishedEntries(): ParsedNode[] {
    // The parser's stack has the document, its top-level node, and then the value being read.
    const [, map, value] = this.#parser.stack;
    let finishedMap = maybeSplitOff(map);
    if (this.#content === "users") finishedMap ??= maybeSplitOffSection(map, value);
    if (finishedMap === undefined) return [];

    if (this.#partHasAnchor) this.#anchoredWeight += this.#partWeight;
    this.#partWeight = 0;
    this.#partHasAnchor = false;
    return this.#compose([
      { type: "document", offset: finishedMap.offset, start: [], value: finishedMap },
    ]);
  }

  /**
   * Builds the syntax tree of the tokens. Returns the content of their only document that is not
   * empty, or nothing if all documents are empty.
   */
  #compose(tokens: readonly CST.Token[]): ParsedNode[] {
    const contents: ParsedNode[] = [];
    for (const document of composeWithoutStacks(tokens)) {
      const [error] = document.errors;
      if (error !== undefined) throw this.#syntaxError(error);
      if (document.contents === null || isEmptyScalar(document.contents)) continue;
      if (contents.length > 0) {
        throw invalidFileError(
          this.locationAt(document.range[0]),
          "a second document begins; remove the --- before it",
        );
      }
      contents.push(document.contents);
    }
    return contents;
  }

  #syntaxError({ pos: [start], message }: YAMLError): MalformedFileError {
    const conflict = /^<{7} /m.exec(this.#text);
    if (conflict !== null) {
      return new MalformedFileError(
        this.locationAt(conflict.index),
        "a conflict of git is not resolved",
      );
    }

    const [line = ""] = this.#text.slice(start).split("\n", 1);
    // The library's message may quote the file after a colon. That is cut, as it may be a secret.
    const problem = line.includes("\u00a0")
      ? "the line has a no-break space; use an ordinary one"
      : `${message.replace(/(?<! ): .*/s, "")}; check the indentation and the space after the colon, and quote a value that has a colon or begins with a symbol`;
    return new MalformedFileError(this.locationAt(start), `invalid YAML: ${problem}`);
  }
}

/** Whether nothing was typed for this node, as for the value in `key:`. */
export function isEmptyScalar(node: ParsedNode): boolean {
  return isScalar(node) && node.type === "PLAIN" && node.source === "";
}

/** Removes the finished entries from a map that is being parsed, and returns them as a map. */
function maybeSplitOff(map: CST.Token | undefined): CST.BlockMap | undefined {
  // Only a map in the indented style is split. Its last entry may be unfinished, and so stays in
  // the parser.
  if (map?.type !== "block-map" || map.items.length < 2) return undefined;
  // Until the last entry has a key, which its separator `sep` shows, the parser may still add a
  // comment to the entry before it.
  if (map.items.at(-1)!.sep === undefined) return undefined;
  const finishedMap = { ...map, items: map.items.splice(0, map.items.length - 1) };

  // The library measures the length of a map's first key from the offset of the map, so that
  // offset must move to the entry that is left.
  const { start, key, sep } = map.items[0]!;
  map.offset = (start[0] ?? key ?? sep![0]!).offset;
  return finishedMap;
}

/**
 * Removes the finished entries from `section`, which is the value of the only entry of `map`.
 * Returns a map in which they are the value of that entry.
 */
function maybeSplitOffSection(
  map: CST.Token | undefined,
  section: CST.Token | undefined,
): CST.BlockMap | undefined {
  if (map?.type !== "block-map" || map.items.length !== 1) return undefined;
  const entry = map.items[0]!;
  // An alias of a split section would stand for only its last part.
  if (entry.sep === undefined || entry.sep.some(({ type }) => type === "anchor")) return undefined;
  const value = maybeSplitOff(section);
  return value === undefined ? undefined : { ...map, items: [{ ...entry, value }] };
}

/** Estimates a lexeme's memory. The library splits a scalar into its lines, so each line counts. */
function weightOf(lexeme: string): number {
  if (lexeme.length <= 1) return 1;
  if (lexeme === "---" || lexeme === "...") return DOCUMENT_WEIGHT;
  const quotedWeight = lexeme.startsWith('"') ? lexeme.length / QUOTED_CHARACTERS_PER_TOKEN : 0;
  return 1 + countOf("\n", lexeme) + quotedWeight;
}

/**
 * Runs the library's composer with stack traces turned off. It creates an `Error` for each faulty
 * token, and their stacks would fill the memory.
 */
function composeWithoutStacks(tokens: readonly CST.Token[]): Document.Parsed[] {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return [...new Composer(COMPOSER_OPTIONS).compose(tokens, true)];
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}

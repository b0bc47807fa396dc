/**
 * An incremental JSON parser with Go's rules and error texts (`encoding/json`), because clients of
 * etcd's gateway see those texts.
 *
 * It is a state machine that accepts the text in chunks, and reports an invalid character as soon
 * as that arrives. It decodes nothing: its result is a tree of ranges in the text. How a number or
 * a string is decoded depends on the field that it is for, which `json-to-message.ts` knows.
 *
 * The parser is not recursive, so deep nesting cannot overflow the stack. It drops the text of the
 * values that it has returned, so a stream of values can go on for ever.
 */
import { CodedError } from "../../../base/errors.ts";
import { quoteBytes } from "../../../base/go/go-quote.ts";

/** The JSON is invalid or does not match the message. `detail` is etcd's text. */
export class JsonError extends CodedError<"JSON_INVALID"> {
  override readonly name = "JsonError";

  constructor(detail: string) {
    super("JSON_INVALID", detail);
  }
}

/** The bytes `[start, end)` of the text that a value occupies, including its quotes or brackets. */
export interface TextRange {
  readonly start: number;
  readonly end: number;
}

export interface JsonScalar extends TextRange {
  readonly kind: "string" | "number" | "true" | "false" | "null";
}

export type JsonValue =
  | JsonScalar
  | (TextRange & { readonly kind: "object"; readonly members: readonly JsonMember[] })
  | (TextRange & { readonly kind: "array"; readonly items: readonly JsonValue[] });

/** One name of an object, with its value. */
export interface JsonMember {
  /** The name, including its quotes. */
  readonly name: TextRange;
  readonly value: JsonValue;
}

/**
 * A top-level value, and the text to which its ranges refer. The text may contain other values,
 * too.
 */
export interface JsonDocument {
  readonly text: Uint8Array;
  readonly root: JsonValue;
}

/** An object or array that has not ended yet. */
interface OpenContainer {
  readonly start: number;
  /** The members of an object so far. Undefined for an array. */
  readonly members: JsonMember[] | undefined;
  /** The items of an array so far. */
  readonly items: JsonValue[];
  /** The name of the member whose value comes next. */
  name: TextRange | undefined;
}

/** Go's limit on the nesting of objects and arrays. */
const DEPTH_MAX = 10_000;

/** Where the parser is, which decides what the next byte may be. */
type ParserState =
  // Between tokens. The name says what comes next, or what has just ended.
  | "value"
  | "item or end"
  | "key or end"
  | "key"
  | "colon"
  | "after member"
  | "after item"
  // Within a string, or within `true`, `false` or `null`.
  | "string"
  | "escape"
  | "unicode escape"
  | "literal"
  // Within a number. The name says what was read last.
  | "minus"
  | "zero"
  | "digits"
  | "point"
  | "fraction"
  | "e"
  | "e and sign"
  | "exponent";

const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const UPPER_E = 0x45;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_ARRAY = 0x5d;
const LOWER_E = 0x65;
const LOWER_U = 0x75;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

/** The literals, by their first byte. */
const LITERALS: ReadonlyMap<number, "true" | "false" | "null"> = new Map(
  (["true", "false", "null"] as const).map((literal) => [literal.charCodeAt(0), literal]),
);
/** The bytes that may follow a backslash, apart from `u`. */
const ESCAPES: ReadonlySet<number> = new Set(Buffer.from('bfnrt\\/"'));
/** The states in which a number may end. */
const NUMBER_END_STATES: ReadonlySet<ParserState> = new Set([
  "zero",
  "digits",
  "fraction",
  "exponent",
]);

const isSpace = (byte: number): boolean =>
  byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
const isDigit = (byte: number): boolean => byte >= ZERO && byte <= NINE;
const isHex = (byte: number): boolean =>
  isDigit(byte) || (byte >= 0x41 && byte <= 0x46) || (byte >= 0x61 && byte <= 0x66);

const FIRST_BUFFER_BYTES = 4_096;

/** Parses a sequence of top-level values. Add text with `push`, and take the values with `next`. */
export class JsonReader {
  /** The buffer of the text. Only its first `#length` bytes are valid. */
  #text: Uint8Array;
  #length: number;
  /** The offset of the next byte to parse. */
  #offset = 0;

  #state: ParserState = "value";
  /** The objects and arrays around the current offset, outermost first. */
  readonly #containers: OpenContainer[] = [];

  /** The offset at which the current string, number or literal has begun. */
  #tokenStart = 0;
  /** Whether the current string is the name of a member, and not a value. */
  #isKey = false;
  /** How many hexadecimal digits the current `\uXXXX` escape still needs. */
  #missingHexDigits = 0;
  /** The literal that is being read, and how many of its letters have been matched. */
  #literal: "true" | "false" | "null" = "null";
  #matchedLetters = 0;

  /** @param text the first part of the text. It is not copied, and must not change. */
  constructor(text: Uint8Array = new Uint8Array(0)) {
    this.#text = text;
    this.#length = text.length;
  }

  /** Whether a value has started but not ended. */
  get isInValue(): boolean {
    return this.#containers.length > 0 || this.#state !== "value";
  }

  /**
   * The number of buffered bytes: the current value, all text after it, and any text before it that
   * was not dropped yet.
   */
  get heldBytes(): number {
    return this.#length;
  }

  /** Adds the next part of the text. */
  push(bytes: Uint8Array): void {
    const needed = this.#length + bytes.length;
    if (needed > this.#text.length) {
      const grown = new Uint8Array(Math.max(needed, this.#length * 2, FIRST_BUFFER_BYTES));
      grown.set(this.#text.subarray(0, this.#length));
      this.#text = grown;
    }
    this.#text.set(bytes, this.#length);
    this.#length = needed;
  }

  /**
   * Returns the next complete value, or undefined if more text is needed.
   *
   * @throws JsonError at the first invalid character
   */
  next(): JsonDocument | undefined {
    while (this.#offset < this.#length) {
      const value = this.#step(this.#text[this.#offset]!);
      if (value !== undefined) return this.#takeDocument(value);
    }
    return undefined;
  }

  /**
   * Like `next`, for when the text has ended. The end of the text completes a top-level number.
   *
   * @throws JsonError if the text ends within a value
   */
  last(): JsonDocument | undefined {
    const document = this.next();
    if (document !== undefined || !this.isInValue) return document;
    if (this.#containers.length === 0 && NUMBER_END_STATES.has(this.#state)) {
      return this.#takeDocument(this.#scalar("number"));
    }
    throw new JsonError("unexpected EOF");
  }

  /**
   * Returns the document of a complete value. It drops the parsed text once that is at least half
   * of the buffer, so that the cost of copying the rest stays linear. The document keeps the old
   * buffer.
   */
  #takeDocument(root: JsonValue): JsonDocument {
    const document = { text: this.#text, root };
    this.#state = "value";

    const unparsedBytes = this.#length - this.#offset;
    if (this.#offset >= unparsedBytes) {
      this.#text = this.#text.slice(this.#offset, this.#length);
      this.#length = unparsedBytes;
      this.#offset = 0;
    }
    return document;
  }

  /**
   * Processes the next byte, or a run of bytes within a string. Like the methods that it calls, it
   * returns a value only if that completes a top-level value.
   */
  #step(byte: number): JsonValue | undefined {
    switch (this.#state) {
      case "string":
        return this.#inString();
      case "escape":
        return this.#inEscape(byte);
      case "unicode escape":
        return this.#inUnicodeEscape(byte);
      case "literal":
        return this.#inLiteral(byte);
      case "value":
      case "item or end":
      case "key or end":
      case "key":
      case "colon":
      case "after member":
      case "after item":
        if (!isSpace(byte)) return this.#betweenTokens(byte);
        this.#offset++;
        return undefined;
      default:
        return this.#inNumber(byte);
    }
  }

  /** Processes a byte outside of strings, numbers and literals. */
  #betweenTokens(byte: number): JsonValue | undefined {
    switch (this.#state) {
      case "item or end":
        if (byte === CLOSE_ARRAY) return this.#closeContainer();
        return this.#beginValue(byte);
      case "key or end":
        if (byte === CLOSE_OBJECT) return this.#closeContainer();
        return this.#beginKey(byte);
      case "key":
        return this.#beginKey(byte);
      case "colon":
        if (byte !== COLON) throw this.#unexpected("after object key");
        return this.#advance("value");
      case "after member":
        if (byte === CLOSE_OBJECT) return this.#closeContainer();
        if (byte !== COMMA) throw this.#unexpected("after object key:value pair");
        return this.#advance("key");
      case "after item":
        if (byte === CLOSE_ARRAY) return this.#closeContainer();
        if (byte !== COMMA) throw this.#unexpected("after array element");
        return this.#advance("value");
      default:
        return this.#beginValue(byte);
    }
  }

  /** Consumes the current byte, and enters a state. */
  #advance(state: ParserState): undefined {
    this.#offset++;
    this.#state = state;
  }

  /** Processes the first byte of a value. */
  #beginValue(byte: number): undefined {
    this.#tokenStart = this.#offset;
    this.#isKey = false;
    if (byte === OPEN_OBJECT || byte === OPEN_ARRAY) return this.#openContainer(byte);
    if (byte === QUOTE) return this.#advance("string");
    if (byte === MINUS) return this.#advance("minus");
    if (byte === ZERO) return this.#advance("zero");
    if (isDigit(byte)) return this.#advance("digits");

    const literal = LITERALS.get(byte);
    if (literal === undefined) throw this.#unexpected("looking for beginning of value");
    this.#literal = literal;
    this.#matchedLetters = 1;
    return this.#advance("literal");
  }

  #openContainer(byte: number): undefined {
    if (this.#containers.length === DEPTH_MAX) throw this.#unexpected("exceeded max depth");
    const members = byte === OPEN_OBJECT ? [] : undefined;
    this.#containers.push({ start: this.#offset, members, items: [], name: undefined });
    return this.#advance(byte === OPEN_OBJECT ? "key or end" : "item or end");
  }

  #beginKey(byte: number): undefined {
    if (byte !== QUOTE) throw this.#unexpected("looking for beginning of object key string");
    this.#tokenStart = this.#offset;
    this.#isKey = true;
    return this.#advance("string");
  }

  /** Processes the closing bracket of the innermost object or array. */
  #closeContainer(): JsonValue | undefined {
    const { start, members, items } = this.#containers.pop()!;
    this.#offset++;
    const end = this.#offset;
    return this.#completeValue(
      members === undefined
        ? { kind: "array", start, end, items }
        : { kind: "object", start, end, members },
    );
  }

  /** Adds a complete value to its parent, or returns it at the top level. */
  #completeValue(value: JsonValue): JsonValue | undefined {
    const parent = this.#containers.at(-1);
    if (parent === undefined) return value;

    if (parent.members === undefined) {
      parent.items.push(value);
      this.#state = "after item";
    } else {
      parent.members.push({ name: parent.name!, value });
      this.#state = "after member";
    }
    return undefined;
  }

  /** Returns the current token as a value that ends at the current offset. */
  #scalar(kind: JsonScalar["kind"]): JsonScalar {
    return { kind, start: this.#tokenStart, end: this.#offset };
  }

  #inString(): JsonValue | undefined {
    // Skip all plain characters in one loop, because a value can have megabytes of them.
    const text = this.#text;
    const length = this.#length;
    let at = this.#offset;
    while (at < length && text[at] !== QUOTE && text[at] !== BACKSLASH && text[at]! >= 0x20) at++;
    this.#offset = at;

    if (at === length) return undefined;
    if (text[at] === BACKSLASH) return this.#advance("escape");
    if (text[at] !== QUOTE) throw this.#unexpected("in string literal");

    // The string ends with this quote.
    this.#offset++;
    const value = this.#scalar("string");
    if (!this.#isKey) return this.#completeValue(value);
    this.#containers.at(-1)!.name = value;
    this.#state = "colon";
    return undefined;
  }

  #inEscape(byte: number): undefined {
    if (ESCAPES.has(byte)) return this.#advance("string");
    if (byte !== LOWER_U) throw this.#unexpected("in string escape code");
    this.#missingHexDigits = 4;
    return this.#advance("unicode escape");
  }

  #inUnicodeEscape(byte: number): undefined {
    if (!isHex(byte)) throw this.#unexpected("in \\u hexadecimal character escape");
    this.#missingHexDigits--;
    return this.#advance(this.#missingHexDigits === 0 ? "string" : "unicode escape");
  }

  #inLiteral(byte: number): JsonValue | undefined {
    const literal = this.#literal;
    const expected = literal[this.#matchedLetters]!;
    if (byte !== expected.charCodeAt(0)) {
      throw this.#unexpected(`in literal ${literal} (expecting '${expected}')`);
    }
    this.#offset++;
    this.#matchedLetters++;
    return this.#matchedLetters === literal.length
      ? this.#completeValue(this.#scalar(literal))
      : undefined;
  }

  #inNumber(byte: number): JsonValue | undefined {
    const nextState = this.#nextNumberState(byte);
    if (nextState !== undefined) return this.#advance(nextState);
    // The number has ended before this byte, which the next step processes again.
    return this.#completeValue(this.#scalar("number"));
  }

  /** Returns the state after this byte of a number, or undefined if the byte is no part of it. */
  #nextNumberState(byte: number): ParserState | undefined {
    const exponentOrEnd = byte === LOWER_E || byte === UPPER_E ? "e" : undefined;
    switch (this.#state) {
      case "minus":
        if (!isDigit(byte)) throw this.#unexpected("in numeric literal");
        return byte === ZERO ? "zero" : "digits";
      case "digits":
        if (isDigit(byte)) return "digits";
        return byte === POINT ? "point" : exponentOrEnd;
      case "zero":
        return byte === POINT ? "point" : exponentOrEnd;
      case "point":
        if (!isDigit(byte)) throw this.#unexpected("after decimal point in numeric literal");
        return "fraction";
      case "fraction":
        return isDigit(byte) ? "fraction" : exponentOrEnd;
      case "e":
        if (byte === PLUS || byte === MINUS) return "e and sign";
        if (!isDigit(byte)) throw this.#unexpected("in exponent of numeric literal");
        return "exponent";
      case "e and sign":
        if (!isDigit(byte)) throw this.#unexpected("in exponent of numeric literal");
        return "exponent";
      default:
        return isDigit(byte) ? "exponent" : undefined;
    }
  }

  /** Returns Go's error for the byte at the current offset. */
  #unexpected(where: string): JsonError {
    return new JsonError(`invalid character ${quoteCharacter(this.#text[this.#offset]!)} ${where}`);
  }
}

/** Formats a byte like Go's error texts, which treat it as a code point. */
function quoteCharacter(byte: number): string {
  if (byte === 0x27) return "'\\''";
  if (byte === QUOTE) return "'\"'";
  return `'${quoteBytes(Buffer.from(String.fromCharCode(byte))).slice(1, -1)}'`;
}

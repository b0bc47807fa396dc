/**
 * Splits JSON into tokens without parsing it, so that `walnut import` can store the values of a
 * JSON file as they were typed (`json-map.ts`). A token is a string with its quotes, a bracket, a
 * comma, a colon, or a word. The tokens do not check the syntax, so they also reach the end of
 * invalid JSON.
 */

/** A word is a number, `true`, `false`, `null`, or a mistake. */
const WORD = /[^ \t\r\n"{}[\],:]+/y;

export class JsonTokens {
  /** The line of the last token, from 1. */
  line = 1;
  readonly #text: string;
  #offset = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** Returns the next token, or the empty string at the end of the text. */
  next(): string {
    this.#skipSpace();
    const start = this.#offset;
    this.#offset = this.#endOfToken(start);
    return this.#text.slice(start, this.#offset);
  }

  #skipSpace(): void {
    for (; ; this.#offset++) {
      const character = this.#text[this.#offset];
      if (character === "\n") {
        this.line++;
      } else if (character !== " " && character !== "\t" && character !== "\r") {
        return;
      }
    }
  }

  #endOfToken(start: number): number {
    if (this.#text[start] === '"') return this.#endOfString(start);
    WORD.lastIndex = start;
    return WORD.test(this.#text) ? WORD.lastIndex : start + 1;
  }

  /** This is a loop, because a regular expression would overflow its stack on many escapes. */
  #endOfString(start: number): number {
    let offset = start + 1;
    while (offset < this.#text.length && this.#text[offset] !== '"') {
      offset += this.#text[offset] === "\\" ? 2 : 1;
    }
    return offset + 1;
  }
}

/** Decodes a token that is a valid string. */
export function stringOf(token: string): string {
  return JSON.parse(token) as string;
}

export function isOpening(token: string): boolean {
  return token === "{" || token === "[";
}

export function isClosing(token: string): boolean {
  return token === "}" || token === "]";
}

/** Whether the token begins neither a name nor a value. */
export function isPunctuation(token: string): boolean {
  return token === "," || token === ":" || isClosing(token);
}

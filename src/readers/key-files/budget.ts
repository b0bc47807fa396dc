/**
 * Limits the memory for parsing a file of keys that `walnut import` or `walnut diff` reads. The
 * limits apply to a whole file that is one YAML or JSON map, and to each line of a file of JSON
 * lines.
 *
 * The size of a file says little about its cost: an alias of YAML repeats any amount of data, and a
 * parser needs far more memory for a node than the file does. So a reader charges each node and
 * character that it produces to a budget, and rejects the file when the budget is spent. The limits
 * keep the process below 512 MiB.
 *
 * The file of `walnut auth import` is an exception. It has no other format, and must be readable
 * whatever `walnut auth export` has written. So its budget grows with its length, and only aliases
 * can spend it.
 */
import { invalidFileError } from "./errors.ts";

/** What a map holds: keys with their values, or the sections `users` and `roles`. */
export type MapContent = "keys" | "users";

/** The longest text of a map of keys. That text is held in memory as a whole. */
export const MAP_CHARACTERS_MAX = 16_000_000;

/** The longest text of a map of users. It only stops an endless input. */
export const USERS_CHARACTERS_MAX = 250_000_000;

/** The most names, values and lines in a file. A node behind an alias counts at each use. */
const NODES_MAX = 1_500_000;

/** The greatest length of all names and values of a file, with its aliases expanded. */
const EXPANDED_CHARACTERS_MAX = 2 * MAP_CHARACTERS_MAX;

/** This advice avoids each limit: JSON lines are read one by one, and a string is a single node. */
export const TOO_LARGE_ADVICE =
  "give the keys as JSON lines with strings as values, as `walnut export` writes them";

/** Counts the nodes and characters that have been read of one map or one JSON line. */
export class Budget {
  readonly #location: string;
  readonly #content: MapContent;
  /** How far the counts may exceed their limits. */
  readonly #allowance: number;
  #nodeCount = 0;
  #characterCount = 0;

  /** @param location the file or the line, for the error */
  constructor(text: string, location: string, content: MapContent) {
    this.#location = location;
    this.#content = content;
    // Without aliases, a text has neither more nodes nor a longer JSON than twice its length.
    this.#allowance = content === "users" ? 2 * text.length : 0;
  }

  /** @throws KeyFileError if the file has too many nodes */
  spendNode(): void {
    this.#nodeCount++;
    if (this.#nodeCount > NODES_MAX + this.#allowance) {
      this.#reject("1.5 million names, values and lines");
    }
  }

  /** @throws KeyFileError if the file has too much text */
  spendCharacters(count: number): void {
    this.#characterCount += count;
    if (this.#characterCount > EXPANDED_CHARACTERS_MAX + this.#allowance) {
      this.#reject("32 million characters");
    }
  }

  #reject(limit: string): never {
    const advice = this.#content === "users" ? "use fewer aliases" : TOO_LARGE_ADVICE;
    throw invalidFileError(
      this.#location,
      `this has more than ${limit}, counting each use of an alias; ${advice}`,
    );
  }
}

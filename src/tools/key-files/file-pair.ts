/** What the readers of files return, and how they refuse a file. An error never shows a value, which may be a secret. */
import { CodedError } from "../../base/errors.js";
import { quoteBytes } from "../../base/go/go-quote.js";
import { mebibytes } from "../../base/units.js";

/** No server takes a value of this size. Without a limit, a stray file or the aliases of YAML could fill the memory. */
export const VALUE_BYTES_MAX = mebibytes(64);

/** A key with its value. */
export interface Pair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface FilePair extends Pair {
  /** 0 for none. Only the JSON lines of `export` have leases; the value of such a key is not read. */
  readonly lease: bigint;
  /** From 1; 0 for a file of a folder. */
  readonly line: number;
}

/**
 * - `KEY_FILE_INVALID`: the file cannot be read, has a syntax error, or repeats a key
 * - `KEY_FILE_INCOMPLETE`: `export` has masked or decoded a value
 */
export class KeyFileError extends CodedError<"KEY_FILE_INVALID" | "KEY_FILE_INCOMPLETE"> {
  override readonly name = "KeyFileError";
}

/** Such as `flags.yaml, line 3`. */
export function placeOf(name: string, line: number): string {
  return line === 0 ? name : `${name}, line ${line}`;
}

export function invalid(place: string, what: string): KeyFileError {
  return new KeyFileError("KEY_FILE_INVALID", `${place}: ${what}`);
}

export function repeatedKey(place: string, key: Uint8Array): KeyFileError {
  return invalid(place, `the key ${quoteBytes(key)} is also in an earlier line; remove one of them`);
}

/** @param flags those with which `export` writes the value whole */
export function incomplete(place: string, key: Uint8Array, how: "masked" | "decoded", flags: string): KeyFileError {
  const detail = `${place}: the value of ${quoteBytes(key)} is ${how}; export the keys again with ${flags}`;
  return new KeyFileError("KEY_FILE_INCOMPLETE", detail);
}

/** Whether a key is wanted. All are without a prefix. */
export function isBelow(key: Uint8Array, prefix: Uint8Array | undefined): boolean {
  return prefix === undefined || prefix.every((byte, at) => key[at] === byte);
}

/** @throws KeyFileError for an escape such as `\ud83d` without its other half, which UTF-8 cannot hold */
export function bytesOfText(text: string, place: string): Uint8Array {
  if (/\p{Surrogate}/u.test(text)) throw invalid(place, "a \\u escape is half of a character; add its other half");
  return Buffer.from(text);
}

/** @throws KeyFileError, because Node's decoder would skip what it does not know */
export function bytesOfBase64(text: string, place: string): Uint8Array {
  const digits = text.replaceAll(/\s/g, "");
  const bytes = Buffer.from(digits, "base64");
  if (bytes.toString("base64") !== digits) throw invalid(place, "the base64 is invalid or cut off");
  return bytes;
}

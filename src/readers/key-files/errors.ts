/**
 * The errors of key files, which are the files of keys and values that `walnut import` and `walnut
 * diff` read. Each error names a location, such as `flags.yaml, line 3`, and then the problem and
 * what to do about it. An error never shows a value, because the value may be a secret.
 */
import { escapeLine } from "../../base/display/control-characters.ts";
import { CodedError } from "../../base/errors.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";

/**
 * - `KEY_FILE_INVALID`: The file cannot be read, has a syntax error, repeats a key, is too large,
 *   or has another program's format.
 * - `KEY_FILE_INCOMPLETE`: `walnut export` has masked the credentials in a value, or has written it
 *   as a decoded object of Kubernetes. So its stored bytes are missing.
 */
export class KeyFileError extends CodedError<"KEY_FILE_INVALID" | "KEY_FILE_INCOMPLETE"> {
  override readonly name = "KeyFileError";
}

/**
 * The error for a file that is no YAML or JSON map at all. The file may be in a format that is not
 * supported, so `readKeyStream` may add a list of the supported formats.
 */
export class MalformedFileError extends KeyFileError {
  constructor(location: string, problem: string) {
    super("KEY_FILE_INVALID", escapeLine(`${location}: ${problem}`));
  }
}

/**
 * Returns a location such as `flags.yaml, line 3`. Line 0 stands for a whole file, whose location
 * is only its name.
 */
export function locationOf(name: string, line: number): string {
  return line === 0 ? name : `${name}, line ${line}`;
}

/**
 * Returns a `KEY_FILE_INVALID` error. The message is escaped, because the name of a file may have
 * control characters, which must not reach a terminal.
 */
export function invalidFileError(location: string, problem: string): KeyFileError {
  return new KeyFileError("KEY_FILE_INVALID", escapeLine(`${location}: ${problem}`));
}

export function repeatedKeyError(location: string, key: Uint8Array): KeyFileError {
  return invalidFileError(
    location,
    `the key ${quoteBytes(key)} is also in an earlier line; remove one of them`,
  );
}

/**
 * Returns a `KEY_FILE_INCOMPLETE` error.
 *
 * @param flags the flags with which `walnut export` writes the stored bytes of the value
 */
export function incompleteValueError(
  location: string,
  key: Uint8Array,
  how: "masked" | "decoded",
  flags: string,
): KeyFileError {
  const detail = `${location}: the value of ${quoteBytes(key)} is ${how}; export the keys again with ${flags}`;
  return new KeyFileError("KEY_FILE_INCOMPLETE", detail);
}

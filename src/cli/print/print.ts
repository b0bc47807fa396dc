/**
 * Prints the output of Walnut's own commands. Results go to standard output, and _notes_ (errors
 * and remarks) go to standard error.
 *
 * Keys, values and names come from other people, and could contain sequences that control a
 * terminal. So control characters are escaped. That holds even in a pipe, because a pipe often ends
 * on a terminal.
 */
import { escapeLine, escapeLines } from "../../base/display/control-characters.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { latin1FromBytes } from "../../base/binary/text.ts";
import { withoutPasswords } from "../../config/environment/given-passwords.ts";
import { writeOutput, writeError, writePacedOutput } from "../io/output.ts";

/** Prints a few lines. It does not wait for the reader, so use `writeSlowly` for long output. */
export function print(...lines: readonly string[]): void {
  writeOutput(`${lines.map(escapeLine).join("\n")}\n`);
}

/**
 * Writes a text that consists of whole lines. It waits while the reader is slow, so that an output
 * of any size uses little memory.
 */
export async function writeSlowly(text: string): Promise<void> {
  await writePacedOutput(escapeLines(text));
}

const noteListeners = new Set<(text: string) => void>();

/**
 * Prints an error or a remark on standard error, after `walnut: `. Passwords that the command was
 * given are masked.
 */
export function note(text: string): void {
  const safeText = escapeLines(withoutPasswords(text));
  writeError(`walnut: ${safeText}\n`);
  for (const listener of noteListeners) listener(safeText);
}

/**
 * Runs `work`, and passes each note to `listener` as it is printed. This is for a command whose
 * user may not be looking at the terminal.
 */
export async function withNoteListener<Value>(
  listener: (text: string) => void,
  work: () => Promise<Value>,
): Promise<Value> {
  noteListeners.add(listener);
  try {
    return await work();
  } finally {
    noteListeners.delete(listener);
  }
}

/**
 * Matches printable ASCII without spaces, double quotes and backslashes. Most keys look like that,
 * and need not be quoted character by character.
 */
const PLAIN_KEY = /^[!#-[\]-~]+$/;

/** Matches a quoted key that has no escape and no white space, and so does not need its quotes. */
const NEEDLESSLY_QUOTED = /^"[^"\\\s]+"$/;

/**
 * Formats a key for a person. Printable text stays as it is. A key is quoted if it is empty, or has
 * spaces, quotes, backslashes, control characters or bytes that are not UTF-8.
 */
export function shownKey(bytes: Uint8Array): string {
  const text = latin1FromBytes(bytes);
  if (PLAIN_KEY.test(text)) return text;
  const quoted = quoteBytes(bytes);
  return NEEDLESSLY_QUOTED.test(quoted) ? quoted.slice(1, -1) : quoted;
}

/** Encodes a key or a value for JSON output, in the same way as `get -w json`. */
export function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}

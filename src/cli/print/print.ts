/** Output of the offline commands. It has no control characters, even in a pipe: that often ends on a terminal, too. */
import { once } from "node:events";
import { withoutPasswords } from "../given-passwords.js";
import { escapeLine, escapeLines } from "../../base/control-characters.js";
import { writeOutput, writeError } from "../output.js";

/** A number with its noun: `1 byte`, `2 bytes`. */
export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`;

/** Prints lines. For a few of them; `writeSlowly` is for output of any size. */
export function print(...lines: readonly string[]): void {
  writeOutput(`${lines.map(escapeLine).join("\n")}\n`);
}

/** Writes whole lines, and waits while the reader is slow, so that an output of any size uses little memory. */
export async function writeSlowly(text: string): Promise<void> {
  if (!writeOutput(escapeLines(text))) await once(process.stdout, "drain");
}

/** Prints an error or a remark on standard error. */
export function note(text: string): void {
  writeError(`walnut: ${escapeLines(withoutPasswords(text))}\n`);
}

/**
 * Makes control characters visible, so that text from clients, files and servers cannot move the
 * cursor, clear the screen, set the clipboard or reorder a line. The escaped characters are C0,
 * DEL, C1, the bidirectional controls, and the line and paragraph separators.
 *
 * The escapes are those of JSON, which YAML also accepts in double quotes. So JSON means the same
 * after it has been escaped.
 */
import { hexText } from "../binary/text.ts";

/** The control characters except tab and line feed, as the content of a character class. */
const CONTROLS = String.raw`\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069`;
const ALL_CONTROLS = new RegExp(String.raw`[${CONTROLS}\t\n]`, "g");
const CONTROLS_EXCEPT_LAYOUT = new RegExp(`[${CONTROLS}]`, "g");

const SHORT_ESCAPES: Readonly<Record<string, string>> = { "\t": "\\t", "\n": "\\n", "\r": "\\r" };

/** Whether a text has a control character. Tabs and line feeds count, too. */
export function hasControls(text: string): boolean {
  return text.search(ALL_CONTROLS) >= 0;
}

/** Returns a text as one line, with escapes such as `\n` and `\u001b` for its control characters. */
export function escapeLine(text: string): string {
  return text.replace(ALL_CONTROLS, escapeOf);
}

/** Like `escapeLine`, but it keeps line feeds and tabs. */
export function escapeLines(text: string): string {
  return text.replace(CONTROLS_EXCEPT_LAYOUT, escapeOf);
}

/** Returns a character as JSON's `\uXXXX`. A character beyond U+FFFF becomes two such escapes. */
export function unicodeEscape(character: string): string {
  return character.replace(/[^]/g, (unit) => `\\u${hexText(unit.charCodeAt(0), 4)}`);
}

function escapeOf(character: string): string {
  return SHORT_ESCAPES[character] ?? unicodeEscape(character);
}

/** Wraps text into lines for a terminal. */
import { escapeLine } from "../../base/display/control-characters.ts";

/**
 * Returns lines of at most `width` characters. A longer word is not split, and line breaks in the
 * text are kept.
 */
export function wrapText(text: string, width: number): string[] {
  return text.split("\n").flatMap((line) => wrapLine(line, width));
}

/**
 * Wraps a text as one paragraph. Its first line begins with `prefix`, and the other lines are
 * indented by as much.
 *
 * Control characters are escaped. A line break in a member's name or in a server's error must not
 * begin a line that looks like a command.
 */
export function paragraph(prefix: string, text: string, width: number): string[] {
  const indent = " ".repeat(prefix.length);
  const lines = wrapText(escapeLine(text), width - prefix.length);
  return lines.map((line, index) => (index === 0 ? prefix : indent) + line);
}

function wrapLine(text: string, width: number): string[] {
  const lines: string[] = [];
  for (const word of text.split(" ")) {
    const lastLine = lines.at(-1);
    if (lastLine !== undefined && lastLine.length + 1 + word.length <= width) {
      lines[lines.length - 1] = `${lastLine} ${word}`;
    } else {
      lines.push(word);
    }
  }
  return lines;
}

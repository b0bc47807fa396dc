/**
 * Fits a text into a number of terminal columns. Keys and user names may have any characters, and a
 * character takes zero, one or two columns.
 */
import { escapeLine } from "../../../base/display/control-characters.ts";

/** Matches combining marks and format characters, which take no column. */
const ZERO_WIDTH = /[\p{Mn}\p{Cf}]/u;
/** Matches East Asian characters and emoji, which take two columns. */
const DOUBLE_WIDTH =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\u{20000}-\u{3fffd}\p{Emoji_Presentation}]/u;

/**
 * Escapes the control characters of a text, and makes it exactly `width` columns wide. A shorter
 * text is padded with spaces. A longer text is cut, and ends with an ellipsis.
 */
export function fitToWidth(text: string, width: number): string {
  const characters = Array.from(escapeLine(text.replace(/ +$/, "")));
  let usedWidth = characters.reduce((total, character) => total + widthOf(character), 0);
  if (usedWidth <= width) return characters.join("") + " ".repeat(width - usedWidth);

  const widthBeforeEllipsis = width - 1;
  while (usedWidth > widthBeforeEllipsis) {
    const removedCharacter = characters.pop()!;
    usedWidth -= widthOf(removedCharacter);
  }
  return `${characters.join("")}…${" ".repeat(widthBeforeEllipsis - usedWidth)}`;
}

function widthOf(character: string): number {
  if (ZERO_WIDTH.test(character)) return 0;
  return DOUBLE_WIDTH.test(character) ? 2 : 1;
}

/**
 * Draws tables as etcdctl does: the titles are centred and in capitals, and the cells are
 * right-aligned.
 */
import type { CommandBehaviour } from "../../../base/versions/commands.ts";
import { wrapText } from "../wrapped-text.ts";
import type { Rows } from "./rows.ts";

/** In the style `ascii`, a cell that is wider than this is wrapped between words. */
const CELL_WIDTH_MAX = 30;

type TableStyle = CommandBehaviour["tableStyle"];

/**
 * The characters of each style. A horizontal rule has four: its left corner, its line, its crossing
 * with a column border, and its right corner.
 */
const BORDERS = {
  ascii: { top: "+-++", middle: "+-++", bottom: "+-++", side: "|" },
  box: { top: "┌─┬┐", middle: "├─┼┤", bottom: "└─┴┘", side: "│" },
} as const;

/** Returns the text of a table with its borders. Each line ends with a line feed. */
export function drawTable({ titles, cells }: Rows, style: TableStyle): string {
  const { top, middle, bottom, side } = BORDERS[style];
  const headings = titles.map((title) => title.toUpperCase());
  const rows = cells.map((row) => row.map((text) => cellLines(text, style)));
  const widths = headings.map((heading, column) => {
    const cellWidths = rows.map((row) => Math.max(...row[column]!.map((line) => line.length)));
    return Math.max(heading.length, ...cellWidths);
  });

  let table = drawRule(top, widths);
  table += drawLine(
    side,
    headings.map((heading, column) => centre(heading, widths[column]!)),
  );
  if (rows.length > 0 || style === "ascii") table += drawRule(middle, widths);

  for (const row of rows) {
    const height = Math.max(...row.map((lines) => lines.length));
    for (let lineIndex = 0; lineIndex < height; lineIndex++) {
      const texts = row.map((lines, column) => (lines[lineIndex] ?? "").padStart(widths[column]!));
      table += drawLine(side, texts);
    }
  }
  return table + drawRule(bottom, widths);
}

/** Splits the text of a cell into lines. The style `ascii` wraps it, but never within a word. */
function cellLines(text: string, style: TableStyle): string[] {
  if (style === "box") return text.trim().split("\n");
  const words = text.split(/\s+/).filter((word) => word !== "");
  const width = Math.max(CELL_WIDTH_MAX, ...words.map((word) => word.length));
  return wrapText(words.join(" "), width);
}

/** Draws a horizontal rule from its four characters in `BORDERS`. */
function drawRule(characters: string, widths: readonly number[]): string {
  const [leftCorner, line, crossing, rightCorner] = characters;
  // A cell has one space of padding on each side.
  const segments = widths.map((width) => line!.repeat(width + 2));
  return `${leftCorner!}${segments.join(crossing)}${rightCorner!}\n`;
}

/** Draws one line of cells. The texts must already have the widths of their columns. */
function drawLine(side: string, texts: readonly string[]): string {
  return `${side}${texts.map((text) => ` ${text} `).join(side)}${side}\n`;
}

function centre(text: string, width: number): string {
  const leftPadding = Math.floor((width - text.length) / 2);
  return " ".repeat(leftPadding) + text + " ".repeat(width - text.length - leftPadding);
}

/** Tables in etcdctl's form: centred headers in capitals, right-aligned cells. */
import type { CommandBehaviour } from "../../base/versions/commands.ts";
import { wrapText } from "../wrapped-text.ts";
import type { Rows } from "./rows.ts";

/** Width above which a cell is wrapped between words, in the style `ascii`. */
const CELL_WIDTH_MAX = 30;

/** The left corner, the line, the crossing and the right corner of each rule. */
const BORDERS = {
  ascii: { top: "+-++", middle: "+-++", bottom: "+-++", side: "|" },
  box: { top: "┌─┬┐", middle: "├─┼┤", bottom: "└─┴┘", side: "│" },
} as const;

/** The table with its borders. */
export function drawTable(rows: Rows, style: CommandBehaviour["tableStyle"]): string {
  const { top, middle, bottom, side } = BORDERS[style];
  const titles = rows.titles.map((title) => title.toUpperCase());
  const cells = rows.cells.map((row) =>
    row.map((text) => (style === "ascii" ? wrap(text) : text.trim().split("\n"))),
  );
  const widths = titles.map((title, column) =>
    Math.max(
      title.length,
      ...cells.map((row) => Math.max(...row[column]!.map((line) => line.length))),
    ),
  );
  const rule = (parts: string): string =>
    `${parts[0]!}${widths.map((width) => parts[1]!.repeat(width + 2)).join(parts[2])}${parts[3]!}\n`;
  const line = (texts: readonly string[]): string =>
    `${side}${texts.map((text) => ` ${text} `).join(side)}${side}\n`;
  let drawn = rule(top) + line(titles.map((title, column) => centred(title, widths[column]!)));
  if (cells.length > 0 || style === "ascii") drawn += rule(middle);
  for (const row of cells) {
    const height = Math.max(...row.map((lines) => lines.length));
    for (let at = 0; at < height; at++) {
      drawn += line(row.map((lines, column) => (lines[at] ?? "").padStart(widths[column]!)));
    }
  }
  return drawn + rule(bottom);
}

function centred(text: string, width: number): string {
  const left = Math.floor((width - text.length) / 2);
  return " ".repeat(left) + text + " ".repeat(width - text.length - left);
}

function wrap(text: string): string[] {
  const words = text.split(/\s+/).filter((word) => word !== "");
  const limit = Math.max(CELL_WIDTH_MAX, ...words.map((word) => word.length));
  return wrapText(words.join(" "), limit);
}

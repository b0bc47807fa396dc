/** Lays text out in columns. */

/**
 * Formats one row. As in `printf`, a positive width aligns a cell to the right, and a negative
 * width to the left. A cell is never cut, and a cell without a width is not padded.
 */
export function columnsLine(
  cells: readonly (string | number)[],
  widths: readonly number[],
  gap = " ",
): string {
  const pad = (text: string, width = 0): string =>
    width < 0 ? text.padEnd(-width) : text.padStart(width);
  return cells.map((cell, column) => pad(String(cell), widths[column])).join(gap);
}

/**
 * Formats indented rows, with each column as wide as its widest cell. The last cell of a row is not
 * padded.
 *
 * @param rightAlignedCount The number of leading columns that are aligned to the right, for
 *   figures.
 */
export function columnsTable(
  rows: readonly (readonly string[])[],
  rightAlignedCount = 0,
): string[] {
  const widths = (rows[0] ?? []).map((_, column) => {
    const width = rows.reduce((widest, row) => Math.max(widest, row[column]?.length ?? 0), 0);
    return column < rightAlignedCount ? width : -width;
  });
  return rows.map((row) => `  ${columnsLine(row, widths.slice(0, row.length - 1), "  ")}`);
}

/**
 * Formats the result of `sizes` for a person: what fills the file, which prefixes and keys are the
 * largest, and what to do about it.
 */
import { columnsTable } from "../../../base/display/columns.ts";
import { counted } from "../../../base/display/counted.ts";
import { escapeLine } from "../../../base/display/control-characters.ts";
import { quotaBytesText } from "../../../base/display/human-bytes.ts";
import { type PrefixQuota, quotaShare } from "../../../server/reports/quota-page.ts";
import { historyText } from "../../../readers/database/database-file.ts";
import { FILE_PARTS } from "../file-parts.ts";
import type { KeyHistory } from "../../../readers/database/key-sorter.ts";
import type { PrefixPart } from "../prefix-sizes.ts";
import type { Advice } from "../size-advice.ts";
import type { SizesReport } from "../sizes.ts";
import { gibibytes } from "../../../base/units.ts";
import { humanBytes } from "../../../base/display/human-bytes.ts";
import { shownKey } from "../../../cli/print/print.ts";
import type { SizesResult } from "./sizes-result.ts";

/** The most prefixes and keys to list, so that the output fits on one screen. */
export const TEXT_LIMITS = { partsMax: 12, keysMax: 3 };

/** The width of the bar that shows a row's share, in characters. */
const BAR_WIDTH = 10;
/** The last character of a bar, by the number of eighths that it fills. */
const EIGHTHS = ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"];

/** The sentence that introduces each advised command. */
const ADVICE_TEXTS: Readonly<Record<Advice["reason"], (bytes: number) => string>> = {
  compact: (bytes) =>
    `Delete older versions (${humanBytes(bytes)}) while the server is running; their space becomes free pages:`,
  defragment: (bytes) => `Return free pages (${humanBytes(bytes)}) to the file system:`,
  quota: (bytes) =>
    `Above its quota, by default ${bytes / gibibytes(1)} GiB, a server rejects writes. Start it with a larger one:`,
  alarm: () => "Writes are rejected until the alarm is cleared, after the commands above:",
};

/** Returns all lines of the output. Each block after the first begins with an empty line. */
export function textLines({ name, report, advice, quotas }: SizesResult): string[] {
  const lines = [
    `${name}: ${humanBytes(report.bytes)}`,
    `${counted(report.keys, "key")}, ${counted(report.versions, "version")}, ${historyText(report)}`,
    ...filePartLines(report),
    ...prefixLines(report.prefixes),
    ...quotaLines(quotas.slice(0, TEXT_LIMITS.partsMax)),
    ...keyLines("Most versions", report.mostVersions, ({ versions }) => String(versions)),
    ...keyLines("Largest values", report.largestValues, ({ valueBytes }) => humanBytes(valueBytes)),
  ];
  if (report.problems > 0) {
    lines.push(
      "",
      "The file is damaged, and the sizes may be too low: walnut db check shows where.",
    );
  }
  for (const { reason, bytes, command } of advice) {
    lines.push("", ADVICE_TEXTS[reason](bytes), `  ${command}`);
  }
  return lines;
}

/** Shows how the bytes of the file are divided, for example among values and free pages. */
function filePartLines({ bytes, file }: SizesReport): string[] {
  const rows = FILE_PARTS.map(([part, description]) => [
    humanBytes(file[part]),
    percentText(file[part], bytes),
    description,
  ]);
  const shares = FILE_PARTS.map(([part]) => file[part] / bytes);
  return ["", ...tableLines(["size", "share", "what"], rows, shares)];
}

/** Shows the size of each prefix. The shares refer to all listed prefixes, not to the file. */
function prefixLines(prefixes: readonly PrefixPart[]): string[] {
  const parts = prefixes.filter((part) => part.versions > 0);
  if (parts.length === 0) return [];
  const totalBytes = parts.reduce((total, part) => total + bytesOf(part), 0);

  const headings = ["size", "share", "newest", "older", "keys", "versions", "prefix"];
  const rows = parts.map((part) => [
    humanBytes(bytesOf(part)),
    percentText(bytesOf(part), totalBytes),
    humanBytes(part.liveBytes),
    humanBytes(part.historyBytes),
    String(part.keys),
    String(part.versions),
    describePart(part),
  ]);
  const shares = parts.map((part) => bytesOf(part) / totalBytes);
  return ["", ...tableLines(headings, rows, shares)];
}

function bytesOf({ liveBytes, historyBytes }: PrefixPart): number {
  return liveBytes + historyBytes;
}

/** Names the keys that one row of the prefix table stands for. */
function describePart({ prefix, kind, prefixes }: PrefixPart): string {
  const name = prefix.length === 0 ? "" : shownKey(prefix);
  if (kind === "others") {
    return `${name}… (${counted(prefixes, "smaller prefix", "smaller prefixes")})`;
  }
  if (kind === "directly") {
    return name === "" ? "(keys without /)" : `${name} (keys without another /)`;
  }
  return name === "" ? "(all keys)" : name;
}

function quotaLines(quotas: readonly PrefixQuota[]): string[] {
  if (quotas.length === 0) return [];
  const rows = quotas.map(({ prefix, usedBytes, limitBytes }) => [
    quotaBytesText(limitBytes, usedBytes),
    quotaBytesText(limitBytes),
    percentText(usedBytes, limitBytes),
    escapeLine(prefix),
  ]);
  const shares = quotas.map((quota) => Math.min(1, quotaShare(quota)));
  return ["", ...tableLines(["used", "quota", "share", "prefix"], rows, shares)];
}

/** Lists some keys under a title, each after one figure. */
function keyLines(
  title: string,
  keys: readonly KeyHistory[],
  figureOf: (key: KeyHistory) => string,
): string[] {
  if (keys.length === 0) return [];
  const rows = keys.map((history) => [figureOf(history), shownKey(history.key)]);
  return ["", title, ...columnsTable(rows, 1)];
}

/**
 * Draws a table whose last column is text, and whose other columns are right-aligned. On a
 * terminal, a bar before the last column shows the share of each row.
 *
 * @param shares a number from 0 to 1 for each row
 */
function tableLines(
  headings: readonly string[],
  rows: readonly (readonly string[])[],
  shares: readonly number[],
): string[] {
  const lastColumn = headings.length - 1;
  const insertBar = (cells: readonly string[], bar: string): readonly string[] =>
    process.stdout.isTTY ? cells.toSpliced(lastColumn, 0, bar.padEnd(BAR_WIDTH)) : cells;
  const rowsWithBars = rows.map((row, position) => insertBar(row, barText(shares[position]!)));
  return columnsTable([insertBar(headings, ""), ...rowsWithBars], lastColumn);
}

function barText(share: number): string {
  const eighths = Math.round(Math.max(0, share) * BAR_WIDTH * 8);
  return "█".repeat(Math.floor(eighths / 8)) + EIGHTHS[eighths % 8]!;
}

/** Formats a share in whole percent. A part that is not empty never shows as 0 %. */
function percentText(part: number, whole: number): string {
  const percent = whole === 0 ? 0 : (part / whole) * 100;
  return percent > 0 && percent < 0.5 ? "<1 %" : `${Math.round(percent)} %`;
}

/**
 * Lays out the screen of `top` as lines of text. No line is wider than the terminal, and none has a
 * control character. No I/O.
 *
 * The head has the time, any problems, and the total load. Below it follow the _sections_: a table
 * for each way to break the load down, and the slowest requests. The sections share the remaining
 * height.
 */
import { secondsText } from "../../../base/display/durations.ts";
import { escapeLine } from "../../../base/display/control-characters.ts";
import { humanBytes } from "../../../base/display/human-bytes.ts";
import { type RateRow, type Rates, type TableName, TABLES } from "../rates.ts";
import type { Top } from "../top-reader.ts";
import { fitToWidth } from "./text-width.ts";

/** One line of the screen. */
export interface Line {
  readonly text: string;
  /** Set if the terminal should highlight the line. */
  readonly isHeading?: true;
}

/** A column of figures. Its cells are right-aligned. */
interface Column {
  readonly title: string;
  readonly width: number;
  readonly cell: (rates: Rates) => string;
}

/** The title of the first column of each table. */
const TITLES: Readonly<Record<TableName, string>> = {
  connections: "CONNECTION",
  users: "USER",
  addresses: "ADDRESS",
  prefixes: "PREFIX",
  methods: "METHOD",
};

const COLUMNS: readonly Column[] = [
  { title: "LOAD", width: 5, cell: ({ load }) => orDash(load, percentText) },
  { title: "CALLS/s", width: 8, cell: ({ callsPerSecond }) => rateText(callsPerSecond) },
  { title: "ERR/s", width: 6, cell: ({ errorsPerSecond }) => orDash(errorsPerSecond, rateText) },
  { title: "IN/s", width: 7, cell: (rates) => orDash(rates.receivedBytesPerSecond, bytesText) },
  { title: "OUT/s", width: 7, cell: (rates) => orDash(rates.sentBytesPerSecond, bytesText) },
  { title: "TIME", width: 7, cell: (rates) => orDash(averageCallMs(rates), durationText) },
  { title: "WATCH", width: 7, cell: ({ watchers }) => orDash(watchers, String) },
];
const COLUMN_TITLES = COLUMNS.map(({ title }) => title);
const FIGURES_WIDTH = COLUMNS.reduce((total, { width }) => total + width, 0);

/** From this width on, the screen has the column `MOSTLY`, which shows a row's main activity. */
const WIDE_SCREEN_MIN = 110;
const MOSTLY_WIDTH = 30;
const NAME_WIDTH_MIN = 8;
const NAME_WIDTH_MAX = 60;

/** A section is not shortened below its heading and one row. */
const SECTION_LINES_MIN = 2;

/** Returns the lines that show a reading on a screen of this size. */
export function screenOf(top: Top, width: number, height: number): Line[] {
  const isComplete =
    top.leftOut?.length === 0 && top.endpoints.every(({ source }) => source !== null);
  const head: Line[] = [
    ...statusTexts(top).flatMap((text) => wrapLine(escapeLine(text), width)),
    { text: rowText(width, "", COLUMN_TITLES, ""), isHeading: true },
    { text: rowText(width, isComplete ? "all clients" : "subtotal", cellsOf(top.total), "") },
  ];

  const filledTables = TABLES.filter((table) => top[table].length > 0);
  const sections = filledTables.map((table) => tableSection(table, top[table], width));
  if (top.slowest.length > 0) sections.push(slowestSection(top));

  const lines = [...head, ...fitToHeight(sections, height - head.length)];
  return lines.map((line) => ({ ...line, text: fitToWidth(line.text, width).trimEnd() }));
}

/** Returns the texts at the top: the title, the problem of each endpoint, and the notes. */
function statusTexts({ time, seconds, endpoints, notes }: Top): string[] {
  const respondingCount = endpoints.filter(({ source }) => source !== null).length;
  const timeOfDay = time.slice(11, 19);
  return [
    `walnut top  ${timeOfDay} UTC  last ${seconds} s  ${respondingCount} of ${endpoints.length} endpoints`,
    ...endpoints.flatMap(({ endpoint, problem }) =>
      problem === null ? [] : [`${endpoint}: ${problem}`],
    ),
    ...notes,
  ];
}

function tableSection(table: TableName, rows: readonly RateRow[], screenWidth: number): Line[] {
  const mostlyTitle = rows.some(({ mostly }) => mostly !== undefined) ? "MOSTLY" : "";
  return [
    { text: rowText(screenWidth, TITLES[table], COLUMN_TITLES, mostlyTitle), isHeading: true },
    ...rows.map((row) => ({
      text: rowText(screenWidth, nameText(table, row), cellsOf(row), mostlyText(row)),
    })),
  ];
}

function slowestSection({ slowest }: Top): Line[] {
  const lines = slowest.map(({ tookMs, method, key, user, address, outcome }) => {
    const parts = [
      `${method} ${keyText(key)}`,
      `${address} ${user}`,
      outcome === "OK" ? "" : outcome,
    ];
    const description = parts.map((part) => part.trim()).join("  ");
    return { text: `${durationText(tookMs).padStart(7)}  ${description}` };
  });
  return [{ text: "SLOWEST REQUESTS", isHeading: true }, ...lines];
}

/** Joins the cells of one row. The name gets the width that the other columns leave. */
function rowText(
  screenWidth: number,
  name: string,
  cells: readonly string[],
  mostly: string,
): string {
  const isWide = screenWidth >= WIDE_SCREEN_MIN;
  const freeWidth = screenWidth - FIGURES_WIDTH - (isWide ? MOSTLY_WIDTH : 0);
  const nameWidth = Math.max(NAME_WIDTH_MIN, Math.min(NAME_WIDTH_MAX, freeWidth));
  const figures = cells.map((cell, column) => cell.padStart(COLUMNS[column]!.width)).join("");
  return fitToWidth(name, nameWidth) + figures + (isWide ? `  ${mostly}` : "");
}

/**
 * Joins the sections into at most `height` lines. It removes rows from the end of the longest
 * section, again and again, and changes `sections` in doing so. If even the shortest form is too
 * high, the last lines are cut off.
 */
function fitToHeight(sections: Line[][], height: number): Line[] {
  const lineCount = (): number => sections.reduce((total, { length }) => total + length, 0);
  while (lineCount() > height) {
    // Among sections of equal length, the last loses a row first.
    const longestSection = sections.reduceRight(
      (longest, section) => (section.length > longest.length ? section : longest),
      [],
    );
    if (longestSection.length <= SECTION_LINES_MIN) break;
    longestSection.pop();
  }
  return sections.flat().slice(0, Math.max(0, height));
}

/** Wraps a text between words. A word that is longer than a line is split. */
function wrapLine(text: string, width: number): Line[] {
  const pieces = text.match(new RegExp(`.{1,${width}}(?= |$)|.{${width}}`, "gu")) ?? [];
  return pieces.map((piece) => ({ text: piece.trim() }));
}

function cellsOf(rates: Rates): string[] {
  return COLUMNS.map(({ cell }) => cell(rates));
}

function nameText(table: TableName, { name, user = "" }: RateRow): string {
  if (table === "prefixes") return name === "" ? "(no key)" : keyText(name);
  if (table === "users" && name === "") return "(no user)";
  return `${name} ${user}`;
}

/** Formats a key or a prefix. A request for all keys has a zero byte as its key. */
function keyText(key: string): string {
  return key === "\0" ? "(all keys)" : key;
}

function mostlyText({ mostly }: RateRow): string {
  return mostly === undefined ? "" : `${mostly.method} ${keyText(mostly.prefix)}`;
}

/** Returns the average duration of a call, or null if the server does not report durations. */
function averageCallMs({ timeMsPerSecond, callsPerSecond }: Rates): number | null {
  if (timeMsPerSecond === null || timeMsPerSecond === 0) return timeMsPerSecond;
  return timeMsPerSecond / callsPerSecond;
}

/** Formats a figure, or returns a dash for a figure that the server does not report. */
function orDash(value: number | null, format: (value: number) => string): string {
  return value === null ? "-" : format(value);
}

function percentText(share: number): string {
  return `${(share * 100).toFixed(0)}%`;
}

function bytesText(bytes: number): string {
  return humanBytes(Math.round(bytes));
}

/** Formats a rate. Only a small rate gets a decimal place. */
function rateText(rate: number): string {
  return rate > 0 && rate < 10 ? rate.toFixed(1) : rate.toFixed(0);
}

function durationText(ms: number): string {
  if (ms < 10) return `${ms.toFixed(1)} ms`;
  if (ms < 1000) return `${ms.toFixed(0)} ms`;
  return secondsText(ms);
}

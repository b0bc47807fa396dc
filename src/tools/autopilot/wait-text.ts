/**
 * Lays out a `WaitBrief`: a situation in which autopilot waits for the operator to choose. `doctor`
 * prints it, and so do `autopilot continue` and `autopilot set-aside` before they ask for
 * confirmation. No I/O.
 */
import { columnsTable } from "../../base/display/columns.ts";
import { escapeLine } from "../../base/display/control-characters.ts";
import type { Side, WaitBrief } from "../../server/reports/wait-brief.ts";
import { paragraph } from "../../cli/print/wrapped-text.ts";

/** The widest line of this text. Longer lines are hard to read, even in a wide terminal or a pipe. */
export const WAIT_WIDTH = 100;

/**
 * Returns three blocks of lines, any of which may be empty: the table that compares the sides, the
 * advice on what to check first, and the question for the operator.
 */
export function factParts(
  { sides, question, advice, cure }: WaitBrief,
  width: number,
): [sides: string[], advice: string[], question: string[]] {
  const adviceLines: string[] = [];
  if (advice !== undefined) {
    // If there is a command that cures the problem, the advice introduces it.
    const punctuation = cure === undefined ? "." : ":";
    adviceLines.push(...paragraph("", advice + punctuation, width));
  }
  if (cure !== undefined) adviceLines.push(`  ${cure}`);

  const questionLines = question === undefined ? [] : paragraph("", question, width);
  return [sideLines(sides, width), adviceLines, questionLines];
}

/** Lays out one choice: when it is right, what it loses, and the command that makes it. */
export function choiceLines(when: string, loses: string, command: string, width: number): string[] {
  return [
    ...paragraph("", `${when}:`, width),
    ...paragraph("  ", `Loses ${loses}.`, width),
    `  ${command}`,
  ];
}

/**
 * Draws a table with a column for each side. If the members' addresses make the table too wide,
 * they are listed below it instead.
 */
function sideLines(sides: readonly Side[], width: number): string[] {
  if (sides.length === 0) return [];
  const factRows = [
    ...optionalRow(sides, "", ({ name }) => name),
    ...optionalRow(sides, "last entry", ({ lastIndex }) => lastIndex),
    ...optionalRow(sides, "revision", ({ revision }) => revision),
    ...optionalRow(sides, "written at", ({ writtenAt }) => writtenAt),
    ...optionalRow(sides, "cluster", ({ clusterId }) => clusterId),
  ];
  const memberCountMax = Math.max(...sides.map(({ members }) => members.length));
  const memberRows = Array.from({ length: memberCountMax }, (_, position) =>
    optionalRow(sides, position === 0 ? "members" : "", ({ members }) => members[position]),
  ).flat();

  const fullTable = tableLines([...factRows, ...memberRows]);
  if (fullTable.every((line) => line.length <= width)) return fullTable;

  const memberLists = sides
    .filter(({ members }) => members.length > 0)
    .flatMap(({ name, members }) =>
      paragraph("  ", `Members of ${name}: ${members.join(", ")}`, width),
    );
  return [...tableLines(factRows), ...memberLists];
}

/** Returns one row with a cell for each side, or no row if no side has a value for it. */
function optionalRow(
  sides: readonly Side[],
  title: string,
  valueOf: (side: Side) => string | number | undefined,
): string[][] {
  const values = sides.map(valueOf);
  if (values.every((value) => value === undefined)) return [];
  return [[title, ...values.map((value) => String(value ?? ""))]];
}

function tableLines(rows: readonly string[][]): string[] {
  return columnsTable(rows.map((cells) => cells.map(escapeLine))).map((line) => line.trimEnd());
}

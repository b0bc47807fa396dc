/** What the test runner prints while it runs, and at its end. */
import { stripVTControlCharacters } from "node:util";
import { SUITES, type TestFile } from "./suites.ts";
import type { BatchResult } from "./test-process.ts";

const SLOWEST_SHOWN = 10;
const COMMAND_WIDTH = 37;

/** Without a terminal, a run prints this many lines of progress. */
const PROGRESS_LINES = 10;

/** The lines of Node's reporter that are empty, open a suite, or name a test that has passed. */
const UNEVENTFUL_LINE = /^\s*(?:[▶✔] .*)?$/;
const SKIPPED_LINE = /^\s*﹣ /;

/**
 * Returns the output of a process that a reader needs. After a failure, that is everything but the
 * tests that passed. Otherwise it is only the skipped tests.
 */
export function noteworthyLines(lines: readonly string[], result: BatchResult): string[] {
  return lines.filter((line) => {
    const text = stripVTControlCharacters(line);
    return result.failed > 0 ? !UNEVENTFUL_LINE.test(text) : SKIPPED_LINE.test(text);
  });
}

/** Prints the output of each process when it has ended, and how far the run is. */
export class Progress {
  readonly #fileCount: number;
  readonly #startedAt = performance.now();
  #endedFileCount = 0;
  #failedTestCount = 0;

  constructor(fileCount: number) {
    this.#fileCount = fileCount;
  }

  add(lines: readonly string[], fileCount: number, failedTestCount: number): void {
    const stepBefore = this.#step();
    this.#endedFileCount += fileCount;
    this.#failedTestCount += failedTestCount;

    // A terminal has one line of progress, which is overwritten.
    if (process.stdout.isTTY) process.stdout.write("\r\x1b[K");
    if (lines.length > 0) console.log(lines.join("\n"));

    const seconds = ((performance.now() - this.#startedAt) / 1000).toFixed(0);
    const files = `${this.#endedFileCount} of ${this.#fileCount} files`;
    const text = `${files} after ${seconds} s, ${this.#failedTestCount} tests failed`;
    if (process.stdout.isTTY && this.#endedFileCount < this.#fileCount) process.stdout.write(text);
    else if (this.#step() > stepBefore) console.log(text);
  }

  #step(): number {
    return Math.floor((this.#endedFileCount * PROGRESS_LINES) / this.#fileCount);
  }
}

export function printTimes(results: readonly BatchResult[], which: "all" | "slowest"): void {
  if (which === "slowest" && results.length <= SLOWEST_SHOWN) return;
  const cpuSeconds = results.reduce((sum, result) => sum + result.cpuSeconds, 0).toFixed(0);
  console.log(
    `\nthe slowest of ${results.length} processes in seconds, and CPU time (${cpuSeconds} s in all):`,
  );
  const sorted = results.toSorted((a, b) => b.seconds - a.seconds);
  const column = (seconds: number): string => seconds.toFixed(1).padStart(7);
  for (const result of which === "all" ? sorted : sorted.slice(0, SLOWEST_SHOWN)) {
    console.log(`${column(result.seconds)} ${column(result.cpuSeconds)}  ${result.name}`);
  }
}

/** Returns a line for each file, with the command that runs it. */
export function listFiles(files: readonly TestFile[]): string {
  const lines = files.map(({ path, suite }) => SUITES[suite].command.padEnd(COMMAND_WIDTH) + path);
  return `${lines.join("\n")}\n`;
}

/** Tells the user of `npm test` which tests it has not run. */
export function printOtherCommands(allFiles: readonly TestFile[]): void {
  const printRow = (command: string, text: string): void =>
    console.log(`  ${command.padEnd(COMMAND_WIDTH)}${text}`);

  console.log("\nleft to other commands (docs/internals/testing.md):");
  for (const [name, { command, about }] of Object.entries(SUITES).reverse()) {
    const count = allFiles.filter(({ suite }) => suite === name).length;
    if (name !== "basic") printRow(command, `${count} files: ${about}`);
  }
  printRow(".ci/run", "the gate: npm test, long, core and 200 simulated clusters");
  printRow(".ci/run release", "all but test:peers; also a browser, the chart and the packages\n");
}

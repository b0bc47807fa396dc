/** Runs one process of tests, and reads its report. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { stripVTControlCharacters } from "node:util";
import type { Batch } from "./queue.ts";

export interface BatchOptions {
  /** The path of the Node that runs the tests. */
  readonly node: string;
  readonly env: NodeJS.ProcessEnv;
  /** Gets each line of the output, except those of the failures and the totals. */
  readonly print: (line: string) => void;
}

export interface BatchResult {
  readonly name: string;
  readonly passed: number;
  /** A process that fails without a failed test counts as one failure. */
  readonly failed: number;
  readonly skipped: number;
  /** The lines that explain the failures. */
  readonly failureLines: readonly string[];
  readonly seconds: number;
  /** Includes the servers that the tests have started. */
  readonly cpuSeconds: number;
}

const ROOT = join(import.meta.dirname, "../..");

/** A process that reports nothing for this long hangs. It is killed, so that the others can run. */
const SILENCE_MINUTES_MAX = 8;

/** The unit of the CPU times in `/proc`. */
const TICKS_PER_SECOND = 100;

const TOTAL_LINE = /^ℹ (tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) ([\d.]+)$/;
const FAILURES_HEADING = "✖ failing tests:";
/** Node reports an error that was thrown after its test had ended with this prefix. */
const LATE_ERROR_PREFIX = "ℹ Error: ";

const NODE_FLAGS = [
  `--import=${import.meta.resolve("./compile-cache.ts")}`,
  `--import=${import.meta.resolve("../../test/support/property-seed.ts")}`,
  "--test-reporter=spec",
];

/**
 * With these flags V8 collects garbage less often. They slow Node's start, so only the unit tests
 * of whole modules and `RUNS_MANY_MEMBERS` get them.
 */
const LARGE_HEAP_FLAGS = [
  "--min-semi-space-size=32",
  "--initial-old-space-size=512",
  "--external-memory-accounted-in-global-limit",
];

/** These tests run many members in their own process, and do not measure its memory. */
const RUNS_MANY_MEMBERS = /^(?:sim\/cluster\/|test\/campaigns\/recovery\/(?:mishaps|repair)\.)/;

export async function runBatch(
  batch: Batch,
  { node, env, print }: BatchOptions,
): Promise<BatchResult> {
  const startedAt = performance.now();
  const child = spawn(node, argumentsOf(batch), { env });
  const report = new SpecReport(print);

  const watchdog = setTimeout(() => {
    report.failureLines.push(
      `✖ ${batch.name} is killed: it has reported nothing for ${SILENCE_MINUTES_MAX} minutes`,
    );
    child.kill("SIGKILL");
    // The servers that the tests have started may keep the pipes open.
    child.stdout.destroy();
    child.stderr.destroy();
  }, SILENCE_MINUTES_MAX * 60_000);

  createInterface({ input: child.stderr }).on("line", print);
  createInterface({ input: child.stdout }).on("line", (line) => {
    watchdog.refresh();
    report.read(line);
  });
  let cpuSeconds = 0;
  child.once("exit", () => {
    cpuSeconds = takeCpuSecondsOfEndedChildren();
  });
  const [code, signal] = (await once(child, "close")) as [number | null, string | null];
  clearTimeout(watchdog);

  let failed = report.total("fail") + report.total("cancelled");
  if (failed === 0 && (code !== 0 || !report.hasTotals)) {
    failed = 1;
    const cause = signal ?? (code === 0 ? "no totals" : `exit code ${code}`);
    report.failureLines.push(`✖ ${batch.name} has ended with ${cause}: see its output above`);
  }
  return {
    name: batch.name,
    passed: report.total("pass"),
    failed,
    skipped: report.total("skipped") + report.total("todo"),
    failureLines: report.failureLines,
    seconds: (performance.now() - startedAt) / 1000,
    cpuSeconds,
  };
}

function argumentsOf({ name, paths }: Batch): string[] {
  const files = paths.map((path) => join(ROOT, path));
  if (files.length > 1) {
    return [
      ...NODE_FLAGS,
      ...LARGE_HEAP_FLAGS,
      join(import.meta.dirname, "run-files.ts"),
      ...files,
    ];
  }
  const heapFlags = RUNS_MANY_MEMBERS.test(name) ? LARGE_HEAP_FLAGS : [];
  return [...NODE_FLAGS, ...heapFlags, ...files];
}

/** Sorts the lines of Node's `spec` reporter into totals, failures and other output. */
class SpecReport {
  readonly failureLines: string[] = [];
  readonly #totals = new Map<string, number>();
  readonly #print: (line: string) => void;
  /** The reporter ends with the list of failures, so all lines after its heading belong to it. */
  #isInFailures = false;

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  get hasTotals(): boolean {
    return this.#totals.has("pass");
  }

  total(name: string): number {
    return this.#totals.get(name) ?? 0;
  }

  read(line: string): void {
    const text = stripVTControlCharacters(line);
    const total = TOTAL_LINE.exec(text);
    if (this.#isInFailures || text.startsWith(LATE_ERROR_PREFIX)) this.failureLines.push(line);
    else if (total !== null) this.#totals.set(total[1]!, Number(total[2]));
    else if (text === FAILURES_HEADING) this.#isInFailures = true;
    else this.#print(line);
  }
}

/** The part of the ended children's CPU time that has been reported. */
let takenCpuSeconds = cpuSecondsOfEndedChildren();

/** Children end one after the other, so the time since the last call is that of the last child. */
function takeCpuSecondsOfEndedChildren(): number {
  const seconds = cpuSecondsOfEndedChildren() - takenCpuSeconds;
  takenCpuSeconds += seconds;
  return seconds;
}

/** Only Linux tells this time. On other systems it is 0. */
function cpuSecondsOfEndedChildren(): number {
  if (process.platform !== "linux") return 0;
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ")[1]!.split(" ");
  const [userTicks, systemTicks] = [Number(fields[13]), Number(fields[14])];
  return (userTicks + systemTicks) / TICKS_PER_SECOND;
}

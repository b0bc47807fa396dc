/**
 * Runs tests, and ends with one line: N passed, N failed, N skipped.
 *
 * `node --test FILE` runs any single test file, too. This runner adds what many files need: the
 * unit tests of a module share one process, all tests run on the Node that ships, and the number of
 * processes follows the load of the machine. No test runs a second time.
 */
import { spawnSync } from "node:child_process";
import { delimiter, dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { testedNode } from "../test/support/runtime.ts";
import { allowNestedInstalls } from "./project/nested-npm.ts";
import { filesForOtherPatch, installCommands } from "./test/programs.ts";
import { batchesOf, type JobLimits, runQueue } from "./test/queue.ts";
import {
  listFiles,
  noteworthyLines,
  printOtherCommands,
  printTimes,
  Progress,
} from "./test/report.ts";
import {
  findTestFiles,
  isSuiteName,
  matchesFilter,
  type Suite,
  SUITES,
  type TestFile,
} from "./test/suites.ts";
import { type BatchResult, runBatch } from "./test/test-process.ts";

const HELP = `usage: npm run test:only -- [OPTION ...] [FILTER ...]
  FILTER           A part of a path, such as raft or wal/damage
  --suite NAME     Run one suite: ${Object.keys(SUITES).join(", ")}
  --except FILTER  Leave out the files that match
  --build          Build the package first, unless only unit tests run
  --list           Print the files with their commands, and run nothing
  --jobs N[-MAX]   Run N processes at a time, and up to MAX while the CPU is idle
  --fail-on-skip   Fail if a test is skipped; this is the default where CI is set
  --times          Print the time of each process
  --verbose        Print each test, as a run of one process does`;

const ROOT = join(import.meta.dirname, "..");
const IS_CI = (process.env["CI"] ?? "") !== "";

const { values: flags, positionals: filters } = parseArgs({
  allowPositionals: true,
  options: {
    suite: { type: "string" },
    except: { type: "string" },
    build: { type: "boolean", default: false },
    list: { type: "boolean", default: false },
    jobs: { type: "string" },
    "fail-on-skip": { type: "boolean", default: IS_CI },
    times: { type: "boolean", default: false },
    verbose: { type: "boolean", default: false },
    help: { type: "boolean", default: false },
  },
});

async function main(): Promise<void> {
  const suite = chosenSuite();
  const jobLimits = chosenJobLimits() ?? (suite ?? SUITES.basic).jobs;
  const allFiles = findTestFiles(ROOT);
  const selected = selectFiles(allFiles);
  if (flags.list) {
    // A reader such as `head` may close the pipe before the list has ended.
    process.stdout.on("error", () => process.exit());
    process.stdout.write(listFiles(selected));
    return;
  }

  // A file that a filter names always runs, whichever patch of etcd is installed.
  const checksPatch = filters.length === 0 && suite?.needs.etcd !== undefined;
  const otherPatch = checksPatch ? filesForOtherPatch() : { paths: [], reason: "" };
  const leftOut = selected.filter(({ path }) => otherPatch.paths.includes(path));
  const files = selected.filter((file) => !leftOut.includes(file));
  if (suite !== undefined) requirePrograms(suite);
  if (flags.build) buildIfNeeded(files);

  const results = await runFiles(files, jobLimits);

  const failureLines = results.flatMap((result) => result.failureLines);
  if (failureLines.length > 0) console.log(["", "✖ failing tests:", ...failureLines].join("\n"));
  if (flags.times || IS_CI) printTimes(results, flags.times ? "all" : "slowest");
  if (suite === SUITES.basic) printOtherCommands(allFiles);
  for (const { path } of leftOut) console.log(`not run: ${path}: ${otherPatch.reason}`);
  finish(results);
}

function chosenSuite(): Suite | undefined {
  if (flags.suite === undefined) return undefined;
  if (isSuiteName(flags.suite)) return SUITES[flags.suite];
  return fail(`no suite '${flags.suite}': choose ${Object.keys(SUITES).join(", ")}`);
}

function chosenJobLimits(): JobLimits | undefined {
  if (flags.jobs === undefined) return undefined;
  const [, min, max = min] = /^([1-9]\d*)(?:-([1-9]\d*))?$/.exec(flags.jobs) ?? [];
  if (min !== undefined) return [Number(min), Number(max)];
  return fail(`--jobs must be a positive integer or a range such as 2-5, not '${flags.jobs}'`);
}

/** Returns the files that the suite, the filters and `--except` select. */
function selectFiles(allFiles: readonly TestFile[]): TestFile[] {
  const offered = allFiles.filter(({ suite }) => {
    if (flags.suite !== undefined) return suite === flags.suite;
    // The suite `peers` needs programs that only its own command is given.
    return flags.list || suite !== "peers";
  });
  const selected = new Set(filters.length === 0 ? offered : []);
  for (const filter of filters) {
    const matching = offered.filter(({ path }) => matchesFilter(path, filter));
    if (matching.length === 0) {
      fail(
        `no test file here matches '${filter}': 'npm run test:only -- --list' prints all, with their commands`,
      );
    }
    for (const file of matching) selected.add(file);
  }
  const { except } = flags;
  return [...selected].filter(({ path }) => except === undefined || !path.includes(except));
}

function requirePrograms({ command, needs }: Suite): void {
  const commands = installCommands(needs).join("\n  ");
  if (commands === "") return;
  fail(`'${command}' needs programs that are not installed. On Debian, run:\n  ${commands}`);
}

/** Unit tests import the sources. Only the other tests run the package. */
function buildIfNeeded(files: readonly TestFile[]): void {
  if (files.every(({ path }) => /^(?:src|sim)\//.test(path))) return;
  const { status } = spawnSync(process.execPath, ["--run", "build"], {
    cwd: ROOT,
    stdio: "inherit",
  });
  if (status !== 0) process.exit(1);
}

function runFiles(files: readonly TestFile[], jobLimits: JobLimits): Promise<BatchResult[]> {
  const node = testedNode();
  const env = environmentOfTests(node);
  const batches = batchesOf(files);
  const progress = new Progress(files.length);
  return runQueue(batches, jobLimits, async (batch) => {
    if (batches.length === 1) return runBatch(batch, { node, env, print: console.log });

    // The output of each process is held back, so that its lines stay together.
    const lines: string[] = [];
    const result = await runBatch(batch, { node, env, print: (line) => lines.push(line) });
    const shownLines = flags.verbose ? lines : noteworthyLines(lines, result);
    progress.add(shownLines, batch.paths.length, result.failed);
    return result;
  });
}

function environmentOfTests(node: string): NodeJS.ProcessEnv {
  allowNestedInstalls();
  // Only npm needs the extra certificates, and reading them would slow every command of the tests.
  const { NODE_EXTRA_CA_CERTS: certificates, ...env } = process.env;
  if (certificates !== undefined) env["WALNUT_NPM_CA_CERTS"] = certificates;
  // Otherwise bash takes the sockets that Node gives it for a remote login, and runs ~/.bashrc.
  env["SHLVL"] = "1";
  env["WALNUT_NODE"] = node;
  // Commands that a test starts by name, such as `npm` or the installed `walnut`, use this Node
  // too.
  env["PATH"] = `${dirname(node)}${delimiter}${env["PATH"]}`;
  return env;
}

/** Prints the last line, which `.ci/run` reads, and sets the exit code. */
function finish(results: readonly BatchResult[]): void {
  const total = (kind: "passed" | "failed" | "skipped"): number =>
    results.reduce((sum, result) => sum + result[kind], 0);
  const passed = total("passed");
  const failed = total("failed");
  const skipped = total("skipped");
  console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);

  const hasForbiddenSkip = flags["fail-on-skip"] && skipped > 0;
  if (hasForbiddenSkip) {
    console.error("a test was skipped, which is an error here: see its reason above");
  }
  if (failed > 0 || passed === 0 || hasForbiddenSkip) process.exitCode = 1;
}

function fail(message: string): never {
  console.error(message);
  process.exit(1);
}

if (flags.help) console.log(HELP);
else await main();

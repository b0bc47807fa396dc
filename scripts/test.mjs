// Runs tests and ends with one line: N passed, N failed, N skipped.
//   node scripts/test.mjs [--suite NAME] [--build] [--list] [--fail-on-skip] [--jobs N] [FILTER ...]
// FILTER is a part of a path, such as `raft` or `wal/damage`. --suite takes the files of one command (test-suites.mjs), and checks first that
// their programs are installed. --build compiles what has changed. --list prints the files with their commands, and runs nothing.
// Where CI is set, a skipped test fails the run, as with --fail-on-skip. No test runs a second time.
// The tests run on the Node of the packages, or on the one in WALNUT_NODE.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { parseArgs } from "node:util";
import { installCommands } from "./test-programs.mjs";
import { SUITES, testFiles } from "./test-suites.mjs";

/**
 * The tests that take longest start first: several files run at a time, and a long one at the end would run alone. The list affects only the
 * order.
 */
const LONGEST = [
  "test/compat/client-tls.test.ts",
  "test/compat/maintenance.test.ts",
  "test/compat/patroni.test.ts",
  "test/docs/commands.test.ts",
  "test/compat/auth.test.ts",
  "test/package/examples.test.ts",
  "test/campaigns/mishaps.test.ts",
  "test/compat/hostile-clients.test.ts",
  "test/compat/global-flags.test.ts",
  "test/compat/handover.test.ts",
  "test/compat/gateway.test.ts",
  "test/compat/etcdctl.test.ts",
  "test/compat/node-client.test.ts",
  "test/compat/restore.test.ts",
  "test/compat/lock-command.test.ts",
  "test/compat/certificates.test.ts",
  "test/compat/metrics.test.ts",
  "test/faults/strace.test.ts",
  "test/compat/cluster-commands.test.ts",
  "test/cli/offline.test.ts",
  "test/faults/refusals.test.ts",
  "test/compat/concurrency.test.ts",
  "test/package/modules.test.ts",
  "test/compat/client-commands.test.ts",
  "test/compat/locks.test.ts",
  "sim/cluster/cluster.test.ts",
  "sim/cluster/stalls.test.ts",
  "test/cli/discovery.test.ts",
  "test/cluster/network.test.ts",
  "test/cluster/mixed.test.ts",
  "test/cluster/rolling.test.ts",
  "test/cluster/leader-kill.test.ts",
  "test/cluster/learner.test.ts",
  "test/cluster/hostile.test.ts",
  "test/cluster/linearizable.test.ts",
];

const root = join(import.meta.dirname, "..");
const { values, positionals: filters } = parseArgs({
  allowPositionals: true,
  options: {
    suite: { type: "string" },
    build: { type: "boolean", default: false },
    list: { type: "boolean", default: false },
    "fail-on-skip": { type: "boolean", default: false },
    jobs: { type: "string" },
  },
});
const inCi = (process.env.CI ?? "") !== "";
const failOnSkip = values["fail-on-skip"] || inCi;

function fail(message) {
  console.error(message);
  process.exit(1);
}

/** The test files that the arguments name. */
function select(all) {
  // The files of test/peers/ need programs that only their own command is given.
  const offered = all.filter(({ suite }) =>
    values.suite === undefined ? values.list || suite !== "peers" : suite === values.suite,
  );
  const found = (filters.length === 0 ? [""] : filters).flatMap((filter) => {
    const part = filter.replace(/(?:\.test)?\.[jt]s$/, ".test.ts"); // a source file stands for its test
    const matching = offered.filter(({ path }) => path.includes(part));
    if (matching.length === 0)
      fail(`no test file here matches '${filter}': 'npm run test:list' prints all, with their commands`);
    return matching;
  });
  return [...new Set(found)];
}

/** Unit tests import the compiled modules. Only the others may run the bundle, which takes longer to make. */
function build(files) {
  const steps = [["node_modules/typescript/bin/tsc", "-b"]];
  if (files.some(({ path }) => !/^(?:src|sim)\//.test(path))) steps.push(["scripts/bundle.mjs"]);
  for (const step of steps)
    if (spawnSync(process.execPath, step, { cwd: root, stdio: "inherit" }).status !== 0) process.exit(1);
}

function printOtherCommands(all) {
  console.log("\nleft to other commands (docs/testing.md):");
  for (const [name, { command, about }] of Object.entries(SUITES).reverse()) {
    const count = all.filter(({ suite }) => suite === name).length;
    if (name !== "basic") console.log(`  ${command.padEnd(27)}${count} files: ${about}`);
  }
  console.log(
    `  ${".ci/run".padEnd(27)}all but test:peers; also 1,000 simulated clusters, a browser and the executable\n`,
  );
}

if (values.suite !== undefined && !Object.hasOwn(SUITES, values.suite))
  fail(`no suite '${values.suite}': choose ${Object.keys(SUITES).join(", ")}`);
const suite = SUITES[values.suite];
const all = testFiles(root);
const selected = select(all);
if (values.list) {
  process.stdout.on("error", () => process.exit()); // the reader has seen enough
  const lines = selected.map(({ path, suite }) => `${SUITES[suite].command.padEnd(27)}${path}\n`);
  await new Promise((resolve) => process.stdout.write(lines.join(""), resolve));
  process.exit();
}
const missing = installCommands(suite?.needs ?? {});
if (missing.length > 0)
  fail(`'${suite.command}' needs programs that are not installed. On Debian, run:\n  ${missing.join("\n  ")}`);
if (values.build) build(selected);

const rank = ({ path }) => (LONGEST.includes(path) ? LONGEST.indexOf(path) : LONGEST.length);
const files = selected
  .sort((a, b) => rank(a) - rank(b))
  .map(({ path }) => join(root, "dist", path.replace(/ts$/, "js")));
const unbuilt = files.find((file) => !existsSync(file));
if (unbuilt !== undefined) fail(`${unbuilt} does not exist: run 'npm run build' first`);

// Node 20 reads the extra certificates at every start, which takes longer than most commands of the tests. Only npm needs them.
const { NODE_EXTRA_CA_CERTS: certificates, ...env } = process.env;
if (certificates !== undefined) env.WALNUT_NPM_CA_CERTS = certificates;

// Also for commands that a test starts by name, such as `npm` or the installed `walnut`.
const { testedNode } = await import("../dist/test/support/runtime.js");
const node = testedNode();
env.WALNUT_NODE = node;
env.PATH = dirname(node) + delimiter + env.PATH;

const runner = join(import.meta.dirname, "test-files.mjs");
const seed = new URL("../dist/test/support/property-seed.js", import.meta.url).href;
const jobs = values.jobs ?? String(suite?.jobs ?? 3);
const child = spawn(node, ["--enable-source-maps", `--import=${seed}`, runner, jobs, ...files], {
  env,
  stdio: ["ignore", "pipe", "inherit"],
});
const counts = { pass: 0, fail: 0, skipped: 0, cancelled: 0, todo: 0 };
createInterface({ input: child.stdout }).on("line", (line) => {
  console.log(line);
  const match = /^ℹ (pass|fail|skipped|cancelled|todo) (\d+)/.exec(line);
  if (match !== null) counts[match[1]] = Number(match[2]);
});
const [code, signal] = await once(child, "close");
// A runner that was killed has printed no totals.
const failed = counts.fail + counts.cancelled || (code === 0 ? 0 : 1);
const [passed, skipped] = [counts.pass, counts.skipped + counts.todo];
if (signal !== null) console.error(`the tests were ended by ${signal}`);
if (values.suite === "basic") printOtherCommands(all);
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);
if (failOnSkip && skipped > 0) console.error("a test was skipped, which is an error here: see its reason above");
process.exitCode = failed > 0 || passed === 0 || (failOnSkip && skipped > 0) ? 1 : 0;

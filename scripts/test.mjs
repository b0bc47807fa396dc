// Runs compiled tests and ends with one line: N passed, N failed, N skipped.
//   node scripts/test.mjs [--fail-on-skip] [--jobs N] [--without PART] [FILTER ...]
// FILTER is a part of a path, such as `raft` or `wal/reader`. N test files run at a time (3): they use two cores, because they often wait.
// Where CI is set, a skipped test fails the run, as with --fail-on-skip; and up to 3 files that failed run once more, alone, because other
// work on such a machine can make a real server too slow. A test that passes only then is named at the end.
import { spawn } from "node:child_process";
import { readdirSync } from "node:fs";
import { join, relative } from "node:path";
import { parseArgs } from "node:util";

/**
 * The tests that take longest start first: several files run at a time, and a long one at the end would run alone. The list affects only the
 * order.
 */
const LONGEST = [
  "test/compat/client-tls.test.js",
  "test/compat/maintenance.test.js",
  "test/compat/patroni.test.js",
  "test/docs/commands.test.js",
  "test/compat/auth.test.js",
  "test/package/examples.test.js",
  "test/campaigns/mishaps.test.js",
  "test/compat/hostile-clients.test.js",
  "test/compat/global-flags.test.js",
  "test/compat/handover.test.js",
  "test/compat/gateway.test.js",
  "test/compat/etcdctl.test.js",
  "test/compat/node-client.test.js",
  "test/compat/restore.test.js",
  "test/compat/lock-command.test.js",
  "test/compat/certificates.test.js",
  "test/compat/metrics.test.js",
  "test/faults/strace.test.js",
  "test/compat/cluster-commands.test.js",
  "test/cli/offline.test.js",
  "test/faults/refusals.test.js",
  "test/compat/concurrency.test.js",
  "test/package/modules.test.js",
  "test/compat/client-commands.test.js",
  "test/compat/locks.test.js",
  "test/cluster/network.test.js",
  "test/cluster/mixed.test.js",
  "test/cluster/rolling.test.js",
  "test/cluster/leader-kill.test.js",
  "test/cluster/learner.test.js",
  "test/cluster/hostile.test.js",
  "test/cluster/linearizable.test.js",
];

/** More failures than this have another reason than a busy machine. */
const RUN_AGAIN_MAX = 3;

const root = join(import.meta.dirname, "..", "dist");
const { values, positionals: filters } = parseArgs({
  allowPositionals: true,
  options: {
    "fail-on-skip": { type: "boolean", default: false },
    jobs: { type: "string", default: "3" },
    without: { type: "string", multiple: true, default: [] },
  },
});
const inCi = (process.env.CI ?? "") !== "";
const failOnSkip = values["fail-on-skip"] || inCi;
const rank = (name) => (LONGEST.includes(name) ? LONGEST.indexOf(name) : LONGEST.length);
const files = readdirSync(root, { recursive: true })
  .map(String)
  .filter((name) => name.endsWith(".test.js"))
  .filter((name) => filters.length === 0 || filters.some((filter) => name.includes(filter)))
  .filter((name) => !values.without.some((part) => name.includes(part)))
  // They need programs that only `npm run test:peers` is given.
  .filter((name) => process.env.WALNUT_PEERS_DIR !== undefined || !name.startsWith("test/peers/"))
  .sort((a, b) => rank(a) - rank(b) || (a < b ? -1 : 1))
  .map((name) => join(root, name));
if (files.length === 0) {
  console.error(`no compiled test matches ${filters.join(" ") || "anything"} below ${root}: run 'npm run build' first`);
  process.exit(1);
}

// Node 20 reads the extra certificates at every start, which takes longer than most commands of the tests. Only npm needs them.
const { NODE_EXTRA_CA_CERTS: certificates, ...env } = process.env;
if (certificates !== undefined) env.WALNUT_NPM_CA_CERTS = certificates;

/** Runs these files, prints their output, and resolves with the number of tests for each result, and the failed ones. */
function runFiles(jobs, names) {
  const runner = join(import.meta.dirname, "test-files.mjs");
  const child = spawn(process.execPath, ["--enable-source-maps", runner, jobs, ...names], {
    env,
    stdio: ["ignore", "pipe", "inherit", "ipc"],
  });
  const counts = { pass: 0, fail: 0, skipped: 0, cancelled: 0, todo: 0 };
  const failures = [];
  child.on("message", (failure) => failures.push(failure));
  let rest = "";
  child.stdout.setEncoding("utf8");
  child.stdout.on("data", (text) => {
    process.stdout.write(text);
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      const match = /^ℹ (pass|fail|skipped|cancelled|todo) (\d+)/.exec(line);
      if (match !== null) counts[match[1]] = Number(match[2]);
    }
  });
  return new Promise((resolve) => {
    child.on("close", (code) => {
      const failed = counts.fail + counts.cancelled;
      resolve({ code, passed: counts.pass, failed, skipped: counts.skipped + counts.todo, failures });
    });
  });
}

const first = await runFiles(values.jobs, files);
const { skipped } = first;
let { code, passed, failed } = first;
const again = [...new Set(first.failures.map(({ file }) => file))];
if (inCi && again.length > 0 && again.length <= RUN_AGAIN_MAX) {
  console.log(`\nrunning again, alone: ${again.map((name) => relative(root, name)).join(", ")}`);
  const second = await runFiles("1", again);
  const stillFails = ({ name, file }) => second.failures.some((each) => each.name === name && each.file === file);
  // A run that was killed has no totals, and says nothing about the tests that it did not reach.
  if (second.passed + second.failed > 0) {
    for (const failure of first.failures.filter((each) => !stillFails(each))) {
      console.log(`unstable, passed only in the second run: ${relative(root, failure.file)}: ${failure.name}`);
    }
    code = second.code;
    passed += Math.max(0, failed - second.failed);
    failed = second.failed;
  }
}
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);
if (failOnSkip && skipped > 0) console.error("a test was skipped, which is an error here: see its reason above");
process.exit(code !== 0 || failed > 0 || passed === 0 || (failOnSkip && skipped > 0) ? 1 : 0);

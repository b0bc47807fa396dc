// Runs compiled tests and ends with one line: N passed, N failed, N skipped.
//   node scripts/test.mjs [--fail-on-skip] [--jobs N] [--without PART] [FILTER ...]
// FILTER is a part of a path, such as `raft` or `wal/reader`. N test files run at a time (3): they use two cores, because they often wait.
// Where CI is set, a skipped test fails the run, as with --fail-on-skip. No test runs a second time.
// The tests run on the Node of the packages, or on the one in WALNUT_NODE.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { createInterface } from "node:readline";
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

// Also for commands that a test starts by name, such as `npm` or the installed `walnut`.
const { testedNode } = await import("../dist/test/support/runtime.js");
const node = testedNode();
env.WALNUT_NODE = node;
env.PATH = dirname(node) + delimiter + env.PATH;

const runner = join(import.meta.dirname, "test-files.mjs");
const seed = new URL("../dist/test/support/property-seed.js", import.meta.url).href;
const child = spawn(node, ["--enable-source-maps", `--import=${seed}`, runner, values.jobs, ...files], {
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
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);
if (failOnSkip && skipped > 0) console.error("a test was skipped, which is an error here: see its reason above");
process.exitCode = failed > 0 || passed === 0 || (failOnSkip && skipped > 0) ? 1 : 0;

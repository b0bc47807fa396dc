/**
 * Compares the shipped executable with real etcd under the load that real clients bring: `npm run bench`.
 *
 *     npm run bench -- headline [--only GROUP,…] [--rounds 2] [--seconds 3] [--pods 300] [--executable FILE] [--profile FOLDER] [--write]
 *
 * The groups of rows are failover, plane, plane-three, crowd, connections, secure-calls, limited, busy, puts-three, puts, slow-disk, list and
 * rest. `limited` needs root, and `slow-disk` also needs nbdkit and nbdfuse. A row that cannot be measured says why.
 *
 * The servers take turns in every round. The executable is built from the last `npm run build`, unless `--executable` names one.
 * `--profile` runs that build on Node with `--cpu-prof` instead, which changes the figures, and writes the profiles to FOLDER/GROUP.
 *
 * `--write` puts the table and the picture into the manual, and some rows into the README; it fails if other programs use the machine before or
 * after any load.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { buildExecutable } from "../../packaging/executable/build.js";
import { PACKAGES, PROJECT, RELEASE, X64 } from "../../packaging/release.js";
import { reference, type ServerBinary, walnut } from "../../test/support/binaries.js";
import { TestServers } from "../../test/support/servers.js";
import { describeMachine } from "../figures.js";
import { LoadGenerator } from "../load/generator.js";
import { placeReport } from "../report.js";
import { drawBarChart } from "./bar-chart.js";
import { NotMeasured, type Setting } from "./group.js";
import { GROUPS } from "./groups.js";
import { isMachineIdle } from "./idle-machine.js";
import { headlinesOf, type Outcome, rowsOf, tableOf } from "./rows.js";

const MARKS = {
  begin: "<!-- bench: what follows is written by `npm run bench -- --write` -->",
  end: "<!-- bench: end -->",
};

async function measure(name: string, ours: ServerBinary, setting: Omit<Setting, "binary">): Promise<Outcome> {
  const outcome = { etcd: [] as unknown[], walnut: [] as unknown[] };
  const sides = [reference(), ours];
  for (let round = 1; round <= rounds; round++) {
    for (const binary of round % 2 === 1 ? sides : sides.toReversed()) {
      process.stderr.write(`${name}, round ${round} of ${rounds}, ${binary.name}: `);
      const began = performance.now();
      try {
        outcome[binary.family].push(await GROUPS[name]!.measure({ ...setting, binary }));
      } catch (error) {
        if (!(error instanceof NotMeasured)) throw error;
        console.error(`not measured; it ${error.message}`);
        return error.message;
      }
      const rounded = (_: string, value: unknown): unknown =>
        typeof value === "number" ? +value.toPrecision(3) : value;
      console.error(
        `${JSON.stringify(outcome[binary.family].at(-1), rounded)} in ${Math.round((performance.now() - began) / 1000)} s`,
      );
      await requireIdleMachine();
    }
  }
  return outcome;
}

/** The command of the Walnut to measure. The executable takes no flags of Node, so it cannot write a profile. */
async function walnutCommand(scratch: string): Promise<readonly string[]> {
  if (values.profile !== undefined) return walnut().command;
  if (values.executable !== undefined) return [resolve(values.executable)];
  console.error("building the executable");
  mkdirSync(RELEASE, { recursive: true });
  await buildExecutable({ scratch, epoch: 0 }, X64);
  return [PACKAGES.executable];
}

async function requireIdleMachine(): Promise<void> {
  if (!values.write || (await isMachineIdle())) return;
  console.error("Other programs use this machine, so no figures are written. Stop them, or run without --write.");
  process.exit(1);
}

function place(file: string, report: string): void {
  const path = join(PROJECT, file);
  const text = placeReport(readFileSync(path, "utf8"), report, MARKS);
  writeFileSync(path, text);
  execFileSync("npx", ["oxfmt", path], { cwd: PROJECT });
}

const { values } = parseArgs({
  options: {
    only: { type: "string" },
    executable: { type: "string" },
    profile: { type: "string" },
    rounds: { type: "string", default: "2" },
    seconds: { type: "string", default: "3" },
    pods: { type: "string", default: "300" },
    write: { type: "boolean", default: false },
  },
});
const [rounds, seconds, pods] = (["rounds", "seconds", "pods"] as const).map((name) => {
  if (/^[1-9]\d*$/.test(values[name])) return Number(values[name]);
  throw new Error(`--${name} must be a positive integer, not ${values[name]}`);
}) as [number, number, number];
const names = values.only?.split(",") ?? Object.keys(GROUPS);
const unknown = names.find((name) => !Object.hasOwn(GROUPS, name));
if (unknown !== undefined)
  throw new Error(`--only has no group '${unknown}': choose from ${Object.keys(GROUPS).join(", ")}`);
if (values.write && (values.only ?? values.profile) !== undefined)
  throw new Error("--write needs all rows from the executable: run it without --only and --profile");
if (values.profile !== undefined && values.executable !== undefined)
  throw new Error("an executable cannot write a profile: run --profile without --executable");

await requireIdleMachine();
const [machine, command] = await TestServers.with(
  async ({ folder }) => [describeMachine(folder, values.write), await walnutCommand(folder)] as const,
);
const outcomes = new Map<string, Outcome>();
const generator = new LoadGenerator();
try {
  for (const name of names) {
    const ours: ServerBinary =
      values.profile === undefined
        ? { name: "walnut", family: "walnut", command }
        : walnut(["--cpu-prof", `--cpu-prof-dir=${resolve(values.profile, name)}`]);
    outcomes.set(name, await measure(name, ours, { walnut: command, generator, seconds, pods }));
  }
} finally {
  await generator.stop();
}

const rows = [...outcomes].flatMap(([name, outcome]) => rowsOf(GROUPS[name]!, outcome));
const table = tableOf(rows, reference().name);
const remarks = [...outcomes]
  .flatMap(([name, outcome]) =>
    typeof outcome === "string" ? [] : (GROUPS[name]!.remark?.(outcome.etcd, outcome.walnut) ?? []),
  )
  .join(" ");
const method = `${machine}. ${rounds === 1 ? "One round" : `Medians and ranges of ${rounds} rounds`}, with ${seconds} s for each load and ${pods} pods.`;
console.log(`${method}\n\n${table}\n\n${remarks}`);
if (values.write) {
  writeFileSync(join(PROJECT, "docs/reference/bench.svg"), drawBarChart(rows, reference().name));
  place(
    "docs/reference/performance.md",
    `${method}\n\n![Walnut compared with etcd](bench.svg)\n\n${table}\n\n${remarks}\n`,
  );
  place("README.md", `${tableOf(headlinesOf(rows), reference().name)}\n`);
}

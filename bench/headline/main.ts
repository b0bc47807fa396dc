/**
 * Compares the shipped executable with real etcd under the load that real clients bring: `npm run bench`.
 *
 *     npm run bench -- headline [--rounds 3] [--seconds 3] [--pods 300] [--write]
 *
 * The servers take turns in every round. `--write` puts the table and the picture into the manual, and some rows into the README; it fails
 * if other programs use the machine before or after any load.
 */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { buildExecutable } from "../../packaging/executable/build.js";
import { PACKAGES, PROJECT, RELEASE, X64 } from "../../packaging/release.js";
import { reference, type ServerBinary } from "../../test/support/binaries.js";
import { TestServers } from "../../test/support/servers.js";
import { describeMachine } from "../figures.js";
import { LoadGenerator } from "../load/generator.js";
import { placeReport } from "../report.js";
import { drawBarChart } from "./bar-chart.js";
import { isMachineIdle } from "./idle-machine.js";
import { measureBusyHost, measureFailover, measureList, measurePuts, measureRest, type Setting } from "./loads.js";
import { measurePlane, type PlaneSetting } from "./plane.js";
import { headlinesOf, remarksOf, rowsOf, tableOf, type Figures } from "./rows.js";

const MARKS = {
  begin: "<!-- bench: what follows is written by `npm run bench -- --write` -->",
  end: "<!-- bench: end -->",
};

async function measure(setting: Setting & PlaneSetting, round: string): Promise<Figures> {
  const step = async <Result>(what: string, work: () => Promise<Result>): Promise<Result> => {
    process.stderr.write(`${round}, ${setting.binary.name}, ${what}: `);
    const result = await work();
    console.error(
      JSON.stringify(result, (_, value: unknown) => (typeof value === "number" ? +value.toPrecision(3) : value)),
    );
    await requireIdleMachine();
    return result;
  };
  return {
    rest: await step("at rest", () => measureRest(setting)),
    killed: await step("leader killed", () => measureFailover(setting, "SIGKILL")),
    stopped: await step("leader silent", () => measureFailover(setting, "SIGSTOP")),
    busyPerSecond: await step("puts on a busy host", () => measureBusyHost(setting)),
    alone: await step("puts on one member", () => measurePuts(setting, 1)),
    three: await step("puts on three members", () => measurePuts(setting, 3)),
    list: await step("lists", () => measureList(setting)),
    plane: await step("control plane on one member", () => measurePlane(setting, 1)),
    planeOfThree: await step("control plane on three members", () => measurePlane(setting, 3)),
  };
}

async function requireIdleMachine(): Promise<void> {
  if (!values.write || (await isMachineIdle())) return;
  console.error("Other programs use this machine, so no figures are written. Stop them, or run without --write.");
  process.exit(1);
}

function kubernetesPrograms(): string {
  const programs = process.env["WALNUT_KUBERNETES_DIR"] ?? join(PROJECT, ".cache/kubernetes/bin");
  if (!existsSync(join(programs, "kube-scheduler")))
    execFileSync(join(PROJECT, "scripts/install-kubernetes.sh"), { stdio: "inherit" });
  return programs;
}

function place(file: string, report: string): void {
  const path = join(PROJECT, file);
  const text = placeReport(readFileSync(path, "utf8"), report, MARKS);
  writeFileSync(path, text);
  execFileSync("npx", ["oxfmt", path], { cwd: PROJECT });
}

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "3" },
    seconds: { type: "string", default: "3" },
    pods: { type: "string", default: "300" },
    write: { type: "boolean", default: false },
  },
});
const [rounds, seconds, pods] = (["rounds", "seconds", "pods"] as const).map((name) => {
  if (/^[1-9]\d*$/.test(values[name])) return Number(values[name]);
  throw new Error(`--${name} must be a positive integer, not ${values[name]}`);
}) as [number, number, number];

await requireIdleMachine();
const programs = kubernetesPrograms();
const machine = await TestServers.with(async ({ folder }) => {
  const description = describeMachine(folder, values.write);
  console.error("building the executable");
  mkdirSync(RELEASE, { recursive: true });
  await buildExecutable({ scratch: folder, epoch: 0 }, X64);
  return description;
});
const executable: ServerBinary = { name: "walnut", family: "walnut", command: [PACKAGES.executable] };
const sides = [reference(), executable].map((binary) => ({ binary, figures: [] as Figures[] }));
const generator = new LoadGenerator();
try {
  for (let round = 1; round <= rounds; round++) {
    for (const { binary, figures } of round % 2 === 1 ? sides : sides.toReversed())
      figures.push(await measure({ binary, generator, seconds, programs, pods }, `round ${round} of ${rounds}`));
  }
} finally {
  await generator.stop();
}

const rows = rowsOf(sides[0]!.figures, sides[1]!.figures);
const table = tableOf(rows, reference().name);
const remarks = remarksOf(sides[0]!.figures, sides[1]!.figures);
const method = `${machine}. ${rounds === 1 ? "One round" : `Medians of ${rounds} rounds`}, with ${seconds} s for each load and ${pods} pods.`;
console.log(`${method}\n\n${table}\n\n${remarks}`);
if (values.write) {
  writeFileSync(join(PROJECT, "docs/reference/bench.svg"), drawBarChart(rows, reference().name));
  place(
    "docs/reference/performance.md",
    `${method}\n\n![Walnut compared with etcd](bench.svg)\n\n${table}\n\n${remarks}\n`,
  );
  place("README.md", `${tableOf(headlinesOf(rows), reference().name)}\n`);
}

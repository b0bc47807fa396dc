/**
 * The time and the CPU time of `walnut/wal`, `walnut/snap`, `walnut/bolt` and `walnut/raft` beside
 * those of etcd's own packages.
 *
 *     npm run bench -- libraries [--only wal,snap,bolt,raft] [--rounds 5] [--packages DIR]
 *
 * It needs `scripts/install/etcd-packages.sh`; `--packages` names the directory that was given to
 * that script. Each job runs in a new process, so Walnut's figures include V8's compilers. Each
 * side reads the files that the other has written.
 */
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { PROJECT } from "../../packaging/release.ts";
import { testedNode } from "../../test/support/runtime.ts";
import { describeMachine, median, readable } from "../figures.ts";
import { buildEtcdProgram } from "./etcd-program.ts";
import type { JobName } from "./jobs.ts";

/**
 * One job that writes, and the jobs that read what it has written. `Load` in `jobs.ts` explains the
 * sizes.
 */
interface Scenario {
  readonly writer: JobName;
  readonly readers: readonly JobName[];
  readonly count: number;
  readonly bytes: number;
  readonly batch: number;
}

interface Cost {
  readonly elapsedMs: number;
  readonly cpuMs: number;
}

/** What one job has cost each side in one round. */
interface Comparison {
  readonly job: JobName;
  readonly etcd: Cost;
  readonly walnut: Cost;
}

const WAL = { writer: "wal-save", readers: ["wal-read", "wal-verify"] } as const;
const SNAP = { writer: "snap-save", readers: ["snap-load"] } as const;
const BOLT = { writer: "bolt-put", readers: ["bolt-get", "bolt-scan"] } as const;
const RAFT = { writer: "raft-propose", readers: [] } as const;

const SCENARIOS: Readonly<Record<string, readonly Scenario[]>> = {
  wal: [
    { ...WAL, readers: [], count: 5_000, bytes: 256, batch: 1 },
    { ...WAL, count: 1_000_000, bytes: 256, batch: 100 },
    { ...WAL, count: 100_000, bytes: 2_048, batch: 16 },
    { ...WAL, count: 20_000, bytes: 16_000, batch: 8 },
    { ...WAL, count: 2_000, bytes: 100_000, batch: 4 },
    { ...WAL, count: 300, bytes: 1_000_000, batch: 1 },
  ],
  snap: [
    { ...SNAP, count: 200, bytes: 10_000, batch: 1 },
    { ...SNAP, count: 5, bytes: 30_000_000, batch: 1 },
  ],
  bolt: [{ ...BOLT, count: 500_000, bytes: 256, batch: 1_000 }],
  raft: [{ ...RAFT, count: 200_000, bytes: 256, batch: 1 }],
};

const { values } = parseArgs({
  options: {
    only: { type: "string", default: Object.keys(SCENARIOS).join(",") },
    rounds: { type: "string", default: "5" },
    packages: { type: "string", default: join(PROJECT, ".cache/etcd-packages") },
  },
});
const chosenScenarios = values.only.split(",").flatMap(scenariosOf);
const etcdCommand = [buildEtcdProgram(values.packages)];
const walnutCommand = [testedNode(), join(import.meta.dirname, "run-job.ts")];

console.log(`${await describeMachine(tmpdir())}\n`);
console.log(
  "| job | items | time, ms: etcd | Walnut | ratio | CPU time, ms: etcd | Walnut | ratio |",
);
console.log("| --- | --- | --: | --: | --: | --: | --: | --: |");
for (const scenario of chosenScenarios) {
  const rounds = Array.from({ length: Number(values.rounds) }, () => runRound(scenario));
  const comparisonsByJob = Map.groupBy(rounds.flat(), ({ job }) => job);
  for (const [job, comparisons] of comparisonsByJob) {
    console.log(formatRow(job, scenario, comparisons));
  }
}

function scenariosOf(library: string): readonly Scenario[] {
  const scenarios = SCENARIOS[library];
  if (scenarios === undefined) {
    throw new Error(`--only takes ${Object.keys(SCENARIOS).join(", ")}, not ${library}`);
  }
  return scenarios;
}

function runRound(scenario: Scenario): Comparison[] {
  const folder = mkdtempSync(join(tmpdir(), "walnut-bench-"));
  const etcdFiles = join(folder, "etcd");
  const walnutFiles = join(folder, "walnut");
  const compare = (job: JobName, pathForEtcd: string, pathForWalnut: string): Comparison => ({
    job,
    etcd: runJob(etcdCommand, job, pathForEtcd, scenario),
    walnut: runJob(walnutCommand, job, pathForWalnut, scenario),
  });
  try {
    const writing = compare(scenario.writer, etcdFiles, walnutFiles);
    // Direct writes bypass the page cache. Without this step, only one side would have to read from
    // the disk.
    for (const path of [etcdFiles, walnutFiles]) {
      for (const job of scenario.readers.slice(0, 1)) runJob(etcdCommand, job, path, scenario);
    }
    return [writing, ...scenario.readers.map((job) => compare(job, walnutFiles, etcdFiles))];
  } finally {
    rmSync(folder, { recursive: true });
    // Otherwise the next round's first job would wait while the file system frees these files.
    execFileSync("sync", ["--file-system", tmpdir()]);
  }
}

function runJob(
  command: readonly string[],
  job: JobName,
  path: string,
  { count, bytes, batch }: Scenario,
): Cost {
  const [program, ...programArguments] = [
    ...command,
    job,
    path,
    ...[count, bytes, batch].map(String),
  ];
  const output = execFileSync(program!, programArguments, { encoding: "utf8" });
  const [elapsedMs, cpuMs, handled] = output.split(" ").map(Number);
  if (handled !== count) {
    throw new Error(`${job} of ${program} has handled ${handled} items, expected ${count}`);
  }
  return { elapsedMs: elapsedMs!, cpuMs: cpuMs! };
}

/** A row of a Markdown table, with the medians of all rounds. */
function formatRow(job: JobName, scenario: Scenario, comparisons: readonly Comparison[]): string {
  const sizes = [scenario.count, scenario.bytes, scenario.batch];
  const [count, bytes, batch] = sizes.map((size) => size.toLocaleString("en-US"));
  const batches = job === scenario.writer && scenario.batch > 1 ? `, ${batch} at a time` : "";
  const figures = (["elapsedMs", "cpuMs"] as const).flatMap((figure) => {
    const etcdMs = median(comparisons.map(({ etcd }) => etcd[figure]));
    const walnutMs = median(comparisons.map(({ walnut }) => walnut[figure]));
    return [readable(etcdMs), readable(walnutMs), (walnutMs / etcdMs).toFixed(2)];
  });
  return `| ${[job, `${count} of ${bytes} B${batches}`, ...figures].join(" | ")} |`;
}

/**
 * Maintenance of a large database under load: `npm run bench -- gigabytes [--gigabytes 30] [--in-flight 16]`.
 *
 * One member gets values of 20 KB, each key twice. Then it is streamed as a snapshot, compacted and defragmented, while small puts run in a closed
 * loop. The cost of a task is measured against the puts just before and after it. The disk needs room for 1.8 times the size.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { humanBytes } from "../src/base/human-bytes.js";
import { Client } from "../src/client/index.js";
import { walnut } from "../test/support/binaries.js";
import { TestServers, type Server } from "../test/support/servers.js";
import { describeMachine, readable } from "./figures.js";
import { runCalls } from "./load-runner.js";
import { LoadGenerator } from "./load/generator.js";
import type { LoadResult } from "./load/run.js";
import { memoryOf } from "../test/support/process-stats.js";
import { cyclingPut, valuePut } from "./scenarios.js";

const VALUE_BYTES = 20_000;
/** With its key, a value takes five pages. */
const STORED_BYTES = 5 * 4096;
const FILL_STEPS = 10;
/** Before and after each task. */
const BASELINE_RUNS = 4;
const RUN_SECONDS = 10;
const STALL_MS = 100;
const TASK_TIMEOUT_MS = 4 * 3_600_000;

const { values } = parseArgs({
  options: { gigabytes: { type: "string", default: "30" }, "in-flight": { type: "string", default: "16" } },
});
const bytes = Number(values.gigabytes) * 1e9;
const generator = new LoadGenerator();
let seed = 0;

function describeState(server: Server): string {
  const dbSize = statSync(join(server.memberConfig.dataDir, "member/snap/db")).size;
  return `db ${humanBytes(dbSize)}, peak memory ${humanBytes(memoryOf(server.pid).peakBytes)}`;
}

async function fill(server: Server): Promise<void> {
  const keys = Math.ceil(bytes / STORED_BYTES / 2 / FILL_STEPS);
  for (let step = 0; step < FILL_STEPS; step++) {
    const put = cyclingPut(VALUE_BYTES, 1e9 + step * keys, keys); // after the keys of the load
    await runCalls(generator, server, [put], { inFlight: 64, seed: 1, until: { kind: "count", requests: 2 * keys } });
    console.log(`filled ${step + 1} of ${FILL_STEPS}: ${describeState(server)}`);
  }
}

function runPuts(server: Server, seconds: number): Promise<LoadResult> {
  const until = { kind: "time", warmUpSeconds: 0, seconds } as const;
  return runCalls(generator, server, [valuePut()], { inFlight: Number(values["in-flight"]), seed: ++seed, until });
}

async function runBaseline(server: Server): Promise<LoadResult[]> {
  const runs: LoadResult[] = [];
  while (runs.length < BASELINE_RUNS) runs.push(await runPuts(server, RUN_SECONDS));
  return runs;
}

/** Puts a second in the whole tenths of a second before `until`. */
function speedOf(runs: readonly LoadResult[], until = Infinity): number {
  const counted = runs.flatMap(({ tenths, beganAt, seconds }) =>
    tenths.slice(0, Math.max(0, Math.min(10 * seconds, (until - beganAt) / 100))),
  );
  return (10 * counted.reduce((sum, puts) => sum + puts, 0)) / counted.length;
}

const slowestOf = (runs: readonly LoadResult[]): string => readable(Math.max(...runs.map((run) => run.latencyMs.max)));

/** A long task meets more of the machine's own stalls than the baseline does, so their share tells more than the slowest put. */
const stallsOf = (runs: readonly LoadResult[]): string =>
  `${runs.filter((run) => run.latencyMs.max > STALL_MS).length} of ${runs.length}`;

async function measure(server: Server, title: string, task: () => Promise<unknown>): Promise<void> {
  const around = await runBaseline(server);
  const during: LoadResult[] = [];
  const began = Date.now();
  const end = { at: Infinity };
  const done = task().finally(() => (end.at = Date.now()));
  done.catch(() => undefined); // awaited below
  while (end.at === Infinity) {
    during.push(await runPuts(server, RUN_SECONDS));
    console.error(
      `  ${title}: ${readable(speedOf(during.slice(-1)))} puts/s, slowest ${slowestOf(during.slice(-1))} ms`,
    );
  }
  await done;
  around.push(...(await runBaseline(server)));
  const [speed, usual] = [speedOf(during, end.at), speedOf(around)];
  console.log(
    `${title}: ${readable((end.at - began) / 1000)} s; ${readable(speed)} puts/s instead of ${readable(usual)}, ` +
      `a cost of ${Math.round(100 * (1 - speed / usual))} %; slowest put ${slowestOf(during)} ms instead of ${slowestOf(around)}; ` +
      `runs with a put over ${STALL_MS} ms: ${stallsOf(during)} instead of ${stallsOf(around)}; ${describeState(server)}`,
  );
}

async function discardSnapshot(client: Client, endpoint: string): Promise<void> {
  for await (const _ of client.snapshot(endpoint));
}

try {
  await TestServers.with(async (testServers) => {
    console.log(describeMachine(testServers.folder));
    const flags = [`--quota-backend-bytes=${2 * bytes + 2 ** 34}`];
    const server = await testServers.start(walnut(), await testServers.memberConfig(), { flags });
    const client = new Client({ endpoints: [server.address], dialTimeoutMs: 5_000, callTimeoutMs: TASK_TIMEOUT_MS });
    try {
      await fill(server);
      const revision = await server.client.revision();
      await runPuts(server, RUN_SECONDS); // warms up
      await measure(server, "snapshot", () => discardSnapshot(client, server.address));
      await measure(server, "compaction", () => client.compact({ revision, physical: true }));
      await measure(server, "defragmentation", () => server.client.call("Defragment", {}, TASK_TIMEOUT_MS));
    } finally {
      client.close();
    }
  });
} finally {
  await generator.stop();
}

/** Puts, lists and rest, on members that are warm. */
import { setTimeout as pause } from "node:timers/promises";
import type { ServerBinary } from "../../test/support/binaries.js";
import { Cluster } from "../../test/support/cluster.js";
import { TestServers } from "../../test/support/servers.js";
import { BENCH_FLAGS, runCalls } from "../load-runner.js";
import type { LoadGenerator } from "../load/generator.js";
import type { LoadJob } from "../load/run.js";
import { exactCpuSeconds, memoryOf } from "../process-stats.js";
import { consecutivePut, listPages, PAGE_OBJECTS, randomPut } from "../scenarios.js";
import type { Figures, PutFigures } from "./rows.js";

const OBJECT_BYTES = 2048;
const SMALL_BYTES = 256;
const OBJECTS = 10_000;
/** By then a new process has freed what its start needed. */
const BEFORE_REST_MS = 40_000;

export interface Setting {
  readonly binary: ServerBinary;
  readonly generator: LoadGenerator;
  /** Length of each measurement. A warm-up takes twice as long. */
  readonly seconds: number;
}

const lasting = (seconds: number): LoadJob["until"] => ({ kind: "time", warmUpSeconds: 0, seconds });

function withCluster<Result>(
  binary: ServerBinary,
  members: number,
  work: (cluster: Cluster) => Promise<Result>,
): Promise<Result> {
  const binaries = Array.from({ length: members }, () => binary);
  return TestServers.with(async (servers) => work(await Cluster.start(servers, binaries, { flags: BENCH_FLAGS })));
}

export async function measurePuts({ binary, generator, seconds }: Setting, members: 1 | 3): Promise<Figures["alone"]> {
  const [put, many] = members === 1 ? [randomPut(SMALL_BYTES), 100] : [randomPut(OBJECT_BYTES), 16];
  return withCluster(binary, members, async (cluster) => {
    const cpu = (): number => cluster.running.reduce((sum, { server }) => sum + exactCpuSeconds(server.pid), 0);
    let seed = 0;
    const run = async (inFlight: number, length: number): Promise<PutFigures> => {
      const { server } = await cluster.leader();
      const before = cpu();
      const result = await runCalls(generator, server, [put], { inFlight, seed: ++seed, until: lasting(length) });
      return { perSecond: result.perSecond, microseconds: (1e6 * (cpu() - before)) / result.answeredOf[0]! };
    };
    await run(many, 2 * seconds);
    await run(1, seconds);
    return { one: await run(1, seconds), many: await run(many, seconds) };
  });
}

/** The client does not decode the pages. */
export function measureList({ binary, generator, seconds }: Setting): Promise<Figures["list"]> {
  return withCluster(binary, 1, async (cluster) => {
    const { server } = await cluster.leader();
    const all = { kind: "count", requests: OBJECTS } as const;
    await runCalls(generator, server, [consecutivePut(OBJECT_BYTES)], { inFlight: 100, seed: 1, until: all });
    const request = listPages(OBJECTS, OBJECT_BYTES, await server.client.revision());
    const run = (length: number): ReturnType<typeof runCalls> =>
      runCalls(generator, server, [{ request, revisions: 0 }], { inFlight: 1, seed: 1, until: lasting(length) });
    await run(seconds);
    const { perSecond, answered, serverCpuSeconds } = await run(seconds);
    const lists = (answered * PAGE_OBJECTS) / OBJECTS;
    return { objectsPerSecond: perSecond * PAGE_OBJECTS, cpuMs: (1000 * serverCpuSeconds) / lists };
  });
}

export function measureRest({ binary, seconds }: Setting): Promise<Figures["rest"]> {
  return withCluster(binary, 1, async (cluster) => {
    const { pid } = (await cluster.leader()).server;
    await pause(BEFORE_REST_MS);
    const before = exactCpuSeconds(pid);
    await pause(2000 * seconds);
    const cpuMsPerSecond = (1000 * (exactCpuSeconds(pid) - before)) / (2 * seconds);
    return { cpuMsPerSecond, megabytes: memoryOf(pid).residentBytes / 1e6 };
  });
}

/** What users meet on a single member: each figure is that of a new process. */
import type { ServerBinary } from "../../test/support/binaries.js";
import { type Server, TestServers } from "../../test/support/servers.js";
import { Client, PutRequest } from "../../src/client/index.js";
import { keepAlivesOnce } from "../keep-alive-once.js";
import type { LoadGenerator } from "../load/generator.js";
import { Histogram } from "../load/histogram.js";
import { BENCH_FLAGS, runCalls } from "../load-runner.js";
import { untilQuiet } from "../process-stats.js";
import { randomPut, valuePut } from "../scenarios.js";
import { ApiServer } from "./api-server.js";
import { type CreateFigures, IN_FLIGHT, measureCreates } from "./creates.js";

/** Creates between the first and the last measurement, after which V8 has compiled the code. */
const WARM_UP_OBJECTS = 40_000;
const YOUNG_MS = 2_000;
const SMALL_PUTS = 30_000;
const SMALL_BYTES = 100;
const SECONDS = 2;

/** Runs `work` on a new server. */
async function withServer<T>(binary: ServerBinary, work: (server: Server) => Promise<T>): Promise<T> {
  return TestServers.with(async (testServers) => {
    const server = await testServers.start(binary, await testServers.memberConfig(), { flags: BENCH_FLAGS });
    return work(server);
  });
}

export interface ObjectFigures {
  readonly first: CreateFigures;
  /** Objects per second. */
  readonly lists: number;
  readonly later: CreateFigures;
}

/** The calls of Kubernetes: the first 10,000 creates, the first list of them, and 10,000 more when the process is warm. */
export async function measureObjects(binary: ServerBinary): Promise<ObjectFigures> {
  return withServer(binary, async (server) => {
    const apiServer = new ApiServer(server.address);
    const first = await measureCreates(apiServer, [server]);
    const lists = await apiServer.list();
    await apiServer.create(WARM_UP_OBJECTS, IN_FLIGHT);
    const later = await measureCreates(apiServer, [server]);
    apiServer.close();
    return { first, lists, later };
  });
}

/** One put at a time in the first two seconds of a process: the 99th percentile in milliseconds. */
export async function measureYoungPuts(binary: ServerBinary): Promise<number> {
  return withServer(binary, async ({ address }) => {
    const client = new Client({ endpoints: [address], dialTimeoutMs: 5_000, callTimeoutMs: 5_000 });
    const times = new Histogram();
    const value = new Uint8Array(256);
    const end = performance.now() + YOUNG_MS;
    for (let i = 0, began = performance.now(); began < end; began = performance.now()) {
      await client.put(PutRequest.create({ key: Buffer.from(`young/${i++ % 1000}`), value }));
      times.record(performance.now() - began);
    }
    client.close();
    return times.percentileMs(0.99);
  });
}

/** Puts of 256 bytes per second, 1,000 in flight, after two seconds of the same. */
export async function measureWarmPuts(binary: ServerBinary, generator: LoadGenerator): Promise<number> {
  return withServer(binary, async (server) => {
    const until = { kind: "time", warmUpSeconds: 2, seconds: SECONDS } as const;
    return (await runCalls(generator, server, [valuePut()], { inFlight: 1_000, seed: 1, until })).perSecond;
  });
}

/** Renewals of leases per second, a stream for each. */
export async function measureKeepAlives(binary: ServerBinary): Promise<number> {
  return withServer(binary, async (server) => (await keepAlivesOnce(server, SECONDS)).perSecond);
}

/** Megabytes that reach the disk for 30,000 small puts. */
export async function measureWritten(binary: ServerBinary, generator: LoadGenerator): Promise<number> {
  return withServer(binary, async (server) => {
    const before = await untilQuiet(server.pid);
    const until = { kind: "count", requests: SMALL_PUTS } as const;
    await runCalls(generator, server, [randomPut(SMALL_BYTES)], { inFlight: IN_FLIGHT, seed: 1, until });
    return ((await untilQuiet(server.pid)).toDisk - before.toDisk) / 1e6;
  });
}

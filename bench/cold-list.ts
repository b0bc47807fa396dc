/**
 * What a full list costs other clients while `db` is on a slow disk: `npm run bench -- cold`. strace reports each page of that file as not cached, and adds 2 ms to each read.
 * One put and one get of the same key are in flight, first alone and then beside lists of 50,000 objects of 2 KB.
 */
import { join } from "node:path";
import { walnut } from "../test/support/binaries.js";
import { TestServers } from "../test/support/servers.js";
import { describeMachine, readable } from "./figures.js";
import { BENCH_FLAGS, runCalls } from "./load-runner.js";
import { LoadGenerator } from "./load/generator.js";
import { keyOf, kvRequest } from "./load/requests.js";
import { consecutivePut, listPages, smallPut } from "./scenarios.js";

const OBJECTS = 50_000;
const OBJECT_BYTES = 2048;
const DELAY_MICROSECONDS = 2_000;
const SECONDS = 5;

const [generator, lister] = [new LoadGenerator(), new LoadGenerator()];
try {
  await TestServers.with(async (testServers) => {
    console.log(describeMachine(testServers.folder));
    const config = await testServers.memberConfig();
    const first = await testServers.start(walnut(), config, { flags: BENCH_FLAGS });
    const all = { kind: "count", requests: OBJECTS } as const;
    await runCalls(generator, first, [consecutivePut(OBJECT_BYTES)], { inFlight: 100, seed: 1, until: all });
    await first.stop();
    const reads = [
      "-P",
      join(config.dataDir, "member/snap/db"),
      "-e",
      "trace=pread64,preadv2",
      "-e",
      "inject=preadv2:error=EAGAIN",
    ];
    const delay = `inject=pread64:delay_enter=${DELAY_MICROSECONDS}`;
    const wrap = ["strace", "-D", "-f", "--seccomp-bpf", "-o", "/dev/null", ...reads, "-e", delay];
    const server = await testServers.start(walnut(), config, { flags: BENCH_FLAGS, wrap });
    const get = { request: kvRequest("Range", { key: keyOf(0) }, { kind: "fixed" }), revisions: 0 };
    const how = { seed: 1, until: { kind: "time", warmUpSeconds: 0, seconds: SECONDS } } as const;
    const others = async (): Promise<string> => {
      const { latencyMs } = await runCalls(generator, server, [smallPut(), get], { ...how, inFlight: 2 });
      return `p99 ${readable(latencyMs.p99)} ms, at most ${readable(latencyMs.max)} ms`;
    };
    await others();
    console.log(`alone: ${await others()}`);
    const pages = listPages(OBJECTS, OBJECT_BYTES, await server.client.revision());
    const job = { ...how, address: server.address, pid: server.pid, connections: 1, inFlight: 1, requests: [pages] };
    const [beside, { perSecond, problems }] = await Promise.all([others(), lister.run(job)]);
    if (problems.length > 0) throw new Error(`a list has failed: ${problems[0]![0]}`);
    console.log(`beside ${readable(perSecond)} pages of a list a second: ${beside}`);
  });
} finally {
  await Promise.all([generator.stop(), lister.stop()]);
}

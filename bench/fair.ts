/**
 * What a client that lists everything in a loop costs four others, and how soon `walnut top` has it first: `npm run bench -- fair`. Each of the four
 * has one put or get in flight. A list has 20,000 objects of 2 KB.
 */
import { setTimeout } from "node:timers/promises";
import type { UsagePage } from "../src/server/usage/index.js";
import { reference, walnut } from "../test/support/binaries.js";
import { type Server, TestServers } from "../test/support/servers.js";
import { describeMachine, readable, spread } from "./figures.js";
import { BENCH_FLAGS, runCalls } from "./load-runner.js";
import { LoadGenerator } from "./load/generator.js";
import { keyOf, kvRequest, type RequestKind } from "./load/requests.js";
import type { LoadResult } from "./load/run.js";
import { consecutivePut } from "./scenarios.js";

const OBJECTS = 20_000;
const OBJECT_BYTES = 2048;
const ROUNDS = 3;
const SECONDS = 3;

const ALL = { key: Buffer.of(0), range_end: Buffer.of(0) };
const FIXED = { kind: "fixed" } as const;
const SMALL_CALLS = [
  kvRequest("Put", { key: Buffer.from("/small/put/key"), value: Buffer.alloc(256) }, FIXED),
  kvRequest("Range", { key: keyOf(0) }, FIXED),
];

const [generator, lister] = [new LoadGenerator(), new LoadGenerator()];

async function run(
  by: LoadGenerator,
  { address, pid }: Server,
  clients: number,
  requests: RequestKind[],
): Promise<LoadResult> {
  const until = { kind: "time", warmUpSeconds: 0.5, seconds: SECONDS } as const;
  const result = await by.run({ address, pid, connections: clients, inFlight: clients, requests, seed: 1, until });
  if (result.problems.length > 0) throw new Error(`a call has failed: ${result.problems[0]![0]}`);
  return result;
}

/** Seconds until the report that `top` shows has the lister first; NaN if it does not during the run. */
async function secondsUntilFirst({ address }: Server): Promise<number> {
  const began = performance.now();
  while (performance.now() - began < SECONDS * 1000) {
    await setTimeout(200);
    const { connections } = (await (await fetch(`http://${address}/walnut/usage?seconds=2`)).json()) as UsagePage;
    if (connections[0]?.mostly?.prefix === "\0" && connections[0].mostly.method === "Range")
      return (performance.now() - began) / 1000;
  }
  return NaN;
}

try {
  await TestServers.with(async (testServers) => {
    console.log(describeMachine(testServers.folder));
    for (const binary of [walnut(), reference()]) {
      const server = await testServers.start(binary, await testServers.memberConfig(), { flags: BENCH_FLAGS });
      const until = { kind: "count", requests: OBJECTS } as const;
      await runCalls(generator, server, [consecutivePut(OBJECT_BYTES)], { inFlight: 100, seed: 1, until });
      await run(generator, server, 4, SMALL_CALLS);
      const ratios: number[] = [];
      for (let round = 1; round <= ROUNDS; round++) {
        const alone = await run(generator, server, 4, SMALL_CALLS);
        const [beside, lists, seen] = await Promise.all([
          run(generator, server, 4, SMALL_CALLS),
          run(lister, server, 1, [kvRequest("Range", ALL, FIXED, { answerBytesMin: OBJECTS * OBJECT_BYTES })]),
          binary.name === reference().name ? undefined : secondsUntilFirst(server),
        ]);
        ratios.push(beside.latencyMs.p99 / alone.latencyMs.p99);
        const p99 = `p99 ${readable(alone.latencyMs.p99)} ms alone, ${readable(beside.latencyMs.p99)} ms`;
        const first = seen === undefined ? "" : `; first in top after ${readable(seen)} s`;
        console.log(`${binary.name}: ${p99} beside ${readable(lists.perSecond)} lists a second${first}`);
      }
      console.log(`${binary.name}: the p99 grows by a factor of ${readable(spread(ratios).median)}`);
      await server.stop();
    }
  });
} finally {
  await Promise.all([generator.stop(), lister.stop()]);
}

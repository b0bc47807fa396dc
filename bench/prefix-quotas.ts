/**
 * What prefix quotas cost a put: `npm run bench -- quotas [PAIRS]`.
 *
 * Two members, one with quotas, get the same puts in short alternating turns. Their CPU time is compared, which other work on the machine changes
 * less than their throughput. Two starts of one server differ too, so each pair has new processes.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { QUOTAS_PATH, type QuotaPage } from "../src/base/quota-page.js";
import { walnut } from "../test/support/binaries.js";
import { type Server, TestServers } from "../test/support/servers.js";
import { describeMachine } from "./figures.js";
import { BENCH_FLAGS, runCalls } from "./load-runner.js";
import { LoadGenerator } from "./load/generator.js";
import { exactCpuSeconds } from "../test/support/process-stats.js";
import { valuePut } from "./scenarios.js";

/** The keys of the benchmark are below the last line, whose `*` is the form that costs most. */
const QUOTAS = "/shop/=1GiB\n/registry/events/=1GiB\n/registry/*/=1GiB\n*/=4GiB\n";
const PAIRS = Number(process.argv[2] ?? 10);
const WARM_UP_TURNS = 15;
const TURNS = 30;
const PUTS = 2_000;

const generator = new LoadGenerator();

/** @returns microseconds of CPU for each put, without and with quotas */
async function measurePair(servers: TestServers): Promise<[without: number, withQuotas: number]> {
  const file = join(servers.folder, "quotas");
  writeFileSync(file, QUOTAS);
  const start = async (...flags: string[]): Promise<Server> =>
    servers.start(walnut(), await servers.memberConfig(), { flags: [...BENCH_FLAGS, ...flags] });
  const pair = [await start(), await start("--prefix-quota-file", file)] as const;
  const run = async (from: number, to: number): Promise<void> => {
    for (let seed = from; seed < to; seed++) {
      for (const server of seed % 2 === 0 ? pair : pair.toReversed())
        await runCalls(generator, server, [valuePut()], {
          inFlight: 100,
          seed,
          until: { kind: "count", requests: PUTS },
        });
    }
  };
  await run(1, 1 + WARM_UP_TURNS);
  const before = pair.map(({ pid }) => exactCpuSeconds(pid));
  await run(1 + WARM_UP_TURNS, 1 + WARM_UP_TURNS + TURNS);
  const perPut = (at: 0 | 1): number => ((exactCpuSeconds(pair[at].pid) - before[at]!) * 1e6) / (TURNS * PUTS);
  const result: [number, number] = [perPut(0), perPut(1)];
  const { quotas } = (await (await fetch(`http://${pair[1].address}${QUOTAS_PATH}`)).json()) as QuotaPage;
  if (!quotas.some(({ usedBytes }) => usedBytes > 0)) throw new Error("no quota has counted the puts");
  return result;
}

try {
  const ratios: number[] = [];
  for (let pair = 0; pair < PAIRS; pair++) {
    const [without, withQuotas] = await TestServers.with((servers) => {
      if (pair === 0) console.log(describeMachine(servers.folder));
      return measurePair(servers);
    });
    ratios.push(withQuotas / without);
    console.log(
      `CPU for a put of 256 B: ${without.toFixed(2)} us without quotas, ${withQuotas.toFixed(2)} us with them`,
    );
  }
  const mean = ratios.reduce((sum, ratio) => sum + ratio) / PAIRS;
  const [low, high] = [Math.min(...ratios), Math.max(...ratios)].map((ratio) => ratio.toFixed(3));
  console.log(`with / without: ${mean.toFixed(3)} (${PAIRS} pairs, from ${low} to ${high})`);
} finally {
  await generator.stop();
}

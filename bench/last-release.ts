/**
 * Compares the CPU time of two builds. The machine drifts by more than the 10 % that matter, so
 * both clusters run at once: under the ordinary load side by side, and under full load in short
 * turns.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Build } from "../test/upgrade/build.ts";
import { PROJECT, type ServerBinary, serverNamed } from "../test/support/binaries.ts";
import { all, Cluster } from "../test/support/cluster.ts";
import { exactCpuSeconds } from "../test/support/process-stats.ts";
import { TestServers } from "../test/support/servers.ts";
import { median, spread, type Spread } from "./figures.ts";
import { BENCH_FLAGS, runCalls } from "./load-runner.ts";
import type { LoadGenerator } from "./load/generator.ts";
import { randomPut } from "./scenarios.ts";
import { sideBySide } from "./headline/ordinary.ts";
import { describeRatio } from "./headline/rows.ts";

const WARM_UP_TURNS = 3;
const TURNS = 5;

/** The ratios of CPU time, by the title of the load. */
export type Ratios = Record<string, Spread>;

/** The commit of the newest release in the changelog. */
export const lastRelease = (): string =>
  /^## .*\(`([\da-f]+)`\)$/m.exec(readFileSync(join(PROJECT, "CHANGELOG.md"), "utf8"))![1]!;

/** @param name a commit, which is built in a temporary folder, or the path of a built checkout */
export function withBuild<Result>(
  name: string,
  work: (binary: ServerBinary) => Promise<Result>,
): Promise<Result> {
  if (name.includes("/")) return work(serverNamed(name));
  return TestServers.with(async ({ folder }) => work((await Build.ofCommit(name, folder)).binary));
}

export async function compareBuilds(
  generator: LoadGenerator,
  builds: readonly [newer: ServerBinary, older: ServerBinary],
  rounds: number,
): Promise<Ratios> {
  const results: Record<string, number>[] = [];
  while (results.length < rounds) {
    console.error(`the two builds, round ${results.length + 1} of ${rounds}`);
    results.push(await TestServers.with((servers) => round(generator, servers, builds)));
  }
  return Object.fromEntries(
    Object.keys(results[0]!).map((title) => [title, spread(results.map((each) => each[title]!))]),
  );
}

async function round(
  generator: LoadGenerator,
  servers: TestServers,
  builds: readonly ServerBinary[],
): Promise<Record<string, number>> {
  const clusters = await all(
    builds.map((each) => Cluster.start(servers, [each, each, each], { flags: BENCH_FLAGS })),
  );
  const inTurns = async (inFlight: number, requests: number): Promise<number> => {
    const cpuOf = async (cluster: Cluster, seed: number): Promise<number> => {
      const cpu = (): number =>
        cluster.running.reduce((sum, { server }) => sum + exactCpuSeconds(server.pid), 0);
      const [{ server }, before] = [await cluster.leader(), cpu()];
      await runCalls(generator, server, [randomPut(2048)], {
        inFlight,
        seed,
        until: { kind: "count", requests },
      });
      return cpu() - before;
    };
    const ratios: number[] = [];
    for (let turn = 1; turn <= WARM_UP_TURNS + TURNS; turn++) {
      ratios.push((await cpuOf(clusters[0]!, turn)) / (await cpuOf(clusters[1]!, turn)));
    }
    return median(ratios.slice(WARM_UP_TURNS));
  };
  const [newer, older] = await sideBySide(clusters);
  return {
    "40 puts/s, the first 18 s": newer!.first.microseconds / older!.first.microseconds,
    "40 puts/s, from 18 s on": newer!.later.microseconds / older!.later.microseconds,
    "warm, 16 puts in flight": await inTurns(16, 6_000),
    "warm, one put in flight": await inTurns(1, 1_000),
  };
}

/** In Markdown. */
export function tableOfRatios(ratios: Ratios, older: string): string {
  const lines = Object.entries(ratios).map(
    ([title, ratio]) => `| ${title} | ${describeRatio(ratio)} |`,
  );
  return [`| three members | CPU time, as a ratio to \`${older}\` |`, "|-|-|", ...lines].join("\n");
}

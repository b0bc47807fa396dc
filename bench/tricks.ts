/**
 * Measures what each trick gains (docs/decisions/tricks.md): `npm run bench -- tricks [--rounds 7]
 * [TRICK...]`.
 *
 * A copy of the package lacks one trick. All copies do the same work at the same time as the
 * package, so other programs disturb them alike. A gain is the share that the trick saves, as the
 * median of the rounds.
 */
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { NODE_FLAGS } from "../src/cli/process/role.ts";
import { PROJECT, type ServerBinary, walnut } from "../test/support/binaries.ts";
import { testedNode } from "../test/support/runtime.ts";
import { type Server, TestServers } from "../test/support/servers.ts";
import { describeMachine, describeSpread, median, readable, spread } from "./figures.ts";
import { BENCH_FLAGS, runCalls } from "./load-runner.ts";
import { LoadGenerator } from "./load/generator.ts";
import { exactCpuSeconds, memoryOf } from "../test/support/process-stats.ts";
import { measureRun } from "./operations/run.ts";
import type { ScheduledRun } from "./operations/schedule.ts";
import { randomPut } from "./scenarios.ts";

type Figures = Readonly<Record<string, number>>;
type Work = (server: Server, generator: LoadGenerator) => Promise<Figures>;

const LOOK_MS = 20;

const start: Work = async ({ pid }) => ({ "CPU ms": 1000 * exactCpuSeconds(pid) });

/** Puts to a new member, most of whose code V8 has not optimized yet. */
const puts =
  (requests: number, valueBytes: number, inFlight = 16): Work =>
  async (server, generator) => {
    const before = exactCpuSeconds(server.pid);
    let peakBytes = 0;
    const looking = setInterval(() => {
      peakBytes = Math.max(peakBytes, memoryOf(server.pid).anonymousBytes);
    }, LOOK_MS);
    const how = { inFlight, seed: 1, until: { kind: "count", requests } } as const;
    await runCalls(generator, server, [randomPut(valueBytes)], how).finally(() =>
      clearInterval(looking),
    );
    return {
      "CPU ms": 1000 * (exactCpuSeconds(server.pid) - before),
      "peak anonymous MB": peakBytes / 1e6,
    };
  };

const WARM_UP_JOB_RUNS = 4;
const MEASURED_JOB_RUNS = 8;

/**
 * Inserts, watches, deletes and compacts long keys again and again, so that full collections fall
 * between two jobs of a kind.
 */
const repeatedJobs: Work = async (server) => {
  const runCount = WARM_UP_JOB_RUNS + MEASURED_JOB_RUNS;
  const schedule = Array.from({ length: runCount }, (): ScheduledRun => ({
    size: 1,
    phase: "warm-up",
  }));
  const withoutRepeatedCalls = { rows: /^$/, batchMs: 0 };
  let warmedUpSeconds = 0;
  for (const number of schedule.keys()) {
    if (number === WARM_UP_JOB_RUNS) warmedUpSeconds = exactCpuSeconds(server.pid);
    await measureRun("long-keys", server, schedule, number, withoutRepeatedCalls);
  }
  return { "CPU ms": 1000 * (exactCpuSeconds(server.pid) - warmedUpSeconds) };
};

/**
 * Each makes a copy of the package without a trick, in a folder of this name, and returns the
 * arguments for Node.
 */
type Removal = (name: string) => readonly string[];

const folderOf = (name: string): string => join(PROJECT, "dist/tricks", name);
const commandIn = (name: string): readonly string[] => [
  ...NODE_FLAGS.server,
  join(folderOf(name), "walnut.cjs"),
];

const bundlerStep: Removal = (name) => {
  execFileSync(process.execPath, [join(PROJECT, "scripts/bundle.ts"), "--without", name]);
  return commandIn(name);
};

const replacing =
  (file: string, text: string, replacement: string): Removal =>
  (name) => {
    rmSync(folderOf(name), { recursive: true, force: true });
    cpSync(join(PROJECT, "dist/package"), folderOf(name), {
      recursive: true,
      filter: (path) => !path.endsWith("/cache"),
    });
    const path = join(folderOf(name), file);
    const code = readFileSync(path, "utf8");
    if (!code.includes(text)) {
      throw new Error(`${path} does not contain "${text}": correct bench/tricks.ts`);
    }
    writeFileSync(path, code.replace(text, replacement));
    return commandIn(name);
  };

/** With any flag, the command does not restart Node with its own. */
const otherFlag: Removal = () => ["--no-deprecation", join(PROJECT, "dist/package/walnut.cjs")];

const LOADS: readonly { title: string; work: Work; tricks: Readonly<Record<string, Removal>> }[] = [
  {
    title: "start",
    work: start,
    tricks: {
      "lazy-modules": bundlerStep,
      "early-builtins": replacing("chunk-role.cjs", "load(`node:${name}`);", ";"),
      "code-cache": replacing("walnut.cjs", "this.#cachedFiles.get(file)", "void 0"),
    },
  },
  {
    title: "start and a first scrape",
    work: async (server) => {
      await (await fetch(`http://${server.address}/metrics`)).text();
      return {
        "CPU ms": 1000 * exactCpuSeconds(server.pid),
        "anonymous MB": memoryOf(server.pid).anonymousBytes / 1e6,
      };
    },
    tricks: { unused: bundlerStep, ascii: bundlerStep, control: replacing("walnut.cjs", "", "") },
  },
  {
    title: "40,000 puts of 2 KB",
    work: puts(40_000, 2048),
    tricks: {
      "semi-space": otherFlag,
    },
  },
  {
    title: "2,000 puts of 100 KB",
    work: puts(2_000, 100_000),
    tricks: {
      "heap-growth": replacing("chunk-role.cjs", "...HEAP_FLAGS,", ""),
    },
  },
  {
    title: "3,000 puts of 2 KB, one at a time",
    work: puts(3_000, 2048, 1),
    tricks: {
      compilers: replacing("chunk-role.cjs", "...COMPILER_FLAGS,", ""),
      "direct-calls": bundlerStep,
    },
  },
  {
    title: "repeated jobs on 10,000 long keys",
    work: repeatedJobs,
    tricks: { shapes: replacing("chunk-role.cjs", "...SHAPE_FLAGS", "") },
  },
  {
    title: "a minute with 1,500 puts of 2 KB every 5 s",
    work: async (server, generator) => {
      for (let burst = 0; burst < 12; burst++) {
        await puts(1_500, 2048)(server, generator);
        await pause(5_000);
      }
      return { "anonymous MB": memoryOf(server.pid).anonymousBytes / 1e6 };
    },
    tricks: {
      "dead-buffers": replacing(
        "chunk-dead-buffers.cjs",
        "function startCollection() {",
        "$& return;",
      ),
    },
  },
  {
    title: "45 s after 10,000 puts of 2 KB",
    work: async (server, generator) => {
      await puts(10_000, 2048)(server, generator);
      await pause(45_000);
      return { "anonymous MB": memoryOf(server.pid).anonymousBytes / 1e6 };
    },
    tricks: {
      trim: replacing("chunk-garbage.cjs", "function returnFreedMemory() {", "$& return;"),
    },
  },
];

/** Long enough for a server to keep its compiled code. */
const FIRST_RUN_MS = 5_000;

function runTogether(binaries: readonly ServerBinary[], work: Work): Promise<Figures[]> {
  return TestServers.with(async (servers) => {
    const configs = await Promise.all(binaries.map(() => servers.memberConfig()));
    const generators = binaries.map(() => new LoadGenerator());
    try {
      return await Promise.all(
        binaries.map(async (binary, at) =>
          work(await servers.start(binary, configs[at]!, { flags: BENCH_FLAGS }), generators[at]!),
        ),
      );
    } finally {
      await Promise.all(generators.map((generator) => generator.stop()));
    }
  });
}

const { values, positionals } = parseArgs({
  options: { rounds: { type: "string", default: "7" } },
  allowPositionals: true,
});
// The copies start without compiled code, so the package must too: the cache of an earlier run can
// save much less than a new one.
rmSync(join(PROJECT, "dist/package/cache"), { recursive: true, force: true });
console.log(await describeMachine(PROJECT));
for (const { title, work, tricks } of LOADS) {
  const chosen = Object.entries(tricks).filter(
    ([name]) => positionals.length === 0 || positionals.includes(name),
  );
  if (chosen.length === 0) continue;
  const copies = chosen.map(([name, remove]): ServerBinary => ({
    name,
    family: "walnut",
    command: [testedNode(), ...remove(name)],
  }));
  const binaries = [walnut(), ...copies];
  await runTogether(binaries, () => pause(FIRST_RUN_MS, {}));
  const rounds: Figures[][] = [];
  while (rounds.length < Number(values.rounds)) rounds.push(await runTogether(binaries, work));
  for (const [at, { name }] of copies.entries()) {
    for (const figure of Object.keys(rounds[0]![0]!)) {
      const pairs = rounds.map((round) => [round[0]![figure]!, round[at + 1]![figure]!] as const);
      const [has, lacks] = [0, 1].map((side) => readable(median(pairs.map((pair) => pair[side]!))));
      const gain = describeSpread(spread(pairs.map(([ours, other]) => 100 * (1 - ours / other))));
      console.log(
        `${name}, ${title}, ${figure}: ${has} instead of ${lacks}; gain in percent: ${gain}`,
      );
    }
  }
}

/**
 * Compares single kinds of calls on one member of Walnut and of real etcd, in the same run: `npm run bench:calls`.
 *
 *     node dist/bench/calls.js [--scenarios put,get,txn] [--rounds 3] [--seconds 2] [--settle 0.2] [--servers 3.5.16,3.5.30,walnut]
 *         [--tested walnut] [--keys 1000000] [--entries 1000000] [--json FILE] [--from FILE] [--list]
 *
 * The servers run one at a time and take turns in every round. The report compares medians with the better etcd and gives the spread.
 * The load comes from the project's own generator (`load/`); the report also gives the maximum throughput of the generator and of `h2load`.
 *
 * - `--scenarios`: names of scenarios, or prefixes of names; `--list` prints all names
 * - `--settle`: seconds at the start of each round that are not measured
 * - `--json`: save the results; `--from`: make the report from saved results, without running anything
 */
import { readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { reference, serverNamed, type ServerBinary } from "../test/support/binaries.js";
import { TestServers } from "../test/support/servers.js";
import { measureInTurns, ServerTarget } from "./comparison.js";
import { describeMachine, describeSpread, readable, spread } from "./figures.js";
import { H2loadBenchmark, putBody } from "./h2load.js";
import { measureEntries, measureKeys, type SizeRow } from "./large-stores.js";
import { BENCH_FLAGS, ScenarioRunner, SETTLE_SECONDS, type LoadFigures } from "./load-runner.js";
import { measureCeiling, type Ceiling } from "./load/ceiling.js";
import { LoadGenerator } from "./load/generator.js";
import { markdown, type H2loadRow, type LoadRow, type Report } from "./report.js";
import { LOAD_SCENARIOS } from "./scenarios.js";

const WARM_UP_SECONDS = 1;
const CEILING_IN_FLIGHT = [1, 100, 1_000];
const H2LOAD_IN_FLIGHT = 100;
/** Benchmarks other than the load scenarios. */
const OTHERS = {
  ceiling: "maximum throughput of the load generators",
  "h2load-put": `put, one key, 256 B, ${H2LOAD_IN_FLIGHT} in flight, by h2load`,
  "stores-keys": "memory, db and boot with many keys",
  "stores-entries": "boot on a log of many entries",
} as const;

interface BenchOptions {
  readonly isSelected: (name: string, onRequest?: boolean) => boolean;
  readonly servers: readonly ServerBinary[];
  readonly tested: string;
  readonly rounds: number;
  readonly seconds: number;
  readonly settleSeconds: number;
  readonly keys: number;
  readonly entries: number;
}

/** Runs the selected benchmarks. */
async function runBenchmarks(
  testServers: TestServers,
  generator: LoadGenerator,
  options: BenchOptions,
): Promise<Report> {
  const { servers, tested, rounds, seconds, settleSeconds, isSelected } = options;
  const machine = describeMachine(testServers.folder);
  console.log(machine);
  const ceilings = isSelected("ceiling") ? await measureCeilings(testServers, generator) : [];
  const runner = new ScenarioRunner(testServers, generator, servers, {
    rounds,
    seconds,
    settleSeconds,
    warmUpSeconds: WARM_UP_SECONDS,
  });
  const loads: LoadRow[] = [];
  for (const scenario of LOAD_SCENARIOS.filter(({ name, onRequest }) => isSelected(name, onRequest))) {
    const { name, title } = scenario;
    console.log(`\n${title}`);
    const of = await runner.run(scenario);
    for (const [server, figures] of Object.entries(of))
      console.log(`  ${server.padEnd(12)} ${describeFigures(figures)}`);
    loads.push({ name, title, of });
  }
  const h2loads = isSelected("h2load-put") ? [await measureH2load(testServers, options)] : [];
  const sizes: SizeRow[] = [];
  if (isSelected("stores-keys")) sizes.push(...(await measureKeys(testServers, generator, servers, options)));
  if (isSelected("stores-entries"))
    sizes.push(...(await measureEntries(testServers, generator, reference(), servers, options)));
  for (const { title, unit, of } of sizes) {
    console.log(`\n${title}`);
    for (const [server, figure] of Object.entries(of))
      console.log(`  ${server.padEnd(12)} ${describeSpread(figure)} ${unit}`);
  }
  return {
    machine,
    rounds,
    seconds,
    settleSeconds,
    servers: servers.map(({ name }) => name),
    tested,
    ceilings,
    loads,
    h2loads,
    sizes,
  };
}

function describeFigures({ perSecond, latencyMs, serverCpuSeconds, generatorCpuSeconds }: LoadFigures): string {
  const latency = [latencyMs.p50.median, latencyMs.p99.median, latencyMs.max].map(readable).join(" / ");
  const processor = [serverCpuSeconds.median, generatorCpuSeconds.median].map(readable);
  return (
    `${describeSpread(perSecond)} /s; p50 / p99 / largest ${latency} ms; ` +
    `CPU seconds per 100,000 calls: server ${processor[0]}, generator ${processor[1]}`
  );
}

async function measureCeilings(testServers: TestServers, generator: LoadGenerator): Promise<Ceiling[]> {
  console.log(`\n${OTHERS.ceiling}`);
  const body = putBody(testServers.folder);
  const ceilings: Ceiling[] = [];
  for (const inFlight of CEILING_IN_FLIGHT) {
    const ceiling = await measureCeiling(generator, body, inFlight, { rounds: 3, seconds: 1 });
    const [own, theirs] = [ceiling.generatorPerSecond, ceiling.h2loadPerSecond].map(readable);
    console.log(`  ${inFlight} in flight: this generator ${own} /s, h2load ${theirs} /s`);
    ceilings.push(ceiling);
  }
  return ceilings;
}

async function measureH2load(testServers: TestServers, { servers, rounds, seconds }: BenchOptions): Promise<H2loadRow> {
  const title = OTHERS["h2load-put"];
  console.log(`\n${title}`);
  const targets: ServerTarget[] = [];
  for (const binary of servers)
    targets.push(new ServerTarget(testServers, binary, await testServers.memberConfig(), { flags: BENCH_FLAGS }));
  const warmUp = (requests: number): number => 2_000 + Math.ceil(requests / 3);
  const body = putBody(testServers.folder);
  const results = await measureInTurns(
    targets,
    rounds,
    new H2loadBenchmark(body, { inFlight: H2LOAD_IN_FLIGHT, seconds }, warmUp),
  );
  const of = servers.map(({ name }, i) => [name, spread(results[i]!.map(({ perSecond }) => perSecond))] as const);
  for (const [server, figure] of of) console.log(`  ${server.padEnd(12)} ${describeSpread(figure)} /s`);
  return { title: title.replace(", by h2load", ""), of: Object.fromEntries(of) };
}

/** Selects benchmarks by name or prefix; by default, all that do not have to be requested. @throws when a name matches nothing */
function selectScenarios(words: readonly string[] | undefined): BenchOptions["isSelected"] {
  if (words === undefined) return (_, onRequest = false) => !onRequest;
  const names = [...Object.keys(OTHERS), ...LOAD_SCENARIOS.map(({ name }) => name)];
  const found = words.map((word) => (names.includes(word) ? [word] : names.filter((name) => name.startsWith(word))));
  const unknown = words.filter((_, i) => found[i]!.length === 0);
  if (unknown.length > 0) throw new Error(`unknown scenario: ${unknown.join(", ")}; --list prints all names`);
  const selected = new Set(found.flat());
  return (name) => selected.has(name);
}

function optionsOf(values: {
  readonly scenarios?: string | undefined;
  readonly servers: string;
  readonly tested?: string | undefined;
  readonly rounds: string;
  readonly seconds: string;
  readonly settle: string;
  readonly keys: string;
  readonly entries: string;
}): BenchOptions {
  const servers = values.servers.split(",").map(serverNamed);
  const names = servers.map(({ name }) => name);
  if (new Set(names).size < names.length) throw new Error(`duplicate server: ${names.join(", ")}`);
  const tested = values.tested === undefined ? names.at(-1)! : serverNamed(values.tested).name;
  if (!names.includes(tested)) throw new Error(`--tested ${tested} is not one of the servers: ${names.join(", ")}`);
  return {
    isSelected: selectScenarios(values.scenarios?.split(",")),
    servers,
    tested,
    rounds: Number(values.rounds),
    seconds: Number(values.seconds),
    settleSeconds: Number(values.settle),
    keys: Number(values.keys),
    entries: Number(values.entries),
  };
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      scenarios: { type: "string" },
      rounds: { type: "string", default: "3" },
      seconds: { type: "string", default: "2" },
      settle: { type: "string", default: String(SETTLE_SECONDS) },
      servers: { type: "string", default: "3.5.16,3.5.30,walnut" },
      tested: { type: "string" },
      keys: { type: "string", default: "1000000" },
      entries: { type: "string", default: "1000000" },
      json: { type: "string" },
      from: { type: "string" },
      list: { type: "boolean", default: false },
    },
  });
  if (values.list) {
    for (const [name, title] of Object.entries(OTHERS)) console.log(`${name.padEnd(24)} ${title}`);
    for (const { name, title, onRequest } of LOAD_SCENARIOS)
      console.log(`${name.padEnd(24)} ${title}${onRequest === true ? " (only on request)" : ""}`);
    return;
  }
  const report =
    values.from === undefined
      ? await runAll(optionsOf(values))
      : (JSON.parse(readFileSync(values.from, "utf8")) as Report);
  if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(report, null, 2)}\n`);
  console.log(`\n${markdown(report)}`);
}

async function runAll(options: BenchOptions): Promise<Report> {
  const generator = new LoadGenerator();
  try {
    return await TestServers.with(async (testServers) => runBenchmarks(testServers, generator, options));
  } finally {
    await generator.stop();
  }
}

await main();

/**
 * Put throughput of three-member clusters, Walnut and real etcd in the same run: `npm run bench:cluster`.
 *
 *   node dist/bench/cluster-put.js [--rounds 5] [--in-flight 100] [--seconds 3] [--members 3] [--against 3.5.30,3.5.16] [--tested SERVER]
 *        [--profile] [--autopilot]
 *
 * All members of a cluster run on this machine, and `h2load` sends puts of 256 bytes to the leader. The clusters run one at a time and take
 * turns in every round, each with its own data directories. The medians of the rounds are compared with the better etcd. After every round,
 * all members must hold the same data.
 *
 * `--autopilot` compares Walnut with autopilot to Walnut without it, instead of etcd.
 *
 * `--profile` runs Walnut's members under node's CPU profiler and prints the leader's CPU profile.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { serverNamed, underTest, walnut, type ServerBinary } from "../test/support/binaries.js";
import { Cluster } from "../test/support/cluster.js";
import { TestServers } from "../test/support/servers.js";
import { measureInTurns, printSpeeds, type Target } from "./comparison.js";
import { connectionsFor, describeMachine } from "./figures.js";
import { describeRounds, h2loadPuts, H2loadBenchmark, putBody, VALUE_BYTES } from "./h2load.js";
import { printProfile } from "./profile.js";

interface BenchOptions {
  readonly inFlight: number;
  readonly rounds: number;
  readonly seconds: number;
  readonly members: number;
}

/** Warm-up puts before each round: after a start, caches are cold and node has not compiled the code yet. */
const WARM_UP_REQUESTS = 10_000;

/** A cluster that is restarted on the same data directories for each round; its members must hold the same data at the end. */
async function target(testServers: TestServers, binary: ServerBinary, options: BenchOptions): Promise<Target> {
  const cluster = await Cluster.start(testServers, membersOf(binary, options));
  await cluster.stop();
  return {
    name: binary.name,
    start: async () => {
      await cluster.restartAll();
      return (await cluster.leader()).server;
    },
    stop: async () => {
      await cluster.settled();
      await cluster.sameHash("after a round");
      await cluster.stop();
    },
  };
}

async function compare(
  testServers: TestServers,
  binaries: readonly ServerBinary[],
  body: string,
  options: BenchOptions,
): Promise<void> {
  const targets: Target[] = [];
  for (const binary of binaries) targets.push(await target(testServers, binary, options));
  const results = await measureInTurns(
    targets,
    options.rounds,
    new H2loadBenchmark(body, options, () => WARM_UP_REQUESTS),
  );
  console.log(
    `${options.members} members, ${options.inFlight} requests in flight to the leader, ${connectionsFor(options.inFlight)} connections:`,
  );
  printSpeeds(
    binaries.map(({ name }) => name),
    results.map((rounds) => rounds.map(({ perSecond }) => perSecond)),
    0,
    (side) => describeRounds(results[side]!),
  );
}

function membersOf(binary: ServerBinary, { members }: BenchOptions): ServerBinary[] {
  return Array.from({ length: members }, () => binary);
}

/** Runs Walnut's members under the profiler and prints the leader's functions by self time. */
async function profile(testServers: TestServers, body: string, options: BenchOptions): Promise<void> {
  const folders = Array.from({ length: options.members }, (_, i) => join(testServers.folder, `profile-${i}`));
  for (const folder of folders) mkdirSync(folder);
  const cluster = await Cluster.start(
    testServers,
    folders.map((folder) => walnut(["--cpu-prof", `--cpu-prof-dir=${folder}`])),
  );
  const leader = await cluster.leader();
  const warm = await h2loadPuts(leader.server, body, options.inFlight, 5_000);
  const measured = await h2loadPuts(leader.server, body, options.inFlight, Math.ceil(warm.perSecond * options.seconds));
  const led = cluster.members.indexOf(leader);
  await cluster.stop();
  console.log(`\nCPU profile of the leader (${Math.round(measured.perSecond)} puts/s under the profiler):`);
  printProfile(folders[led]!);
  console.log(`\nCPU profile of a follower:`);
  printProfile(folders.find((_, i) => i !== led)!);
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      rounds: { type: "string", default: "5" },
      "in-flight": { type: "string", default: "100" },
      seconds: { type: "string", default: "3" },
      members: { type: "string", default: "3" },
      against: { type: "string", default: "3.5.30,3.5.16" },
      tested: { type: "string" },
      autopilot: { type: "boolean", default: false },
      profile: { type: "boolean", default: false },
    },
  });
  const tested = values.tested === undefined ? underTest() : serverNamed(values.tested);
  const piloted = { ...tested, name: "autopilot", env: { ...tested.env, WALNUT_AUTOPILOT: "true" } };
  const sides = values.autopilot ? [piloted, tested] : [tested, ...values.against.split(",").map(serverNamed)];
  await TestServers.with(async (testServers) => {
    const body = putBody(testServers.folder);
    console.log(
      `puts of ${VALUE_BYTES} bytes, ${describeMachine(testServers.folder)}; medians of ${values.rounds} rounds of about ${values.seconds} s`,
    );
    for (const inFlight of values["in-flight"].split(",").map(Number)) {
      const options = {
        inFlight,
        rounds: Number(values.rounds),
        seconds: Number(values.seconds),
        members: Number(values.members),
      };
      await compare(testServers, sides, body, options);
      if (values.profile) await profile(testServers, body, options);
    }
  });
}

await main();

/**
 * What the accounting of `walnut top` costs in throughput and in memory: `npm run bench -- usage`.
 *
 * Two starts of one server differ in speed by more than the accounting costs. So one process serves short turns with and without it
 * (`usage-switch.ts`). That process runs the compiled modules instead of the bundle, in which nothing can be replaced.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:http2";
import { connect as connectSocket } from "node:net";
import { join } from "node:path";
import { USAGE_SECONDS_MAX, type UsagePage } from "../src/server/usage/index.js";
import { PROJECT, walnut } from "../test/support/binaries.js";
import { memoryInUse, withMemoryProbe } from "../test/support/memory-in-use.js";
import { encode } from "../test/support/messages.js";
import { type Server, TestServers } from "../test/support/servers.js";
import { describeMachine, readable } from "./figures.js";
import { BENCH_FLAGS, loadKeys, runCalls } from "./load-runner.js";
import { LoadGenerator } from "./load/generator.js";
import { LOAD_SCENARIOS, type LoadScenario } from "./scenarios.js";
import type { Turn } from "./usage-switch.js";

/** The cheapest read and write, in which the accounting has the largest share. */
const WARM_UP_SECONDS = 10;
const SECONDS = 480;
const PARTS = 40;
/** For 95 % and so many parts. */
const STUDENT_T = 2.02;
const ADDRESSES = 10_000;
const KEYS_PER_ADDRESS = 100;
const PROBES = 20;

const generator = new LoadGenerator();

async function reportOf({ address }: Server, seconds: number): Promise<UsagePage> {
  return (await (await fetch(`http://${address}/walnut/usage?seconds=${seconds}`)).json()) as UsagePage;
}

async function measureThroughput(
  servers: TestServers,
  { title, calls, inFlight, keysBefore }: LoadScenario,
): Promise<void> {
  const file = join(servers.folder, "turns.json");
  const { command, ...binary } = walnut(["--import", join(import.meta.dirname, "usage-switch.js")]);
  const modules = { ...binary, command: [...command.slice(0, -1), join(PROJECT, "dist/src/cli/main.js")] };
  const options = { flags: BENCH_FLAGS, env: { WALNUT_TURNS: file } };
  const server = await servers.start(modules, await servers.memberConfig(), options);
  if (keysBefore > 0) await loadKeys(generator, server, keysBefore);
  const from = Date.now() + WARM_UP_SECONDS * 1000;
  const until = { kind: "time", warmUpSeconds: WARM_UP_SECONDS, seconds: SECONDS } as const;
  const progress = setInterval(() => {
    const seconds = Math.max(0, Math.round((Date.now() - from) / 1000));
    if (process.stdout.isTTY) process.stdout.write(`${seconds} of ${SECONDS} s\r`);
  }, 1000).unref();
  await runCalls(generator, server, calls, { inFlight, seed: 1, until });
  clearInterval(progress);
  const reportedAt = Date.now();
  const report = await reportOf(server, USAGE_SECONDS_MAX);
  await server.stop();

  const turns = JSON.parse(readFileSync(file, "utf8")) as Turn[];
  const reported = turns.filter(({ began }) => began >= reportedAt - report.seconds * 1000);
  const share = report.total.calls / sum(reported.map((turn) => turn.calls));
  const isHalf = Math.abs(share - 0.5) <= 0.1;
  if (!isHalf)
    throw new Error(`usage-switch.ts has no effect: the accounts have ${share} of the calls instead of half`);

  const pairs = Array.from({ length: turns.length >> 1 }, (_, i) => turns.slice(2 * i, 2 * i + 2));
  const measured = pairs.filter((pair) =>
    pair.every(({ began, tookMs }) => began >= from && began + tookMs <= from + SECONDS * 1000),
  );
  const ratio = ratioOf(measured.flat());
  const margin = marginOf(measured);
  const [low, high] = [ratio - margin, ratio + margin].map((bound) => bound.toFixed(3));
  const speed = readable(perSecond(measured.flat()));
  console.log(`${title}: throughput with / without ${ratio.toFixed(3)} (${low} to ${high}), at ${speed} calls/s`);
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

const perSecond = (turns: readonly Turn[]): number =>
  (1000 * sum(turns.map(({ calls }) => calls))) / sum(turns.map(({ tookMs }) => tookMs));

/** Of the sums: a median would leave out what the accounting does once a second. */
function ratioOf(turns: readonly Turn[]): number {
  return perSecond(turns.filter((turn) => turn.hasAccounts)) / perSecond(turns.filter((turn) => !turn.hasAccounts));
}

/** Half the width of the ratio's 95 % interval, from its spread over parts of the run. */
function marginOf(pairs: readonly Turn[][]): number {
  const size = Math.floor(pairs.length / PARTS);
  const ratios = Array.from({ length: PARTS }, (_, i) => ratioOf(pairs.slice(i * size, (i + 1) * size).flat()));
  const mean = sum(ratios) / PARTS;
  return STUDENT_T * Math.sqrt(sum(ratios.map((ratio) => (ratio - mean) ** 2)) / (PARTS - 1) / PARTS);
}

/** Gets keys from an address of the loopback network. Each key has a prefix of its own, of the largest length. */
async function getFrom({ address, memberConfig }: Server, client: number): Promise<void> {
  const localAddress = `127.1.${Math.floor(client / 250)}.${1 + (client % 250)}`;
  const createConnection = () => connectSocket({ host: "127.0.0.1", port: memberConfig.clientPort, localAddress });
  const session = connect(`http://${address}`, { createConnection });
  const get = async (_: unknown, i: number): Promise<void> => {
    const key = Buffer.from(`/${`${client}-${i}`.padEnd(58, "x")}/a/key`);
    const message = encode("RangeRequest", { key, serializable: true });
    const call = session.request({
      ":method": "POST",
      ":path": "/etcdserverpb.KV/Range",
      "content-type": "application/grpc",
    });
    call.end(Buffer.concat([Uint8Array.of(0, 0, 0, 0, message.length), message])).resume();
    const [trailers] = (await once(call, "trailers")) as [Record<string, string>];
    if (trailers["grpc-status"] !== "0") throw new Error(`a get has failed: ${trailers["grpc-message"]}`);
  };
  await Promise.all(Array.from({ length: KEYS_PER_ADDRESS }, get));
  session.close();
}

async function measureMemory(servers: TestServers): Promise<void> {
  const probe = join(servers.folder, "probe");
  const env = { WALNUT_MEMORY_PROBE: probe };
  const server = await servers.start(withMemoryProbe(walnut()), await servers.memberConfig(), { env });
  const before = await memoryInUse(probe);
  let most = before;
  for (let client = 0; client < ADDRESSES; client++) {
    await getFrom(server, client);
    if ((client + 1) % (ADDRESSES / PROBES) > 0) continue;
    await reportOf(server, USAGE_SECONDS_MAX);
    most = Math.max(most, await memoryInUse(probe));
    if (process.stdout.isTTY) process.stdout.write(`${client + 1} of ${ADDRESSES}\r`);
  }
  const { addresses } = await reportOf(server, USAGE_SECONDS_MAX);
  if (addresses.length < 2) throw new Error("the member has seen only one address");
  const load = `${readable(ADDRESSES * KEYS_PER_ADDRESS)} prefixes from ${readable(ADDRESSES)} addresses`;
  console.log(
    `${load}: the whole member has at most ${readable((most - before) / 1e6)} MB more in use than at its start`,
  );
}

try {
  await TestServers.with(async (servers) => {
    console.log(describeMachine(servers.folder));
    for (const scenario of LOAD_SCENARIOS) await measureThroughput(servers, scenario);
    await measureMemory(servers);
  });
} finally {
  await generator.stop();
}

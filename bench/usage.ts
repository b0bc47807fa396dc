/**
 * What the accounting of `walnut top` costs in throughput and in memory: `npm run bench:usage`.
 *
 * Two starts of one server differ in speed by more than the accounting costs. So one process serves short turns with and without it
 * (`usage-switch.ts`). That process runs the compiled modules instead of the bundle, in which nothing can be replaced.
 */
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import { connect } from "node:http2";
import { connect as connectSocket } from "node:net";
import { join } from "node:path";
import type { UsagePage } from "../src/server/usage/index.js";
import { PROJECT, walnut } from "../test/support/binaries.js";
import { memoryInUse, withMemoryProbe } from "../test/support/memory-in-use.js";
import { encode } from "../test/support/messages.js";
import { type Server, TestServers } from "../test/support/servers.js";
import { describeMachine, median, readable } from "./figures.js";
import { BENCH_FLAGS, loadKeys, runCalls } from "./load-runner.js";
import { LoadGenerator } from "./load/generator.js";
import { LOAD_SCENARIOS, type LoadScenario } from "./scenarios.js";

/** The cheapest read and write, in which the accounting has the largest share. */
const SCENARIOS = ["get-linearizable-100", "put-256-fixed-100"];
const PAIRS = 1_000;
const TURN_SECONDS = 0.15;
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
  const off = join(servers.folder, "no-accounting");
  const { command, ...binary } = walnut(["--import", join(import.meta.dirname, "usage-switch.js")]);
  const modules = { ...binary, command: [...command.slice(0, -1), join(PROJECT, "dist/src/cli/main.js")] };
  const options = { flags: BENCH_FLAGS, env: { WALNUT_NO_ACCOUNTING: off } };
  const server = await servers.start(modules, await servers.memberConfig(), options);
  if (keysBefore > 0) await loadKeys(generator, server, keysBefore);
  const speedOf = async (counts: boolean, seconds: number, seed: number): Promise<number> => {
    if (counts) rmSync(off, { force: true });
    else writeFileSync(off, "");
    const until = { kind: "time", warmUpSeconds: 0.02, seconds } as const;
    return (await runCalls(generator, server, calls, { inFlight, seed, until })).perSecond;
  };
  for (const counts of [true, false]) {
    const speed = await speedOf(counts, 3, 1);
    const isCounted = (await reportOf(server, 1)).total.calls > speed / 2;
    if (isCounted !== counts) throw new Error("the switch has no effect");
  }
  const ratios: number[] = [];
  for (let pair = 0; pair < PAIRS; pair++) {
    const countsFirst = pair % 2 === 0;
    const first = await speedOf(countsFirst, TURN_SECONDS, pair + 2);
    const second = await speedOf(!countsFirst, TURN_SECONDS, pair + 2);
    ratios.push(countsFirst ? first / second : second / first);
    if (process.stdout.isTTY) process.stdout.write(`${pair + 1} of ${PAIRS}\r`);
  }
  ratios.sort((a, b) => a - b);
  // The median of all possible turns is between these ranks with a probability of 95 %.
  const [low, high] = [-1, 1].map((side) => ratios[Math.round(PAIRS / 2 + side * 0.98 * Math.sqrt(PAIRS))]!.toFixed(3));
  console.log(`${title}: throughput with / without ${median(ratios).toFixed(3)} (${low} to ${high})`);
  await server.stop();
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
    await reportOf(server, 60);
    most = Math.max(most, await memoryInUse(probe));
    if (process.stdout.isTTY) process.stdout.write(`${client + 1} of ${ADDRESSES}\r`);
  }
  const { addresses } = await reportOf(server, 60);
  if (addresses.length < 2) throw new Error("the member has seen only one address");
  const load = `${readable(ADDRESSES * KEYS_PER_ADDRESS)} prefixes from ${readable(ADDRESSES)} addresses`;
  console.log(
    `${load}: the whole member has at most ${readable((most - before) / 1e6)} MB more in use than at its start`,
  );
}

try {
  await TestServers.with(async (servers) => {
    console.log(describeMachine(servers.folder));
    for (const scenario of LOAD_SCENARIOS.filter(({ name }) => SCENARIOS.includes(name)))
      await measureThroughput(servers, scenario);
    await measureMemory(servers);
  });
} finally {
  await generator.stop();
}

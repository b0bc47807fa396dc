/** Runs a scenario on etcd and on Walnut, each a new member on loopback. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { CHEAP_PASSWORDS } from "../../test/support/auth.js";
import { reference, type ServerBinary } from "../../test/support/binaries.js";
import { type MemberConfig, type Server, TestServers } from "../../test/support/servers.js";
import { BENCH_FLAGS } from "../load-runner.js";
import { Caller } from "./caller.js";
import { HttpCaller } from "./http-caller.js";
import { type Cost, Meter, type MeterOptions } from "./meter.js";
import type { Row } from "./rows.js";
import type { Run, Scenario } from "./scenario.js";
import { enableAuth, logIn } from "./scenarios/auth.js";
import { SCENARIOS } from "./scenarios/index.js";

/** Only a hang reaches it. */
const SCENARIO_MS_MAX = 30 * 60_000;
const LEASES_PER_RUN = 1e8;

export interface RunOptions extends MeterOptions {
  /** In the order in which they run. */
  readonly sizes: readonly number[];
}

type Costs = ReadonlyMap<string, Cost>;

/** @throws when a server returns an error or a wrong result */
export async function compareOn(scenario: string, walnut: ServerBinary, options: RunOptions): Promise<Row[]> {
  const theirs = await measure(scenario, reference(), options);
  const ours = await measure(scenario, walnut, options);
  return options.sizes.flatMap((size, at) => {
    assert.deepEqual([...ours[at]!.keys()], [...theirs[at]!.keys()], "the servers ran different operations");
    return [...ours[at]!].map(([title, { ms, calls }]): Row => {
      return { scenario, title, size, etcdMs: theirs[at]!.get(title)!.ms, walnutMs: ms, calls };
    });
  });
}

/** Returns the costs at each size. */
function measure(name: string, binary: ServerBinary, options: RunOptions): Promise<Costs[]> {
  const scenario = SCENARIOS[name]!;
  return TestServers.with(async (servers) => {
    const memberConfig = await servers.memberConfig();
    const flags = [...BENCH_FLAGS, ...securityFlags(scenario, memberConfig, servers.folder)];
    const server = await servers.start(binary, memberConfig, { flags });
    const hang = pause(SCENARIO_MS_MAX, undefined, { ref: false }).then(() => assert.fail("the scenario hangs"));
    try {
      return await Promise.race([runSizes(scenario, server, options), hang]);
    } catch (error) {
      throw new Error(`the scenario ${name} failed on ${server.summary(binary.name)}`, { cause: error });
    } finally {
      await server.kill(); // its files are not needed, and a stop of etcd takes seconds
    }
  });
}

function securityFlags({ tokens }: Scenario, { clientPort }: MemberConfig, folder: string): string[] {
  if (tokens === undefined) return [];
  const url = `https://127.0.0.1:${clientPort}`;
  const flags = ["--listen-client-urls", url, "--advertise-client-urls", url, "--auto-tls", ...CHEAP_PASSWORDS];
  if (tokens === "simple") return [...flags, "--auth-token-ttl", "3600"];
  const keyFile = join(folder, "jwt.pem");
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  writeFileSync(keyFile, privateKey.export({ type: "pkcs1", format: "pem" }), { mode: 0o600 });
  return [...flags, "--auth-token", `jwt,priv-key=${keyFile},sign-method=RS256,ttl=1h`];
}

async function runSizes(scenario: Scenario, server: Server, options: RunOptions): Promise<Costs[]> {
  // V8 compiles Walnut's code during a first run, which does not count. etcd needs none.
  const warmUp = server.binary.family === "walnut" ? options.sizes.slice(0, 1) : [];
  const sizes = [...warmUp, ...options.sizes];
  const costs: Costs[] = [];
  for (const [number, size] of sizes.entries()) {
    const meter = new Meter(server.pid, options);
    await runOnce(scenario, server, number, { meter, size, isLast: number === sizes.length - 1 });
    costs.push(meter.costs);
  }
  return costs.slice(warmUp.length);
}

async function runOnce(
  { run, tokens }: Scenario,
  { address }: Server,
  number: number,
  given: Pick<Run, "meter" | "size" | "isLast">,
): Promise<void> {
  const opened: (Caller | HttpCaller)[] = [];
  const own = <Opened extends Caller | HttpCaller>(caller: Opened): Opened => {
    opened.push(caller);
    return caller;
  };
  const connect = (): Caller => own(new Caller(address, tokens === undefined ? "http" : "https"));
  try {
    const client = connect();
    if (tokens !== undefined && number === 0) await enableAuth(client);
    if (tokens !== undefined) await logIn(client, "root");
    await run({
      ...given,
      client,
      connect,
      connectHttp: () => own(new HttpCaller(address)),
      scaled: (usual) => Math.round(usual * given.size),
      prefix: `/${number}/`,
      leaseOf: (i) => number * LEASES_PER_RUN + i + 1,
    });
  } finally {
    for (const caller of opened) caller.close();
  }
}

/**
 * Measures the cost of large responses, for the server and for its other clients, on Walnut and on real etcd 3.5.30, one after the other:
 *
 *     npm run bench -- large [--keys 300000] [--value-bytes 2000] [--rounds 3] [--servers walnut,3.5.30]
 *                                               [--reads keys-only,get,sorted,old,txn,delete] [--order shuffled|ascending]
 *
 * `etcdctl` reads while a client puts a key every 10 ms. For each read, the command prints the duration, the growth of the server's resident
 * memory (peak, and what remains ten seconds later), and the latency of the puts. For Walnut, it also prints the longest CPU time of a single
 * turn of the event loop, which does not include the time of other processes.
 *
 * Limits (exit code 1 if Walnut exceeds them): `get --prefix --keys-only` over all keys adds less than 300 MB; no put takes longer than 50 ms
 * during that read or during a `get` of 100 MB.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { etcd, PROJECT, walnut, type ServerBinary } from "../test/support/binaries.js";
import { TestServers, type Server } from "../test/support/servers.js";
import { PROBE_MARK, type ProbeLine } from "./probe-line.js";

const MB = 1_000_000;
const ADDED_BYTES_MAX = 300 * MB;
const WAIT_MS_MAX = 50;
const PUT_EVERY_MS = 10;
const GET_BYTES = 100 * MB;
const REST_MS = 10_000;
const PUTS_PER_TXN = 100;
const TXNS_IN_FLIGHT = 4;
const FLAGS = ["--quota-backend-bytes", String(16 * 2 ** 30)];

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "300000" },
    "value-bytes": { type: "string", default: "2000" },
    rounds: { type: "string", default: "3" },
    servers: { type: "string", default: "walnut,3.5.30" },
    reads: { type: "string", default: "keys-only,get" },
    order: { type: "string", default: "shuffled" },
  },
});
const keyCount = Number(values.keys);
const valueBytes = Number(values["value-bytes"]);

/** Number of keys that a `get` of 100 MB reads. They begin with `a`, all others with `b`. */
const keysOfGet = Math.min(keyCount, Math.ceil(GET_BYTES / valueBytes));
const keyAt = (index: number): string => `${index < keysOfGet ? "a" : "b"}/${String(index).padStart(10, "0")}`;

/** Arguments of `etcdctl` for each read, and whether the limits above apply. */
const READS: Readonly<Record<string, { readonly arguments: readonly string[]; readonly isJudged: boolean }>> = {
  "keys-only": { arguments: ["get", "", "--prefix", "--keys-only"], isJudged: true },
  get: { arguments: ["get", "a/", "--prefix"], isJudged: true },
  sorted: { arguments: ["get", "a/", "--prefix", "--sort-by", "VALUE", "--order", "DESCEND"], isJudged: false },
  old: { arguments: ["get", "a/", "--prefix", "--rev", "OLD"], isJudged: false },
  txn: { arguments: ["txn"], isJudged: false },
  // Must be the last read of a run: it deletes everything.
  delete: { arguments: ["del", "", "--prefix"], isJudged: false },
  "delete-prev": { arguments: ["del", "", "--prefix", "--prev-kv"], isJudged: false },
};
const TXN = '\nget a/ b/\nget "" --prefix --keys-only\n\n\n';

interface Waits {
  readonly puts: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** Key numbers in a pseudorandom order, the same in each run, so that neighbouring keys end up on different pages of `db`. */
function indexes(): Uint32Array {
  const all = Uint32Array.from({ length: keyCount }, (_, index) => index);
  if (values.order === "ascending") return all;
  let state = 1;
  for (let i = keyCount - 1; i > 0; i--) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    const other = Math.floor((state / 2 ** 32) * (i + 1));
    [all[i], all[other]] = [all[other]!, all[i]!];
  }
  return all;
}

async function load({ client }: Server): Promise<void> {
  const order = indexes();
  const text = new TextEncoder();
  const value = text.encode("v".repeat(valueBytes));
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < keyCount) {
      const batch = order.subarray(next, (next += PUTS_PER_TXN));
      const success = Array.from(batch, (index) => ({ request_put: { key: text.encode(keyAt(index)), value } }));
      await client.call("Txn", { success });
    }
  };
  await Promise.all(Array.from({ length: TXNS_IN_FLIGHT }, worker));
}

/** Puts a key every 10 ms until `work` is done. */
async function putMeanwhile({ client }: Server, work: Promise<unknown>): Promise<Waits> {
  const waits: number[] = [];
  const pending = new Set<Promise<unknown>>();
  const reading = { isOver: false };
  void work.finally(() => (reading.isOver = true)).catch(() => undefined);
  for (let due = performance.now(); !reading.isOver; due += PUT_EVERY_MS) {
    const early = due - performance.now();
    if (early > 0) await pause(early);
    const began = performance.now();
    const put = client.put("put-meanwhile", "x").then(() => waits.push(performance.now() - began));
    pending.add(put);
    void put.finally(() => pending.delete(put)).catch(() => undefined);
    if (performance.now() - due > 1_000) due = performance.now();
  }
  await Promise.all([work, ...pending]);
  waits.sort((a, b) => a - b);
  return { puts: waits.length, p99Ms: waits[Math.floor(waits.length * 0.99)]!, maxMs: waits.at(-1)! };
}

function residentBytes({ pid }: Server, field: "VmRSS" | "VmHWM"): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)![1]) * 1024;
}

/** Runs `etcdctl`, discards its output, and returns the duration in seconds. */
async function read(server: Server, args: readonly string[], input: string): Promise<number> {
  const began = performance.now();
  const child = spawn(etcd("newest").etcdctl, ["--endpoints", server.address, "--command-timeout=600s", ...args], {
    stdio: ["pipe", "ignore", "inherit"],
  });
  const closed = once(child, "close");
  child.stdin.end(input);
  const [code] = (await closed) as [number | null];
  if (code !== 0) throw new Error(`etcdctl ${args.join(" ")} ended with exit code ${code}`);
  return (performance.now() - began) / 1000;
}

/** Longest CPU time of a single turn of Walnut's event loop since `from`, as reported by the probe; `undefined` for etcd. */
function longestTurnMs({ binary, log }: Server, from: number): number | undefined {
  if (binary.family !== "walnut") return undefined;
  const probes = log.filter((line) => line.startsWith(PROBE_MARK)).map((line) => (JSON.parse(line) as ProbeLine).probe);
  const stalls = probes.flatMap(({ stalls }) => stalls).filter(({ endedAt, tookMs }) => endedAt - tookMs >= from);
  return Math.max(0, ...stalls.map(({ ranMs }) => ranMs));
}

async function measure(server: Server, name: string, loadedAt: number): Promise<void> {
  const { arguments: args, isJudged } = READS[name]!;
  const before = residentBytes(server, "VmRSS");
  writeFileSync(`/proc/${server.pid}/clear_refs`, "5"); // resets VmHWM
  const beganAt = Date.now();
  const reading = read(
    server,
    args.map((word) => (word === "OLD" ? String(loadedAt) : word)),
    name === "txn" ? TXN : "",
  );
  const waits = await putMeanwhile(server, reading);
  const added = residentBytes(server, "VmHWM") - before;
  await pause(REST_MS);
  const left = residentBytes(server, "VmRSS") - before;
  const broken = [
    ...(name === "keys-only" && added >= ADDED_BYTES_MAX ? [`OVER ${ADDED_BYTES_MAX / MB} MB`] : []),
    ...(waits.maxMs > WAIT_MS_MAX ? [`OVER ${WAIT_MS_MAX} ms`] : []),
  ];
  if (isJudged && server.binary.family === "walnut" && broken.length > 0) process.exitCode = 1;
  const turnMs = longestTurnMs(server, beganAt);
  const mb = (bytes: number): string => `${(bytes / MB).toFixed(0)} MB`;
  console.log(
    `${server.binary.name.padEnd(12)}${name.padEnd(10)}${(await reading).toFixed(2).padStart(7)} s;  memory +${mb(added)}, ` +
      `${mb(left)} ${REST_MS / 1000} s later;  ${waits.puts} puts, p99 ${waits.p99Ms.toFixed(1)} ms, ` +
      `longest ${waits.maxMs.toFixed(1)} ms${turnMs === undefined ? "" : `;  longest turn of the event loop ${turnMs.toFixed(1)} ms`}  ` +
      broken.join(", "),
  );
}

const binaryOf = (name: string): ServerBinary =>
  name === "walnut"
    ? walnut(["--import", `file://${join(PROJECT, "dist", "bench", "stall-probe.js")}`])
    : etcd("newest");

for (const name of values.servers.split(",")) {
  await TestServers.with(async (testServers) => {
    const server = await testServers.start(binaryOf(name), await testServers.memberConfig(), { flags: FLAGS });
    await load(server);
    const loadedAt = await server.client.revision();
    await pause(REST_MS);
    console.log(
      `${server.binary.name}: ${keyCount} keys of ${valueBytes} bytes, ${(residentBytes(server, "VmRSS") / MB).toFixed(0)} MB`,
    );
    for (let round = 0; round < Number(values.rounds); round++) {
      for (const reading of values.reads.split(",")) await measure(server, reading, loadedAt);
    }
  });
}

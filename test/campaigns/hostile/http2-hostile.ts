/**
 * Runs the scripts of `test/server/transport/hostile-table.ts` in turns, each on a new connection,
 * until the given number of frames has been sent. The server is a separate process, and so is a
 * regular client that calls it all the time.
 *
 *     nice -n 10 npm run campaign -- http2-hostile [--frames 10000000] [--only PART]
 *
 * Fails when a script does not end as expected, when the server's memory grows by 64 MiB or more
 * during one connection, when memory or descriptors are not released, or when the median latency of
 * the regular client exceeds 5 ms.
 */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Readable, Writable } from "node:stream";
import { parseArgs } from "node:util";
import * as grpc from "@grpc/grpc-js";
import { NODE_FLAGS } from "../../../src/cli/process/role.ts";
import { attack, endsAs } from "../../server/transport/hostile.ts";
import { HOSTILE_SCRIPTS } from "../../server/transport/hostile-table.ts";
import { PROJECT } from "../../support/binaries.ts";

const MIB = 2 ** 20;
const GROWTH_MAX = 64 * MIB;
/** Allowed growth of the memory in use: the buffer pool, compiled code and its profiling data. */
const LEFT_MAX = 16 * MIB;
const P50_MS_MAX = 5;
const MEMORY_LOOKS = 10;
/** Maximum number of frames per connection, for scripts that the server does not end. */
const CONNECTION_FRAMES = 20_000;
const SILENCE_MS = 8_000;

/** Resident memory and open descriptors. */
class Process {
  readonly #pid: number;
  constructor(pid: number) {
    this.#pid = pid;
  }
  get memory(): number {
    return (
      Number(/VmRSS:\s+(\d+)/.exec(readFileSync(`/proc/${this.#pid}/status`, "utf8"))![1]) * 1024
    );
  }
  get descriptors(): number {
    return readdirSync(`/proc/${this.#pid}/fd`).length;
  }
  /** The result of `work`, and the largest increase of the memory until then. */
  async growthDuring<T>(work: Promise<T>): Promise<{ result: T; growth: number }> {
    const start = this.memory;
    let peak = start;
    const watch = setInterval(() => {
      peak = Math.max(peak, this.memory);
    }, 20);
    const result = await work.finally(() => clearInterval(watch));
    return { result, growth: Math.max(peak, this.memory) - start };
  }
}

const inMib = (bytes: number): string => (bytes / MIB).toFixed(1);

const pause = (ms: number): Promise<void> => new Promise((resolve) => void setTimeout(resolve, ms));

/** Latencies of the regular client in milliseconds, in their order. */
interface Fared {
  readonly times: readonly number[];
  readonly failures: number;
}

/**
 * A regular client in a separate process, so that only the server delays it. It makes calls until
 * its standard input ends.
 */
async function beGood(port: number): Promise<void> {
  const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure());
  const same = (bytes: Buffer): Buffer => bytes;
  const times: number[] = [];
  let failures = 0;
  let stopped = false;
  process.stdin.resume().on("end", () => {
    stopped = true;
  });
  const once = (): Promise<void> =>
    new Promise((resolve) => {
      const deadline = Date.now() + 10_000;
      client.makeUnaryRequest("/t.T/Echo", same, same, Buffer.alloc(100), { deadline }, (error) => {
        if (error !== null) failures++;
        resolve();
      });
    });
  const isStopped = (): boolean => stopped;
  while (!isStopped()) {
    const begin = performance.now();
    await once();
    times.push(Math.round((performance.now() - begin) * 100) / 100);
    await pause(5);
  }
  client.close();
  process.stdout.write(JSON.stringify({ times, failures }));
}

class GoodClient {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;

  constructor(port: number) {
    const script = join(PROJECT, "test/campaigns/hostile/http2-hostile.ts");
    this.#child = spawn(process.execPath, [script, "--good", String(port)], {
      stdio: ["pipe", "pipe", "inherit"],
    });
  }

  async stop(): Promise<Fared> {
    let text = "";
    this.#child.stdout.setEncoding("utf8").on("data", (part: string) => {
      text += part;
    });
    this.#child.stdin.end();
    await once(this.#child, "close");
    return JSON.parse(text) as Fared;
  }
}

function percentile(times: readonly number[], share: number): number {
  const sorted = [...times].sort((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * share))] ?? 0;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      frames: { type: "string", default: "10000000" },
      only: { type: "string", default: "" },
      good: { type: "string" },
    },
  });
  if (values.good !== undefined) return beGood(Number(values.good));
  const total = Number(values.frames);
  const scripts = HOSTILE_SCRIPTS.filter(({ name }) => name.includes(values.only));
  const child = spawn(
    process.execPath,
    [...NODE_FLAGS.server, "--expose-gc", join(PROJECT, "test/server/transport/hostile-server.ts")],
    {
      stdio: ["pipe", "pipe", "inherit"],
    },
  );
  const port = Number(String((await once(child.stdout, "data"))[0]));
  const server = new Process(child.pid!);
  const good = new GoodClient(port);
  const question = async (line: string): Promise<number> => {
    child.stdin.write(`${line}\n`);
    return Number(String((await once(child.stdout, "data"))[0]));
  };
  const loopDelay = (): Promise<number> => question("delay");
  // The regular client continues, and released buffers count until they are collected, so the
  // minimum of several samples is used.
  const usedMemory = async (): Promise<number> => {
    let least = await question("memory");
    for (let look = 1; look < MEMORY_LOOKS; look++) {
      await pause(200);
      least = Math.min(least, await question("memory"));
    }
    return least;
  };

  // The first round is a warm-up: code is compiled, and the heap grows to its normal size.
  for (const script of scripts) {
    if (script.first === undefined) await attack(port, script, 4_000, 0);
  }
  await pause(3_000);
  const before = {
    used: await usedMemory(),
    memory: server.memory,
    descriptors: server.descriptors,
  };
  const mistakes: string[] = [];
  let frames = 0;
  let connections = 0;
  let growthMax = 0;
  let growthBy = "";
  let delayMax = 0;
  let delayBy = "";
  await loopDelay();
  const silent = new Set<string>();
  const began = performance.now();
  for (let round = 0; frames < total; round++) {
    for (const script of scripts) {
      // A script that only waits needs to run only once.
      if (silent.has(script.name)) continue;
      const share = Math.ceil((total - frames) / scripts.length / 4);
      for (let sent = 0; sent < Math.min(share, CONNECTION_FRAMES * 4) && frames < total;) {
        const { result, growth } = await server.growthDuring(
          attack(port, script, CONNECTION_FRAMES, SILENCE_MS),
        );
        if (growth > growthMax) [growthMax, growthBy] = [growth, script.name];
        sent += result.frames;
        frames += result.frames;
        connections++;
        if (result.frames === 1) silent.add(script.name);
        if (!endsAs(script, result.verdict) && mistakes.length < 20) {
          mistakes.push(`${script.name}: ${result.verdict}, expected ${script.verdict}`);
        }
        if (silent.has(script.name)) break;
      }
      const delay = await loopDelay();
      if (delay > delayMax) [delayMax, delayBy] = [delay, script.name];
    }
    const seconds = Math.round((performance.now() - began) / 1000);
    console.log(
      `round ${round}: ${frames} frames on ${connections} connections in ${seconds} s, server at ${Math.round(server.memory / MIB)} MiB`,
    );
  }
  let left = 30;
  while (server.descriptors > before.descriptors && left-- > 0) await pause(1_000);
  const after = {
    used: await usedMemory(),
    memory: server.memory,
    descriptors: server.descriptors,
  };
  const { times, failures } = await good.stop();
  const p50 = percentile(times, 0.5);
  child.stdin.end();
  await once(child, "exit");

  console.log(
    `${frames} hostile frames of ${scripts.length} scripts on ${connections} connections: in use ${inMib(before.used)} MiB before, ` +
      `${inMib(after.used)} after; resident ${Math.round(before.memory / MIB)} MiB before, ` +
      `${Math.round(after.memory / MIB)} after, at most ${Math.round(growthMax / MIB)} more during a connection (${growthBy}); descriptors ` +
      `${before.descriptors} before, ${after.descriptors} after; regular client: ${times.length} calls, ${failures} failed, p50 ` +
      `${p50.toFixed(2)} ms, p99 ${percentile(times, 0.99).toFixed(1)} ms, longest ${percentile(times, 1).toFixed(0)} ms`,
  );
  console.log(
    `longest stall of the server's event loop, including time without a CPU: ${delayMax} ms (${delayBy})`,
  );
  if (growthMax >= GROWTH_MAX) {
    mistakes.push(`memory grew by ${Math.round(growthMax / MIB)} MiB under ${growthBy}`);
  }
  if (after.used - before.used >= LEFT_MAX) mistakes.push("memory was not released");
  if (after.descriptors > before.descriptors) mistakes.push("descriptors were not closed");
  if (p50 > P50_MS_MAX) mistakes.push("the regular client was too slow");
  if (failures > 0) mistakes.push(`${failures} calls of the regular client failed`);
  for (const mistake of mistakes) console.error(mistake);
  process.exit(mistakes.length === 0 ? 0 : 1);
}

await main();

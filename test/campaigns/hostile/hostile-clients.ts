/**
 * Hostile clients on the client port of a member, while normal clients are served: random bytes,
 * broken frames, the scripts of `test/server/transport/hostile-table.ts`, messages that are too
 * large, deeply nested transactions, keys of ten megabytes, and request headers that never end on
 * thousands of connections.
 *
 *     npm run campaign -- hostile-clients [--server under-test] [--scale 1] [--only PART-OF-A-NAME]
 *         [--seed N]
 *
 * Checked after each scenario: the member runs and has its keys; no call of the normal clients
 * failed, and half of them took less than 20 ms; file descriptors were closed; memory in use after
 * a garbage collection and resident memory are back near their previous values. `--scale 1` makes
 * 100,000 connections with headers that never end.
 */
import { fork, type ChildProcess } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import net from "node:net";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { frameMessage, messagePrefix } from "../../../src/net/grpc/framing.ts";
import { PREFACE } from "../../../src/net/http2/frames.ts";
import {
  ascii,
  data,
  headers,
  joined,
  settings,
  settingsAck,
} from "../../../src/net/http2/test-support/peer.ts";
import { attack } from "../../server/transport/hostile.ts";
import { HOSTILE_SCRIPTS } from "../../server/transport/hostile-table.ts";
import { PROJECT, serverNamed, type ServerBinary } from "../../support/binaries.ts";
import { answerOf } from "../../support/child-answer.ts";
import { EtcdClient, type Answer } from "../../support/client.ts";
import { memoryInUse, withMemoryProbe } from "../../support/memory-in-use.ts";
import { encode, type Message } from "../../support/messages.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { chooseSeed } from "../../support/random.ts";
import { TestServers, type Server } from "../../support/servers.ts";

const PUT = "/etcdserverpb.KV/Put";
const TXN = "/etcdserverpb.KV/Txn";

const OWN_SCRIPT = join(PROJECT, "test/campaigns/hostile/hostile-clients.ts");

/** For the normal clients. Hostile and normal clients share two processors with the member. */
const P50_MS_MAX = 20;
/** The heap grows under load, and the process keeps some free pages. */
const RESIDENT_SLACK_BYTES = 96 * 2 ** 20;
/** For compiled code, pooled buffers and the versions of a few keys. */
const IN_USE_SLACK_BYTES = 16 * 2 ** 20;
const DESCRIPTORS_SLACK = 4;
/** The longest timeout of an incomplete connection is a minute. */
const RECOVERS_WITHIN_MS = 120_000;

/**
 * Connections of one hostile process, within the limits on open files of this process and of the
 * member.
 */
const SLOW_PER_PROCESS = 9_000;
const SLOW_WAVE_MS = 6_000;

export interface HostileOptions {
  readonly binary: ServerBinary;
  readonly seed: number;
  /** 1 for the full number of connections and requests. */
  readonly scale: number;
  readonly only: string;
}

/** What a scenario uses. */
interface Setup {
  readonly server: Server;
  readonly port: number;
  readonly random: SeededRandom;
  /** Multiplies a number by the scale; at least 1. */
  readonly scaled: (whole: number) => number;
  /** A client that only the scenario uses. */
  readonly client: EtcdClient;
}

interface Scenario {
  readonly name: string;
  /** Attacks the member. Returns a description of what was sent. */
  readonly run: (setup: Setup) => Promise<string>;
}

const GREETING = joined(PREFACE, settings(), settingsAck);
const REQUEST = (path: string): readonly (readonly [string, string])[] => [
  [":method", "POST"],
  [":scheme", "http"],
  [":path", path],
  [":authority", "member"],
  ["content-type", "application/grpc"],
  ["te", "trailers"],
];

const SCENARIOS: readonly Scenario[] = [
  { name: "random bytes", run: randomBytes },
  { name: "broken frames", run: brokenFrames },
  { name: "scripts of frames", run: frameScripts },
  { name: "messages that are too large", run: largeMessages },
  { name: "nested transactions", run: nestedTransactions },
  { name: "keys of ten megabytes", run: largeKeys },
  { name: "headers that never end", run: slowHeaders },
];

/** Writes bytes to a new connection and waits until it is closed, but at most `waitMs`. */
async function sendBytes(port: number, bytes: Uint8Array, waitMs: number): Promise<void> {
  const socket = net.connect({ port, host: "127.0.0.1" });
  socket.on("error", () => undefined);
  socket.resume();
  // `once` of node:events would throw at a reset.
  const closed = new Promise((resolve) => socket.once("close", resolve));
  socket.write(bytes);
  await Promise.race([closed, pause(waitMs)]);
  socket.destroy();
  await closed;
}

async function concurrently<T>(
  items: Iterable<T>,
  inFlight: number,
  run: (item: T) => Promise<void>,
): Promise<void> {
  const iterator = items[Symbol.iterator]();
  const worker = async (): Promise<void> => {
    for (let next = iterator.next(); next.done !== true; next = iterator.next()) {
      await run(next.value);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, worker));
}

function bytesOf(random: SeededRandom, count: number): Uint8Array {
  const bytes = new Uint8Array(count);
  for (let i = 0; i < count; i++) bytes[i] = random.between(0, 256);
  return bytes;
}

async function randomBytes({ port, random, scaled }: Setup): Promise<string> {
  const beginnings = [
    new Uint8Array(),
    PREFACE,
    GREETING,
    ascii("POST /v3/kv/put HTTP/1.1\r\n"),
    ascii("POST /v3/kv/range HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n"),
    ascii("GET /health HTTP/1.1\r\n"),
    Uint8Array.of(0x16, 0x03, 0x01), // TLS's first bytes
  ];
  const count = scaled(5_000);
  const requests = Array.from({ length: count }, () =>
    joined(random.pick(beginnings), bytesOf(random, random.between(1, 4_000))),
  );
  await concurrently(requests, 50, async (request) => sendBytes(port, request, 100));
  return `${count} connections`;
}

/** Valid requests with some flipped bits. */
async function brokenFrames({ port, random, scaled }: Setup): Promise<string> {
  const put = frameMessage(
    encode("PutRequest", { key: Buffer.from("broken/frames"), value: Buffer.alloc(100) }),
  );
  const calls = Array.from({ length: 20 }, (_, i) =>
    joined(
      headers(i * 2 + 1, REQUEST(i % 2 === 0 ? PUT : "/etcdserverpb.KV/None")),
      data(i * 2 + 1, put),
    ),
  );
  const whole = joined(GREETING, ...calls);
  const count = scaled(5_000);
  const requests = Array.from({ length: count }, () => {
    const broken = whole.slice(
      0,
      random.oneIn(3) ? random.between(30, whole.length) : whole.length,
    );
    // The preface stays valid, so that the member reads the frames.
    for (let flips = random.between(1, 9); flips > 0; flips--) {
      broken[random.between(PREFACE.length, broken.length)]! ^= 1 << random.between(0, 8);
    }
    return broken;
  });
  await concurrently(requests, 50, async (request) => sendBytes(port, request, 100));
  return `${count} connections`;
}

async function frameScripts({ port, scaled }: Setup): Promise<string> {
  let frames = 0;
  for (const script of HOSTILE_SCRIPTS) {
    frames += (await attack(port, script, scaled(20_000), 100)).frames;
  }
  return `${frames} frames of ${HOSTILE_SCRIPTS.length} scripts`;
}

function expectError(answer: Answer, code: number, text: RegExp, what: string): void {
  if (answer.kind === "error" && answer.code === code && text.test(answer.text)) return;
  const found =
    answer.kind === "error" ? `code ${answer.code}: ${answer.text.slice(0, 200)}` : "an answer";
  throw new Error(`${what}: found ${found}, expected code ${code}, ${text.source}`);
}

const RESOURCE_EXHAUSTED = 8;
const INVALID_ARGUMENT = 3;

async function largeMessages({ client, port, scaled }: Setup): Promise<string> {
  const put = (bytes: number): Uint8Array =>
    encode("PutRequest", { key: Buffer.from("large"), value: Buffer.alloc(bytes) });
  const count = scaled(100);
  await concurrently(Array.from({ length: count }), 4, async () => {
    const large = await client.send(PUT, put(1_600_000));
    expectError(large, INVALID_ARGUMENT, /request is too large/, "a put of 1.6 MB");
    const larger = await client.send(PUT, put(10_000_000));
    expectError(larger, RESOURCE_EXHAUSTED, /larger than max/, "a put of 10 MB");
  });
  // Messages that are shorter than their announced length.
  const announced = joined(
    GREETING,
    ...Array.from({ length: 500 }, (_, i) =>
      joined(
        headers(i * 2 + 1, REQUEST(PUT)),
        data(i * 2 + 1, joined(messagePrefix(2_000_000), new Uint8Array(8_000)), 0),
      ),
    ),
  );
  await concurrently(Array.from({ length: count }), 10, async () =>
    sendBytes(port, announced, 200),
  );
  return `${count * 2} puts, ${count * 500} incomplete messages`;
}

/**
 * Transactions nested to this depth, encoded from the innermost one: a recursive encoder would
 * overflow the stack.
 */
function nested(depth: number): Uint8Array {
  const pieces: Uint8Array[] = [];
  let size = 0;
  const wrap = (tag: number): void => {
    const head = [tag];
    let length = size;
    for (; length >= 128; length = Math.floor(length / 128)) head.push((length % 128) | 128);
    head.push(length);
    pieces.push(Uint8Array.from(head));
    size += head.length;
  };
  const TXN_SUCCESS = 0x12;
  const OPERATION_TXN = 0x22;
  for (let i = 0; i < depth; i++) {
    wrap(OPERATION_TXN);
    wrap(TXN_SUCCESS);
  }
  return Buffer.concat(pieces.reverse());
}

async function nestedTransactions({ client, scaled }: Setup): Promise<string> {
  const depths = [1, 2, 10, 100, 1_000, 10_000, 100_000, 150_000];
  const outcomes: string[] = [];
  for (const depth of depths) {
    const request = nested(depth);
    const answers = await Promise.all(
      Array.from({ length: scaled(20) }, async () => client.send(TXN, request)),
    );
    const [answer] = answers;
    outcomes.push(
      `${depth}: ${answer!.kind === "error" ? `${answer!.code} ${answer!.text.slice(0, 60)}` : "answered"}`,
    );
  }
  return outcomes.join("; ");
}

const LARGE_KEY_BYTES = 10_000_000;

/** Rejected with the default limit, and stored if `--max-request-bytes` allows them. */
async function largeKeys({ client, server, scaled }: Setup): Promise<string> {
  const keyOf = (number: number): Uint8Array => Buffer.alloc(LARGE_KEY_BYTES, `key ${number} `);
  const put = (number: number): Uint8Array =>
    encode("PutRequest", { key: keyOf(number), value: Buffer.from("x") });
  const count = scaled(20);
  for (let number = 0; number < count; number++) {
    expectError(
      await client.send(PUT, put(number)),
      RESOURCE_EXHAUSTED,
      /larger than max/,
      "a key of 10 MB",
    );
  }
  await TestServers.with(async (testServers) => {
    const memberConfig = await testServers.memberConfig();
    const flags = ["--max-request-bytes", "33554432"];
    let withHigherLimit = await testServers.start(server.binary, memberConfig, { flags });
    for (let number = 0; number < count; number++) {
      const answer = await withHigherLimit.client.send(PUT, put(number));
      if (answer.kind === "error") {
        throw new Error(`a key of 10 MB: code ${answer.code}: ${answer.text}`);
      }
    }
    await withHigherLimit.stop();
    withHigherLimit = await testServers.start(server.binary, memberConfig, { flags });
    for (let number = 0; number < count; number++) {
      const answer = (await withHigherLimit.client.call("Range", { key: keyOf(number) })) as {
        kvs?: readonly Message[];
      };
      if (answer.kvs?.length !== 1) throw new Error(`a key of 10 MB is missing after a restart`);
    }
    await withHigherLimit.stop();
  });
  return `${count} rejected, ${count} stored with a higher limit and found after a restart`;
}

/** Instructions for a process that opens slow connections. */
interface SlowOptions {
  readonly port: number;
  readonly from: string;
  readonly count: number;
  readonly holdMs: number;
}

/** Beginnings of requests; one more byte follows every second. */
const REQUEST_BEGINNINGS = [
  "G",
  "POST /v3/kv/range HTTP/1.1\r\nHost: member\r\nX-Slow: ",
  "PRI * HTTP/2.0\r\n",
  Buffer.from(joined(GREETING, headers(1, REQUEST(PUT)).subarray(0, 30))).toString("latin1"),
  Buffer.from(joined(GREETING, headers(1, REQUEST(PUT)))).toString("latin1"),
];

async function openSlowConnections({ port, from, count, holdMs }: SlowOptions): Promise<number> {
  const sockets: net.Socket[] = [];
  let opened = 0;
  for (let i = 0; i < count; i++) {
    const socket = net.connect({ port, host: "127.0.0.1", localAddress: from });
    socket.on("error", () => undefined);
    socket.on("connect", () => {
      opened++;
      socket.write(REQUEST_BEGINNINGS[i % REQUEST_BEGINNINGS.length]!, "latin1");
    });
    socket.resume();
    sockets.push(socket);
    if (i % 100 === 99) await pause(2);
  }
  const until = performance.now() + holdMs;
  while (performance.now() < until) {
    await pause(1_000);
    for (const socket of sockets) if (socket.writable) socket.write("x");
  }
  for (const socket of sockets) socket.destroy();
  return opened;
}

/**
 * Waves of connections, each from another address; the last one exceeds the member's limit on open
 * files.
 */
async function slowHeaders({ port, scaled }: Setup): Promise<string> {
  const total = scaled(100_000);
  let opened = 0;
  let address = 2;
  const open = async (wanted: number): Promise<void> => {
    const child = fork(OWN_SCRIPT, ["--slow"], { stdio: ["ignore", "inherit", "inherit", "ipc"] });
    child.send({
      port,
      from: `127.0.0.${address++}`,
      count: wanted,
      holdMs: SLOW_WAVE_MS,
    } satisfies SlowOptions);
    // Several processes run at the same time.
    const count = await answerOf<number>(child, "slow connections");
    opened += count;
  };
  const perWave = Math.min(total, SLOW_PER_PROCESS);
  for (let left = total - perWave; left > 0; left -= perWave) await open(Math.min(left, perWave));
  await Promise.all([open(perWave), open(perWave), open(perWave)]);
  return `${opened} connections, up to ${perWave * 3} at the same time`;
}

// ---- normal clients, and checks of the member ---------------------------------------------------------------------------

/** Puts and gets in a separate process, so that their times depend only on the member. */
class NormalClient {
  readonly #child: ChildProcess;

  constructor(address: string) {
    this.#child = fork(OWN_SCRIPT, ["--normal", address], {
      stdio: ["ignore", "inherit", "inherit", "ipc"],
    });
  }

  async stop(): Promise<CallStatistics> {
    if (this.#child.connected) this.#child.send("stop");
    return answerOf<CallStatistics>(this.#child, "normal client");
  }
}

interface CallStatistics {
  readonly calls: number;
  readonly puts: number;
  readonly failures: readonly string[];
  readonly p50Ms: number;
  readonly p99Ms: number;
}

async function putAndGet(address: string): Promise<CallStatistics> {
  const client = new EtcdClient(address);
  const times: number[] = [];
  const failures: string[] = [];
  let puts = 0;
  let stopped = false;
  process.once("message", () => {
    stopped = true;
  });
  const isStopped = (): boolean => stopped;
  for (let number = 0; !isStopped(); number++) {
    const began = performance.now();
    const key = Buffer.from(`normal/${number % 50}`);
    const isPut = number % 2 === 0;
    const answer = isPut
      ? await client.send(PUT, encode("PutRequest", { key, value: Buffer.alloc(100) }), 10_000)
      : await client.send("/etcdserverpb.KV/Range", encode("RangeRequest", { key }), 10_000);
    times.push(performance.now() - began);
    if (answer.kind === "error") failures.push(`code ${answer.code}: ${answer.text}`);
    else if (isPut) puts++;
    await pause(5);
  }
  client.close();
  times.sort((a, b) => a - b);
  const at = (part: number): number =>
    times[Math.min(times.length - 1, Math.floor(times.length * part))] ?? 0;
  return {
    calls: times.length,
    puts,
    failures: failures.slice(0, 5),
    p50Ms: at(0.5),
    p99Ms: at(0.99),
  };
}

interface Footprint {
  readonly descriptors: number;
  readonly bytes: number;
}

function footprint(pid: number): Footprint {
  const resident =
    /^VmRSS:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1] ?? "0";
  return { descriptors: readdirSync(`/proc/${pid}/fd`).length, bytes: Number(resident) * 1024 };
}

const inMib = (bytes: number): string => (bytes / 2 ** 20).toFixed(1);

const describeFootprint = ({ descriptors, bytes }: Footprint): string =>
  `${descriptors} descriptors, ${Math.round(bytes / 2 ** 20)} MiB`;

async function recovered(server: Server, before: Footprint): Promise<Footprint> {
  const deadline = performance.now() + RECOVERS_WITHIN_MS;
  for (;;) {
    const is = footprint(server.pid);
    if (
      is.descriptors <= before.descriptors + DESCRIPTORS_SLACK &&
      is.bytes <= before.bytes + RESIDENT_SLACK_BYTES
    ) {
      return is;
    }
    if (performance.now() > deadline) {
      throw new Error(
        `the member had ${describeFootprint(before)}, and has ${describeFootprint(is)}`,
      );
    }
    await pause(200);
  }
}

const KEPT = 100;

/**
 * A member keeps the last log entries in memory, also those of hostile puts. With frequent
 * snapshots these are at most 5,000 for slow followers and those since the last snapshot, so the
 * test writes that many before it measures. It compacts the history.
 */
const SNAPSHOT_COUNT = 1_000;
const LOG_ENTRIES_IN_MEMORY = 6_500;

/** Checks the keys that no scenario changes. */
async function checkKept(server: Server): Promise<void> {
  for (let i = 0; i < KEPT; i++) {
    const { kvs } = (await server.client.call("Range", { key: Buffer.from(`kept/${i}`) })) as {
      kvs?: Message[];
    };
    const value = kvs?.[0]?.["value"] as Uint8Array | undefined;
    if (String(Buffer.from(value ?? [])) !== `value ${i}`) {
      throw new Error(`kept/${i} has another value`);
    }
  }
}

/** Runs all scenarios against one member. @throws if a check fails */
export async function runHostileClients(
  options: HostileOptions,
  report: (text: string) => void,
): Promise<void> {
  await TestServers.with(async (testServers) => {
    const probe = join(testServers.folder, "memory.sock");
    const binary = withMemoryProbe(options.binary);
    const server = await testServers.start(binary, await testServers.memberConfig(), {
      snapshotCount: SNAPSHOT_COUNT,
      env: { WALNUT_MEMORY_PROBE: probe },
    });
    const inUse = async (): Promise<number | undefined> => {
      if (binary === options.binary) return undefined;
      await server.client.call("Compact", {
        revision: await server.client.put("kept/0", "value 0"),
        physical: true,
      });
      return memoryInUse(probe);
    };
    await concurrently(
      Array.from({ length: LOG_ENTRIES_IN_MEMORY }, (_, i) => i),
      50,
      async (i) => {
        await server.client.put(`kept/${i % KEPT}`, `value ${i % KEPT}`);
      },
    );
    const scaled = (whole: number): number => Math.max(1, Math.round(whole * options.scale));
    const random = new SeededRandom(options.seed);
    const usedBefore = await inUse();
    for (const scenario of SCENARIOS.filter(({ name }) => name.includes(options.only))) {
      const normal = new NormalClient(server.address);
      await pause(500);
      const before = footprint(server.pid);
      let peak = before;
      const watch = setInterval(() => {
        const is = footprint(server.pid);
        peak = {
          descriptors: Math.max(peak.descriptors, is.descriptors),
          bytes: Math.max(peak.bytes, is.bytes),
        };
      }, 100);
      const client = new EtcdClient(server.address);
      let sent: string;
      let statistics: CallStatistics;
      try {
        sent = await scenario.run({
          server,
          port: server.memberConfig.clientPort,
          random,
          scaled,
          client,
        });
      } finally {
        clearInterval(watch);
        client.close();
        statistics = await normal.stop();
      }
      if (!server.running) {
        throw new Error(`${scenario.name}: the member ended:\n${server.log.slice(-15).join("\n")}`);
      }
      const after = await recovered(server, before);
      await checkKept(server);
      report(
        `${scenario.name}: ${sent}\n    normal client: ${statistics.calls} calls, p50 ${statistics.p50Ms.toFixed(2)} ms, p99 ${statistics.p99Ms.toFixed(1)} ms; ` +
          `the member: ${describeFootprint(before)} before, ${describeFootprint(peak)} at most, ${describeFootprint(after)} after`,
      );
      if (statistics.failures.length > 0) {
        throw new Error(
          `${scenario.name}: calls of the normal client failed: ${statistics.failures.join("; ")}`,
        );
      }
      if (options.scale >= 1 && statistics.p50Ms > P50_MS_MAX) {
        throw new Error(
          `${scenario.name}: half of the normal client's calls took more than ${statistics.p50Ms.toFixed(1)} ms`,
        );
      }
      const used = await inUse();
      if (used === undefined || usedBefore === undefined) continue;
      report(
        `    in use after a collection: ${inMib(usedBefore)} MiB at the start, ${inMib(used)} now`,
      );
      if (used > usedBefore + IN_USE_SLACK_BYTES) {
        throw new Error(`${scenario.name}: memory is not released`);
      }
    }
  });
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      server: { type: "string", default: "under-test" },
      scale: { type: "string", default: "1" },
      only: { type: "string", default: "" },
      seed: { type: "string" },
      normal: { type: "string" },
      slow: { type: "boolean", default: false },
    },
  });
  if (values.normal !== undefined) {
    process.send!(await putAndGet(values.normal), () => process.exit(0));
    return;
  }
  if (values.slow) {
    process.once("message", (options: SlowOptions) => {
      void openSlowConnections(options).then((opened) =>
        process.send!(opened, () => process.exit(0)),
      );
    });
    return;
  }
  const options = {
    binary: serverNamed(values.server),
    seed: chooseSeed(values.seed),
    scale: Number(values.scale),
    only: values.only,
  };
  console.log(`seed ${options.seed}`);
  await runHostileClients(options, (text) => console.log(text));
}

if (process.argv[1] === import.meta.filename) await main();

/**
 * Walnut's client and npm `etcd3` in turns on the same server: gets and puts per second, and the client's processor time
 * per call.
 *
 *   npm run bench -- client [--rounds 5] [--seconds 2] [--in-flight 100] [--server SERVER] [--profile]
 *
 * Both clients are in this process, and only one works at a time. The server is a process of its own. Values have 256
 * bytes; gets return strings, as `etcd3` does. `--profile` prints a CPU profile of Walnut's client.
 */
import assert from "node:assert/strict";
import { mkdtempSync, writeFileSync } from "node:fs";
import { Session } from "node:inspector/promises";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Etcd3 } from "etcd3";
import { Client, PutRequest, RangeRequest } from "../src/client/index.js";
import { serverNamed, underTest } from "../test/support/binaries.js";
import { TestServers } from "../test/support/servers.js";
import { describeMachine, median, readable } from "./figures.js";
import { printProfile } from "./profile.js";

const KEYS = 1_000;
const VALUE = "v".repeat(256);
const keyOf = (i: number): string => `bench/${i % KEYS}`;

/** The calls of one client. */
interface Subject {
  readonly name: string;
  get(key: string): Promise<string | null>;
  /** Returns the store's revision after it. */
  put(key: string, value: string): Promise<number>;
  close(): void;
}

function ours(address: string): Subject {
  const client = new Client({ endpoints: [address], dialTimeoutMs: 2_000, callTimeoutMs: 10_000 });
  const encoder = new TextEncoder();
  const decoder = new TextDecoder();
  return {
    name: "walnut/client",
    get: async (key) => {
      const { kvs } = await client.range(RangeRequest.create({ key: encoder.encode(key) }));
      return decoder.decode(kvs[0]?.value);
    },
    put: async (key, value) => {
      const request = PutRequest.create({ key: encoder.encode(key), value: encoder.encode(value) });
      return (await client.put(request)).header!.revision;
    },
    close: () => client.close(),
  };
}

function theirs(address: string): Subject {
  const client = new Etcd3({ hosts: address });
  return {
    name: "etcd3",
    get: (key) => client.get(key).string(),
    put: async (key, value) => Number((await client.put(key).value(value).exec()).header.revision),
    close: () => client.close(),
  };
}

interface Figures {
  readonly perSecond: number;
  readonly microseconds: number;
}

/** Keeps `inFlight` calls running until the time is over. @param call returns whether the answer is right */
async function measure(call: (i: number) => Promise<boolean>, inFlight: number, seconds: number): Promise<Figures> {
  const before = process.cpuUsage();
  const start = performance.now();
  const end = start + seconds * 1_000;
  let calls = 0;
  const work = async (): Promise<void> => {
    while (performance.now() < end) if (!(await call(calls++))) throw new Error("a wrong answer");
  };
  await Promise.all(Array.from({ length: inFlight }, work));
  const { user, system } = process.cpuUsage(before);
  return { perSecond: calls / ((performance.now() - start) / 1_000), microseconds: (user + system) / calls };
}

async function profiled(folder: string, run: () => Promise<unknown>): Promise<void> {
  const session = new Session();
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.start");
  await run();
  const { profile } = await session.post("Profiler.stop");
  session.disconnect();
  writeFileSync(join(folder, "client.cpuprofile"), JSON.stringify(profile));
  printProfile(folder);
}

function print(operation: string, subjects: readonly Subject[], figures: readonly (readonly Figures[])[]): void {
  const speeds = figures.map((rounds) => median(rounds.map(({ perSecond }) => perSecond)));
  for (const [i, { name }] of subjects.entries()) {
    const all = figures[i]!.map(({ perSecond }) => perSecond);
    const cost = median(figures[i]!.map(({ microseconds }) => microseconds));
    console.log(
      `  ${name.padEnd(13)} ${readable(speeds[i]!)} ${operation}/s (${readable(Math.min(...all))} to ` +
        `${readable(Math.max(...all))}), ${readable(cost)} µs of processor time each`,
    );
  }
  console.log(`  ratio: ${(speeds[0]! / speeds[1]!).toFixed(2)}`);
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      rounds: { type: "string", default: "5" },
      seconds: { type: "string", default: "2" },
      "in-flight": { type: "string", default: "100" },
      server: { type: "string" },
      profile: { type: "boolean", default: false },
    },
  });
  const [inFlight, seconds] = [Number(values["in-flight"]), Number(values.seconds)];
  await TestServers.with(async (testServers) => {
    const binary = values.server === undefined ? underTest() : serverNamed(values.server);
    const server = await testServers.start(binary, await testServers.memberConfig());
    const subjects = [ours(server.address), theirs(server.address)];
    console.log(`${binary.name}, ${inFlight} calls in flight; ${describeMachine(testServers.folder)}`);
    for (let i = 0; i < KEYS; i++) await subjects[0]!.put(keyOf(i), VALUE);
    for (const subject of subjects) assert.equal(await subject.get(keyOf(0)), VALUE);
    const operations = {
      gets: (subject: Subject) => async (i: number) => (await subject.get(keyOf(i)))?.length === VALUE.length,
      // Each put makes a revision of its own.
      puts: (subject: Subject) => {
        const seen = new Set<number>();
        return async (i: number) => seen.size < seen.add(await subject.put(keyOf(i), VALUE)).size;
      },
    };
    for (const [name, callOf] of Object.entries(operations)) {
      const figures: Figures[][] = subjects.map(() => []);
      for (const subject of subjects) await measure(callOf(subject), inFlight, seconds / 2); // warm-up
      for (let round = 0; round < Number(values.rounds); round++) {
        for (const [i, subject] of subjects.entries()) {
          figures[i]!.push(await measure(callOf(subject), inFlight, seconds));
        }
      }
      print(name, subjects, figures);
      if (!values.profile) continue;
      const folder = mkdtempSync(join(testServers.folder, "profile-"));
      await profiled(folder, () => measure(callOf(subjects[0]!), inFlight, seconds));
    }
    for (const subject of subjects) subject.close();
  });
}

await main();

/**
 * Measures the bytes that a server writes for small puts while its `db` has many free pages, compared with real etcd:
 * `npm run bench -- written [--puts 10000] [--value-bytes 100] [--free-mb 200] [--in-flight 1,100] [--left SERVER] [--right SERVER]`.
 *
 * Each server gets its free pages in the same way: keys are put, deleted and compacted. The figures come from the kernel (`/proc/PID/io`) and
 * cover the whole process: the log, `db`, snapshots and everything else. `to disk` counts pages of 4 KiB that were made dirty, `in calls` the
 * bytes that were passed to write calls. A round ends when the server has stopped writing, so that background work for these puts is included.
 * `db` is committed every 100 ms while puts arrive, about 25 KB each time: a server that takes longer for its puts, for example on a busy
 * machine, makes more commits, so their number is printed too.
 */
import { parseArgs } from "node:util";
import { reference, serverNamed, underTest, type ServerBinary } from "../test/support/binaries.js";
import { TestServers, type Server } from "../test/support/servers.js";
import { describeMachine, readable } from "./figures.js";
import { LoadGenerator } from "./load/generator.js";
import { BENCH_FLAGS, runCalls } from "./load-runner.js";
import { untilQuiet, type WrittenBytes } from "../test/support/process-stats.js";
import { randomPut } from "./scenarios.js";

const MB = 1_000_000;
/** Size of the values that fill the store: a few pages each, so that a transaction (at most 1.5 MiB) creates many free pages. */
const FILL_VALUE_BYTES = 12_000;
/** Puts per transaction, and concurrent transactions. */
const FILL_PUTS = 100;
const FILLS_AT_ONCE = 8;

/** Bytes that a load wrote, its duration, and the number of commits of `db` meanwhile. */
interface Load extends Omit<WrittenBytes, "calls"> {
  readonly seconds: number;
  readonly commits: number;
}

interface Round {
  readonly free: number;
  readonly loads: readonly Load[];
}

async function commitsOf({ address }: Server): Promise<number> {
  const text = await (await fetch(`http://${address}/metrics`)).text();
  const count = /^etcd_disk_backend_commit_duration_seconds_count (\d+)$/m.exec(text)?.[1];
  if (count === undefined) throw new Error(`${address} has no metric for the commits of its backend`);
  return Number(count);
}

/** Creates free pages: puts, deletes and compacts `bytes` bytes. Returns the free bytes that the server reports. */
async function makeFreePages({ client, pid }: Server, bytes: number): Promise<number> {
  const value = Buffer.alloc(FILL_VALUE_BYTES, "v");
  const transactions = Math.ceil(bytes / (FILL_PUTS * FILL_VALUE_BYTES));
  let next = 0;
  const fill = async (): Promise<void> => {
    while (next < transactions) {
      const number = next++;
      const success = Array.from({ length: FILL_PUTS }, (_, i) => ({
        request_put: { key: Buffer.from(`fill/${number}/${i}`), value },
      }));
      await client.call("Txn", { success });
    }
  };
  await Promise.all(Array.from({ length: FILLS_AT_ONCE }, fill));
  await client.call("DeleteRange", { key: Buffer.from("fill/"), range_end: Buffer.from("fill0") });
  await client.call("Compact", { revision: await client.revision(), physical: true }, 600_000);
  await untilQuiet(pid);
  const status = await client.call("Status", {});
  return Number(status["dbSize"]) - Number(status["dbSizeInUse"]);
}

/** Measures what each of the loads writes, one after the other on the same store. */
async function measure(
  testServers: TestServers,
  generator: LoadGenerator,
  binary: ServerBinary,
  options: {
    readonly freeBytes: number;
    readonly puts: number;
    readonly valueBytes: number;
    readonly inFlight: readonly number[];
  },
): Promise<Round> {
  const server = await testServers.start(binary, await testServers.memberConfig(), { flags: BENCH_FLAGS });
  const free = await makeFreePages(server, options.freeBytes);
  const loads: Load[] = [];
  for (const inFlight of options.inFlight) {
    const before = await untilQuiet(server.pid);
    const commitsBefore = await commitsOf(server);
    const until = { kind: "count", requests: options.puts } as const;
    const { seconds } = await runCalls(generator, server, [randomPut(options.valueBytes)], {
      inFlight,
      seed: 1,
      until,
    });
    const after = await untilQuiet(server.pid);
    loads.push({
      toDisk: after.toDisk - before.toDisk,
      inCalls: after.inCalls - before.inCalls,
      seconds,
      commits: (await commitsOf(server)) - commitsBefore,
    });
  }
  await server.stop();
  return { free, loads };
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      puts: { type: "string", default: "10000" },
      "value-bytes": { type: "string", default: "100" },
      "free-mb": { type: "string", default: "200" },
      "in-flight": { type: "string", default: "1,100" },
      left: { type: "string" },
      right: { type: "string" },
    },
  });
  const left = values.left === undefined ? reference() : serverNamed(values.left);
  const right = values.right === undefined ? underTest() : serverNamed(values.right);
  const options = {
    freeBytes: Number(values["free-mb"]) * MB,
    puts: Number(values.puts),
    valueBytes: Number(values["value-bytes"]),
    inFlight: values["in-flight"].split(",").map(Number),
  };
  const generator = new LoadGenerator();
  try {
    await TestServers.with(async (testServers) => {
      console.log(
        `bytes written for ${values.puts} puts of ${options.valueBytes} B, ${describeMachine(testServers.folder)}`,
      );
      const rounds: Round[] = [];
      for (const binary of [left, right]) {
        const round = await measure(testServers, generator, binary, options);
        rounds.push(round);
        console.log(`  ${binary.name.padEnd(12)} free pages before: ${readable(round.free / MB)} MB`);
      }
      for (const [i, inFlight] of options.inFlight.entries()) {
        console.log(`${inFlight} in flight:`);
        const [theirs, ours] = rounds.map(({ loads }) => loads[i]!);
        for (const [name, figures] of [
          [left.name, theirs!],
          [right.name, ours!],
        ] as const) {
          const { toDisk, inCalls, seconds, commits } = figures;
          console.log(
            `  ${name.padEnd(12)} ${readable(toDisk / MB)} MB to disk, ${readable(inCalls / MB)} MB in calls; ` +
              `${commits} commits in ${readable(seconds)} s`,
          );
        }
        const ratios = [ours!.toDisk / theirs!.toDisk, ours!.inCalls / theirs!.inCalls].map(readable);
        console.log(`  ratio ${right.name} / ${left.name}: ${ratios[0]} to disk, ${ratios[1]} in calls`);
      }
    });
  } finally {
    await generator.stop();
  }
}

await main();

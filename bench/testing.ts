/**
 * What an etcd for tests costs: `walnut/testing` in this process, beside real etcd and the command `walnut` as processes of their own.
 *
 *   npm run bench -- testing [--rounds 30]
 *
 * Start: until the first put is acknowledged. Reset: until 100 keys with a lease are gone, where the other servers are cleared by a client.
 * Prints medians in milliseconds.
 */
import { parseArgs } from "node:util";
import { Etcd } from "../src/client/index.js";
import { startEtcd } from "../src/testing/index.js";
import { reference, type ServerBinary, walnut } from "../test/support/binaries.js";
import { TestServers } from "../test/support/servers.js";
import { describeSpread, spread } from "./figures.js";

const KEYS = 100;
/** Rounds that are not counted. */
const WARM_UP_ROUNDS = 5;

const { values } = parseArgs({ options: { rounds: { type: "string", default: "30" } } });
const rounds = Number(values.rounds);

interface Times {
  readonly startMs: number[];
  readonly resetMs: number[];
}

async function timed(times: number[], work: () => Promise<unknown>): Promise<void> {
  const began = performance.now();
  await work();
  times.push(performance.now() - began);
}

async function fill(client: Etcd): Promise<void> {
  const lease = await client.lease({ ttlSeconds: 60 });
  await Promise.all(Array.from({ length: KEYS }, (_, i) => client.put(`key/${i}`, "value", { lease })));
}

async function inMemory({ startMs, resetMs }: Times): Promise<void> {
  let etcd!: Awaited<ReturnType<typeof startEtcd>>;
  await timed(startMs, async () => {
    etcd = await startEtcd();
    await etcd.client.put("ready", "yes");
  });
  await fill(etcd.client);
  await timed(resetMs, () => etcd.reset());
  await etcd.stop();
}

async function asProcess(binary: ServerBinary, { startMs, resetMs }: Times): Promise<void> {
  await TestServers.with(async (testServers) => {
    const memberConfig = await testServers.memberConfig();
    let client!: Etcd;
    await timed(startMs, async () => {
      const server = await testServers.start(binary, memberConfig);
      client = new Etcd(server.address);
      await client.put("ready", "yes");
    });
    await fill(client);
    await timed(resetMs, () => client.delete({ prefix: "" }));
    await client.close();
  });
}

const subjects: readonly [name: string, run: (times: Times) => Promise<void>][] = [
  ["walnut/testing", inMemory],
  [reference().name, (times) => asProcess(reference(), times)],
  ["walnut, a process", (times) => asProcess(walnut(), times)],
];
const all = subjects.map(() => ({ startMs: [] as number[], resetMs: [] as number[] }));
for (const [i, [, run]] of subjects.entries()) {
  for (let round = 0; round < rounds + WARM_UP_ROUNDS; round++) await run(all[i]!);
}
for (const [i, [name]] of subjects.entries()) {
  const { startMs, resetMs } = all[i]!;
  const [start, reset] = [startMs, resetMs].map((times) => describeSpread(spread(times.slice(WARM_UP_ROUNDS))));
  console.log(`${name.padEnd(20)} start ${start} ms, reset ${reset} ms`);
}

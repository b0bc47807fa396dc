/**
 * Several servers use one data directory in turn: the first one fills it, each of the others reads
 * everything and then writes.
 *
 *     npm run campaign -- handover [--puts 300000] [--keys 50000] [--key-bytes 200] [--swaps 10]
 *          [--chain 3.5.16,under-test,3.5.30,under-test] [--stop clean|kill|both]
 *         [--snapshot-count 20000]
 *          [--more 2000] [--carry directory|snapshot|backup] [--seed S]
 *
 * The first server of the chain fills the directory (puts of 256 bytes, deletes, transactions, a
 * compaction) and is stopped cleanly or killed while it writes. After each swap every key must have
 * the same value, create and mod revision, version and lease, and hashKV must be equal at several
 * revisions; then the new server writes and is stopped in turn. After a kill the expected contents
 * are not known, so etcd opens a copy of the directory and reports them. Each directory that a
 * server leaves must have the right sum of its pages or none, and `walnut doctor` must see no
 * damage in it.
 *
 * With `--carry snapshot` or `backup`, the next server restores that instead of opening the
 * directory, and no server is killed. A path in the chain is a built checkout of another release.
 */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { asReference, etcd, serverNamed, type ServerBinary } from "../../support/binaries.ts";
import { contents, differences, type Contents } from "../../support/contents.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { assertIntact, assertNoDamageLogged, type StoredSum } from "../../support/intact.ts";
import { chooseSeed } from "../../support/random.ts";
import { TestServers, type MemberConfig, type Server } from "../../support/servers.ts";
import { CARRIERS, CarryOver, type Carrier } from "../../storage/carry-over.ts";
import { compact, filesOf, write, type Work } from "../../server/api/store.ts";

export interface HandoverOptions extends Work {
  /** Servers in turn; the first one fills the directory. */
  readonly chain: readonly ServerBinary[];
  readonly swaps: number;
  readonly stop: "clean" | "kill" | "both";
  readonly carrier: Carrier;
  readonly snapshotCount: number;
  /** Puts of each server after the first. */
  readonly more: number;
  readonly seed: number;
}

/** A server's turn on the directory: one line of the report. */
export interface HandoverStep {
  readonly server: string;
  readonly stopped: "clean" | "kill";
  readonly keys: number;
  readonly revision: number;
  readonly segments: number;
  readonly snapshots: number;
  readonly opensInMs: number;
  readonly sum: StoredSum;
}

/**
 * Runs all servers in turn. @throws with the differences if a server has other contents than the
 * previous one
 */
export async function handover(
  options: HandoverOptions,
  report: (text: string) => void,
): Promise<HandoverStep[]> {
  return TestServers.with(async (testServers) => {
    const random = new SeededRandom(options.seed);
    const memberConfig = await testServers.memberConfig();
    const steps: HandoverStep[] = [];
    let expected: Contents | undefined;
    let carryOver: CarryOver | undefined;
    for (let swap = 0; swap <= options.swaps; swap++) {
      const binary = options.chain[swap % options.chain.length]!;
      if (carryOver !== undefined) {
        await carryOver.restore(binary, memberConfig);
        await assertIntact(memberConfig.dataDir, `swap ${swap}, restored for ${binary.name}`);
      }
      const { carrier, snapshotCount } = options;
      if (carrier !== "directory") {
        carryOver = new CarryOver(carrier, binary, join(testServers.folder, `swap-${swap}`));
      }
      const server = await testServers.start(binary, memberConfig, {
        snapshotCount,
        flags: carryOver?.flags ?? [],
      });
      assertNoDamageLogged(server.log, `swap ${swap}`);
      if (expected !== undefined) await mustEqual(server, expected, `swap ${swap}`);
      await fill(server, options, swap === 0 ? options.puts : options.more, random);
      await carryOver?.save(server);
      const kill =
        carrier === "directory" &&
        (options.stop === "kill" || (options.stop === "both" && swap % 2 === 1));
      expected = kill
        ? await killWhileWriting(testServers, server, options, random)
        : await stopCleanly(server);
      steps.push({
        server: binary.name,
        stopped: kill ? "kill" : "clean",
        keys: expected.keys.length,
        revision: expected.revision,
        ...filesOf(server),
        opensInMs: Math.round(server.startedInMs),
        sum: await assertIntact(memberConfig.dataDir, `swap ${swap}, left by ${binary.name}`),
      });
      report(describeStep(swap, steps.at(-1)!));
    }
    return steps;
  });
}

function describeStep(swap: number, step: HandoverStep): string {
  const { server, stopped, keys, revision, segments, snapshots, opensInMs, sum } = step;
  return (
    `${swap === 0 ? "filled by" : `swap ${swap}:`} ${server} (up in ${opensInMs} ms), stopped ${stopped === "kill" ? "by SIGKILL while writing" : "cleanly"}: ` +
    `${keys} keys, revision ${revision}, ${segments} segments, ${snapshots} snapshots, sum: ${sum}`
  );
}

async function fill(
  server: Server,
  options: HandoverOptions,
  puts: number,
  random: SeededRandom,
): Promise<void> {
  await write(server.client, { ...options, puts }, random);
  const revision = await server.client.revision();
  await compact(server.client, revision - Math.floor(puts / 3));
}

/** Past revisions at which hashKV is compared, besides the newest one. They are not compacted yet. */
function hashRevisions(revision: number, options: { readonly back: number }): number[] {
  return [revision - options.back, revision - Math.floor(options.back / 2)].filter((at) => at > 1);
}

async function stopCleanly(server: Server): Promise<Contents> {
  const revision = await server.client.revision();
  const found = await contents(server.client, hashRevisions(revision, { back: 20 }));
  await server.stop();
  return found;
}

/** Kills a server while clients write, and reads the contents of the directory with etcd. */
async function killWhileWriting(
  testServers: TestServers,
  server: Server,
  options: HandoverOptions,
  random: SeededRandom,
): Promise<Contents> {
  const writing = write(server.client, { ...options, puts: 1_000_000_000 }, random).then(
    () => {
      throw new Error("the writers ended before the server was killed");
    },
    () => {}, // the calls fail when the server is killed
  );
  const start = await server.client.revision();
  while ((await server.client.revision()) < start + Math.max(50, options.more / 4));
  await server.kill();
  await writing;
  return contentsByEtcd(testServers, server.memberConfig, options);
}

/** Opens a copy of the directory with etcd and returns the contents. */
async function contentsByEtcd(
  testServers: TestServers,
  memberConfig: MemberConfig,
  options: HandoverOptions,
): Promise<Contents> {
  const copy = {
    ...(await testServers.memberConfig(memberConfig.name)),
    peerPort: memberConfig.peerPort,
  };
  cpSync(memberConfig.dataDir, copy.dataDir, { recursive: true });
  const server = await testServers.start(etcd("3.5.16"), copy, {
    snapshotCount: options.snapshotCount,
  });
  return stopCleanly(server);
}

async function mustEqual(server: Server, expected: Contents, where: string): Promise<void> {
  const found = await contents(
    server.client,
    [...expected.hashes.keys()].filter((revision) => revision !== expected.revision),
  );
  const different = differences(expected, found);
  if (different.length > 0) {
    throw new Error(`${where}: ${server.binary.name} has other contents:\n${different.join("\n")}`);
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      puts: { type: "string", default: "300000" },
      keys: { type: "string", default: "50000" },
      "key-bytes": { type: "string", default: "200" },
      swaps: { type: "string", default: "10" },
      chain: { type: "string", default: "3.5.16,under-test,3.5.30,under-test" },
      stop: { type: "string", default: "both" },
      carry: { type: "string", default: "directory" },
      "snapshot-count": { type: "string", default: "20000" },
      more: { type: "string", default: "2000" },
      "in-flight": { type: "string", default: "100" },
      seed: { type: "string" },
    },
  });
  const seed = chooseSeed(values.seed);
  const stop = values.stop;
  if (stop !== "clean" && stop !== "kill" && stop !== "both") {
    throw new Error(`--stop must be clean, kill or both, found '${stop}'`);
  }
  const carrier = CARRIERS.find((each) => each === values.carry);
  if (carrier === undefined) {
    throw new Error(`--carry must be one of ${CARRIERS.join(", ")}, found '${values.carry}'`);
  }
  // The server that begins a cluster sets its version, and each restore begins one.
  const chain = values.chain
    .split(",")
    .map((name, at) =>
      at === 0 || carrier !== "directory" ? asReference(serverNamed(name)) : serverNamed(name),
    );
  console.log(
    `handover of seed ${seed}: ${values.puts} puts of 256 bytes over ${values.keys} keys, chain ${values.chain}`,
  );
  const begin = performance.now();
  const steps = await handover(
    {
      puts: Number(values.puts),
      keys: Number(values.keys),
      keyBytes: Number(values["key-bytes"]),
      valueBytes: 256,
      inFlight: Number(values["in-flight"]),
      chain,
      carrier,
      swaps: Number(values.swaps),
      stop,
      snapshotCount: Number(values["snapshot-count"]),
      more: Number(values.more),
      seed,
    },
    (text) => console.log(text),
  );
  console.log(
    `${steps.length - 1} swaps, everything equal, ${Math.round((performance.now() - begin) / 1000)} s`,
  );
}

if (process.argv[1] === import.meta.filename) await main();

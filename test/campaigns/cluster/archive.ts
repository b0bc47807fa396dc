/**
 * The archive misses nothing: `walnut archive` runs beside a server under load, and both are killed
 * several times. Then each acknowledged put is in the archive, at its revision.
 *
 *     npm run campaign -- archive [--minutes 10] [--per-second 5000] [--kills 5] [--server 3.5.30]
 *         [--without-comparison]
 *
 * Before, it compares the puts per second with and without the archiver. The exit code is 1 when
 * something is missing, or when the server reaches less than 95 % with it.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { nodePlatform } from "../../../src/base/platform/node/exports.ts";
import {
  listSnapshots,
  SNAPSHOTS_DIRECTORY,
  WAL_DIRECTORY,
} from "../../../src/backup/archive/layout.ts";
import { Catalog } from "../../../src/backup/continuous/reading/catalog.ts";
import { fetchBackup } from "../../../src/backup/continuous/reading/fetch.ts";
import { openBackupDependencies } from "../../../src/backup/continuous/node/dependencies.ts";
import { replay } from "../../../src/recovery/replay/replay.ts";
import { ArchiverProcess, storeIn } from "../../support/archiver-process.ts";
import { serverNamed, type ServerBinary } from "../../support/binaries.ts";
import { fastPutter } from "../../support/fast-puts.ts";
import { PutLedger, valueOf } from "../../support/ledger.ts";
import { PutLoad } from "../../support/load.ts";
import { type MemberConfig, type Server, TestServers } from "../../support/servers.ts";

const CLIENTS = 4;
const SHARE_MIN = 0.95;
const FLAGS = ["--copy-interval", "200ms", "--snapshot-interval", "1m", "--keep", "forever"];

export interface ArchiveRunOptions {
  readonly binary: ServerBinary;
  /** Acknowledged puts. */
  readonly puts: number;
  readonly perSecond?: number;
  /** Kills of the archiver, and then of the server; evenly distributed over the puts. */
  readonly kills: number;
  readonly flags?: readonly string[];
}

export interface ArchiveRunReport {
  readonly acknowledged: number;
  /** Duration of the load, with the restarts. */
  readonly seconds: number;
  /** Entries that were replayed from the archive. */
  readonly entries: number;
  readonly revision: number;
  /** The URL of the backup. */
  readonly archive: string;
}

/** The revision of each acknowledged put. Needs little memory for millions of them. */
class RevisionLedger extends PutLedger {
  /** By the number at the end of the key. */
  readonly #revisions: number[] = [];
  #count = 0;

  override attempt(): void {
    // Only acknowledged puts are checked.
  }

  override acknowledge(key: string, revision: number): void {
    this.#revisions[numberOf(key)] = revision;
    this.#count++;
  }

  override get acknowledged(): number {
    return this.#count;
  }

  /** Whether a put was acknowledged. @throws when it was acknowledged at another revision */
  wasAcknowledged(key: string, revision: number): boolean {
    const expected = this.#revisions[numberOf(key)];
    if (expected !== undefined && expected !== revision) {
      throw new Error(
        `${key} was acknowledged at revision ${expected}, and has ${revision} in the archive`,
      );
    }
    return expected !== undefined;
  }
}

const numberOf = (key: string): number => Number(key.slice(key.lastIndexOf("/") + 1));

/** @throws when an acknowledged put is missing in the archive, or has another revision or value */
export async function archiveUnderLoad(
  testServers: TestServers,
  options: ArchiveRunOptions,
  report: (text: string) => void,
): Promise<ArchiveRunReport> {
  const memberConfig = await testServers.memberConfig();
  let server = await testServers.start(options.binary, memberConfig);
  const archive = storeIn(testServers.folder);
  const start = async (): Promise<ArchiverProcess> =>
    startArchiver(memberConfig, archive, options.flags);
  let archiver = await start();
  // The puts follow the first snapshot, so that each of them must be in the log.
  await archiver.reach("timeline", 1);
  const ledger = new RevisionLedger("archive/");
  const begin = performance.now();
  let seconds: number;
  const load = new PutLoad(ledger, {
    addresses: () => [server.address],
    clients: CLIENTS,
    inFlight: 25,
    putter: fastPutter,
    catchUpMs: 60_000,
    ...(options.perSecond === undefined ? {} : { perSecond: options.perSecond }),
  });
  try {
    const steps = 2 * options.kills + 1;
    for (let step = 1; step < steps; step++) {
      await load.reach(Math.round((options.puts * step) / steps));
      if (step % 2 === 1) {
        await archiver.end();
        archiver = await start();
      } else {
        await server.kill();
        server = await testServers.start(options.binary, memberConfig);
      }
      report(`${load.acknowledged} puts: killed the ${step % 2 === 1 ? "archiver" : "server"}`);
    }
    await load.reach(options.puts);
    await load.stop();
    seconds = (performance.now() - begin) / 1000;
    const { index } = await server.client.status();
    await archiver.reach("last_index", index);
    await archiver.stop();
  } finally {
    await load.stop();
    await archiver.end();
  }
  return { ...(await checkArchive(testServers, archive, ledger)), seconds };
}

function startArchiver(
  { dataDir, clientPort }: MemberConfig,
  to: string,
  flags: readonly string[] = FLAGS,
): Promise<ArchiverProcess> {
  return ArchiverProcess.start({ dataDir, to, endpoint: `127.0.0.1:${clientPort}`, flags });
}

/**
 * Replays the whole log of the newest timeline from its first snapshot, and compares it with what
 * was acknowledged.
 */
async function checkArchive(
  testServers: TestServers,
  archive: string,
  ledger: RevisionLedger,
): Promise<Omit<ArchiveRunReport, "seconds">> {
  const platform = nodePlatform({ log: { level: "warn" } });
  const folder = join(testServers.folder, "fetched");
  mkdirSync(folder);
  const d = await openBackupDependencies({ url: archive }, platform);
  const need = { kind: "log", from: undefined, to: undefined, isReplayed: true } as const;
  await fetchBackup(d, await Catalog.open(d), { directory: folder, need }).finally(() =>
    d.store.close(),
  );
  const [base] = await listSnapshots(platform.disk, folder);
  let found = 0;
  let entries = 0;
  const { revision } = await replay(platform, {
    walDir: join(folder, WAL_DIRECTORY),
    base: join(folder, SNAPSHOTS_DIRECTORY, base!.name),
    database: join(testServers.folder, "recovered.db"),
    onEntry: (applied) => {
      const { revision } = applied;
      entries++;
      for (const { key, after } of applied.changes()) {
        const name = Buffer.from(key).toString();
        if (!name.startsWith(ledger.prefix) || !ledger.wasAcknowledged(name, revision)) continue;
        found++;
        if (Buffer.from(after!.value).toString() !== valueOf(name)) {
          throw new Error(`${name} has another value`);
        }
      }
    },
  });
  if (found !== ledger.acknowledged) {
    throw new Error(
      `${ledger.acknowledged - found} of ${ledger.acknowledged} acknowledged puts are not in the archive`,
    );
  }
  return { acknowledged: found, entries, revision, archive };
}

/**
 * The puts per second that a server reaches with the archiver, compared with those without it: in
 * turns, because a machine has other work, too.
 */
async function compareThroughput(
  binary: ServerBinary,
  rounds: number,
  report: (text: string) => void,
): Promise<number> {
  return TestServers.with(async (testServers) => {
    const memberConfig = await testServers.memberConfig();
    const server = await testServers.start(binary, memberConfig);
    const archive = storeIn(testServers.folder);
    const puts = { with: 0, without: 0 };
    for (let round = 0; round < rounds; round++) {
      // Each goes first in every second round.
      for (const how of round % 2 === 0
        ? (["with", "without"] as const)
        : (["without", "with"] as const)) {
        puts[how] += await measure(server, how === "with" ? archive : undefined);
      }
    }
    const share = puts.with / puts.without;
    const perSecond = (count: number): number => Math.round(count / rounds / WINDOW_SECONDS);
    report(
      `${perSecond(puts.with)} puts per second with the archiver, ${perSecond(puts.without)} without: ${(share * 100).toFixed(1)} %`,
    );
    return share;
  });
}

const WINDOW_SECONDS = 4;

/** The puts that are acknowledged in a window. @param archive where an archiver runs meanwhile */
async function measure(server: Server, archive: string | undefined): Promise<number> {
  const archiver =
    archive === undefined
      ? undefined
      : await startArchiver(server.memberConfig, archive, ["--keep", "forever"]);
  await archiver?.reach("last_index", (await server.client.status()).index);
  const load = new PutLoad(new RevisionLedger("speed/"), {
    addresses: () => [server.address],
    clients: CLIENTS,
    inFlight: 25,
    putter: fastPutter,
  });
  await load.reach(500);
  const before = load.acknowledged;
  await new Promise((resolve) => setTimeout(resolve, WINDOW_SECONDS * 1000));
  const count = load.acknowledged - before;
  await load.stop();
  await archiver?.stop();
  return count;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      minutes: { type: "string", default: "10" },
      "per-second": { type: "string", default: "5000" },
      kills: { type: "string", default: "5" },
      server: { type: "string", default: "3.5.30" },
      "without-comparison": { type: "boolean", default: false },
    },
  });
  const binary = serverNamed(values.server);
  const perSecond = Number(values["per-second"]);
  const seconds = Number(values.minutes) * 60;
  const print = (text: string): void => console.log(text);
  if (!values["without-comparison"]) {
    const share = await compareThroughput(binary, Math.max(2, Math.round(seconds / 40)), print);
    if (share < SHARE_MIN) process.exitCode = 1;
  }
  await TestServers.with(async (testServers) => {
    const options = { binary, puts: perSecond * seconds, perSecond, kills: Number(values.kills) };
    const {
      acknowledged,
      entries,
      revision,
      seconds: taken,
    } = await archiveUnderLoad(testServers, options, print);
    const rate = Math.round(acknowledged / taken);
    print(
      `all ${acknowledged} acknowledged puts are in the archive; ${entries} entries, revision ${revision}, ${rate} puts per second`,
    );
  });
}

if (process.argv[1] === import.meta.filename) await main();

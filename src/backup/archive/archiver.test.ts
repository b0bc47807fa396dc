import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test, type TestContext } from "node:test";
import { until } from "../../base/testing/until.js";
import { writeUint64BE } from "../../base/binary/bytes.js";
import { utf8FromText } from "../../base/binary/text.js";
import { openBolt } from "../../storage/bolt/index.js";
import { revisionBytes } from "../../storage/mvcc/index.js";
import { NodeClock } from "../../base/platform/node/index.js";
import { entries, METADATA, state } from "../../storage/wal/testing/fixture.js";
import { decodeWalMetadata } from "../../base/proto/wal.js";
import type { WalWriter } from "../../storage/wal/index.js";
import { Archiver, type ArchiverOptions, type SnapshotSource } from "./archiver.js";
import { timeOfEntry } from "./arrival-times.js";
import { fetchArchive, neededFiles } from "./fetch.js";
import { listNames } from "./layout.js";
import { archiveSamples } from "./metrics.js";
import { readArchivedLog } from "./read-log.js";
import { readState, writeState } from "./state.js";
import { ARCHIVE, ArchiveFixture } from "./testing/fixture.js";
import { verifyArchive, type VerifyDependencies } from "./verify.js";

const SMALL = { segmentBytes: 1024 };
const HASTE = 100;

/** Time passes a hundred times as fast, so that pauses are short. */
class FastClock extends NodeClock {
  override now(): number {
    return super.now() * HASTE;
  }

  override wallNow(): number {
    return 1.7e12 + this.now();
  }

  override after(delayMs: number, run: () => void): { cancel(): void } {
    return super.after(delayMs / HASTE, run, "process");
  }
}

/** A server's client API: its snapshots contain all entries up to `index`. */
class FakeServer implements SnapshotSource {
  index = 0;
  /** Number of calls that fail from now on. */
  failures = 0;
  isDamaged = false;
  readonly #fixture: ArchiveFixture;

  constructor(fixture: ArchiveFixture) {
    this.#fixture = fixture;
  }

  status(): Promise<{ clusterId: string; appliedIndex: number }> {
    if (this.failures-- > 0) return Promise.reject(new Error("connection refused"));
    return Promise.resolve({
      clusterId: decodeWalMetadata(METADATA).clusterId.toString(16),
      appliedIndex: this.index,
    });
  }

  async *snapshot(): AsyncGenerator<Uint8Array> {
    const { disk } = this.#fixture;
    const path = "/data/db";
    await disk.removeFile(path).catch(() => undefined);
    const database = await openBolt(this.#fixture, path);
    const write = database.beginWrite();
    const index = new Uint8Array(8);
    writeUint64BE(index, 0, this.index);
    write.createBucketIfNotExists(utf8FromText("meta")).put(utf8FromText("consistent_index"), index);
    write.createBucketIfNotExists(utf8FromText("key")).put(revisionBytes(this.index + 1, 0), index);
    await write.commit();
    await database.close();
    const bytes = disk.readAll(path);
    yield bytes.subarray(0, 1000);
    yield bytes.subarray(1000);
    const hash = createHash("sha256").update(bytes).digest();
    if (this.isDamaged) hash[0]! ^= 1;
    this.isDamaged = false;
    yield hash;
  }
}

async function save(wal: WalWriter, server: FakeServer, from: number, to: number): Promise<void> {
  for (const each of entries(from, to, 100)) await wal.save(state(1, each.index), [each]);
  server.index = to - 1;
}

test("snapshots are repeated after failures; after a gap one is saved at once; old files are removed once they were carried away", async (t) => {
  const fixture = new ArchiveFixture();
  const { disk, log } = fixture;
  const server = new FakeServer(fixture);
  const clock = new FastClock();
  const dependencies = { disk, clock, log, sha256: () => createHash("sha256") };
  await disk.makeFolder("/data/elsewhere");
  let commandFailures = 2;
  const copyFile = async (from: string, to: string): Promise<void> => {
    const [source, target] = [await disk.open(from, "read"), await disk.open(to, "replace")];
    const bytes = new Uint8Array(await source.size());
    await source.read(bytes, 0);
    await target.write([bytes], 0);
    await Promise.all([source.close(), target.close()]);
  };
  const options: ArchiverOptions = {
    walFolder: "/data/wal",
    archive: ARCHIVE,
    server,
    copyIntervalMs: 100,
    snapshotIntervalMs: 5_000,
    keepMs: 100,
    bytesPerSecondMax: 1e9,
    runCommand: (path, name) => {
      if (commandFailures-- > 0) return Promise.reject(new Error("exit code 1"));
      return copyFile(`${ARCHIVE}/${path}`, `/data/elsewhere/${name}`);
    },
  };
  const wal = await fixture.create(SMALL);
  await save(wal, server, 1, 20);
  server.failures = 2;
  server.isDamaged = true;
  const first = await Archiver.open(dependencies, options);
  t.after(() => first.stop());
  const running = first.run();
  await assert.rejects(Archiver.open(dependencies, options), { code: "ARCHIVE_LOCKED" });
  await until(() => first.figures.snapshotIndex === 19 && first.figures.pendingFiles === 0);
  assert.equal(first.figures.failures.snapshot, 3); // no connection twice, then a wrong SHA-256
  await until(async () => (await listNames(disk, "/data/elsewhere")).includes("carried.txt"));
  assert.equal(first.figures.failures.command, 2);
  assert.deepEqual(archiveSamples(first.figures, clock.wallNow())[0], ["walnut_archive_last_index", 19]);
  first.stop();
  await running;

  // The archiver is off for longer than the server keeps its segments.
  await save(wal, server, 20, 60);
  await wal.saveSnapshot({
    index: 59,
    term: 1,
    confState: { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
  });
  wal.releaseTo(59);
  await wal.purge(1);
  const second = await Archiver.open(dependencies, options);
  t.after(() => second.stop());
  const runningAgain = second.run();
  await until(() => second.figures.snapshotIndex === 59);
  assert.ok(log.messages("warn").some((message) => message.startsWith("entries are missing in the archive")));
  await save(wal, server, 60, 80);
  // The older snapshots are removed when they are older than what is to be kept.
  const newest = "000000000000004f-0000000000000050.db";
  await until(async () => (await listNames(disk, `${ARCHIVE}/snapshots`)).join() === newest);
  await until(() => second.figures.gaps === 0); // it was before the oldest point that is kept
  second.stop();
  await runningAgain;
  await wal.close();
  fixture.assertClean();

  assert.ok((await listNames(disk, `${ARCHIVE}/wal`)).length < 4);

  // Everything that was carried away can be fetched on another machine.
  const carried = (await listNames(disk, "/data/elsewhere")).filter((name) => name !== "carried.txt");
  const restore = (path: string, name: string): Promise<void> =>
    copyFile(`/data/elsewhere/${name}`, `/data/new/${path}`);
  const { fetched } = await fetchArchive(disk, "/data/new", restore, 0);
  assert.deepEqual([...fetched].sort(), carried);
  assert.ok(fetched.some((name) => name.endsWith(".wal")) && fetched.some((name) => name.endsWith(".txt")));
  assert.deepEqual((await fetchArchive(disk, "/data/new", restore, undefined)).fetched, []);
});

test("only the files are fetched that a recovery from an entry on needs", () => {
  const name = (a: number, b: number, suffix: string): string =>
    `${a.toString(16).padStart(16, "0")}-${b.toString(16).padStart(16, "0")}.${suffix}`;
  const segments = [0, 1, 2, 3].flatMap((at) => [name(at, at * 10, "txt"), name(at, at * 10, "wal")]);
  const all = [...segments, name(15, 16, "db"), name(25, 26, "db")];
  assert.deepEqual(neededFiles(all, 0), all);
  assert.deepEqual(neededFiles(all, 15), [...segments.slice(2), name(15, 16, "db"), name(25, 26, "db")]);
  assert.deepEqual(neededFiles(all, undefined), [...segments.slice(4), name(25, 26, "db")]);
});

const CONF_STATE = { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };

/** Runs an archiver until it has a snapshot of the server's state. `stop` ends it cleanly. */
async function startArchiver(
  t: TestContext,
  { disk, log }: ArchiveFixture,
  server: FakeServer,
  options: Partial<ArchiverOptions> = {},
  clock = new FastClock(),
): Promise<{ archiver: Archiver; stop: () => Promise<void> }> {
  const archiver = await Archiver.open(
    { disk, log, clock, sha256: () => createHash("sha256") },
    {
      walFolder: "/data/wal",
      archive: ARCHIVE,
      server,
      copyIntervalMs: 100,
      snapshotIntervalMs: 1e12,
      keepMs: undefined,
      bytesPerSecondMax: 1e9,
      ...options,
    },
  );
  const running = archiver.run();
  const stop = (): Promise<void> => {
    archiver.stop();
    return running;
  };
  t.after(stop);
  await until(() => archiver.figures.snapshotIndex > 0 && archiver.figures.copiedAt > 0);
  return { archiver, stop };
}

async function rangesIn({ disk }: ArchiveFixture, archive: string): Promise<number[][]> {
  const { parts, damage } = await readArchivedLog(disk, archive);
  assert.deepEqual(damage, []);
  return parts.map(({ first, last }) => [first, last]);
}

test("a start with a clock that is far ahead removes nothing", async (t) => {
  const day = 24 * 3600 * 1000;
  const fixture = new ArchiveFixture();
  const server = new FakeServer(fixture);
  const wal = await fixture.create(SMALL);
  for (const [nth, days] of [0, 2, 400].entries()) {
    await save(wal, server, 1 + 10 * nth, 11 + 10 * nth);
    const clock = Object.assign(new FastClock(), { wallNow: () => (1000 + days) * day });
    const { archiver, stop } = await startArchiver(
      t,
      fixture,
      server,
      { keepMs: 7 * day, snapshotIntervalMs: day },
      clock,
    );
    await until(() => archiver.figures.snapshotIndex === 10 + 10 * nth);
    await stop();
  }
  await wal.close();
  assert.equal((await listNames(fixture.disk, `${ARCHIVE}/snapshots`)).length, 3);
});

test("a log that begins after a snapshot has no gap, even if archive.json has one; a later gap counts", async (t) => {
  const fixture = new ArchiveFixture();
  const server = new FakeServer(fixture);
  const wal = await fixture.create();
  await wal.saveSnapshot({ index: 304, term: 1, confState: CONF_STATE });
  await save(wal, server, 305, 310);
  const first = await startArchiver(t, fixture, server);
  await first.stop();
  assert.equal(first.archiver.figures.gaps, 0);
  assert.deepEqual(await rangesIn(fixture, ARCHIVE), [[305, 309]]);

  const stored = (await readState(fixture.disk, ARCHIVE))!;
  await writeState(fixture.disk, ARCHIVE, { ...stored, gaps: [{ low: 1, high: 305, foundAt: 1 }] });
  await wal.saveSnapshot({ index: 400, term: 1, confState: CONF_STATE });
  await save(wal, server, 401, 405);
  const second = await startArchiver(t, fixture, server);
  await second.stop();
  assert.equal(second.archiver.figures.gaps, 1);
  assert.deepEqual(await rangesIn(fixture, ARCHIVE), [
    [305, 309],
    [401, 404],
  ]);
  await wal.close();
});

test("a log whose old segments were purged before the first start has no gap", async (t) => {
  const fixture = new ArchiveFixture();
  const server = new FakeServer(fixture);
  const wal = await fixture.create(SMALL);
  await save(wal, server, 1, 60);
  await wal.saveSnapshot({ index: 59, term: 1, confState: CONF_STATE });
  wal.releaseTo(59);
  await wal.purge(2);
  const { archiver, stop } = await startArchiver(t, fixture, server);
  await stop();
  assert.equal(archiver.figures.gaps, 0);
  const ranges = await rangesIn(fixture, ARCHIVE);
  assert.ok(ranges.length === 1 && ranges[0]![0]! > 1 && ranges[0]![1] === 59, JSON.stringify(ranges));
  await wal.close();
});

test("a restore command that fails is reported with the file and the way out", async () => {
  const { disk } = new ArchiveFixture();
  await assert.rejects(
    fetchArchive(disk, "/data/new", () => Promise.reject(new Error("`false`: exit code 1")), 0),
    {
      code: "ARCHIVE_FETCH_FAILED",
      message: /cannot fetch carried\.txt: `false`: exit code 1\. Check that --restore-command/,
    },
  );
});

test("a folder that is not an archive is refused with the command that makes one", async () => {
  const { disk } = new ArchiveFixture();
  await assert.rejects(verifyArchive({ disk } as unknown as VerifyDependencies, "/data", { scratch: "/data" }), {
    message: /`walnut archive run --to`/,
  });
});

/** Storage to which files are carried, and from which they are fetched to `/data/new`. */
class Remote {
  readonly files = new Map<string, Uint8Array>();
  /** Whether the command is killed in the middle of each partial segment. */
  isTearing = false;
  readonly #fixture: ArchiveFixture;

  constructor(fixture: ArchiveFixture) {
    this.#fixture = fixture;
  }

  readonly carry = async (path: string, name: string): Promise<void> => {
    const bytes = this.#fixture.disk.readAll(`${ARCHIVE}/${path}`);
    const isTorn = this.isTearing && name.includes(".wal.partial");
    this.files.set(name, isTorn ? bytes.subarray(0, 10) : bytes);
    if (isTorn) throw new Error("ended by SIGKILL");
  };

  /** Fetches everything, and returns the ranges of entries. */
  async fetch(): Promise<number[][]> {
    const { disk } = this.#fixture;
    const restore = async (path: string, name: string): Promise<void> => {
      const file = await disk.open(`/data/new/${path}`, "replace");
      await file.write([this.files.get(name)!], 0);
      await file.close();
    };
    await fetchArchive(disk, "/data/new", restore, 0);
    return rangesIn(this.#fixture, "/data/new");
  }
}

test("the open segment is carried at the timeout and at a stop; the finished one supersedes it", async (t) => {
  const fixture = new ArchiveFixture();
  const [server, remote] = [new FakeServer(fixture), new Remote(fixture)];
  const wal = await fixture.create({ segmentBytes: 4096 });
  await save(wal, server, 1, 3);
  const first = await startArchiver(t, fixture, server, { runCommand: remote.carry, archiveTimeoutMs: 500 });
  await until(() => remote.files.has("carried.txt"));
  await save(wal, server, 3, 5);
  await until(async () => (await remote.fetch())[0]?.[1] === 4);
  await first.stop();

  const options = { runCommand: remote.carry, archiveTimeoutMs: 1e12 };
  const second = await startArchiver(t, fixture, server, options);
  await save(wal, server, 5, 7);
  await second.stop();
  assert.deepEqual(await remote.fetch(), [[1, 6]]);
  assert.notEqual(await timeOfEntry(fixture.disk, "/data/new", 6), undefined);

  remote.isTearing = true;
  await save(wal, server, 7, 9);
  await (await startArchiver(t, fixture, server, options)).stop();
  assert.deepEqual(await remote.fetch(), [[1, 6]]);

  remote.isTearing = false;
  await save(wal, server, 9, 60);
  await (await startArchiver(t, fixture, server, options)).stop();
  assert.deepEqual(await remote.fetch(), [[1, 59]]);
  assert.doesNotMatch(new TextDecoder().decode(remote.files.get("carried.txt")), /^0{16}-.*partial/m);
  await wal.close();
});

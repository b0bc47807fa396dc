/** A lone member with the part `repair` of autopilot. Clusters are in the simulation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { Autopilot } from "../../../autopilot/autopilot.ts";
import { Journal } from "../../../autopilot/journal.ts";
import type { Ports } from "../../../autopilot/run.ts";
import { Member } from "../../../server/member/member.ts";
import type { MemberOptions } from "../../../server/member/options.ts";
import {
  contentOf,
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  tinyOptions,
  type Machine,
} from "../../../server/member/test-support/fixture.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";
import { autopilotDoctor } from "../../../autopilot/repair/examine.ts";
import { purge, segmentsOf } from "./test-support/examine.ts";

const { dbPath } = layoutOf(DATA_DIR);
const KEYS = 70;

async function usedDisk(options: Partial<MemberOptions> = {}): Promise<SimDisk> {
  const running = await startMember(machineOf(new SimDisk({ keepsJournal: false })), options);
  for (let i = 0; i < KEYS; i++) {
    await timePassesUntil(running, running.member.writes.put(putRequest(`k${i}`, "v".repeat(200))));
  }
  await stopMember(running);
  return running.disk;
}

/** Both meta pages, so that no transaction is left. */
const destroyDatabase = (disk: SimDisk): void =>
  disk.file(dbPath).put(0, new Uint8Array(8192).fill(1));
const damageLog = async (disk: SimDisk): Promise<void> =>
  disk.file((await segmentsOf(disk)).at(-1)!).flipBit(8 * 40);
const namesIn = async (disk: SimDisk, folder = DATA_DIR): Promise<string[]> =>
  (await disk.list(folder)).map(({ name }) => name.replace(/-\d.*/, ""));

class Piloted {
  readonly machine: Machine;
  readonly started: Promise<void>;
  member: Member | undefined;
  loads = 0;
  readonly #journal: Journal;
  readonly #autopilot: Autopilot;

  constructor(disk: SimDisk, options: Partial<MemberOptions> = {}) {
    this.machine = machineOf(disk);
    const { platform } = this.machine;
    const ports = (): Ports => ({
      transport: undefined,
      startMember: (each, hooks) => Member.start({ platform }, each, hooks),
      serve: (member) => {
        this.member = member;
      },
      close: async (member) => {
        this.member = undefined;
        await member?.stop();
      },
    });
    const settings = {
      leaderPriority: 1,
      membersFile: undefined,
      rootPasswordFile: undefined,
      checksPeerCertificates: false,
    };
    this.#journal = new Journal(platform);
    this.#autopilot = new Autopilot(
      { ...settings, parts: ["repair"] },
      { ...tinyOptions, ...options },
      {
        platform,
        journal: this.#journal,
        loadDoctor: () => Promise.resolve(autopilotDoctor).finally(() => this.loads++),
        reopen: () => Promise.resolve(ports()),
        onFailure: (error) => assert.fail(String(error)),
      },
    );
    this.started = this.#autopilot.start(ports());
    this.started.catch(() => undefined); // a test awaits it, or stops the start
  }

  get actions(): string[] {
    return this.#journal.content().actions.map(({ name }) => name);
  }

  get wait(): string | undefined {
    return this.#journal.content().waits[0]?.name;
  }

  async until(holds: () => boolean): Promise<void> {
    await timePassesUntil(
      this.machine,
      new Promise<void>((resolve) => {
        const look = (): void => (holds() ? resolve() : void this.machine.clock.after(100, look));
        look();
      }),
    );
  }

  /** Waits until it serves all keys after these actions, and stops it. */
  async servesAfter(...actions: string[]): Promise<void> {
    await this.until(() => this.member !== undefined && this.actions.length >= actions.length);
    assert.deepEqual(this.actions, actions);
    assert.equal((await contentOf(this.member!)).size, KEYS);
    await this.stop();
  }

  async stop(): Promise<void> {
    await timePassesUntil(this.machine, this.#autopilot.stop());
    await timePassesUntil(this.machine, Promise.resolve());
    assert.deepEqual(this.machine.disk.openHandles(), []);
  }
}

async function refusesUnchanged(
  disk: SimDisk,
  code: string,
  options: Partial<MemberOptions> = {},
): Promise<Piloted> {
  const before = [await namesIn(disk), await namesIn(disk, `${DATA_DIR}/member/snap`)];
  const piloted = new Piloted(disk, options);
  await assert.rejects(timePassesUntil(piloted.machine, piloted.started), { code });
  assert.deepEqual([await namesIn(disk), await namesIn(disk, `${DATA_DIR}/member/snap`)], before);
  assert.deepEqual(piloted.actions, []);
  return piloted;
}

test("doctor is not loaded for sound files", async () => {
  const piloted = new Piloted(await usedDisk());
  const { clock } = piloted.machine;
  await piloted.until(() => clock.now() > 25_000);
  await piloted.servesAfter();
  assert.equal(piloted.loads, 0);
});

test("db is made again from the log, three times in an hour and across restarts", async () => {
  const disk = await usedDisk();
  for (let repair = 0; repair < 3; repair++) {
    destroyDatabase(disk);
    await new Piloted(disk).servesAfter("rebuild");
  }
  for (const { name } of (await disk.list(DATA_DIR)).slice(1)) {
    assert.ok(disk.exists(`${DATA_DIR}/${name}/snap/db`));
  }
  destroyDatabase(disk);
  const fourth = new Piloted(disk);
  await fourth.until(() => fourth.wait === "repeats");
  await fourth.stop();
  assert.deepEqual(await namesIn(disk), [
    "member",
    "member.damaged",
    "member.damaged",
    "member.damaged",
  ]);
});

test("a running member replaces its damaged log, which is kept", async () => {
  const disk = await usedDisk();
  const piloted = new Piloted(disk);
  await piloted.until(() => piloted.member !== undefined);
  await damageLog(disk);
  await piloted.servesAfter("stop", "fix");
  const [, aside] = await disk.list(DATA_DIR);
  assert.deepEqual(await namesIn(disk, `${DATA_DIR}/${aside!.name}`), ["wal"]);
  assert.deepEqual(await namesIn(disk, `${DATA_DIR}/member`), ["outcomes", "snap", "wal"]);
});

test("a running member rebuilds a db that was deleted; if the log is purged, it goes on and asks", async () => {
  for (const isPurged of [false, true]) {
    const disk = await usedDisk();
    if (isPurged) await purge(disk);
    const piloted = new Piloted(disk, { segmentsKept: 0 });
    await piloted.until(() => piloted.member !== undefined);
    await disk.removeFile(dbPath);
    await piloted.machine.clock.run(300_000); // until the next pass over the files
    if (isPurged) await piloted.until(() => piloted.wait === "would-lose");
    await (isPurged ? piloted.servesAfter() : piloted.servesAfter("stop", "restart"));
  }
});

test("a repair that would lose keys is left to a person", async () => {
  const disk = await usedDisk();
  await purge(disk);
  disk.file(dbPath).cut(0);
  assert.equal((await refusesUnchanged(disk, "DB_MISSING")).wait, "would-lose");
});

test("a lock, a failing disk and a wrong --wal-dir are no damage", async () => {
  const disk = await usedDisk();
  await refusesUnchanged(disk, "LOG_BEHIND_DB", { walDir: "/data/elsewhere" });
  await refusesUnchanged(await usedDisk({ walDir: "/data/elsewhere" }), "LOG_BEHIND_DB");
  destroyDatabase(disk);
  const lock = await disk.open(dbPath, "write");
  assert.ok(lock.tryLock("database"));
  await refusesUnchanged(disk, "DATA_DIR_LOCKED");
  await lock.close();
  disk.fail({ kinds: ["read"], pathEnd: ".wal", nth: 1, code: "DISK_IO" });
  await refusesUnchanged(disk, "BOLT_INVALID_META");
});

test("without db, the members are those of the newest snapshot, with the changes after it", async () => {
  const running = await startMember(machineOf(new SimDisk({ keepsJournal: false })));
  const { writes, steering, memberId } = running.member;
  await timePassesUntil(running, steering.addLearner(7n, ["http://gone:2380"]));
  for (let i = 0; i < 25; i++) await timePassesUntil(running, writes.put(putRequest("k", "v")));
  await timePassesUntil(running, steering.remove(7n));
  await timePassesUntil(running, steering.addLearner(8n, ["http://new:2380"]));
  await stopMember(running);
  destroyDatabase(running.disk);
  const { diagnosis } = await autopilotDoctor.examine(running.platform, tinyOptions, true);
  assert.deepEqual(
    diagnosis.members.map(({ id }) => id),
    [memberId, 8n],
  );
});

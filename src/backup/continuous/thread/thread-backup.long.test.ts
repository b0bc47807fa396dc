import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { after } from "node:test";
import type { Clock } from "../../../base/platform/clock.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import { type Log, silentLog } from "../../../base/platform/log.ts";
import { NodeClock } from "../../../base/platform/node/clock.ts";
import { until } from "../../../base/test-support/until.ts";
import type { BackupSetup, BackupSource } from "../../service/contract.ts";
import { BackupError } from "../../service/errors.ts";
import { chooseScratchDirectory } from "../node/scratch-directory.ts";
import { QueuedDisk } from "./queued-disk.ts";
import { ThreadBackup } from "./thread-backup.ts";
import { THREAD_CODE } from "./thread-code.ts";

// Removed last: a backup writes to its folder until its test has closed it.
const FOLDERS = mkdtempSync(join(tmpdir(), "walnut-thread-"));
after(() => rmSync(FOLDERS, { recursive: true, force: true }));

function makeSetup(): BackupSetup & { readonly folder: string } {
  const folder = mkdtempSync(join(FOLDERS, "test-"));
  mkdirSync(join(folder, "store"));
  const member = { name: "m", dataDir: `${folder}/data`, walDir: undefined };
  return { folder, url: `file://${folder}/store`, recipients: ["none"], member };
}

/** Pauses are short, and the checks of the thread are made by the test. */
class TestClock extends NodeClock {
  readonly #runs = new Set<() => void>();

  check(): void {
    for (const run of this.#runs) run();
  }

  override every(_intervalMs: number, run: () => void): ReturnType<Clock["every"]> {
    this.#runs.add(run);
    return { cancel: () => void this.#runs.delete(run) };
  }

  override after(delayMs: number, run: () => void, holds?: "process"): ReturnType<Clock["after"]> {
    return super.after(delayMs / 20, run, holds);
  }
}

for (const [fault, code, reason] of [
  ["fails", 'throw new Error("a bug")', /has failed.*a bug/],
  [
    "hangs",
    "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)",
    /has not responded for 1m0s/,
  ],
] as const) {
  test(`a thread that ${fault} is replaced: its snapshot is released, and the lag keeps growing`, async (t) => {
    const setup = makeSetup();
    const snapshots = { begun: 0, released: 0 };
    const source: BackupSource = {
      walDir: `${setup.folder}/wal`,
      memberDir: `${setup.folder}/member`,
      status: () =>
        Promise.resolve({
          clusterId: "c1",
          role: "leader",
          appliedIndex: 5,
          term: 1,
          voters: [],
          databaseBytes: 1,
        }),
      hash: () => Promise.reject(new Error("not asked")),
      async *snapshot() {
        snapshots.begun++;
        try {
          if (snapshots.begun === 1) yield Uint8Array.of(1, 2, 3);
          await Promise.resolve();
          throw new BackupError("BACKUP_SOURCE_FAILED", "no snapshot today");
        } finally {
          snapshots.released++;
        }
      },
    };
    // The fault strikes when the first part arrives.
    const threadCode = `${THREAD_CODE}.then(() => require("node:worker_threads").parentPort.on("message", ({ value }) => {
      if (value instanceof Uint8Array) { ${code}; }
    }))`;
    const errors: string[] = [];
    const log: Log = {
      ...silentLog,
      error: (message, fields) => void errors.push(`${message}: ${String(fields?.["error"])}`),
    };
    const clock = new TestClock();
    const backup = await ThreadBackup.open(setup, { clock, log, threadCode });
    t.after(() => backup.close());
    backup.follow(source);
    await until(() => snapshots.begun === 1);
    if (fault === "hangs") for (let check = 0; check < 60; check++) clock.check();
    await until(() => snapshots.released === 1);
    assert.match(errors[0]!, reason);
    assert.deepEqual(
      [backup.state.problems[0]?.code, backup.state.failures.log],
      ["BACKUP_THREAD_ENDED", 1],
    );
    clock.check();
    await until(() => backup.state.role === "leader");
    const { completeAt } = backup.state;
    assert.ok(completeAt > 0);

    const problem = await until(() =>
      backup.state.problems.find((each) => each.code === "BACKUP_SOURCE_FAILED"),
    );
    assert.equal(problem.reason, "no snapshot today");
    assert.equal(backup.state.completeAt, completeAt);
    assert.ok(backup.state.failures.log >= 2);
    assert.match(errors[1]!, /^the backup failed.*no snapshot today/);
    assert.equal(await backup.completeRestore(), false);
  });
}

test("a wrong setting keeps its class and code, and nothing is written", async () => {
  const setup = makeSetup();
  const opening = ThreadBackup.open(
    { ...setup, recipients: ["age1"] },
    { clock: new NodeClock(), log: silentLog },
  );
  await assert.rejects(
    opening,
    (error) => error instanceof BackupError && error.code === "BACKUP_SETTING_INVALID",
  );
  assert.deepEqual(readdirSync(setup.folder, { recursive: true }), ["store"]);
});

test("the scratch directory is a subdirectory for each owner, with nothing of value in it", () => {
  const { folder, url } = makeSetup();
  const settings = {
    url,
    parent: folder,
    owner: "a",
    serverDirectories: [`${folder}/data/member`],
  };
  const scratch = chooseScratchDirectory(settings);
  assert.match(scratch.slice(folder.length), /^\/walnut-backup-\w+\.tmp$/);
  assert.notEqual(chooseScratchDirectory({ ...settings, owner: "b" }), scratch);
  writeFileSync(`${folder}/file`, "");
  mkdirSync(scratch);
  symlinkSync(scratch, `${folder}/link`);
  for (const [change, message] of [
    [{ identityFile: `${folder}/link/key` }, /which the backup empties/],
    [{ url: `file://${scratch}/store` }, /which the backup empties/],
    [{ serverDirectories: [scratch] }, /which the backup empties/],
    [{ parent: `${folder}/data/member/snap` }, /scratch directory .* is inside/],
    [{ parent: `${folder}/store` }, /scratch directory .* is inside/],
    [{ url: `file://${folder}/data/member/backup` }, /be lost with it/],
    [{ parent: `${folder}/file/below` }, /cannot create a directory/],
  ] as const) {
    assert.throws(() => chooseScratchDirectory({ ...settings, ...change }), {
      code: "BACKUP_SETTING_INVALID",
      message,
    });
  }
});

test("a scratch disk that hangs gets one call, and the log is still read", async () => {
  const calls: string[] = [];
  const stat: Disk["stat"] = (path) => {
    calls.push(path);
    return path.startsWith("/wal/") ? Promise.resolve(undefined) : new Promise(() => undefined);
  };
  const disk = new QueuedDisk({ stat } as Required<Disk>, "/wal");
  for (const path of ["/scratch/a", "/scratch/b", "/wal.restored/c"]) void disk.stat(path);
  await disk.stat("/wal/1");
  await disk.stat("/wal/2");
  assert.deepEqual(calls, ["/scratch/a", "/wal/1", "/wal/2"]);
});

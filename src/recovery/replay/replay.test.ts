/** Replays the log of a member on a simulated disk, and recovers databases from its directory. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { openFileMemory } from "../../base/platform/node/file-memory.ts";
import { encodeMembershipUpdate } from "../../server/member/log/membership-requests.ts";
import {
  bytesOf,
  DATA_DIR,
  deleteRequest,
  putRequest,
  startMember,
  stopMember,
  textOf,
  timePassesUntil,
  machineOf,
  type Machine,
} from "../../server/member/test-support/fixture.ts";
import { listSegments } from "../../storage/wal/segment-files.ts";
import { openWal } from "../../storage/wal/open.ts";
import { segmentName } from "../../storage/wal/segment-names.ts";
import { snapshotHashKv } from "../restore/status.ts";
import { withHeldLog } from "./held-log.ts";
import { ReplayError } from "./errors.ts";
import { recover, type RecoverOptions } from "./recover.ts";
import { replay, type ReplayOptions } from "./replay.ts";
import { readAccess } from "./withdraw-access.ts";

const SOURCES = { walDir: `${DATA_DIR}/member/wal`, snapDir: `${DATA_DIR}/member/snap` };
const PUTS = 60;

/** A stopped member that put `key/0` to `key/59`, then deleted `key/1…`. */
async function stoppedMember(): Promise<Machine> {
  const running = await startMember(machineOf(new SimDisk()));
  const { member } = running;
  for (let i = 0; i < PUTS; i++) {
    await timePassesUntil(running, member.writes.put(putRequest(`key/${i}`, `value ${i}`)));
  }
  await timePassesUntil(
    running,
    member.writes.deleteRange(deleteRequest("key/1", { rangeEnd: bytesOf("key/2") })),
  );
  await stopMember(running);
  return running;
}

async function recoverTo(
  machine: Machine,
  options: Pick<RecoverOptions, "to" | "output" | "base" | "onProgress" | "restoreAccess">,
): ReturnType<typeof recover> {
  const d = { ...machine.platform, sha256: () => createHash("sha256") };
  return timePassesUntil(machine, recover(d, { ...SOURCES, ...options }));
}

/** The same without the oldest segments of its log, which a member deletes after a while. */
async function memberWithoutOldLog(): Promise<Machine> {
  const machine = await stoppedMember();
  const segments = (await machine.disk.list(SOURCES.walDir)).filter(({ name }) =>
    name.endsWith(".wal"),
  );
  assert.ok(segments.length > 1);
  for (const { name } of segments.slice(0, -1)) {
    await machine.disk.removeFile(`${SOURCES.walDir}/${name}`);
  }
  return machine;
}

test("a user that was deleted after the point is not recovered, and no replay starts from that file", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  const { member } = running;
  const user = { name: "shop", password: "", hashedPassword: "", options: { noPassword: true } };
  await timePassesUntil(running, member.auth.call("authUserAdd", user));
  await timePassesUntil(running, member.writes.put(putRequest("key", "value")));
  await timePassesUntil(running, member.auth.call("authRoleAdd", { name: "later" }));
  await timePassesUntil(running, member.auth.call("authUserDelete", { name: "shop" }));
  await stopMember(running);
  const to = { revision: 2 };
  await recoverTo(running, { to, output: "/data/as-then.db", restoreAccess: true });
  const { access } = await recoverTo(running, { to, output: "/data/safe.db" });
  const [asThen, safe] = [
    await readAccess(running.platform, "/data/as-then.db"),
    await readAccess(running.platform, "/data/safe.db"),
  ];
  assert.deepEqual([asThen.users.size, safe.users.size, safe.roles.size], [1, 0, 0]);
  assert.deepEqual(access?.withdrawals, ['deleted the user "shop"']);
  assert.equal(
    safe.authRevision,
    asThen.authRevision + 2,
    "the tokens from before the deletion are void",
  );
  await assert.rejects(
    recoverTo(running, { to: undefined, output: "/data/end.db", base: "/data/safe.db" }),
    {
      code: "REPLAY_NOT_REACHED",
    },
  );
});

test("each entry is replayed with the keys that it changed", async () => {
  const machine = await stoppedMember();
  const deleted: string[] = [];
  // The whole index of the keys is in a file.
  const memory = openFileMemory(join(tmpdir(), `walnut-replay-${process.pid}`), {
    ordinaryBytes: 0,
  });
  const replayed = await timePassesUntil(
    machine,
    replay(
      { ...machine.platform, openFileMemory: () => memory },
      {
        ...SOURCES,
        database: "/data/scratch",
        onEntry: ({ hasChanges, revision, changes }) => {
          if (!hasChanges || revision !== PUTS + 2) return;
          for (const { key, before, after } of changes()) {
            assert.equal(after, undefined);
            deleted.push(`${textOf(key)}=${textOf(before!.value)}`);
          }
        },
      },
    ),
  );
  assert.equal(replayed.revision, PUTS + 2);
  assert.equal(deleted.length, 11);
  assert.ok(deleted.includes("key/17=value 17"));
});

test("a replay stops at an older segment under the name of a later one, and names that file", async () => {
  const machine = await stoppedMember();
  const { disk } = machine;
  const [older, later] = (await listSegments(disk, SOURCES.walDir)).map(({ name, index }) => ({
    name,
    index,
    path: `${SOURCES.walDir}/${name}`,
  }));
  disk.writeAll(later!.path, disk.readAll(older!.path));
  const indexes: number[] = [];
  const replayed = await timePassesUntil(
    machine,
    replay(machine.platform, {
      ...SOURCES,
      database: "/data/scratch",
      onEntry: ({ entry }) => void indexes.push(entry.index),
    }),
  );
  assert.deepEqual(
    indexes,
    Array.from({ length: later!.index - 1 }, (_, at) => at + 1),
  );
  assert.equal(replayed.end?.kind === "damaged" && replayed.end.segment, later!.name);
  await disk.removeFile(`${SOURCES.snapDir}/db`);
  const { logFault } = await recoverTo(machine, { to: undefined, output: "/data/new.db" });
  assert.match(
    logFault!,
    new RegExp(`^the log is damaged after entry ${later!.index - 1} .*${later!.name}`),
  );
});

test("empty segments without a db are not recovered as an empty database", async () => {
  const machine = await memberWithoutOldLog();
  const { disk } = machine;
  await disk.removeFile(`${SOURCES.snapDir}/db`);
  for (const { name } of await disk.list(SOURCES.walDir)) {
    disk.writeAll(`${SOURCES.walDir}/${name}`, new Uint8Array(0));
  }
  await assert.rejects(recoverTo(machine, { to: undefined, output: "/data/new.db" }), {
    code: "REPLAY_NOT_REACHED",
  });
});

test("a log without its beginning needs an older database, and the error says what can be reached", async () => {
  const machine = await memberWithoutOldLog();
  await assert.rejects(
    recoverTo(machine, { to: { index: 12 }, output: "/data/new.db" }),
    (error: unknown) => {
      assert.ok(error instanceof ReplayError);
      assert.equal(error.code, "REPLAY_NOT_REACHED");
      assert.match(error.message, /the log begins at entry \d+.*\n.*history of revisions 1 to 62/);
      return true;
    },
  );
  assert.deepEqual(
    (await machine.disk.list("/data")).map(({ name }) => name),
    ["member-1"],
    "nothing is left of the attempt",
  );
  // The history of db has the keys before the deletion.
  const { index, revision, base } = await recoverTo(machine, {
    to: { revision: PUTS + 1 },
    output: "/data/new.db",
  });
  assert.deepEqual(
    { index, revision, base },
    { index: undefined, revision: PUTS + 1, base: `${SOURCES.snapDir}/db` },
  );
  await assert.rejects(recoverTo(machine, { to: undefined, output: "/data/new.db" }), {
    code: "REPLAY_OUTPUT_EXISTS",
  });
});

test("for an entry that only db has applied, the error shows the ways by its revision and by undo", async () => {
  const machine = await memberWithoutOldLog();
  const recoverEntry = (index: number): Promise<unknown> =>
    recoverTo(machine, { to: { index }, output: "/data/new.db" });
  await assert.rejects(
    recoverEntry(PUTS),
    /walnut history DIR KEY.*\n.*walnut recover DIR --to rev:N.*\n.*walnut undo DIR --from 61 --to end/,
  );
  await assert.rejects(
    recoverEntry(1_000),
    ({ message }: Error) => /cannot be reached/.test(message) && !message.includes("`walnut"),
  );
});

test("a log with more learners than the default limit is replayed to its end", async () => {
  const running = await startMember(machineOf(new SimDisk()), { learnersMax: 2 });
  let memberId = 0n;
  for (const port of [1, 2]) {
    const adding = running.member.cluster.memberAdd({
      peerUrls: [`http://127.0.0.1:${port}`],
      isLearner: true,
    });
    memberId = (await timePassesUntil(running, adding)).member.id;
  }
  await stopMember(running);
  const { writer, contents } = await openWal(running.platform, SOURCES.walDir, {
    index: 0,
    term: 0,
  });
  const attributes = { name: "second", clientUrls: [] };
  const data = encodeMembershipUpdate(1n, { kind: "attributes", memberId, attributes }, "3.6.0");
  const entry = {
    type: 0,
    term: contents.hardState.term,
    index: contents.entries.length + 1,
    data,
  } as const;
  await timePassesUntil(
    running,
    writer.save({ ...contents.hardState, commit: entry.index }, [entry]),
  );
  await timePassesUntil(running, writer.close());
  await running.disk.removeFile(`${SOURCES.snapDir}/db`);
  assert.equal(
    (await recoverTo(running, { to: undefined, output: `${DATA_DIR}/out.db` })).index,
    entry.index,
  );
});

test("segments that a server purges while the base is copied, or during the replay, are still read", async () => {
  const machine = await stoppedMember();
  const { disk } = machine;
  const base = "/data/base.db";
  await recoverTo(machine, { to: { revision: 3 }, output: base });
  const paths = (await listSegments(disk, SOURCES.walDir)).map(
    ({ name }) => `${SOURCES.walDir}/${name}`,
  );
  const contents = paths.map((path) => disk.readAll(path));
  assert.ok(paths.length > 1);
  for (const phase of ["base", "log"]) {
    paths.forEach((path, i) => disk.writeAll(path, contents[i]!));
    const old = paths.slice(0, -1);
    const { revision } = await recoverTo(machine, {
      to: undefined,
      base,
      output: `/data/${phase}-purged.db`,
      onProgress: (progress) => {
        if (progress.phase === phase) for (const path of old.splice(0)) void disk.removeFile(path);
      },
    });
    assert.deepEqual([revision, (await listSegments(disk, SOURCES.walDir)).length], [PUTS + 2, 1]);
    assert.deepEqual(disk.openHandles(), []);
  }
});

test("a base from another history is rejected although its term fits, and one after the log's end is named as that", async () => {
  const machine = await stoppedMember();
  const baseOf = async (puts: number): Promise<string> => {
    const other = await startMember(machineOf(new SimDisk()));
    for (let i = 0; i < puts; i++) {
      await timePassesUntil(other, other.member.writes.put(putRequest(`other/${i}`, "")));
    }
    await stopMember(other);
    machine.disk.writeAll(`/data/${puts}.db`, other.disk.readAll(`${SOURCES.snapDir}/db`));
    return `/data/${puts}.db`;
  };
  const options = { to: undefined, output: "/data/new.db" };
  await assert.rejects(recoverTo(machine, { ...options, base: await baseOf(20) }), {
    code: "REPLAY_BASE_MISMATCH",
    message: /lacks writes that the log has/,
  });
  const { index, logEnd } = await recoverTo(machine, { ...options, base: await baseOf(PUTS + 10) });
  assert.equal(logEnd, index! - 9);
});

test("a held log grows with the server's, but not across a segment that has come and gone", async () => {
  const disk = new SimDisk();
  await disk.makeFolder("/wal");
  const pathOf = (sequence: number): string => `/wal/${segmentName(sequence, sequence)}`;
  disk.writeAll(pathOf(0), bytesOf("segment"));
  await withHeldLog({ disk }, "/wal", async (held) => {
    const listedAfter = async (purged: number, added: number): Promise<number[]> => {
      disk.writeAll(pathOf(added), bytesOf("segment"));
      await disk.removeFile(pathOf(purged));
      return (await listSegments(held.disk, "/wal")).map(({ sequence }) => sequence);
    };
    assert.deepEqual(await listedAfter(0, 1), [0, 1]);
    assert.deepEqual(await listedAfter(1, 3), [0, 1]);
  });
});

test("a replay shows its base before the first entry, with the hash of that file", async () => {
  const machine = await stoppedMember();
  const base = "/data/base.db";
  await recoverTo(machine, { to: { revision: 20 }, output: base });
  let hash: number | undefined;
  const onStart: ReplayOptions["onStart"] = async (store) => {
    hash = (await store.hashKv(0)).hash;
  };
  await timePassesUntil(
    machine,
    replay(machine.platform, { ...SOURCES, base, database: "/data/scratch", onStart }),
  );
  assert.equal(
    hash,
    (await timePassesUntil(machine, snapshotHashKv(machine.platform, base, 0))).hash,
  );
});

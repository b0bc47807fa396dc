/** Reads the newest users of a member whose log is ahead of its `db`, as it is after a crash. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { EntryType } from "../../base/proto/raft.ts";
import {
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  type Machine,
} from "../../server/member/test-support/fixture.ts";
import { changeSum } from "../../storage/bolt/test-support/change-sum.ts";
import { openWal } from "../../storage/wal/open.ts";
import { maybeNewestAccess } from "./newest-access.ts";
import type { Sources } from "./base-files.ts";
import { StateMachine } from "./state-machine.ts";

const SOURCES = { walDir: `${DATA_DIR}/member/wal`, snapDir: `${DATA_DIR}/member/snap` };
const DB_PATH = `${SOURCES.snapDir}/db`;

const PUT = InternalRaftRequest.create({ header: { ID: 1n }, put: putRequest("key", "value") });
const USER_DELETION = InternalRaftRequest.create({
  header: { ID: 2n },
  authUserDelete: { name: "shop" },
});

/** A stopped member with the user `shop`, whose log has requests that its `db` lacks. */
async function memberWithLaterRequests(
  requests: readonly InternalRaftRequest[],
  state: "committed" | "uncommitted" = "committed",
): Promise<Machine> {
  const running = await startMember(machineOf(new SimDisk()));
  const user = { name: "shop", password: "", hashedPassword: "", options: { noPassword: true } };
  await timePassesUntil(running, running.member.auth.call("authUserAdd", user));
  await stopMember(running);

  const start = { index: 0, term: 0 };
  const { writer, contents } = await openWal(running.platform, SOURCES.walDir, start);
  const { hardState } = contents;
  const entries = requests.map((request, position) => ({
    type: EntryType.normal,
    term: hardState.term,
    index: contents.entries.length + 1 + position,
    data: InternalRaftRequest.encode(request).finish(),
  }));
  const commit = state === "committed" ? entries.at(-1)!.index : hardState.commit;
  await timePassesUntil(running, writer.save({ ...hardState, commit }, entries));
  await timePassesUntil(running, writer.close());
  return running;
}

async function readNewest(
  t: TestContext,
  machine: Machine,
  sources: Sources = SOURCES,
): Promise<{ users: string[] | undefined; isReplayed: boolean }> {
  const opens = t.mock.method(StateMachine, "open");
  const options = { database: "/data/scratch", pageSum: "check" } as const;
  const reading = maybeNewestAccess(machine.platform, sources, options);
  const access = await timePassesUntil(machine, reading);
  assert.deepEqual(machine.disk.openHandles(), []);
  return { users: access && [...access.users.keys()], isReplayed: opens.mock.callCount() > 0 };
}

test("the users are read from db if the later entries only write keys", async (t) => {
  const machine = await memberWithLaterRequests([PUT, PUT]);
  assert.deepEqual(await readNewest(t, machine), { users: ["shop"], isReplayed: false });
});

test("a deletion of a user that only the log has is replayed", async (t) => {
  const machine = await memberWithLaterRequests([PUT, USER_DELETION, PUT]);
  assert.deepEqual(await readNewest(t, machine), { users: [], isReplayed: true });
});

test("the deletion also counts if the only member has not recorded its commit", async (t) => {
  const machine = await memberWithLaterRequests([PUT, USER_DELETION], "uncommitted");
  assert.deepEqual(await readNewest(t, machine), { users: [], isReplayed: true });
});

test("the users are not read from a given base with a wrong sum", async (t) => {
  const machine = await memberWithLaterRequests([PUT]);
  const base = "/data/base.db";
  machine.disk.writeAll(base, changeSum(machine.disk.readAll(DB_PATH), "wrong"));
  await machine.disk.removeFile(DB_PATH);
  const newest = await readNewest(t, machine, { ...SOURCES, base });
  assert.deepEqual(newest, { users: ["shop"], isReplayed: true });
});

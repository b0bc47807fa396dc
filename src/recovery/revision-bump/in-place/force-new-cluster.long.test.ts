/**
 * `--force-new-cluster` on members in every state: each becomes the only voter, with its data, and
 * doctor finds nothing to reject.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import { CRASH_MODES } from "../../../../sim/disk-state.ts";
import { SimDisk } from "../../../../sim/disk.ts";
import { recordingLog } from "../../../../sim/log.ts";
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import {
  encodeChangeContext,
  encodeMember,
  type Member,
} from "../../../storage/membership/member.ts";
import { readMembership } from "../../../storage/membership/stored-members.ts";
import { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import {
  ConfChangeType,
  EMPTY_CONF_STATE,
  encodeConfChange,
  EntryType,
  type Entry,
} from "../../../base/proto/raft.ts";
import { encodeWalMetadata } from "../../../base/proto/wal.ts";
import { SnapshotStore } from "../../../storage/snap/snapshot-store.ts";
import { createWal } from "../../../storage/wal/create.ts";
import { openWal } from "../../../storage/wal/open.ts";
import { judge } from "../../verdict/judge.ts";
import { bumpRevisionIfNoted } from "./bump-if-noted.ts";
import { REVISION_BUMP } from "../revision-bump.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";
import { isLossNoted, noteLoss } from "../../../storage/data-directory/revision-bumps.ts";
import { readDirectory } from "../../verdict/read-directory.ts";
import { encodeMembershipUpdate } from "../../../server/member/log/membership-requests.ts";
import type { MemberOptions } from "../../../server/member/options.ts";
import { SnapshotData } from "../../../server/member/snapshots/snapshot-data.ts";
import { Member as Server } from "../../../server/member/member.ts";
import {
  contentOf,
  DATA_DIR,
  machineOf,
  onDb,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  tinyOptions,
} from "../../../server/member/test-support/fixture.ts";

const [SELF, A, B] = [7n, 1n, 9n];
const WAL = `${DATA_DIR}/member/wal`;
const SNAP = `${DATA_DIR}/member/snap`;
const TERM = 2;
const PAGE_BYTES = 4096;
const OWN_URL = "http://m7:2380";
const OPTIONS = { initialClusterState: "existing", initialAdvertisePeerUrls: [OWN_URL] } as const;
const { segmentBytes } = tinyOptions;

type Content = Pick<Entry, "type" | "data">;

const memberOf = (id: bigint, fields: Partial<Member> = {}): Member => ({
  id,
  peerUrls: [`http://m${id}:2380`],
  isLearner: false,
  name: "",
  clientUrls: [],
  ...fields,
});
const change = (type: ConfChangeType, nodeId: bigint, context: Uint8Array): Content => ({
  type: EntryType.confChange,
  data: encodeConfChange({ id: 0n, type, nodeId, context }),
});
const voter = (id: bigint, fields: Partial<Member> = {}): Content =>
  change(ConfChangeType.addNode, id, encodeMember(memberOf(id, fields)));
const learner = (id: bigint): Content =>
  change(ConfChangeType.addLearnerNode, id, encodeMember(memberOf(id, { isLearner: true })));
const promote = (id: bigint): Content =>
  change(
    ConfChangeType.addNode,
    id,
    encodeChangeContext({ member: memberOf(id), isPromote: true }),
  );
const update = (id: bigint): Content =>
  change(ConfChangeType.updateNode, id, encodeMember(memberOf(id)));
const remove = (id: bigint): Content => change(ConfChangeType.removeNode, id, EMPTY_BYTES);
const version = (text: string): Content => ({
  type: EntryType.normal,
  data: encodeMembershipUpdate(1n, { kind: "version", version: text }, text),
});
const put = (key: string, value = "v"): Content => ({
  type: EntryType.normal,
  data: InternalRaftRequest.encode({
    ...InternalRaftRequest.decode(EMPTY_BYTES),
    ID: 1n,
    put: putRequest(key, value),
  }).finish(),
});

/** A directory with a log, and without `db`. */
async function directoryOf(
  committed: readonly Content[],
  uncommitted: readonly Content[] = [],
): Promise<SimDisk> {
  const machine = machineOf(
    new SimDisk({ folders: ["/data", DATA_DIR, `${DATA_DIR}/member`, SNAP] }),
  );
  const metadata = encodeWalMetadata({ nodeId: SELF, clusterId: 5n });
  const wal = await createWal(machine.platform, WAL, metadata, { segmentBytes });
  const entries = [...committed, ...uncommitted].map((content, at) => ({
    ...content,
    term: TERM,
    index: at + 1,
  }));
  await timePassesUntil(
    machine,
    wal.save({ term: TERM, vote: 0n, commit: committed.length }, entries),
  );
  await timePassesUntil(machine, wal.close());
  return machine.disk;
}

/**
 * The directory after a member without a leader has applied its log. With a small snapshot count,
 * it has a snapshot of the end.
 */
async function applied(disk: SimDisk, snapshotCount = 1000): Promise<SimDisk> {
  const { platform, clock } = machineOf(disk);
  const ignore = (): undefined => undefined; // it is never ready, and a removed one fails
  Server.start(
    { platform },
    { ...tinyOptions, ...OPTIONS, snapshotCount },
    { onFailure: ignore },
  ).catch(ignore);
  await clock.run(500);
  return disk.copy();
}

async function assertAlone(
  disk: SimDisk,
  options: Partial<MemberOptions>,
  keys = ["kept"],
): Promise<void> {
  const running = await startMember(machineOf(disk), {
    ...OPTIONS,
    emulate: undefined,
    ...options,
  });
  await running.clock.run(2_000); // a member that counts as removed stops within this time
  const { members } = await timePassesUntil(running, running.member.cluster.memberList(true));
  assert.deepEqual(
    members.map(({ id, isLearner, peerUrls }) => [id, isLearner, peerUrls]),
    [[SELF, false, [OWN_URL]]],
  );
  assert.deepEqual([...(await contentOf(running.member)).keys()], keys);
  await stopMember(running);
  assert.deepEqual(running.failures, []);
  const stored = await onDb(disk, readMembership);
  assert.deepEqual(stored.members, members);
  assert.ok(!stored.removed.includes(SELF));
}

/** Starts the member with the flag, as a host does, and returns what it serves. */
async function servedWhenForced(
  disk: SimDisk,
  more: Partial<MemberOptions> = {},
): Promise<{ readonly keys: string[]; readonly isBumped: boolean }> {
  const machine = machineOf(disk);
  const { platform } = machine;
  const options = {
    ...tinyOptions,
    ...OPTIONS,
    emulate: undefined,
    forceNewCluster: true,
    ...more,
  };
  const bumpRevision = async (): Promise<void> => {
    await bumpRevisionIfNoted(platform, layoutOf(DATA_DIR), { isAboutToForce: true, segmentBytes });
  };
  const starting = Server.start({ platform }, options, { bumpRevision, onFailure: assert.ifError });
  const member = await timePassesUntil(machine, starting);
  const keys = [...(await contentOf(member)).keys()];
  const isBumped = member.observe().compactRevision > REVISION_BUMP;
  await timePassesUntil(machine, member.stop());
  assert.equal(await isLossNoted(disk, layoutOf(DATA_DIR)), false);
  return { keys, isBumped };
}

/**
 * Forces the member, and starts it again without the flag and with it. A copy is forced with a
 * bump.
 */
async function assertRescued(disk: SimDisk, keys = ["kept"], isBumped = true): Promise<void> {
  const copy = disk.copy();
  assert.deepEqual(await servedWhenForced(copy), { keys, isBumped });
  await assertAlone(copy, {}, keys);

  for (const forceNewCluster of [true, false, true]) {
    await assertAlone(disk, { forceNewCluster }, keys);
  }
  const { refusal } = judge(
    await readDirectory(machineOf(disk).platform, DATA_DIR, { segmentBytes }),
  );
  assert.equal(refusal, undefined);
}

const FOUNDED = [voter(A), version("3.5.0"), put("kept")];
const SPOILT = [...FOUNDED, learner(SELF), remove(A)];

const MEMBERS: Readonly<Record<string, readonly [committed: Content[], uncommitted?: Content[]]>> =
  {
    "a voter": [[...FOUNDED, voter(SELF), learner(B)]],
    "a learner": [[...FOUNDED, voter(B), learner(SELF)]],
    "a voter whose removal is uncommitted": [[...FOUNDED, voter(SELF)], [remove(SELF)]],
    "a voter that has not seen the commit of a new member": [[...FOUNDED, voter(SELF)], [voter(B)]],
    "a learner whose promotion is uncommitted": [[...FOUNDED, learner(SELF)], [promote(SELF)]],
    "a member whose addition is uncommitted": [FOUNDED, [voter(SELF)]],
    "a learner after changes that were rejected": [
      [...FOUNDED, learner(SELF), learner(B), promote(B), voter(SELF)],
    ],
    "a member whose predecessor has its URL": [[...FOUNDED, voter(B, { peerUrls: [OWN_URL] })]],
    "a learner that 3.5 lists as a voter": [
      [...FOUNDED, learner(SELF), update(SELF), version("3.6.0")],
    ],
    "a removed voter": [[...FOUNDED, voter(SELF), remove(SELF)]],
    "a removed learner": [[...FOUNDED, learner(SELF), remove(SELF)]],
  };

for (const [who, [committed, uncommitted]] of Object.entries(MEMBERS)) {
  test(`${who} becomes the only voter: from its log, from db, and from a snapshot`, async () => {
    const disk = await directoryOf(committed, uncommitted);
    await assertRescued(await applied(disk.copy()));
    await assertRescued(await applied(disk.copy(), 1));
    await assertRescued(disk);
    await disk.removeFile(`${SNAP}/db`);
    await assertAlone(disk, {});
  });
}

test("a log that removes the last voter stops the member with the way out, which works", async () => {
  for (const log of [SPOILT, [voter(SELF), put("kept"), remove(SELF)]]) {
    const hasOtherVoter = log === SPOILT;
    const disk = await directoryOf(log);
    await assert.rejects(startMember(machineOf(disk), OPTIONS), {
      code: "NO_VOTER_LEFT",
      message: /--force-new-cl/,
    });
    await assertRescued(disk, ["kept"], hasOtherVoter);
  }
});

test("the only voter cannot be removed, even without --strict-reconfig-check", async () => {
  const running = await startMember(machineOf(new SimDisk()), { strictReconfigCheck: false });
  const removal = running.member.cluster.memberRemove(running.member.memberId);
  await assert.rejects(timePassesUntil(running, removal), { code: "SERVER_NOT_ENOUGH_STARTED" });
  await stopMember(running);
});

test("a forced member keeps the writes after the commit index of its log", async () => {
  await assertRescued(await directoryOf([voter(SELF)], [put("kept"), voter(A)]));
  for (const self of [voter(SELF), learner(SELF)]) {
    await assertRescued(await directoryOf([...FOUNDED, self], [put("last")]), ["kept", "last"]);
  }
});

test("a member in a joint configuration becomes the only voter", async () => {
  const disk = await applied(await directoryOf([...FOUNDED, voter(SELF), voter(B)]));
  const machine = machineOf(disk);
  const confState = {
    ...EMPTY_CONF_STATE,
    voters: [B],
    votersOutgoing: [A, SELF],
    learnersNext: [SELF],
  };
  const metadata = { index: 5, term: TERM, confState };
  const data = new SnapshotData(undefined).encode(await onDb(disk, readMembership));
  await new SnapshotStore(machine.platform, SNAP).save({ metadata, data });
  const { writer } = await openWal(machine.platform, WAL, { index: 0, term: 0 }, { segmentBytes });
  await timePassesUntil(machine, writer.saveSnapshot(metadata));
  await timePassesUntil(machine, writer.close());
  await assertRescued(disk);
});

/** As etcd leaves it after a power loss: the last entries are only in `db`. */
async function withDbAhead(): Promise<SimDisk> {
  const log = [...FOUNDED, learner(SELF)];
  const ahead = await applied(await directoryOf([...log, put("only in db"), voter(B)]));
  const disk = await directoryOf(log);
  disk.writeAll(`${SNAP}/db`, ahead.readAll(`${SNAP}/db`));
  return disk;
}

test("a member whose db is ahead of its log keeps what db has", async () => {
  await assertRescued(await withDbAhead(), ["kept", "only in db"]);
});

// In a small db, the keys share their page with the consistent index.
for (const [index, valueBytes] of [
  ["is readable", PAGE_BYTES / 2],
  ["is lost", 1],
] as const) {
  test(`a write that a damaged last transaction of db had applied is kept, if its consistent index ${index}`, async () => {
    const [log, last] = [[...FOUNDED, voter(SELF)], put("acknowledged", "v".repeat(valueBytes))];
    const longer = await directoryOf([...log, last]);
    longer.writeAll(`${SNAP}/db`, (await applied(await directoryOf(log))).readAll(`${SNAP}/db`));
    const db = Buffer.from((await applied(longer)).readAll(`${SNAP}/db`));
    const page = Math.floor(db.indexOf("acknowledged") / PAGE_BYTES);

    const disk = await directoryOf(log, [last]);
    disk.writeAll(`${SNAP}/db`, db.fill(0, page * PAGE_BYTES, (page + 1) * PAGE_BYTES));
    await assertRescued(disk, ["acknowledged", "kept"]);
  });
}

test("a member that cannot be forced is rejected before anything is changed", async () => {
  const joint = { type: EntryType.confChangeV2, data: Uint8Array.of(8, 0) };
  for (const [disk, code] of [
    [await applied(await directoryOf([], [voter(A)])), "OPTIONS_INVALID"],
    [await applied(await directoryOf([...FOUNDED, learner(SELF), joint])), "ENTRY_UNKNOWN"],
  ] as const) {
    const before = disk.tree();
    await assert.rejects(startMember(machineOf(disk), { ...OPTIONS, forceNewCluster: true }), {
      code,
    });
    assert.deepEqual(disk.tree(), before);
  }
});

test("after a power loss at any moment of a forced start, the next forced start succeeds", async () => {
  const removed = await applied(await directoryOf([...FOUNDED, voter(SELF), remove(SELF)]), 1);
  for (const [original, keys] of [
    [await directoryOf(SPOILT, [put("last")]), ["kept", "last"]],
    [removed, ["kept"]],
    [await withDbAhead(), ["kept", "only in db"]],
  ] as const) {
    const disk = original.copy();
    await stopMember(await startMember(machineOf(disk), { ...OPTIONS, forceNewCluster: true }));
    for (let at = 0; at <= disk.journal.length; at++) {
      const mode = CRASH_MODES[at % CRASH_MODES.length]!;
      await assertAlone(disk.platterAt(at, mode, new SeededRandom(at)), { forceNewCluster: true }, [
        ...keys,
      ]);
    }
  }
});

test("a forced start logs how many entries beyond the commit index it has kept", async () => {
  const ofTwo = [...FOUNDED, voter(SELF)];
  const unsure = [put("a"), put("b")];
  const fields = { "commit-index-from-wal": ofTwo.length };
  const cases = [
    [
      unsure,
      [["keeping WAL entries that may be uncommitted", { ...fields, "number-of-kept-entries": 2 }]],
    ],
    [[], []],
  ] as const;
  for (const [uncommitted, expected] of cases) {
    const machine = machineOf(await directoryOf(ofTwo, uncommitted));
    const log = recordingLog();
    const options = { ...tinyOptions, ...OPTIONS, forceNewCluster: true };
    const hooks = { onFailure: assert.ifError };
    const starting = Server.start({ platform: { ...machine.platform, log } }, options, hooks);
    const member = await timePassesUntil(machine, starting);
    assert.equal((await contentOf(member)).has("b"), uncommitted.length > 0);
    await timePassesUntil(machine, member.stop());
    const lines = log.lines.filter(({ message }) => message.includes("uncommitted"));
    assert.deepEqual(
      lines.map((line) => [line.message, line.fields]),
      expected,
    );
  }
});

test("the revision is kept if only learners are removed, or if the operator asks for it", async () => {
  const kept = { keys: ["kept"], isBumped: false };
  const withLearner = await directoryOf([voter(SELF), put("kept"), learner(B)]);
  assert.deepEqual(await servedWhenForced(withLearner), kept);
  const withVoter = await directoryOf([...FOUNDED, voter(SELF)]);
  assert.deepEqual(await servedWhenForced(withVoter, { forceKeepsRevision: true }), kept);
});

test("without space for the bump, a forced start changes nothing, and names the setting", async () => {
  const disk = await applied(await directoryOf([...FOUNDED, voter(SELF)]));
  Object.assign(disk, { space: () => Promise.resolve({ freeBytes: 1000, canCreateFiles: true }) });
  const before = disk.tree();
  await assert.rejects(servedWhenForced(disk), {
    code: "DATA_DIR_UNUSABLE",
    message: /--force-keeps-revision/,
  });
  assert.deepEqual(disk.tree(), before);
  assert.deepEqual(await servedWhenForced(disk, { forceKeepsRevision: true }), {
    keys: ["kept"],
    isBumped: false,
  });
});

test("the operator can keep the revision after an interrupted bump, too", async () => {
  const disk = await directoryOf([...FOUNDED, voter(SELF)]);
  await noteLoss(disk, layoutOf(DATA_DIR));
  assert.deepEqual(await servedWhenForced(disk, { forceKeepsRevision: true }), {
    keys: ["kept"],
    isBumped: false,
  });
});

test("a power loss at any moment of a forced start does not lose the bump", async () => {
  const disk = (await applied(await directoryOf([...FOUNDED, voter(SELF)], [put("last")]))).copy();
  await servedWhenForced(disk);
  for (let at = 0; at <= disk.journal.length; at++) {
    const mode = CRASH_MODES[at % CRASH_MODES.length]!;
    const crashed = disk.platterAt(at, mode, new SeededRandom(at));
    assert.deepEqual(
      await servedWhenForced(crashed),
      { keys: ["kept", "last"], isBumped: true },
      `write ${at}, ${mode}`,
    );
  }
});

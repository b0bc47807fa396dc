/**
 * The directories of a cluster of three: which have diverged, which is the newest, and what is left
 * without a majority.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../../sim/disk.ts";
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { InternalRaftRequest } from "../../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { decodeKeyValue, encodeKeyValue } from "../../../../base/proto/fast/key-value.ts";
import {
  ConfChangeType,
  encodeConfChange,
  EntryType,
  type Entry,
} from "../../../../base/proto/raft.ts";
import { encodeWalMetadata } from "../../../../base/proto/wal.ts";
import { Member as Server } from "../../../../server/member/member.ts";
import { readDamagedEnd } from "../../../../server/member/start/damaged-end.ts";
import {
  bytesOf,
  machineOf,
  putRequest,
  timePassesUntil,
  tinyOptions,
} from "../../../../server/member/test-support/fixture.ts";
import { layoutOf } from "../../../../storage/data-directory/layout.ts";
import { META_KEYS } from "../../../../storage/mvcc/backend/meta-keys.ts";
import { encodeMember } from "../../../../storage/membership/member.ts";
import { Backend, BUCKETS } from "../../../../storage/mvcc/backend/backend.ts";
import { boltEngine } from "../../../../storage/mvcc/backend/bolt-engine.ts";
import { revisionBytes } from "../../../../storage/mvcc/revisions/revision.ts";
import { createWal } from "../../../../storage/wal/create.ts";
import type { ExaminedDirectory } from "../../../../recovery/verdict/clusters.ts";
import { conditionOf } from "../../../../recovery/verdict/conditions.ts";
import { judge } from "../../../../recovery/verdict/judge.ts";
import { withSalvageFacts } from "../../../../recovery/verdict/salvage/read-salvage.ts";
import { examine, fix, purge, segmentsOf } from "../test-support/examine.ts";
import { waysOut } from "../ways-out.ts";
import { clusterWays } from "../ways/new-cluster.ts";
import type { ClusterVerdict } from "../../../../recovery/verdict/members/judge-cluster.ts";
import { judgeTogether } from "./judge-together.ts";

const [M1, M2, M3] = ["/data/m1", "/data/m2", "/data/m3"];
const ALL = [M1, M2, M3];
const TERM = 2;
const PUTS = 50;
/** Entries that the last member has neither logged nor applied. */
const LAG = 4;

function entriesOfCluster(): Entry[] {
  const additions = [1n, 2n, 3n].map((id) => {
    const member = {
      id,
      name: `m${id}`,
      peerUrls: [`http://m${id}:2380`],
      clientUrls: [],
      isLearner: false,
    };
    const data = encodeConfChange({
      id: 0n,
      type: ConfChangeType.addNode,
      nodeId: id,
      context: encodeMember(member),
    });
    return { type: EntryType.confChange, data };
  });
  const puts = Array.from({ length: PUTS }, (_, i) => {
    const put = putRequest(`k${i % 20}`, "v".repeat(80));
    const data = InternalRaftRequest.encode({
      ...InternalRaftRequest.decode(EMPTY_BYTES),
      ID: 1n,
      put,
    }).finish();
    return { type: EntryType.normal, data };
  });
  return [...additions, ...puts].map((content, i) => ({ ...content, term: TERM, index: i + 1 }));
}

/** The files of a member that has applied these entries, and has no leader. */
async function addMember(to: SimDisk, position: number, entries: readonly Entry[]): Promise<void> {
  const { dataDir, memberDir, snapDir, walDir, dbPath } = layoutOf(ALL[position]!);
  const machine = machineOf(new SimDisk({ folders: ["/data", dataDir, memberDir, snapDir] }));
  const metadata = encodeWalMetadata({ nodeId: BigInt(position + 1), clusterId: 5n });
  const wal = await createWal(machine.platform, walDir, metadata, {
    segmentBytes: tinyOptions.segmentBytes,
  });
  for (const entry of entries) {
    await timePassesUntil(
      machine,
      wal.save({ term: TERM, vote: 0n, commit: entry.index }, [entry]),
    );
  }
  await timePassesUntil(machine, wal.close());
  const ignore = (): undefined => undefined; // it is never ready
  const options = { ...tinyOptions, dataDir, initialClusterState: "existing" } as const;
  Server.start({ platform: machine.platform }, options, { onFailure: ignore }).catch(ignore);
  await machine.clock.run(500);
  for (const [path, bytes] of machine.disk.tree()) {
    // `db` without the zeros to which it was grown in advance.
    if (bytes !== undefined) to.writeAll(path, path === dbPath ? bytes.slice(0, 64 * 4096) : bytes);
  }
}

let made: Promise<SimDisk> | undefined;

async function cluster(age: "young" | "aged"): Promise<SimDisk> {
  made ??= (async (): Promise<SimDisk> => {
    const disk = new SimDisk();
    const entries = entriesOfCluster();
    for (const position of [0, 1, 2]) {
      await addMember(disk, position, position < 2 ? entries : entries.slice(0, -LAG));
    }
    return disk;
  })();
  const disk = (await made).copy();
  if (age === "aged") for (const directory of ALL) await purge(disk, directory);
  return disk;
}

async function change(
  disk: SimDisk,
  directory: string,
  edit: (db: Backend) => void,
): Promise<void> {
  const machine = machineOf(disk);
  const backend = await Backend.open(machine.platform, layoutOf(directory).dbPath, {
    engine: boltEngine,
  });
  edit(backend);
  await timePassesUntil(machine, backend.close());
}

function changeValue(db: Backend): void {
  const row = revisionBytes(10, 0);
  db.put(
    BUCKETS.key,
    row,
    encodeKeyValue({ ...decodeKeyValue(db.get(BUCKETS.key, row)!), value: bytesOf("other") }),
  );
}

async function together(
  disk: SimDisk,
  directories = ALL,
  gone: readonly string[] = [],
): Promise<ClusterVerdict> {
  const examined: ExaminedDirectory[] = [];
  for (const directory of directories) examined.push(await examine(disk, directory));
  const machine = machineOf(disk);
  const options = {
    scratch: "/data/scratch",
    unreadable: gone.map((path) => ({ path, isGone: true })),
  };
  return (await timePassesUntil(machine, judgeTogether(machine.platform, examined, options)))
    .clusters[0]!;
}

const kindsOf = ({ members }: ClusterVerdict): string[] =>
  members.map(({ verdict }) => verdict.kind);

test("a member that goes back to its previous transaction is named as not compared", async () => {
  const disk = await cluster("aged");
  await change(disk, M1, changeValue);
  const { dbPath } = layoutOf(M1);
  const machine = machineOf(disk.copy());
  const backend = await Backend.open(machine.platform, dbPath, { engine: boltEngine });
  backend.put(BUCKETS.cluster, bytesOf("only in the last root"), EMPTY_BYTES);
  await machine.clock.run(200);
  const bytes = Buffer.from(machine.disk.readAll(dbPath));
  await timePassesUntil(machine, backend.close());
  const at = bytes.indexOf("only in the last root");
  disk.writeAll(dbPath, new Uint8Array(bytes.fill(0, at - (at % 4096), at)));
  const { comparison } = await together(disk);
  assert.deepEqual(
    [comparison!.compared, comparison!.omitted.map(({ directory }) => directory)],
    [[M2, M3], [M1]],
  );
});

test("a member that is behind, and one with an unfinished compaction, are equal to the others", async () => {
  const disk = await cluster("aged");
  for (const directory of ALL) {
    await change(disk, directory, (db) =>
      db.put(BUCKETS.meta, META_KEYS.scheduledCompaction, revisionBytes(30, 0)),
    );
  }
  const { comparison, outlook } = await together(disk);
  assert.deepEqual([outlook, comparison?.outcome, comparison?.right], ["majority", "equal", ALL]);
  assert.equal(comparison?.index, 3 + PUTS);
});

const DIVERGENCES: Readonly<Record<string, readonly [string, (db: Backend) => void]>> = {
  "other keys or values": [M1, changeValue],
  [`revision ${PUTS} instead of ${PUTS + 1}`]: [
    M3,
    (db) => {
      // After a compaction at the new end, the member's own log cannot show that its last write is
      // missing.
      db.delete(BUCKETS.key, revisionBytes(PUTS + 1 - LAG, 0));
      for (const mark of [META_KEYS.scheduledCompaction, META_KEYS.finishedCompaction]) {
        db.put(BUCKETS.meta, mark, revisionBytes(PUTS - LAG, 0));
      }
    },
  ],
  "other leases": [
    M2,
    (db) => db.put(BUCKETS.lease, new Uint8Array(8).fill(1), Uint8Array.of(8, 1, 16, 60)),
  ],
  "other users or roles": [
    M2,
    (db) => db.put(BUCKETS.auth, bytesOf("authRevision"), new Uint8Array(8).fill(9, 7)),
  ],
};

for (const [difference, [directory, edit]] of Object.entries(DIVERGENCES)) {
  test(`a member with ${difference} is named, is not the newest, and is repaired by --fix`, async () => {
    const disk = await cluster("aged");
    await change(disk, directory, edit);
    const found = await together(disk);
    const wrong = found.members[ALL.indexOf(directory)]!;
    assert.deepEqual(
      kindsOf(found),
      ALL.map((each) => (each === directory ? "diverged" : "healthy")),
    );
    assert.deepEqual(conditionOf(wrong.verdict.conditions, "diverged")?.differences, [difference]);
    assert.notEqual(found.newest, wrong);
    assert.deepEqual(waysOut(wrong.facts, wrong.verdict)[0]!.commands, [
      `walnut doctor ${ALL.join(" ")} --fix`,
    ]);
    await fix(disk, wrong);
    const after = await together(disk);
    assert.deepEqual(
      [kindsOf(after), after.comparison?.right],
      [["healthy", "healthy", "healthy"], ALL],
    );
  });
}

test("of two members, only a complete log tells which is right", async () => {
  const [young, aged] = [await cluster("young"), await cluster("aged")];
  for (const disk of [young, aged]) await change(disk, M1, changeValue);
  const told = await together(young, [M1, M2]);
  assert.deepEqual([told.comparison?.outcome, kindsOf(told)], ["log", ["diverged", "healthy"]]);
  const untold = await together(aged, [M1, M2]);
  assert.deepEqual([untold.outlook, untold.newest], ["undecided", undefined]);
  for (const { facts, verdict } of untold.members) {
    assert.deepEqual(
      [verdict.recovery, verdict.lost?.entries, waysOut(facts, verdict)],
      [undefined, null, []],
    );
  }
});

test("a member that has lost db after a purge gets that of another member", async () => {
  const disk = await cluster("aged");
  await disk.removeFile(layoutOf(M2).dbPath);
  await fix(disk, (await together(disk)).members[1]!);
  assert.deepEqual((await together(disk)).comparison?.right, ALL);
});

const CLOCK = { wallNow: () => Date.UTC(2027, 0) };

test("the one survivor of three is not healthy, and gets a cluster of its own", async () => {
  const found = await together(await cluster("aged"), [M1], [M2, M3]);
  assert.deepEqual([found.outlook, kindsOf(found)], ["no-majority", ["blocked"]]);
  const ways = clusterWays(found, CLOCK);
  assert.deepEqual(
    ways.map(({ action, loss }) => [action, loss.kind]),
    [
      ["force-new-cluster", "possible"],
      ["new-cluster", "possible"],
    ],
  );
  assert.match(ways[1]!.commands[1]!, / --initial-cluster=m1=http:\/\/m1:2380 /);
});

test("without a majority, the db of a damaged member comes before a survivor that is behind", async () => {
  const disk = await cluster("aged");
  await disk.removeTree(layoutOf(M1).walDir);
  const ways = clusterWays(await together(disk, [M1, M3], [M2]), CLOCK);
  assert.deepEqual(
    ways.map(({ action, loss }) => [action, loss.entries]),
    [
      ["new-cluster", null],
      ["force-new-cluster", { low: 4 + PUTS - LAG, high: 3 + PUTS }],
    ],
  );
});

test("all members of a new cluster are restored with one number, from the clock", async () => {
  const disk = await cluster("aged");
  for (const directory of [M1, M2]) await disk.removeTree(layoutOf(directory).walDir);
  const found = await together(disk);
  const backup = { path: "s3://bucket/prod", hasHash: true, flags: [], index: 1_000_000 };
  const ways = clusterWays(found, CLOCK, backup).filter(({ action }) => action === "new-cluster");
  assert.equal(ways.length, 2);
  for (const { commands, template = commands } of ways) {
    const bumps = template.flatMap(
      (line) => /--bump-revision=\d{13} --mark-compacted/.exec(line) ?? [],
    );
    assert.deepEqual(bumps, [bumps[0], bumps[0], bumps[0]]);
  }
});

test("the number for a file that the user must name is left to the restore, which knows its revision", async () => {
  const disk = await cluster("aged");
  for (const directory of ALL) {
    disk.writeAll(layoutOf(directory).dbPath, new Uint8Array(4096).fill(1));
  }
  const text = clusterWays(await together(disk), CLOCK)[0]!.template!.join("\n");
  assert.match(text, /prints the flags to add to every restore/);
  assert.doesNotMatch(text, /--bump-revision/);
});

test("without a log and a db, the snapshot files show that a member is one of several", async () => {
  const disk = await cluster("aged");
  await disk.removeTree(layoutOf(M1).walDir);
  disk.writeAll(layoutOf(M1).dbPath, new Uint8Array(4096).fill(1));
  const { facts } = await examine(disk, M1);
  assert.ok(facts.snapshots.length > 0);
  assert.equal(waysOut(facts, judge(facts))[0]?.action, "replace-member");
});

test("the leader is changed after a salvage only if the log has lost entries, too", async () => {
  const disk = await cluster("aged");
  const { dbPath } = layoutOf(M1);
  disk.writeAll(
    dbPath,
    disk
      .readAll(dbPath)
      .slice()
      .fill(0, 0, 2 * 4096),
  );
  const firstWay = async (): Promise<unknown> => {
    const machine = machineOf(disk);
    const facts = await timePassesUntil(
      machine,
      withSalvageFacts(machine.platform, (await examine(disk, M1)).facts),
    );
    // Whether the file alone proves that nothing is lost does not matter here.
    const whole = {
      ...facts,
      salvage: { ...facts.salvage!, report: { ...facts.salvage!.report, loss: null } },
    };
    return waysOut(whole, judge(whole))[0]?.action;
  };
  assert.equal(await firstWay(), "fix");
  const last = (await segmentsOf(disk, M1)).at(-1)!;
  disk.writeAll(last, disk.readAll(last).slice(0, 300));
  assert.equal(await firstWay(), "change-leader");
});

test("after --fix has replaced a log that had lost entries, the report still says to change the leader", async () => {
  const disk = await cluster("young");
  await disk.removeFile(layoutOf(M1).dbPath);
  const last = (await segmentsOf(disk, M1)).at(-1)!;
  disk.writeAll(last, disk.readAll(last).slice().fill(0xee, 200, 210));
  const { facts, verdict, done } = await fix(disk, await examine(disk, M1), true);
  assert.match(done.join("\n"), /Wrote a new log/);
  assert.equal(waysOut(facts, verdict)[0]?.action, "change-leader");
});

for (const log of ["an old copy", "cut off"]) {
  test(`a member whose db is damaged and whose log is ${log} needs another leader, and may not vote after --fix`, async () => {
    const disk = await cluster("young");
    const segments = await segmentsOf(disk, M1);
    const last = disk.readAll(segments.at(-1)!);
    if (log === "cut off") {
      disk.writeAll(segments.at(-1)!, last.slice(0, last.findLastIndex((byte) => byte !== 0) - 2));
    } else for (const segment of segments.slice(1)) await disk.removeFile(segment);
    disk.writeAll(layoutOf(M1).dbPath, new Uint8Array(4096).fill(1));
    const before = await examine(disk, M1);
    assert.equal(waysOut(before.facts, before.verdict)[0]?.action, "change-leader");
    const { plan } = (await fix(disk, before)).verdict;
    const missing = plan!.damagedEnd ?? (await readDamagedEnd(disk, layoutOf(M1)));
    assert.ok(missing!.healedAt > before.facts.start!.log.lastIndex);
  });
}

test("no new cluster is offered while the logs of a majority only lie elsewhere", async () => {
  const disk = await cluster("aged");
  for (const directory of [M1, M2]) {
    await disk.rename(layoutOf(directory).walDir, `${directory}/log`);
  }
  const verdict = await together(disk);
  assert.deepEqual(
    [verdict.outlook, kindsOf(verdict)],
    ["elsewhere", ["blocked", "blocked", "healthy"]],
  );
  const ways = [
    ...clusterWays(verdict, CLOCK),
    ...verdict.members.flatMap((each) => waysOut(each.facts, each.verdict)),
  ];
  assert.deepEqual(
    ways.map(({ commands }) => commands),
    [M1, M2].map((directory) => [`walnut doctor ${directory} --wal-dir ${directory}/log`]),
  );
});

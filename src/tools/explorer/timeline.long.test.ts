import assert from "node:assert/strict";
import { closeSync, mkdtempSync, openSync, readdirSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { HANG_MS } from "../../base/test-support/until.ts";
import { RangeRequest, TxnRequest } from "../../base/proto/generated/etcdserverpb/kv.ts";
import { SeededRandom } from "../../base/test-support/seeded-random.ts";
import { utf8FromText } from "../../base/binary/text.ts";
import { Client } from "../../client/client.ts";
import type { MemberServer } from "../../host/member-server.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import type { ExplorerLocation } from "./dependencies.ts";
import { Fixture } from "./test-support/fixture.ts";
import { startMember, writeSampleKeys } from "./test-support/sample-keys.ts";
import {
  conditional,
  deletionOf,
  operationOf,
  prefixDeletionOf,
  putMany,
  putOf,
  startMemberAt,
} from "./test-support/timeline-history.ts";
import { noCounts } from "./timeline/read/change.ts";
import { SlicedRead } from "./timeline/read/sliced-read.ts";
import type {
  ActivityView,
  ChangeView,
  PointInTimeView,
  RangeView,
  TimelineView,
} from "./timeline/views.ts";
import type { VersionsView } from "./views.ts";

const idOf = (key: string): string => Buffer.from(key).toString("base64url");

test("the timeline and the moments of a directory, also with a damaged log", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "timeline-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, "data");
  const member = await startMember(path);
  await writeSampleKeys(member);
  await member.stop();
  const stopped = await Fixture.open({ path }, join(folder, "stopped"));
  await checkTimeline(stopped, path);
  await stopped.close();

  loseSector(join(path, "member", "wal"));
  const damaged = await Fixture.open({ path }, join(folder, "damaged"));
  await checkLostEntry(damaged, path);
  await damaged.close();
});

/** Overwrites a part of the first segment with zeros. */
function loseSector(walDir: string): void {
  const [segment] = readdirSync(walDir).filter((name) => name.endsWith(".wal"));
  const file = openSync(join(walDir, segment!), "r+");
  writeSync(file, Buffer.alloc(512), 0, 512, 8192);
  closeSync(file);
}

/**
 * `db` has the history, so even the moment after the lost entry can be recovered. Every entry since
 * the first put has made a revision.
 */
async function checkLostEntry(fixture: Fixture, path: string): Promise<void> {
  const { damage } = await fixture.get<TimelineView>("timeline");
  assert.equal(damage.length, 1);
  const chart = await activityOf(fixture);
  assert.deepEqual(chart.damage, damage);
  assert.match(chart.notes.join(" "), /The log lacks the entries \d+ to \d+\./);
  const lost = damage[0]!.index + 1;
  const { versions } = await fixture.get<VersionsView>(`versions?key=${idOf("app/config")}`);
  const [newest] = versions;
  const revision = newest!.revision! - (newest!.request!.index - lost);
  // Nobody knows whose write the lost entry was, so a command for both sides leaves it out.
  const around = await fixture.get<RangeView>(`range?from=${lost - 1}&to=${lost + 3}`);
  assert.ok(around.changes.every(({ index }) => index !== lost));
  assert.match(around.undo!.listing, new RegExp(` --except=(rev:${revision}|${lost})\\b`));

  const commandsAt = async (index: number): Promise<readonly (string | undefined)[]> =>
    (await fixture.get<PointInTimeView>(`moment?index=${index}`)).ways.map(
      ({ commands }) => commands[0],
    );
  const before = lost - 1;
  assert.deepEqual(await commandsAt(before), [
    `walnut recover ${path} --to ${before} -o recovered-${before}.db`,
    `walnut undo ${path} --index ${before}`,
  ]);
  assert.deepEqual(await commandsAt(lost), [
    `walnut recover ${path} --to rev:${revision} -o recovered-${lost}.db`,
  ]);
  const next = lost + 1;
  assert.deepEqual(await commandsAt(next), [
    `walnut recover ${path} --to rev:${revision + 1} -o recovered-${next}.db`,
    `walnut undo ${path} --index ${next}`,
  ]);
}

async function checkTimeline(fixture: Fixture, path: string): Promise<void> {
  const { first, last, segments, damage } = await fixture.get<TimelineView>("timeline");
  assert.ok(last > 70, `${last} entries`);
  assert.deepEqual([first, segments.length, damage.length], [1, 1, 0]);
  const { versions } = await fixture.get<VersionsView>(`versions?key=${idOf("app/gone")}`);
  const { index } = versions[0]!.request!;
  const moment = await fixture.get<PointInTimeView>(`moment?index=${index}`);
  assert.equal(moment.requests.find((request) => request.index === index)?.text, "delete app/gone");
  assert.deepEqual(moment.notes, []);
  assert.equal(
    moment.ways[0]!.commands[0],
    `walnut recover ${path} --to ${index} -o recovered-${index}.db`,
  );
  const latest = await fixture.get<PointInTimeView>(`moment?time=${Date.now()}`);
  assert.ok(latest.index > index && latest.index <= last, `entry ${latest.index}`);
}

/** Reads until the chart is complete. */
async function activityOf(fixture: Fixture, query = ""): Promise<ActivityView> {
  for (;;) {
    const view = await fixture.get<ActivityView>(`activity?${query}`);
    if (view.progress === null) return view;
  }
}

/** A member with a client, whose clock the test sets. */
class Scene {
  readonly clock = { now: Date.UTC(2026, 2, 14, 9) };
  readonly #folder = mkdtempSync(join(tmpdir(), "timeline-"));
  readonly path = join(this.#folder, "data");
  client!: Client;
  #member!: MemberServer;
  readonly #fixtures: Fixture[] = [];

  static async start(t: TestContext): Promise<Scene> {
    const scene = new Scene();
    scene.#member = await startMemberAt(scene.path, scene.clock);
    scene.client = new Client({
      endpoints: [scene.endpoint],
      dialTimeoutMs: HANG_MS,
      callTimeoutMs: HANG_MS,
    });
    t.after(async () => {
      for (const fixture of scene.#fixtures) await fixture.close();
      await scene.stop();
      rmSync(scene.#folder, { recursive: true });
    });
    return scene;
  }

  get endpoint(): string {
    return this.#member.clientUrls[0]!;
  }

  async stop(): Promise<void> {
    this.client.close();
    await this.#member.stop();
  }

  async open(place: ExplorerLocation = { path: this.path }): Promise<Fixture> {
    const fixture = await Fixture.open(
      place,
      join(this.#folder, `scratch-${this.#fixtures.length}`),
    );
    this.#fixtures.push(fixture);
    return fixture;
  }
}

async function changesOf(fixture: Fixture, query = ""): Promise<ChangeView[]> {
  const changes: ChangeView[] = [];
  for (let hasMore = true; hasMore;) {
    const view = await fixture.get<RangeView>(`range?after=${changes.at(-1)?.index ?? 0}&${query}`);
    changes.push(...view.changes);
    ({ hasMore } = view);
  }
  return changes;
}

const countsOf = ({ creates, updates, deletes }: ChangeView): string =>
  `+${creates} ~${updates} -${deletes}`;

/**
 * Requests of all kinds, many without effect. Returns what each did, by the keys before and after
 * it.
 */
async function writeRandomly(
  client: Client,
  seed: number,
): Promise<{ counts: string[]; revision: number }> {
  const random = new SeededRandom(seed);
  const below = (count: number): number => random.next() % count;
  const all = RangeRequest.fromPartial({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });
  const grant = async (): Promise<bigint> => (await client.leaseGrant({ ID: 0n, TTL: 600 })).ID;
  const counts: string[] = [];
  let [lease, revision, before] = [await grant(), 0, new Map<string, number>()];
  for (let i = 0; i < 250; i++) {
    const prefix = `p${below(3)}/`;
    const key = `${prefix}${below(5)}`;
    const both = [putOf(key), deletionOf(`${prefix}${5 + below(2)}`), putOf(`p${below(3)}/7`)];
    const requests = [
      () => client.put(putOf(key)),
      () => client.put(putOf(key, "leased", lease)),
      () => client.put(putOf(`${prefix}${5 + below(2)}`)),
      () => client.txn(conditional(putOf(key), 0)),
      () => client.txn(conditional(deletionOf(key), before.get(key) ?? 5)),
      () => client.txn(TxnRequest.fromPartial({ success: both.map(operationOf) })),
      () => client.deleteRange(deletionOf(key)),
      () => client.deleteRange(prefixDeletionOf(prefix)),
      async () => {
        await client.leaseRevoke(lease);
        lease = await grant();
      },
    ];
    await requests[below(requests.length)]!();
    const { kvs, header } = await client.range(all);
    const after = new Map(kvs.map((pair) => [Buffer.from(pair.key).toString(), pair.modRevision]));
    const created = [...after.keys()].filter((each) => !before.has(each)).length;
    const changed = [...after].filter(([each, modified]) => before.get(each) !== modified).length;
    counts.push(`+${created} ~${changed - created} -${before.size + created - after.size}`);
    [before, revision] = [after, header!.revision];
  }
  return { counts, revision };
}

test("each request has what it did to the keys: also after a compaction", async (t) => {
  const scene = await Scene.start(t);
  const { counts, revision } = await writeRandomly(scene.client, 1);
  const live = await scene.open({ client: scene.client, endpoint: scene.endpoint });
  const effective = counts.filter((each) => each !== "+0 ~0 -0");
  assert.deepEqual((await changesOf(live)).map(countsOf), effective);
  const stored = await activityOf(live);
  assert.deepEqual(
    [stored.axis, stored.notes],
    ["revision", ["A database has no times, so the axis shows revisions."]],
  );
  assert.match(
    stored.copy,
    new RegExp(`^A copy of the running server's history as of 2.*, up to revision ${revision}$`),
  );

  await scene.client.compact({ revision: revision >> 1, physical: true });
  await scene.stop();
  const fixture = await scene.open();
  const changes = await changesOf(fixture);
  assert.deepEqual(changes.map(countsOf), counts);
  const revisions = changes.flatMap((change) => change.revision ?? []);
  assert.deepEqual(
    revisions,
    Array.from({ length: revision - 1 }, (_, i) => 2 + i),
  );
  const { bars, total, axis } = await activityOf(fixture);
  assert.deepEqual([axis, total], ["revision", stored.total], "the clock stood still");
  assert.equal(
    bars.reduce((keys, { deletes }) => keys + deletes, 0),
    total.deletes,
  );
});

test("a transaction whose conditions were not met does not get the revision of the put before it", async (t) => {
  const scene = await Scene.start(t);
  await scene.client.put(putOf("a"));
  await scene.client.txn(conditional(putOf("a"), 0));
  await scene.stop();
  assert.deepEqual((await changesOf(await scene.open())).map(countsOf), ["+1 ~0 -0", "+0 ~0 -0"]);
});

test("the keys of a lease belong to its own end, and not to a later deletion that found none", async (t) => {
  const scene = await Scene.start(t);
  const { client } = scene;
  const { ID: lease } = await client.leaseGrant({ ID: 0n, TTL: 600 });
  await putMany(client, "jobs/", 25, lease);
  await client.leaseRevoke(lease);
  await client.deleteRange(prefixDeletionOf("jobs/"));
  await scene.stop();
  assert.deepEqual((await changesOf(await scene.open())).slice(-2).map(countsOf), [
    "+0 ~0 -25",
    "+0 ~0 -0",
  ]);
});

test("bars are at the times of their requests, and a mass deletion belongs to the request that found the keys", async (t) => {
  const scene = await Scene.start(t);
  const { client, clock } = scene;
  const { ID: lease } = await client.leaseGrant({ ID: 0n, TTL: 6000 });
  const { ID: unused } = await client.leaseGrant({ ID: 0n, TTL: 6000 });
  await putMany(client, "app/", 30);
  await putMany(client, "nodes/", 25, lease);
  clock.now += 600_000;
  // An outdated revision, which only db shows.
  await client.txn(conditional(putOf("app/key-1"), 1000));
  await client.deleteRange(prefixDeletionOf("app/"));
  clock.now += 600_000;
  await client.deleteRange(prefixDeletionOf("app/"));
  await client.leaseRevoke(lease);
  clock.now += 600_000;
  await client.leaseRevoke(unused);
  await scene.stop();

  const fixture = await scene.open();
  const { bars, deletions, notes, caption, ticks } = await activityOf(fixture);
  assert.equal(caption, "Keys per 20 seconds, UTC");
  assert.deepEqual(notes, [
    "Times are exact, by the clock of the member that received each request.",
  ]);
  assert.deepEqual(
    [ticks[0], ticks.at(-1)!.text],
    [{ at: 0, text: "09:00", date: "2026-03-14" }, "09:30"],
  );
  assert.deepEqual(
    bars
      .filter(({ range }) => range !== null)
      .map(({ label, creates, updates, deletes }) => [label.slice(11), creates, updates, deletes]),
    [["09:00:00", 55, 0, 0], ["09:10:00", 0, 0, 30], ["09:20:00", 0, 0, 25], ["09:30:00", 0, 0, 0]], // prettier-ignore
  );
  assert.deepEqual(
    deletions.map(({ keys, what, when, isLeaseEnd }) => [keys, what, when.slice(11), isLeaseEnd]),
    [[30, "app/", "09:10:00 UTC", false], [25, "nodes/", "09:20:00 UTC", true]], // prettier-ignore
  );
  const undoOf = async (label: string): Promise<string | undefined> => {
    const { from, to } = bars.find((bar) => bar.label.endsWith(label))!.range!;
    return (await fixture.get<RangeView>(`range?from=${from}&to=${to}`)).undo?.listing;
  };
  assert.equal(await undoOf("09:10:00"), `walnut undo ${scene.path} --from=rev:57 --to=rev:57`);
  assert.equal(await undoOf("09:30:00"), undefined);
  assert.deepEqual((await changesOf(fixture, "only=deletes")).map(countsOf), [
    "+0 ~0 -30",
    "+0 ~0 -25",
  ]);
  for (const bad of [
    "range?from=9&to=3",
    "range?to=x",
    "range?namespace=a%20b",
    "range?deletion=x",
    "range?prefix=a%00b",
    "range?user=",
    "activity?first=-1",
  ]) {
    assert.equal((await fetch(`${fixture.server.url}api/${bad}`)).status, 400, bad);
  }
});

test("every mass deletion is listed, and the commands have the flags of the source", async (t) => {
  const scene = await Scene.start(t);
  const prefixes = Array.from({ length: 10 }, (_, i) => `p${i}/`);
  for (const prefix of prefixes) await putMany(scene.client, prefix, 20);
  for (const prefix of prefixes) await scene.client.deleteRange(prefixDeletionOf(prefix));
  await scene.stop();
  const fixture = await scene.open({
    path: scene.path,
    connection: { flags: { "cluster-dir": "/etc/walnut" }, variables: [] },
  });
  const { deletions } = await activityOf(fixture);
  assert.deepEqual(
    deletions.map(({ what }) => what),
    prefixes,
  );
  const { undo } = await fixture.get<RangeView>(`range?from=${deletions[0]!.range.from}`);
  const { versions } = await fixture.get<VersionsView>(`versions?key=${idOf("p0/key-0")}`);
  for (const command of [undo!.listing, versions[0]!.undo!.commands[0]!]) {
    assert.match(command, / --cluster-dir=\/etc\/walnut /);
  }
});

test("a filter selects parts of requests, and each of its fields becomes a flag", async (t) => {
  const scene = await Scene.start(t);
  const { client } = scene;
  await putMany(client, "app/a/", 2);
  await putMany(client, "app/b/", 2);
  await putMany(client, "big/a/", 1_000);
  const from = (await changesOf(await scene.open())).at(-1)!.index + 1;
  const writes = [deletionOf("app/a/key-0"), putOf("app/a/key-1"), deletionOf("app/b/key-0")];
  await client.txn(TxnRequest.fromPartial({ success: writes.map(operationOf) }));
  await client.deleteRange(prefixDeletionOf("app/"));
  await client.deleteRange(prefixDeletionOf("big/"));
  await scene.stop();

  const fixture = await scene.open();
  const selected = async (filter: string): Promise<string[]> => {
    const { changes, undo } = await fixture.get<RangeView>(`range?from=${from}&${filter}`);
    const rows = changes.map((change) => {
      const marks = `${change.isPartial ? " in part" : ""}${change.mayDeleteMore ? " or more" : ""}`;
      return `${change.key.text} ${countsOf(change)}${marks}`;
    });
    return [...rows, undo?.listing.replace(`walnut undo ${scene.path} `, "") ?? "no command"];
  };
  assert.deepEqual(await selected("prefix=app/a/"), [
    "app/a/ +0 ~1 -1 in part",
    "app/a/key-1 +0 ~0 -1 in part",
    "--from=rev:1006 --to=rev:1007 --prefix=app/a/",
  ]);
  assert.deepEqual(await selected("prefix=app/a/key-0&only=deletes"), [
    "app/a/key-0 +0 ~0 -1 in part",
    "--from=rev:1006 --to=rev:1006 --prefix=app/a/key-0 --only-deletes",
  ]);
  // The record has only the number of so many keys.
  assert.deepEqual(await selected("prefix=big/a/"), [
    "big/a/ +0 ~0 -0 in part or more",
    "--from=rev:1008 --to=rev:1008 --prefix=big/a/",
  ]);
  assert.deepEqual(await selected("prefix=other/"), ["no command"]);
  assert.deepEqual(await selected("user=ann"), ["no command"]);
});

test("the command of a deletion leaves out what was written between its requests, in parts if that is much", async (t) => {
  const scene = await Scene.start(t);
  const { client } = scene;
  await putMany(client, "app/", 1_004);
  await client.put(putOf("app/counter"));
  for (let i = 0; i < 1_004; i++) {
    await client.deleteRange(deletionOf(`app/key-${i}`));
    await client.put(putOf(i === 0 ? "other" : "app/counter"));
  }
  await scene.stop();
  const fixture = await scene.open();
  const [deletion, ...others] = (await activityOf(fixture)).deletions;
  assert.deepEqual([deletion!.keys, others], [1_004, []]);
  const { range, filter } = deletion!;
  assert.deepEqual(filter, { deletion: range.from, prefix: "app/", onlyDeletes: true });
  const partFrom = (from: number, only = ""): Promise<RangeView> =>
    fixture.get(`range?from=${from}&to=${range.to}&deletion=${range.from}&prefix=app/${only}`);

  const whole = await partFrom(range.from, "&only=deletes");
  assert.deepEqual([whole.requests, whole.next], [1_004, null]);
  assert.match(
    whole.undo!.listing,
    / --from=rev:1007 --to=rev:3013 --prefix=app\/ --only-deletes$/,
  );

  // Without that field, each put between the deletions is an exception.
  const first = await partFrom(range.from);
  assert.deepEqual([first.requests, first.total.deletes, first.total.updates], [1_002, 1_002, 0]);
  assert.match(
    first.undo!.listing,
    / --from=rev:1007 --to=rev:3009 --prefix=app\/ --except=rev:1010,1012,.*,3008$/,
  );
  const second = await partFrom(first.next!);
  assert.deepEqual([second.requests, second.next], [2, null]);
  assert.match(
    second.undo!.listing,
    / --from=rev:3011 --to=rev:3013 --prefix=app\/ --except=rev:3012$/,
  );
});

test("a member without changes has an empty chart, and one without db has the same counts", async (t) => {
  const scene = await Scene.start(t);
  const empty = await activityOf(await scene.open());
  assert.deepEqual([empty.bars, empty.deletions], [[], []]);
  assert.match(empty.copy, /^A copy of the running member's log as of /);
  await scene.client.put({ ...putOf(""), key: utf8FromText("long/".repeat(1000)) });
  await scene.stop();
  const [long] = await changesOf(await scene.open());
  assert.deepEqual([long!.revision, long!.key.id, long!.key.text.length], [2, "", 501]);
  rmSync(join(scene.path, "member", "snap", "db"));
  const { total } = await activityOf(await scene.open());
  assert.deepEqual(total, { ...noCounts(), creates: 1 });
});

test("only a log without a record is first shown as bare requests, until their outcomes are known", async (t) => {
  const scene = await Scene.start(t);
  await putMany(scene.client, "app/", 30);
  await scene.client.deleteRange(prefixDeletionOf("app/"));
  await scene.stop();

  // A slice ends whenever a new step begins, so each step is seen, as it is in a long log.
  let lastStep: string | undefined;
  t.mock.getter(SlicedRead.prototype, "isSliceOver", function (this: SlicedRead) {
    const isNewStep = this.progress?.step !== lastStep;
    lastStep = this.progress?.step;
    return isNewStep;
  });
  const readViews = async (): Promise<ActivityView[]> => {
    const fixture = await scene.open();
    const views: ActivityView[] = [];
    while (views.at(-1)?.progress !== null) views.push(await fixture.get<ActivityView>("activity"));
    return views;
  };
  const recorded = await readViews();
  assert.ok(recorded.every(({ awaitsOutcomes }) => !awaitsOutcomes));

  rmSync(layoutOf(scene.path).outcomesDir, { recursive: true });
  const views = await readViews();
  const previews = views.filter(({ progress }) => progress?.step === "Working out the outcomes");
  assert.notEqual(previews.length, 0);
  const openRequests = (await changesOf(await scene.open())).length;
  for (const { awaitsOutcomes, total, deletions } of previews) {
    assert.deepEqual(
      [awaitsOutcomes, total, deletions],
      [true, { ...noCounts(), openRequests }, []],
    );
  }

  const { awaitsOutcomes, total, deletions } = views.at(-1)!;
  assert.deepEqual([awaitsOutcomes, total], [false, { ...noCounts(), creates: 30, deletes: 30 }]);
  assert.deepEqual(deletions, recorded.at(-1)!.deletions);
  assert.equal(deletions[0]?.keys, 30);
});

test("a running server with a large database first shows its newest revisions, and then all", async (t) => {
  const scene = await Scene.start(t);
  const { client, endpoint } = scene;
  for (let i = 0; i < 20; i++) await client.put(putOf(`large/${i}`, "x".repeat(2 ** 20)));
  await putMany(client, "app/", 1_200);
  await client.put(putOf("app/key-1"));
  const { header } = await client.deleteRange(prefixDeletionOf("app/"));
  const live = await scene.open({ client, endpoint });
  const first = await live.get<ActivityView>("activity");
  assert.equal(first.progress?.step, "Copying the database");
  assert.deepEqual(first.total, { ...noCounts(), creates: 998, updates: 1, deletes: 1_200 });
  assert.match(first.notes.join(), /only the newest/);
  const whole = await activityOf(live);
  assert.deepEqual(whole.total, { ...noCounts(), creates: 1_220, updates: 1, deletes: 1_200 });
  assert.equal(whole.bars.find(({ range }) => range !== null)!.range!.from, 2);
  assert.doesNotMatch(whole.notes.join(), /only the newest/);

  await client.compact({ revision: header!.revision - 3, physical: true });
  const compacted = await (await scene.open({ client, endpoint })).get<ActivityView>("activity");
  assert.deepEqual(compacted.total, { ...noCounts(), creates: 1, updates: 1, deletes: 1_200 });
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import { settle, SimClock } from "../../../../sim/clock.ts";
import { SimDisk } from "../../../../sim/disk.ts";
import { CodedError } from "../../../base/errors.ts";
import { latin1FromBytes } from "../../../base/binary/text.ts";
import type { TextKeyRange } from "../../../storage/mvcc/key-index/key-index.ts";
import type { WatchEvent } from "../../../storage/mvcc/watch/watch-event.ts";
import type { Watcher } from "../../../storage/mvcc/watch/watcher.ts";
import { storeFixture, type StoreFixture } from "../../../storage/mvcc/test-support/fixture.ts";
import { Event } from "../../../base/proto/generated/mvccpb/kv.ts";
import { LeaderLoss } from "../cluster/leader-loss.ts";
import { noMetrics } from "../metrics.ts";
import { RequestError } from "../errors.ts";
import {
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  machineOf,
} from "../test-support/fixture.ts";
import type {
  WatchCreation,
  WatchNotice,
  WatchPermission,
  WatchStream,
  WatchStreamReceiver,
} from "./watch-contract.ts";
import { WatchStreams, type WatchStreamsDependencies } from "./watch-streams.ts";

const ONE: TextKeyRange = { key: "a", end: undefined };

const creation = (fields: Partial<WatchCreation> = {}): WatchCreation => ({
  span: ONE,
  startRevision: 0,
  withoutPuts: false,
  withoutDeletes: false,
  withPrevious: false,
  inFragments: false,
  reportsProgress: false,
  watchId: 0,
  ...fields,
});

/** Records all responses as text: `1 created @5`, `1 +a@6`, `-1 progress @6`. */
class RecordingReceiver implements WatchStreamReceiver {
  isReady = true;
  readonly lines: string[] = [];

  onEvents({ id }: Watcher, events: readonly WatchEvent[], revision: number): void {
    const shown = events.map((event) => {
      const { type, kv } = Event.decode(event.encoded(false));
      return `${type === 1 ? "-" : "+"}${latin1FromBytes(kv!.key)}@${kv!.modRevision}`;
    });
    this.lines.push(`${id} ${shown.join(" ")} @${revision}`);
  }

  onNotice({
    watchId,
    created,
    canceled,
    revision,
    compactRevision,
    rejection,
  }: WatchNotice): void {
    const what = [
      created ? "created" : "",
      canceled ? "canceled" : "",
      created || canceled ? "" : "progress",
    ];
    const why = rejection instanceof CodedError ? ` ${(rejection as CodedError<string>).code}` : "";
    const compacted = compactRevision === 0 ? "" : ` compacted ${compactRevision}`;
    this.lines.push(
      `${watchId} ${what.filter((word) => word !== "").join(" ")} @${revision}${compacted}${why}`,
    );
  }

  onEnd(error: unknown): void {
    this.lines.push(`end ${(error as CodedError<string>).code}`);
  }
}

/** Permits whatever `rules` does not deny. */
const accessWith = (rules: Partial<WatchPermission>): WatchStreamsDependencies["access"] => ({
  watchPermissionOf: () => ({
    mayWatch: () => undefined,
    maybeDenial: () => undefined,
    ...rules,
  }),
});

interface Fixture {
  readonly s: StoreFixture;
  readonly clock: SimClock;
  readonly streams: WatchStreams;
  readonly received: RecordingReceiver;
  readonly stream: WatchStream;
  readonly failures: unknown[];
  hasLeader: boolean;
}

async function fixture(
  t: Parameters<typeof storeFixture>[0],
  options: Partial<WatchStreamsDependencies> & { readonly requiresLeader?: boolean } = {},
): Promise<Fixture> {
  const s = await storeFixture(t);
  const clock = new SimClock();
  const failures: unknown[] = [];
  const state = { hasLeader: true };
  const streams = new WatchStreams({
    metrics: noMetrics,
    clock,
    random: new SeededRandom(1),
    progressMs: 60_000,
    leaderLoss: new LeaderLoss({ clock, electionMs: 1000, hasLeader: () => state.hasLeader }),
    diskStall: { onFallenBehind: () => () => undefined },
    access: accessWith({}),
    linearizableReads: { wait: () => Promise.resolve() },
    failureHandler: { fail: (error) => failures.push(error) },
    ...options,
  });
  streams.attach(s.store);
  const received = new RecordingReceiver();
  const stream = streams.open(received, { requiresLeader: options.requiresLeader ?? false }, {});
  t.after(() => {
    stream.close();
    streams.close(new RequestError("SERVER_STOPPED", "the member is stopping"));
    assert.equal(clock.timers, 0, "no timer is left");
    assert.equal(streams.watcherCount, 0, "no watcher is left");
    assert.deepEqual(failures, []);
  });
  return Object.assign(state, { s, clock, streams, received, stream, failures });
}

test("watcher IDs are assigned from 0 or chosen by the client, and are free again after a cancel", async (t) => {
  const { stream, received } = await fixture(t);
  for (const watchId of [0, 1, 1, 0, -5, 0]) stream.create(creation({ watchId }));
  stream.cancel(1);
  stream.cancel(99);
  stream.create(creation({ watchId: 1 }));
  assert.deepEqual(received.lines, [
    "0 created @1",
    "1 created @1",
    "-1 created canceled @1 WATCH_ID_TAKEN",
    "2 created @1",
    "-5 created @1",
    "3 created @1",
    "1 canceled @1",
    "1 created @1",
  ]);
});

test("invalid watch requests are rejected with their first error, and the stream stays open", async (t) => {
  const { stream, received, s } = await fixture(t, {
    access: accessWith({
      mayWatch: ({ key }) => {
        if (key === "secret") throw new RequestError("SERVER_NOT_SUPPORTED", "no");
      },
    }),
  });
  stream.create(creation({ span: { key: "b", end: "a" } }));
  stream.create(creation({ span: { key: "b", end: "b" } }));
  stream.create(creation({ span: { key: "secret", end: "a" } }));
  stream.create(creation({ span: { key: "secret", end: "a" }, startRevision: -1 }));
  stream.create(creation({ span: { key: "b", end: "" } }));
  s.put("c");
  assert.deepEqual(received.lines, [
    "-1 created canceled @1 WATCH_RANGE_EMPTY",
    "-1 created canceled @1 WATCH_RANGE_EMPTY",
    "-1 created canceled @1 SERVER_NOT_SUPPORTED",
    "-1 created canceled @1 MVCC_COMPACTED",
    "0 created @1",
    "0 +c@2 @2",
  ]);
});

const DENIAL = new RequestError("SERVER_NOT_SUPPORTED", "no");

test("a watcher that is denied gets no event before the review reaches it, and the others of its stream go on", async (t) => {
  let checks = 0;
  const maybeDenial = ({ key }: TextKeyRange): Error | undefined => {
    checks++;
    return key === "open" ? undefined : DENIAL;
  };
  const { streams, stream, received, s } = await fixture(t, {
    access: accessWith({ maybeDenial }),
  });
  s.put("behind");
  for (const key of ["open", "written", "quiet"]) {
    stream.create(creation({ span: { key, end: undefined } }));
  }
  stream.create(creation({ span: { key: "behind", end: undefined }, startRevision: 2 }));
  received.lines.length = 0;
  streams.reviewPermissions();
  assert.equal(checks, 0, "the change itself does no work for each watcher");
  s.put("written");
  s.put("open");
  await settle();
  stream.requestProgress();
  assert.deepEqual(received.lines.splice(0).sort(), [
    "-1 progress @4",
    "0 +open@4 @4",
    "1 canceled @3 SERVER_NOT_SUPPORTED",
    "2 canceled @4 SERVER_NOT_SUPPORTED",
    "3 canceled @4 SERVER_NOT_SUPPORTED",
  ]);
  checks = 0;
  s.put("open");
  assert.deepEqual(received.lines, ["0 +open@5 @5"]);
  assert.equal(checks, 0, "after the review, events are not checked");
});

test("a review yields to other work, is repeated for a change behind it, and reads no closed tables", async (t) => {
  const checked: string[] = [];
  const maybeDenial = ({ key }: TextKeyRange): undefined => {
    checked.push(key);
    clock.advance(2);
    if (checked.length === 2) streams.reviewPermissions();
    if (checked.length === 4) void clock.yield().then(() => streams.detach());
  };
  const { streams, stream, s, clock } = await fixture(t, { access: accessWith({ maybeDenial }) });
  for (const key of "abc") stream.create(creation({ span: { key, end: undefined } }));
  streams.reviewPermissions();
  for (let turn = 0; turn < 10; turn++) await settle();
  assert.equal(checked.join(""), "abca");
  streams.reviewPermissions();
  streams.attach(s.store);
  for (let turn = 0; turn < 10; turn++) await settle();
  assert.equal(checked.join(""), "abcaabc");
});

test("a watcher whose permission ends while its token is checked is not created", async (t) => {
  const access = accessWith({ mayWatch: () => Promise.resolve(), maybeDenial: () => DENIAL });
  const { stream, received } = await fixture(t, { access });
  stream.create(creation());
  await settle();
  assert.deepEqual(received.lines, ["-1 created canceled @1 SERVER_NOT_SUPPORTED"]);
});

test("past events are sent after the creation response, in a later iteration, with the store's revision", async (t) => {
  const { stream, received, s } = await fixture(t);
  s.put("a");
  s.put("a");
  s.put("b");
  stream.create(creation({ startRevision: 2 }));
  assert.deepEqual(received.lines, ["0 created @4"]);
  await settle();
  s.put("a");
  assert.deepEqual(received.lines, ["0 created @4", "0 +a@2 +a@3 @4", "0 +a@5 @5"]);
});

test("a watch far in the future ends as compacted; a nearer one waits, and so does that of grpc-proxy", async (t) => {
  const { stream, received, s } = await fixture(t);
  s.put("a");
  stream.create(creation({ startRevision: 1_000_003, watchId: 7 }));
  stream.create(creation({ startRevision: 1_000_002, watchId: 8 }));
  stream.create(creation({ startRevision: 2 ** 63, watchId: 9 }));
  await settle();
  stream.cancel(7);
  assert.deepEqual(received.lines, [
    "7 created @2",
    "8 created @2",
    "9 created @2",
    "7 canceled @0 compacted 2",
    "7 canceled @2",
  ]);
});

test("a compacted start revision is reported after the creation response; the watch ID stays in use until it is canceled", async (t) => {
  const { stream, received, s } = await fixture(t);
  for (let i = 0; i < 5; i++) s.put("a");
  await s.compact(4);
  stream.create(creation({ startRevision: 3, watchId: 7 }));
  await settle();
  stream.create(creation({ watchId: 7 }));
  stream.create(creation());
  stream.requestProgress();
  stream.cancel(7);
  stream.cancel(7);
  stream.requestProgress();
  assert.deepEqual(received.lines, [
    "7 created @6",
    "7 canceled @0 compacted 4",
    "-1 created canceled @6 WATCH_ID_TAKEN",
    "0 created @6",
    "7 canceled @6",
    "-1 progress @6",
  ]);
});

test("progress is reported only when all watchers of the stream have received all events", async (t) => {
  const { stream, received, s } = await fixture(t);
  stream.requestProgress();
  assert.deepEqual(received.lines, [], "without watchers there is no progress response");
  s.put("a");
  stream.create(creation());
  stream.requestProgress();
  stream.create(creation({ startRevision: 1 }));
  stream.requestProgress();
  await settle();
  stream.requestProgress();
  stream.create(creation({ startRevision: 4 }));
  s.put("b");
  stream.requestProgress();
  s.put("b");
  stream.requestProgress();
  assert.deepEqual(received.lines, [
    "0 created @2",
    "-1 progress @2",
    "1 created @2",
    "1 +a@2 @2",
    "-1 progress @2",
    "2 created @2",
    "-1 progress @4",
  ]);
});

test("progress does not overtake events that a slow client has not received", async (t) => {
  const { stream, received, s } = await fixture(t, { progressMs: 1000 });
  stream.create(creation({ reportsProgress: true }));
  s.put("a");
  received.isReady = false;
  s.put("a");
  received.isReady = true;
  stream.requestProgress();
  assert.deepEqual(received.lines.slice(1), ["0 +a@2 @2"]);
  stream.resume();
  await settle();
  stream.requestProgress();
  assert.deepEqual(received.lines.slice(2), ["0 +a@3 @3", "-1 progress @3"]);
});

test("a watcher with progress notifications receives them at intervals without events", async (t) => {
  const { stream, received, s, clock } = await fixture(t, { progressMs: 1000 });
  stream.create(creation());
  stream.create(creation({ span: { key: "b", end: undefined }, reportsProgress: true }));
  const interval = 1100; // with all of the jitter
  s.put("a");
  clock.advance(interval);
  assert.deepEqual(received.lines.slice(2), ["0 +a@2 @2", "1 progress @2"]);
  s.put("b");
  clock.advance(interval);
  assert.deepEqual(received.lines.slice(4), ["1 +b@3 @3"]);
  clock.advance(interval);
  assert.deepEqual(received.lines.slice(5), ["1 progress @3"]);
  stream.cancel(1);
  clock.advance(3 * interval);
  assert.deepEqual(received.lines.slice(6), ["1 canceled @3"]);
});

test("a stream that requires a leader ends after three election timeouts without one", async (t) => {
  const p = await fixture(t, { requiresLeader: true });
  const other = new RecordingReceiver();
  const patient = p.streams.open(other, { requiresLeader: false }, {});
  p.stream.create(creation());
  p.hasLeader = false;
  p.clock.advance(2000);
  p.hasLeader = true;
  p.clock.advance(1000);
  p.hasLeader = false;
  p.clock.advance(2999);
  assert.deepEqual(p.received.lines, ["0 created @1"]);
  p.clock.advance(1);
  assert.deepEqual(p.received.lines, ["0 created @1", "end SERVER_NO_LEADER"]);
  p.s.put("a");
  p.stream.create(creation());
  assert.equal(p.received.lines.length, 2);
  assert.deepEqual(other.lines, []);
  assert.equal(p.streams.streamCount, 1);
  patient.close();
});

test("when the member stops, all open and new streams end", async (t) => {
  const { streams, received, stream, s } = await fixture(t);
  stream.create(creation());
  streams.close(new RequestError("SERVER_STOPPED", "the member is stopping"));
  s.put("a");
  const late = new RecordingReceiver();
  streams.open(late, { requiresLeader: true }, {}).create(creation());
  assert.deepEqual(received.lines, ["0 created @1", "end SERVER_STOPPED"]);
  assert.deepEqual(late.lines, ["end SERVER_STOPPED"]);
});

test("an unreadable history stops the member", async (t) => {
  const { streams, stream, s, failures } = await fixture(t);
  s.put("a");
  const { revisionBytes } = await import("../../../storage/mvcc/revisions/revision.ts");
  s.backend.put("key", revisionBytes(2, 0), Uint8Array.of(1, 2, 3));
  stream.create(creation({ startRevision: 1 }));
  await settle();
  assert.equal(failures.length, 1);
  failures.length = 0;
  assert.equal(streams.unsyncedCount, 1);
});

test("a member sends applied changes to its watchers, and ends their streams when it stops", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  const { member, clock } = running;
  const received = new RecordingReceiver();
  const stream = member.watches.open(received, { requiresLeader: true });
  stream.create(creation({ startRevision: 1, reportsProgress: true }));
  for (const value of ["1", "2"]) {
    await timePassesUntil({ clock }, member.writes.put(putRequest("a", value)));
  }
  await settle();
  assert.deepEqual(received.lines, ["0 created @1", "0 +a@2 @2", "0 +a@3 @3"]);
  await stopMember(running);
  assert.equal(received.lines.at(-1), "end SERVER_STOPPED");
});

test("a watcher that resumes after a restart misses no events", async () => {
  const disk = new SimDisk();
  const first = await startMember(machineOf(disk));
  for (const value of ["1", "2", "3"]) {
    await timePassesUntil(first, first.member.writes.put(putRequest("a", value)));
  }
  await stopMember(first);
  const second = await startMember(machineOf(disk, 2));
  const received = new RecordingReceiver();
  second.member.watches
    .open(received, { requiresLeader: false })
    .create(creation({ startRevision: 3 }));
  await settle();
  assert.deepEqual(received.lines, ["0 created @4", "0 +a@3 +a@4 @4"]);
  await stopMember(second);
});

test("a client with many requests that wait for a permission check is paused, not ended", async (t) => {
  const { streams } = await fixture(t, {
    access: accessWith({ mayWatch: () => Promise.resolve() }),
  });
  let isPaused = false;
  const received = Object.assign(new RecordingReceiver(), {
    onBacklog: (isFull: boolean) => {
      isPaused = isFull;
    },
  });
  const stream = streams.open(received, { requiresLeader: false }, {});
  const mustWait = (): boolean => isPaused;
  for (let i = 0; i < 1_200; i++) {
    while (mustWait()) await settle();
    stream.create(creation());
  }
  await settle();
  assert.deepEqual([received.lines.length, received.lines.at(-1)], [1_200, "1199 created @1"]);
});

test("after autopilot's compaction, progress goes once to quiet watchers that have asked, or with the option to all", async (t) => {
  for (const progressOnCompaction of [false, true]) {
    const { streams, stream, received, s } = await fixture(t, { progressOnCompaction });
    for (const key of ["b", "/registry/pods/"]) {
      stream.create(creation({ span: { key, end: undefined } }));
    }
    stream.create(creation({ reportsProgress: true }));
    s.put("c");
    s.put("b");
    streams.keepResumable(3, !progressOnCompaction); // with the flag, any compaction counts
    streams.keepResumable(3, !progressOnCompaction);
    const unasked = progressOnCompaction ? ["1 progress @3"] : [];
    assert.deepEqual(received.lines.slice(3), ["0 +b@3 @3", ...unasked, "2 progress @3"]);
  }
});

test("a slow client gets that progress later, but not for a watcher that has missed a change", async (t) => {
  const { streams, stream, received, s, clock } = await fixture(t);
  for (const key of ["a", "b"]) {
    stream.create(creation({ span: { key, end: undefined }, reportsProgress: true }));
  }
  received.isReady = false;
  for (const key of ["b", "c", "c"]) s.put(key);
  await s.compact(4);
  streams.keepResumable(4);
  assert.deepEqual(received.lines.slice(2), []);
  received.isReady = true;
  stream.resume();
  await settle();
  clock.advance(1000);
  assert.deepEqual(received.lines.slice(2), ["1 canceled @0 compacted 4", "0 progress @4"]);
});

test("a defragmentation right after a compaction frees the space, although a watcher does not read", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  const { member } = running;
  const hung = new RecordingReceiver();
  member.watches.open(hung, { requiresLeader: false }).create(creation());
  hung.isReady = false;
  for (let i = 0; i < 40; i++) {
    await timePassesUntil(running, member.writes.put(putRequest("a", "v".repeat(50_000))));
  }
  await timePassesUntil(running, member.writes.compact({ revision: 41, physical: false }));
  await timePassesUntil(running, member.maintenance.defragment());
  assert.ok(member.maintenance.status().dbSize < 500_000);
  await stopMember(running);
});

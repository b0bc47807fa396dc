/** Tests of the sentences and causes that follow from the members' events. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { byClock, type EventRecord, type MemberEvent, parseEventRecord } from "./events.ts";
import { incidentsOf, maybeOwnIncident } from "./incidents.ts";

const record = (id: number, ...events: object[]): EventRecord => ({
  clusterId: "c",
  memberId: String(id),
  electionMs: 1_000,
  now: 100_000,
  names: { 1: "m1", 2: "m2", 3: "m3" },
  events: events.map((event) => ({ term: 2, ...event }) as MemberEvent),
});

/** m3 led in term 2, and was last heard at 50 s. */
const ELECTED = {
  kind: "leader",
  at: 51_300,
  term: 3,
  leader: "2",
  former: "3",
  formerTerm: 2,
  lostAt: 50_000,
};
const TOLD = { kind: "transfer", at: 50_000, why: "told" };
const silence = (peer: number, more = {}) => ({
  kind: "silence",
  at: 50_000,
  ms: 3_000,
  peer: String(peer),
  wasLeader: peer !== 3,
  ...more,
});
const stall = (cause: string, more = {}) => ({
  kind: "stall",
  at: 50_050,
  ms: 1_400,
  cause,
  ...more,
});
const followers = (more = {}) => [
  record(1, silence(3, more), ELECTED),
  record(2, silence(3, more), ELECTED),
];
const told = (...records: EventRecord[]) =>
  incidentsOf(records, 0).map(({ kind, cause, member }) => `${kind} ${cause} ${member}`);

test("an election is told once, with the stall of the former leader, and its log has the same sentence", () => {
  const late = { ...ELECTED, at: 51_500, lostAt: 51_500 };
  const former = record(3, stall("cpu-limit"), late);
  const sentence =
    "m2 replaced m3 as leader. m3 was throttled by its CPU limit for 1.4 s. Raise the limit.";
  assert.deepEqual(incidentsOf([...followers(), former], 0), [
    { time: 51_300, kind: "election", member: "m3", cause: "cpu-limit", sentence, ms: 1_400 },
  ]);
  assert.equal(maybeOwnIncident(former, former.events[1]!)?.sentence, sentence);
});

test("the cause is unknown without the former leader's own evidence", () => {
  const unknown = "election unknown null";
  assert.deepEqual(told(...followers()), [unknown]);
  assert.deepEqual(told(...followers({ failure: "refused" })), [unknown]);
  assert.deepEqual(told(...followers(), record(3)), [unknown]);
  for (const other of [{ ms: 550 }, { at: 40_000 }, { at: 60_000 }, { term: 3 }]) {
    assert.ok(
      told(...followers(), record(3, stall("disk", other))).includes(unknown),
      JSON.stringify(other),
    );
  }
});

test("a stall that may have begun with another cause gives an election its member, but no cause", () => {
  const mixed = stall("pause", { ms: 11_000, isMixed: true });
  assert.deepEqual(told(...followers(), record(3, mixed)), [
    "stall pause m3",
    "election unknown m3",
  ]);
  const crashedLater = record(3, mixed, { kind: "start", at: 70_000, isUnclean: true });
  assert.match(
    incidentsOf([...followers(), crashedLater], 0)[1]!.sentence,
    /as leader\. m3 stood still for 11 s\./,
  );
  const handedOver = record(3, mixed, { kind: "transfer", at: 50_100, why: "disk" });
  assert.equal(told(...followers(), handedOver).at(-1), "election disk m3");
});

test("a stall explains an election unless the leader had lost all other members, some of which may be learners", () => {
  const long = { at: 40_000, ms: 20_000 };
  const former = record(3, silence(1, long), silence(4, long), stall("pause"));
  const causeWith = (names: Record<string, string>) =>
    incidentsOf([...followers(), { ...former, names }], 0).find(({ kind }) => kind === "election")!
      .cause;
  assert.equal(causeWith({ ...former.names, 4: "learner" }), "pause");
  assert.equal(causeWith({}), "pause");
  assert.equal(causeWith({ ...former.names, 4: "m2" }), "unknown", "m2 has a new ID");
});

test("a follower that has just resumed does not know when its leader fell silent", () => {
  const stop = { kind: "stop", at: 50_000 };
  const former = record(3, silence(1, { at: 47_000 }), stop);
  const resumed = (at: number) => record(2, stall("pause", { at: at - 5_000, ms: 5_000 }), ELECTED);
  assert.equal(told(former, resumed(49_900)).at(-1), "election unknown null");
  assert.equal(told(former, resumed(49_000)).at(-1), "election stop m3");
  assert.equal(
    told(record(3, stop), resumed(49_900)).at(-1),
    "election stop m3",
    "it had kept its quorum",
  );
});

test("the network is blamed only if both sides ran and heard nothing", () => {
  const cutOff = record(3, silence(1), silence(2));
  assert.deepEqual(told(...followers(), cutOff), ["election network m3"]);
  assert.deepEqual(told(...followers({ failure: "dns" }), cutOff), ["election dns m3"]);
  assert.deepEqual(
    told(...followers(), record(3, silence(1), silence(2), stall("swap", { ms: 3_000 }))),
    ["election swap m3"],
  );
});

test("a follower that was cut off is named, and one that was paused is not held against the network", () => {
  const leader = record(3, silence(1));
  assert.deepEqual(told(leader, record(1, silence(3))), ["stall network m1"]);
  assert.deepEqual(told(leader, record(1, stall("pause", { ms: 3_000 }))), ["stall pause m1"]);
  assert.deepEqual(told(leader), ["lost-peer null m1"]);
});

test("a leader that loses its quorum is not blamed for its followers", () => {
  const again = { ...ELECTED, at: 56_000, leader: "3", lostAt: 51_500 };
  const paused = record(1, stall("pause", { ms: 5_000 }));
  assert.deepEqual(
    told(record(3, silence(1), silence(2, { at: 1_000, ms: 60_000 }), again), paused),
    ["lost-peer null m2", "election pause m1"],
  );
});

test("a crash is named if the port was closed at once, but not for a kill that came later", () => {
  const restarted = (at: number) => record(3, { kind: "start", at, isUnclean: true });
  assert.equal(told(...followers(), restarted(53_000))[0], "election unknown m3");
  const late = silence(3, { at: 51_400, term: 3, failure: "refused" });
  assert.equal(told(record(2, ELECTED, late), restarted(90_000))[0], "election unknown m3");
  assert.equal(
    told(...followers({ failure: "refused" }), restarted(90_000))[0],
    "election crash m3",
  );
  assert.equal(told(...followers(), restarted(90_000))[0], "election unknown m3");
});

test("a transfer explains only the election that follows it", () => {
  const asked = (why: string, more = {}) =>
    told(record(2, TOLD, ELECTED), record(3, { kind: "transfer", at: 49_990, why, ...more }));
  assert.deepEqual(asked("stop"), ["election stop m3"]);
  assert.deepEqual(asked("request"), ["election transfer m3"]);
  assert.deepEqual(asked("disk"), ["election disk m3"]);
  assert.deepEqual(asked("request", { at: 20_000 }), ["election unknown m3"]);
  assert.deepEqual(asked("stop", { at: 51_000 }), ["election unknown m3"]);
});

test("an exit with a known error is told as that error, and its restart is no crash", () => {
  const full = record(
    3,
    { kind: "exit", at: 50_000, code: "DISK_FULL" },
    { kind: "start", at: 53_000, isUnclean: true },
  );
  assert.deepEqual(told(...followers({ failure: "refused" }), full), [
    "stop disk m3",
    "election disk m3",
    "start null m3",
  ]);
});

test("a member whose clock is an hour ahead still explains the election", () => {
  const ahead = { ...record(3, stall("pause", { at: 3_650_050 })), now: 3_700_000 };
  assert.deepEqual(told(...followers(), byClock(ahead, 100_000)), ["election pause m3"]);
});

test("an alarm is told once for all members", () => {
  const alarm = (at: number, isRaised: boolean) => ({
    kind: "alarm",
    at,
    alarm: "NOSPACE",
    isRaised,
  });
  const all = [1, 2, 3].map((id) => record(id, alarm(id, true), alarm(9_000 + id, false)));
  assert.deepEqual(
    incidentsOf(all, 0).map(({ sentence }) => sentence),
    ["The alarm NOSPACE was raised.", "The alarm NOSPACE was cleared."],
  );
});

test("a damaged record is ignored, and so are events of unknown kinds or with wrong fields", () => {
  const sound = record(1, stall("disk"), ELECTED);
  const wrong = [
    null,
    { kind: "constructor", at: 1, term: 1 },
    stall("disk", { term: 1, ms: "1" }),
    stall("disk", { term: 1, at: 1e300 }),
  ];
  assert.deepEqual(
    parseEventRecord(JSON.stringify({ ...sound, events: [...wrong, ...sound.events] })),
    sound,
  );
  for (const text of ["", "[]", JSON.stringify(sound).slice(0, -9)]) {
    assert.equal(parseEventRecord(text), undefined);
  }
});

test("a leader that was cut off too briefly for an election is named once, and its followers are not", () => {
  const others = [record(1, silence(3)), record(2, silence(3))];
  for (const ms of [600, 3_000]) {
    assert.deepEqual(told(record(3, silence(1), silence(2, { ms })), ...others), [
      "stall network m3",
    ]);
  }
  // Of five members, two followers can be cut off together.
  assert.deepEqual(told(record(3, silence(1), silence(2)), ...others, record(4), record(5)), [
    "stall network m1",
    "stall network m2",
  ]);
});

test("a stall from which the leader had recovered does not explain its crash", () => {
  const crashed = record(3, stall("pause", { at: 48_500, ms: 800 }), {
    kind: "start",
    at: 53_000,
    isUnclean: true,
  });
  assert.deepEqual(told(...followers({ failure: "refused" }), crashed), [
    "stall pause m3",
    "election crash m3",
    "start crash m3",
  ]);
});

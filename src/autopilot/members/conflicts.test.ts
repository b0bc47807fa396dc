import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { machineOf } from "../../server/member/test-support/fixture.ts";
import { Notes } from "../../server/notes/notes.ts";
import { hasOtherHistory, maybeGivenUpOn, sideOf } from "../history/other-history.ts";
import type { MemberHistory } from "../report.ts";
import { empty, historyOf, outcomeOf, running } from "../test-support/responses.ts";
import { conflictWait } from "./conflicts.ts";

const forkOf = (...removed: string[]) => [{ index: 8, term: 2, removed }];
const A = historyOf(1, 10, { historyName: "a", forks: forkOf("2", "3") });
const B = historyOf(2, 10, { historyName: "b", forks: forkOf("1", "3") });
const responseOf = (history: MemberHistory) => running(Number(history.memberId), {}, { history });

const APART: [title: string, other: MemberHistory, isApart: boolean][] = [
  ["another name", B, true],
  ["another name with the same fork", { ...A, historyName: "b" }, true],
  ["the same name", historyOf(4, 10, { historyName: "a" }), false],
  ["a member that has lost its notes", historyOf(4), false],
  ["a member without a name that was removed by force", historyOf(2), true],
  ["another cluster", { ...B, clusterId: "5" }, false],
];

for (const [title, other, expected] of APART) {
  test(`${title} is ${expected ? "" : "not "}another history of the cluster`, () =>
    assert.deepEqual(
      [hasOtherHistory(A, responseOf(other)), hasOtherHistory(other, responseOf(A))],
      [expected, expected],
    ));
}

const outcome = (
  own: MemberHistory,
  other: MemberHistory,
  ownWrites?: number,
  count?: number,
): string =>
  outcomeOf(
    conflictWait({ dataDir: "/d", own, isServing: true }, responseOf(other), {
      ownWrites,
      other: { count },
      reportingMs: 1,
    }),
  );
const AGREED = ["wait forked! continue set-aside", "wait forked! set-aside continue"];

test("both sides first offer to keep the one with more writes", () => {
  assert.deepEqual([outcome(B, A, 20, 0), outcome(A, B, 0, 20)], AGREED);
});

test("without counts the revisions decide, and equal sides still agree", () => {
  const longer = { ...B, revision: 99 };
  assert.deepEqual([outcome(longer, A), outcome(A, longer)], AGREED);
  assert.deepEqual([outcome(A, B, 0, 0), outcome(B, A, 0, 0)], AGREED);
});

test("without counts, a raise of the revision does not count as writes", () => {
  const raised = { ...A, revision: 2e9 + 3, raises: [{ index: 11, from: 10, to: 2e9 }] };
  const longer = { ...B, revision: 14 };
  assert.deepEqual([outcome(longer, raised), outcome(raised, longer)], AGREED);
});

test("without counts, the writes that a waiting member has not applied add to its revision", () => {
  const facts = { dataDir: "/d", own: { ...A, revision: 15 }, unappliedWrites: 8 };
  const wait = conflictWait(facts, responseOf({ ...B, revision: 20 }), {
    ownWrites: 13,
    other: {},
    reportingMs: 1,
  });
  assert.equal(outcomeOf(wait), AGREED[0]);
});

test("the wait says what its counts can lack", () => {
  const { brief } = conflictWait({ dataDir: "/d", own: A }, responseOf(B), {
    ownWrites: 0,
    other: {},
    reportingMs: 1,
  });
  assert.match(brief!.advice!, /counts can lack writes/);
});

test("an earlier release obeys no decision, so the advice is to stop it", () => {
  const wait = conflictWait({ dataDir: "/d", own: A }, responseOf(B), {
    ownWrites: 1,
    other: undefined,
    reportingMs: 1,
  });
  assert.equal(outcomeOf(wait), "wait forked! set-aside");
  assert.match(wait.reason, /To keep this member's data, stop m2/);
});

test("only the side that loses obeys a decision, and none if two people disagree", () => {
  const [forA, forB] = [
    { kept: sideOf(A), lost: sideOf(B) },
    { kept: sideOf(B), lost: sideOf(A) },
  ];
  const peer = empty(3, 0n, { decision: forA });
  assert.equal(maybeGivenUpOn(B, undefined, [peer]), peer);
  assert.equal(maybeGivenUpOn(A, undefined, [peer]), undefined);
  assert.equal(maybeGivenUpOn(B, forB, [peer]), undefined);
  assert.equal(maybeGivenUpOn(B, undefined, [peer, empty(4, 0n, { decision: forB })]), undefined);
});

test("a stored name holds until the log shows a new fork, or is that of another member", async () => {
  const platform = machineOf(new SimDisk()).platform;
  for (const folder of ["/d", "/d/member"]) await platform.disk.makeFolder(folder);
  const notes = await Notes.read(platform, "/d");
  notes.learnOwn("1", A.forks!);
  notes.nameHistory("1", "a");
  await notes.save();
  const nameAtStart = async (
    memberId: string,
    forks: MemberHistory["forks"] = [],
  ): Promise<string | undefined> => {
    const read = await Notes.read(platform, "/d");
    read.learnOwn(memberId, forks);
    return read.content.history?.name;
  };
  assert.equal(await nameAtStart("1", A.forks), "a");
  assert.equal(await nameAtStart("1"), "a", "the log was purged");
  assert.equal(
    await nameAtStart("1", [{ index: 20, term: 3, removed: ["4"] }]),
    undefined,
    "a crash followed a forced start",
  );
  assert.equal(await nameAtStart("5"), undefined);
});

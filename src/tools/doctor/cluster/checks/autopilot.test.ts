import assert from "node:assert/strict";
import test from "node:test";
import type { AutopilotFacts } from "../../../../readers/cluster/facts.ts";
import type { ClusterFacts } from "../cluster-facts.ts";
import { type ClusterReport, judgeCluster } from "../judge-cluster.ts";
import { type MemberChange, sampleFacts, samplePilot } from "../test-support/sample-facts.ts";
import { parseJournal } from "../../../../readers/cluster/probe/journal.ts";
import { choiceStep } from "./autopilot.ts";

const judge = (facts: ClusterFacts): ClusterReport =>
  judgeCluster(facts, { flags: {}, variables: [] });
const commandsOf = (facts: ClusterFacts): string =>
  judge(facts)
    .findings.flatMap(({ steps }) => steps.flatMap(({ commands }) => commands))
    .join("\n");

const waiting = (needsPerson: boolean, reason: string | null): Partial<AutopilotFacts> => ({
  waits: [
    { at: "2030-06-01T00:00:00Z", part: "members", name: "lists-differ", reason, needsPerson },
  ],
});

test("a choice is shown without a loss only if the member marks it so, whatever its sentences say", () => {
  const lossOf = (choice: object): string | null => {
    const offered = { kind: "set-aside", command: "walnut autopilot set-aside /d", ...choice };
    const page = {
      parts: [],
      actions: [],
      waits: [{ name: "forked", needsPerson: true, choices: [offered] }],
    };
    return choiceStep(samplePilot(1), parseJournal(JSON.stringify(page))!.waits[0]!.choices![0]!)
      .loses;
  };
  assert.equal(lossOf({ effect: "in other words", losesNothing: true }), null);
  assert.match(
    lossOf({ effect: "moves the files. This choice loses no client write" })!,
    /^writes that only/,
  );
});

test("a wait for a person is one finding for all members that have it; other waits are none", () => {
  const judged = (...autopilot: AutopilotFacts[]): ClusterReport =>
    judge(sampleFacts([{}, {}, {}], { autopilot }));
  assert.ok(judged().checks.every(({ check }) => check !== "autopilot"));
  assert.equal(judged(samplePilot(1, waiting(false, "soon"))).verdict, "healthy");
  const { verdict, findings } = judged(
    samplePilot(1, waiting(true, "why")),
    samplePilot(3, waiting(true, "why")),
  );
  assert.deepEqual(
    [verdict, findings.map(({ code, members, summary }) => [code, members, summary])],
    [
      "warning",
      [["autopilot-lists-differ", ["a1", "a3"], "Autopilot on m1, m3 waits for a person: why."]],
    ],
  );
  assert.match(
    judged(samplePilot(1, waiting(true, null))).findings[0]!.steps[0]!.title,
    /in the log/,
  );
});

test("a waiting member is reported although no member serves", () => {
  const autopilot = [samplePilot(1, { isServing: false, ...waiting(true, "why") })];
  const codes = judge(sampleFacts(["down", "down"], { autopilot })).findings.map(
    ({ code }) => code,
  );
  assert.deepEqual(codes, ["no-answer", "autopilot-lists-differ"]);
});

test("no step does by hand what autopilot will do", () => {
  const full: MemberChange = {
    dbBytes: 2e9,
    dbBytesInUse: 1.9e9,
    alarms: [{ type: "NOSPACE", member: "a1" }],
  };
  const cases: MemberChange[][] = [
    [{}, {}, "down"],
    [{}, {}, { member: { isLearner: true } }],
    [{ hasLeader: false, isLeader: false, read: { failure: "no leader" } }, "down", "down"],
    [full, full, full],
    [{}, {}, { dbBytes: 1e9, dbBytesInUse: 1e6 }],
    [{}, {}, { hash: { value: 8, revision: 400, compactRevision: 300 } }],
  ];
  const byHand = /member (add|remove|promote)|defrag|compaction|disarm/;
  for (const members of cases) {
    const autopilot = members.flatMap((member, i) =>
      member === "down" ? [] : [samplePilot(i + 1)],
    );
    assert.match(commandsOf(sampleFacts(members)), byHand);
    assert.doesNotMatch(commandsOf(sampleFacts(members, { autopilot })), byHand);
  }
});

for (const name of ["backup-unread", "behind-backup"] as const) {
  test(`a member that waits with ${name} is not told to continue while the others have a leader`, () => {
    const choices = [
      { kind: "continue", command: "walnut autopilot continue /d3", effect: null },
    ] as const;
    const waits = [{ ...waiting(true, "why").waits![0]!, name, choices }];
    const autopilot = [samplePilot(3, { isServing: false, waits })];
    const advice = (...members: MemberChange[]): string =>
      JSON.stringify(judge(sampleFacts(members, { autopilot })).findings);
    assert.doesNotMatch(advice({}, {}, "down"), /autopilot continue/);
    assert.match(advice("down", "down", "down"), /autopilot continue/);
  });
}

test("a member that waits during its start is not told to continue unless it offers that", () => {
  const members = [
    { hasLeader: false, isLeader: false, read: { failure: "no leader" } },
    "down",
    "down",
  ] as const;
  const advice = (name: string): string => {
    const autopilot = [
      samplePilot(1, { isServing: false, waits: [{ ...waiting(false, "why").waits![0]!, name }] }),
    ];
    return JSON.stringify(judge(sampleFacts([...members], { autopilot })).findings);
  };
  assert.doesNotMatch(advice("no-answer"), /autopilot continue/);
  assert.match(advice("election"), /autopilot continue/);
});

test("a rejected peer certificate gets only the advice that applies", () => {
  const waits = [{ ...waiting(true, "why").waits![0]!, name: "peer-tls" }];
  const more = {
    autopilot: [samplePilot(1, { waits })],
    folder: { path: "/c", files: [], members: [] },
  };
  const record = {
    clusterId: "c1",
    memberId: "a1",
    electionMs: 1000,
    now: 0,
    names: {},
    events: [],
  };
  const advice = (...ahead: number[]): string =>
    judge(
      sampleFacts(
        ahead.map((aheadMs) => ({ events: { ...record, aheadMs } })),
        more,
      ),
    ).findings[0]!.steps[0]!.title;
  assert.equal(advice(0, -9e9, 0), "Correct the clock of m2. Then check again");
  assert.equal(
    advice(0, 0, 0),
    "Give all machines a current copy of the same cluster directory. Then check again",
  );
});

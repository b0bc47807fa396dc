import assert from "node:assert/strict";
import test from "node:test";
import { judgeCluster } from "../cluster/judge-cluster.ts";
import {
  type MemberChange,
  sampleFacts,
  samplePilot,
} from "../cluster/test-support/sample-facts.ts";
import { briefText, reportText } from "./cluster-report.ts";
import { stepLines } from "./report-parts.ts";

const CONNECTION = { flags: {}, variables: [] };

test("sentences are wrapped, commands are not, and what was not checked is listed once", () => {
  const facts = sampleFacts([{}, {}, "down"]);
  const lines = reportText(facts, judgeCluster(facts, CONNECTION), { width: 72, hint: "A hint." });
  const add =
    "walnut member add m3 --endpoints=http://m1:2379,http://m2:2379 --learner --peer-urls=https://m3:2380";
  assert.deepEqual(
    lines.filter((line) => line.length > 72 && !line.includes("member remove")),
    [`            ${add}`],
  );
  assert.deepEqual(lines.slice(-7), [
    "A hint.",
    "",
    "Not checked:",
    "  - m3: no response (leader, lag, size, reclaimable, hashes, versions,",
    "    disks, load)",
    "",
    "Not healthy: 1 warning.",
  ]);
});

test("the name of a member cannot begin a line, or control the terminal", () => {
  const facts = sampleFacts([
    {},
    {},
    { member: { name: "x\nwalnut del a\u001b[2J", state: { unknown: "no\nanswer" } } },
  ]);
  const lines = reportText(facts, judgeCluster(facts, CONNECTION), { width: Infinity });
  assert.deepEqual(
    lines.filter((line) => /^\s*(walnut del|answer)|\p{Cc}/u.test(line)),
    [],
  );
});

test("autopilot's rows are sentences", () => {
  const row = { at: "2030-06-01T00:00:00.000Z", part: "members" };
  const actions = [{ ...row, name: "found", reason: null }];
  const waits = [
    {
      ...row,
      name: "no-answer",
      reason: "no answer from m3",
      unreached: { names: "m3", rest: "" },
      needsPerson: false,
    },
  ];
  const facts = sampleFacts([{}, {}, "down"], { autopilot: [samplePilot(1, { actions, waits })] });
  assert.deepEqual(
    reportText(facts, judgeCluster(facts, CONNECTION), { width: Infinity }).filter((line) =>
      line.includes("2030"),
    ),
    [
      "  - 2030-06-01T00:00:00Z m1 bootstrapped a new cluster.",
      "  - 2030-06-01T00:00:00Z m1 cannot reach m3.",
    ],
  );
});

function brief(...members: MemberChange[]): string[] {
  const facts = sampleFacts(members);
  return briefText(facts, judgeCluster(facts, CONNECTION), { width: 120 });
}

test("on a terminal the verdict comes first, and one fault is one problem", () => {
  const behind = { appliedIndex: 1, read: { failure: "no response in time" } };
  const cases: [MemberChange, string, linesMax: number][] = [
    [{}, "Healthy.", 10],
    ["down", "Not healthy: 1 warning.", 20],
    [{ ...behind, hasLeader: false }, "Not healthy: 1 warning.", 20],
    [{ ...behind, isStalled: true }, "Not healthy: 1 critical problem.", 20],
  ];
  for (const [change, verdict, linesMax] of cases) {
    const lines = brief({}, {}, change);
    assert.equal(lines[0], verdict);
    assert.ok(lines.length <= linesMax && !lines.includes("Not checked:"), lines.join("\n"));
  }
  assert.match(
    brief({}, {}, "down").join("\n"),
    /Start m3.*\n.*walnut doctor.*\n {2}--all shows 1 alternative/,
  );
  assert.ok(brief({}, {}, { hash: { unknown: "denied" } }).includes("  - m3: denied (hashes)"));
});

test("on a terminal, stalls of one cause are one line", () => {
  const now = Date.parse(sampleFacts([]).time);
  const events = [600, 4_100, 700].map(
    (ms, i) =>
      ({ kind: "stall", at: now - (3 - i) * 60_000, term: 1, ms, cause: "cpu-limit" }) as const,
  );
  const lines = brief({
    events: {
      clusterId: "c1",
      memberId: "a1",
      electionMs: 1_000,
      now,
      names: { a1: "m1" },
      events,
    },
  });
  assert.deepEqual(
    lines.filter((line) => line.includes("throttled")),
    [
      "  23:59:00 3 times, the longest: m1 was throttled by its CPU limit for 4.1 s. Raise the limit.",
    ],
  );
});

test("on a terminal, a problem of all members is reported once", () => {
  const full = { load: { failedWrites: 0, recent: null, files: { open: 9, max: 10 } } };
  assert.match(
    brief(full, full, full).join(" "),
    /^Not healthy: 1 warning.*m1 has 9 .* also on m2 and m3/,
  );
});

test("a member that responds is not to be started, whatever a peer says", () => {
  const unreached = { names: "m3", rest: ". Start it" };
  const waits = [
    {
      at: "2030-06-01T00:00:00Z",
      part: "members",
      name: "no-answer",
      reason: "",
      unreached,
      needsPerson: false,
    },
  ];
  const facts = sampleFacts([{}, {}, {}], { autopilot: [samplePilot(1, { waits })] });
  assert.match(
    reportText(facts, judgeCluster(facts, CONNECTION), { width: 120 }).join("\n"),
    /cannot reach m3\.$/m,
  );
});

test("a member whose port is not closed is not said to need a start", () => {
  const sound = sampleFacts([{}, {}, "down"]);
  const facts = {
    ...sound,
    members: sound.members.with(2, { ...sound.members[2]!, state: { unknown: "timed out" } }),
  };
  assert.match(
    briefText(facts, judgeCluster(facts, CONNECTION), { width: 120 }).join("\n"),
    /^ {2}The cause is unknown. Read the log of m3/m,
  );
});

test("an alternative has no number, and the steps that belong to it are indented", () => {
  const steps = ["Start it", "Check", "Or, remove it", "Add it"].map((title) => ({
    title,
    loses: null,
    commands: [],
  }));
  assert.deepEqual(stepLines(steps, 80), [
    "  1. Start it.",
    "  2. Check.",
    "  Or, remove it.",
    "    Then: Add it.",
  ]);
});

import assert from "node:assert/strict";
import test from "node:test";
import { judgeCluster } from "../../tools/doctor/cluster/index.js";
import { sampleFacts, samplePilot } from "../../tools/doctor/cluster/testing/sample-facts.js";
import { reportText } from "./cluster-report.js";

const CONNECTION = { flags: {}, variables: [] };

test("sentences are wrapped, commands are not, and what was not checked is listed once", () => {
  const facts = sampleFacts([{}, {}, "down"]);
  const lines = reportText(facts, judgeCluster(facts, CONNECTION), { width: 72, hint: "A hint." });
  const add = "walnut member add m3 --endpoints=http://m1:2379,http://m2:2379 --learner --peer-urls=https://m3:2380";
  assert.deepEqual(
    lines.filter((line) => line.length > 72 && !line.includes("member remove")),
    [`       ${add}`],
  );
  assert.deepEqual(lines.slice(-7), [
    "A hint.",
    "",
    "Not checked:",
    "  - m3: no answer (leader, lag, size, reclaimable, hashes, versions,",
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
    reportText(facts, judgeCluster(facts, CONNECTION), { width: Infinity }).filter((line) => line.includes("2030")),
    ["  - 2030-06-01T00:00:00Z m1 bootstrapped a new cluster.", "  - 2030-06-01T00:00:00Z m1 cannot reach m3."],
  );
});

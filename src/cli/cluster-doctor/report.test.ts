import assert from "node:assert/strict";
import test from "node:test";
import { judgeCluster } from "../../tools/cluster-doctor/index.js";
import { sampleFacts } from "../../tools/cluster-doctor/testing/sample-facts.js";
import { reportText } from "./report.js";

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
    "    disks)",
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

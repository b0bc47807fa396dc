import assert from "node:assert/strict";
import { test } from "node:test";
import { judge, type Verdict } from "./verdict.ts";

/** The verdict for a slow disk at m1, which is killed later. Each incident is `KIND CAUSE MEMBER`. */
function verdictOf(...incidents: readonly string[]): Verdict {
  const words = incidents.map((text) => text.split(" "));
  const told = words.map(([kind = "", cause = "", member = ""]) => ({
    time: 0,
    kind,
    cause,
    member,
    sentence: "",
  }));
  return judge(told, [
    { cause: "disk", members: ["m1"], at: 0 },
    { cause: "crash", members: ["m1"], at: 900 },
  ]);
}

test("an explanation is right if it names the cause and the member, and blames nothing else", () => {
  assert.equal(verdictOf("stall disk m1", "election unknown", "start"), "right");
  assert.equal(verdictOf("election disk m1", "stall network m1"), "wrong");
  assert.equal(verdictOf("election disk m1", "stall disk m2"), "wrong");
  assert.equal(verdictOf("election crash m1"), "wrong");
  assert.equal(verdictOf("election unknown m2"), "wrong");
});

test("a stall may be blamed on a second fault only if that was present for most of it", () => {
  const applied = [
    { cause: "cpu-limit", members: ["m1"], at: 0 },
    { cause: "pause", members: ["m1"], at: 3_000 },
  ];
  const stall = { time: 0, kind: "stall", cause: "pause", member: "m1", sentence: "" };
  assert.equal(judge([{ ...stall, ms: 12_500 }], applied), "unknown");
  assert.equal(judge([{ ...stall, ms: 5_000 }], applied), "wrong");
});

test("a disk without a fault may be blamed only while the machine's disk was slow", () => {
  const applied = [{ cause: "pause", members: ["m1"], at: 0 }];
  const stall = { time: 5_000, kind: "stall", cause: "disk", member: "m2", sentence: "", ms: 600 };
  assert.equal(judge([stall], applied, [{ at: 5_100, ms: 400 }]), "unknown");
  assert.equal(judge([stall], applied, [{ at: 3_000, ms: 400 }]), "wrong");
  assert.equal(judge([stall], applied, [{ at: 5_100, ms: 150 }]), "wrong");
});

test("an explanation without a cause is unknown", () => {
  assert.equal(verdictOf(), "unknown");
  assert.equal(verdictOf("election unknown m1", "start"), "unknown");
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { answersAs, AT_START, step } from "../../../service/index.js";

test("a rejected twin does not answer as the owner when the backup has grown past its log", () => {
  const look = { kind: "look", tenure: "t", owner: { clusterId: "c", needsLeader: true }, isLeader: true } as const;
  const rejected = step(AT_START, { ...look, finding: "conflict" }).state;
  const behind = step(rejected, { ...look, finding: "behind" }).state;
  assert.equal(answersAs(behind, true), "member");
  assert.equal(answersAs(step(behind, { ...look, finding: "proven" }).state, true), "leader");
});

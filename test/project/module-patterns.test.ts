/** The patterns with which the build names modules. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isInGroup, rejectUnmatched } from "../../scripts/bundle/module-patterns.ts";

const NAMES = [
  "a/one.js",
  "a/deep/two.js",
  "b/deep/three.js",
  "b/four.js",
  "b/four_js",
  "c/b/five.js",
];

test("one star stays in its folder, and two include the folders below", () => {
  const group = { modules: ["a/*", "b/**"] };
  const members = NAMES.filter((name) => isInGroup(group, name));
  assert.deepEqual(members, ["a/one.js", "b/deep/three.js", "b/four.js", "b/four_js"]);
  assert.ok(!isInGroup({ modules: ["b/four.js"] }, "b/four_js"));
});

test("every pattern that matches no module is named", () => {
  assert.throws(
    () => rejectUnmatched(["a/*", "a/gone.js", "c/*"], NAMES),
    /matches a\/gone\.js, c\/\*: correct/,
  );
});

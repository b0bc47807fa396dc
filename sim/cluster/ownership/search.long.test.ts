import assert from "node:assert/strict";
import { test } from "node:test";
import { search } from "./search.ts";
import { RULES_OF_PRODUCT, type Rules } from "./world.ts";

const { matchOf, step } = RULES_OF_PRODUCT;

test("no sequence of six moves breaks a law of the backup's ownership", () => {
  assert.deepEqual(search(RULES_OF_PRODUCT, 6).broken, {});
});

const without = (facts: object): Partial<Rules> => ({
  step: (state, event) => step(state, { ...event, ...facts }),
});
const forgetsConflict: Rules["step"] = (before, event) => {
  const { state, effects } = step(before, event);
  return { state: { ...state, conflict: undefined }, effects };
};
const catchesUp: Rules["decideReturn"] = () => ({ kind: "catch-up" });
const lastRequestAlone: Rules["matchOf"] = (position, own) => {
  if (matchOf(position, own) === "differs") return "differs";
  return own.at(-1)?.index === position.index ? "proven" : "behind";
};

for (const [rule, change, law] of [
  [
    "only the last request is compared",
    { matchOf: lastRequestAlone },
    "a timeline is a prefix of one history",
  ],
  ["each conflict holds a start back", { step: forgetsConflict }, "a restart changes nothing"],
  [
    "an order counts only with its seal",
    without({ isOrdered: false }),
    "the hand-over follows a decision",
  ],
  [
    "a cluster that starts does not ask",
    without({ reachesStart: true }),
    "a possible copy asks first",
  ],
  [
    "addresses are not compared",
    without({ isElsewhere: false }),
    "only a person moves a backup to other addresses",
  ],
  [
    "the owner's answer is ignored",
    without({ answeredBy: undefined }),
    "a living owner keeps its backup",
  ],
  [
    "a member catches up by itself",
    { decideReturn: catchesUp },
    "only a person gives the backup's entries to a member",
  ],
] as const) {
  test(`the search finds a broken law if ${rule}`, () => {
    assert.deepEqual(Object.keys(search({ ...RULES_OF_PRODUCT, ...change }, 8).broken), [law]);
  });
}

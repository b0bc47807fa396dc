import assert from "node:assert/strict";
import { test } from "node:test";
import type { Answer } from "../survey.js";
import { CLUSTER, empty, outcomeOf, placeOf, running, silent, starting } from "../testing/answers.js";
import { decideReturn, type ReturnFacts } from "./decide-return.js";

const hasSeen = (storedIndex: number, clusterId = CLUSTER): Answer => {
  const answer = running(1, { clusterId });
  const standing = { ...answer.report!.standing, asker: { isRemoved: false, isPasswordWrong: false, storedIndex } };
  return { ...answer, report: { ...answer.report!, standing } };
};
const alone = { isOnlyVoter: true };

const CASES: [title: string, answers: Answer[], outcome: string, more?: Partial<ReturnFacts>][] = [
  ["nobody answers", [silent(1), silent(2), silent(3)], "start"],
  ["the others are ahead", [running(1, { storedIndex: 99 }), silent(2), starting(3)], "start"],
  ["it was seen as far as it is", [hasSeen(10), silent(2), starting(3)], "start"],
  ["it was seen further", [hasSeen(11), silent(2), starting(3)], "outdated"],
  ["its ID was seen further in another cluster", [hasSeen(11, 5n), silent(2), starting(3)], "start"],
  ["it was removed", [running(1, { isRemoved: true }), silent(2), starting(3)], "removed"],
  ["its ID was removed in another cluster", [running(1, { isRemoved: true, clusterId: 5n }), starting(3)], "start"],
  ["a clone runs at its URL", [hasSeen(11), silent(2), running(3, {}, { process: 9n })], "wait duplicate!"],
  ["the only voter, and the new members are empty", [empty(1), empty(2), starting(3)], "start", alone],
  ["the only voter, and one is silent", [empty(1), silent(2), starting(3)], "wait no-answer", alone],
  ["the only voter by force", [silent(1), silent(2), starting(3)], "start", { ...alone, hasRemovedAny: true }],
  [
    "the only voter, and another is ahead",
    [running(1, { storedIndex: 11 }), silent(2), starting(3)],
    "outdated",
    alone,
  ],
  [
    "the only voter, beside another cluster",
    [running(1, { clusterId: 5n }), empty(2), starting(3)],
    "wait two-clusters!",
    alone,
  ],
];

for (const [title, answers, outcome, more] of CASES) {
  test(`a member with data, ${title}: ${outcome}`, () => {
    const self = { ...placeOf(3), process: 103n };
    const facts = {
      self,
      clusterId: CLUSTER,
      lastIndex: 10,
      isOnlyVoter: false,
      hasRemovedAny: false,
      answers,
      ...more,
    };
    assert.equal(outcomeOf(decideReturn(facts)), outcome);
  });
}

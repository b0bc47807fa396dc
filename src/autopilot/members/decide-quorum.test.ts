import assert from "node:assert/strict";
import { test } from "node:test";
import type { SurveyResponse } from "../survey.ts";
import {
  empty,
  historyOf,
  leaderless,
  listOf,
  memberOf,
  outcomeOf,
  addressOf,
  running,
  silent,
  THREE,
} from "../test-support/responses.ts";
import { decideLeaderless } from "./decide-quorum.ts";

const CASES: [title: string, voters: number, responses: SurveyResponse[], outcome: string][] = [
  ["the others are gone", 3, [silent(1), empty(2)], "wait no-quorum! continue"],
  ["a majority runs", 3, [leaderless(1), silent(2)], "wait no-election!"],
  [
    "a majority runs with two lists",
    3,
    [running(1, { leader: 0n }, { list: listOf(1).text })],
    "wait lists-differ!",
  ],
  ["another member has a leader", 5, [running(2)], "wait unreached!"],
  [
    "a certificate has expired",
    3,
    [{ ...silent(1), tlsFailure: "expired" }, silent(2)],
    "wait peer-tls!",
  ],
  [
    "the others are another cluster",
    3,
    [running(2, { clusterId: 5n })],
    "wait two-clusters! set-aside",
  ],
  ["another survivor has more entries", 5, [leaderless(4, 11)], "wait no-quorum!"],
  ["another survivor has fewer entries", 5, [leaderless(1, 9)], "wait no-quorum! continue"],
  ["an equal survivor has a lower ID", 5, [leaderless(1)], "wait no-quorum!"],
  ["an equal survivor has a higher ID", 5, [leaderless(4)], "wait no-quorum! continue"],
];

for (const [title, voters, responses, outcome] of CASES) {
  test(`no leader, and ${title}: ${outcome}`, () => {
    const members = Array.from({ length: voters }, (_, at) => memberOf(at + 1));
    const facts = {
      self: { ...addressOf(3), process: 103n },
      list: THREE,
      dataDir: "/data",
      own: historyOf(3),
      members,
      responses,
    };
    assert.equal(outcomeOf(decideLeaderless(facts, undefined)), outcome);
  });
}

test("going on alone promises no entries of another history, which the backup may still have", () => {
  const facts = {
    self: { ...addressOf(3), process: 103n },
    list: THREE,
    dataDir: "/data",
    own: historyOf(3),
    members: [1, 2, 3].map((n) => memberOf(n)),
    responses: [silent(1), silent(2)],
  };
  const { choices } = decideLeaderless(facts, {
    url: "s3://b/p",
    relation: "replaced",
    end: undefined,
    replaced: [],
  });
  assert.match(choices![0]!.effect, /newer entries of this member's history from the backup/);
});

test("a voter's old disk from before a forced start makes no majority, so the member with the newest data offers to continue", () => {
  const oldDisk = running(2, { leader: 0n }, { history: historyOf(2, 5, { historyName: "a" }) });
  const facts = {
    self: { ...addressOf(3), process: 103n },
    list: THREE,
    dataDir: "/data",
    own: historyOf(3, 10, { historyName: "b" }),
    members: [1, 2, 3].map((n) => memberOf(n)),
    responses: [silent(1), oldDisk],
  };
  const wait = decideLeaderless(facts, undefined);
  assert.equal(outcomeOf(wait), "wait no-quorum! continue");
  assert.match(
    wait.reason,
    /m1 does not respond to it at \S+; there is another history of this cluster at m2\./,
  );
});

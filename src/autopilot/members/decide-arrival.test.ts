import assert from "node:assert/strict";
import { test } from "node:test";
import type { BackupReport } from "../report.ts";
import { timingOf } from "../settings.ts";
import type { SurveyResponse } from "../survey.ts";
import {
  empty,
  historyOf,
  listOf,
  memberOf,
  outcomeOf,
  addressOf,
  plain,
  running,
  silent,
  starting,
  THREE,
} from "../test-support/responses.ts";
import { decideArrival, type ArrivalFacts } from "./decide-arrival.ts";

const factsOf = (responses: SurveyResponse[], more: Partial<ArrivalFacts> = {}): ArrivalFacts => ({
  self: { ...addressOf(3), process: 103n },
  list: THREE,
  responses,
  agreed: undefined,
  hasRootPassword: false,
  isExpected: false,
  listenedMs: 3_000,
  timing: timingOf({ electionMs: 1_000 }),
  mayBootstrap: true,
  keptDirectory: undefined,
  signOfData: undefined,
  backup: { kind: "no-backup" },
  ...more,
});

const neverServed = [1, 2, 3].map((n) => memberOf(n, { clientUrls: [] }));
const withLearner = [memberOf(1), memberOf(2), memberOf(3, { id: 103n, isLearner: true })];
const EMPTY = [empty(1), empty(2), empty(3)];
const founder = running(1, { term: 1, members: neverServed });
const named = (n: number, historyName: string) =>
  running(n, {}, { history: historyOf(n, 10, { historyName }) });
const otherList = { list: listOf(1, 2, 3, 4, 5).text };

const withKeys = (...keyIds: string[]): BackupReport => ({ url: "s3://bucket/new", keyIds });
const [NEW, OLD, NONE] = [
  withKeys("a"),
  { url: "s3://bucket/old", keyIds: ["a"] },
  { url: "", keyIds: [] },
];
const RESTORE = { backup: { kind: "restore" } } as const;
const told = (backups: (BackupReport | undefined)[]): SurveyResponse[] =>
  backups.map((backup, i) => empty(i + 1, 0n, { backup }));

const finding = (...ends: string[]) => told(ends.map((end) => ({ ...NEW, end })));

const CASES: [
  title: string,
  responses: SurveyResponse[],
  outcome: string,
  more?: Partial<ArrivalFacts>,
][] = [
  [
    "its files are one level down",
    EMPTY,
    "wait files-nearby!",
    { signOfData: { finding: "/data/etcd/member has files", advice: "Use them" }, ...RESTORE },
  ],
  ["the cluster should exist", EMPTY, "wait state-existing!", { mayBootstrap: false }],
  [
    "the cluster should exist, and has a backup",
    EMPTY,
    "restore",
    { mayBootstrap: false, ...RESTORE },
  ],
  ["its last files are the only data", EMPTY, "wait files-kept!", { keptDirectory: "/kept" }],
  [
    "alone on its list, just after its start",
    [empty(3)],
    "wait agreement",
    { list: listOf(3), listenedMs: 1_000 },
  ],
  [
    "alone on its list, and sought for long",
    [empty(3)],
    "wait expected!",
    { list: listOf(3), isExpected: true, listenedMs: 60_000 },
  ],
  [
    "a certificate is rejected",
    [{ ...silent(1), tlsFailure: "expired" }, empty(2), empty(3)],
    "wait peer-tls!",
  ],
  ["all are empty", EMPTY, "agree"],
  ["all are empty, and a cluster asks for it", EMPTY, "wait expected", { isExpected: true }],
  ["all are empty, and the backup is unknown", EMPTY, "check-backup", { backup: undefined }],
  ["all are empty, with a backup", EMPTY, "restore", RESTORE],
  ["one has a former backup URL", told([OLD, NEW, NEW]), "wait backups-differ!", RESTORE],
  ["one has no backup URL", told([NEW, NONE, NEW]), "wait backups-differ!", RESTORE],
  [
    "nothing is at its own backup URL, and the others have another",
    told([NEW, NEW, OLD]),
    "wait backups-differ!",
  ],
  ["none has a backup URL", told([NONE, NONE, NONE]), "agree"],
  ["one has another key", told([NEW, withKeys("b"), NEW]), "wait backups-differ!", RESTORE],
  ["one does not encrypt", told([NEW, withKeys(), NEW]), "wait backups-differ!", RESTORE],
  ["all find the same backup", finding("a 7", "a 7", "a 7"), "restore", RESTORE],
  ["one finds another backup", finding("b 7", "a 7", "a 7"), "wait backups-differ!", RESTORE],
  ["one finds a later end", finding("a 8", "a 7", "a 7"), "wait backups-differ!", RESTORE],
  ["only another one finds a backup", finding("a 7", "none", "none"), "wait backups-differ!"],
  ["one cannot read the backup", finding("unknown", "a 7", "a 7"), "wait restore", RESTORE],
  ["a key is being added", told([NEW, withKeys("a", "b"), NEW]), "restore", RESTORE],
  [
    "a key is being removed",
    told([withKeys("b"), withKeys("a", "b"), withKeys("b")]),
    "restore",
    RESTORE,
  ],
  ["an earlier release tells no backup URL", told([NEW, undefined, NEW]), "restore", RESTORE],
  [
    "two differ beside an earlier release",
    told([OLD, undefined, NEW]),
    "wait backups-differ!",
    RESTORE,
  ],
  ["one is silent, with a backup", [empty(1), silent(2), empty(3)], "wait no-answer", RESTORE],
  ["one is silent", [empty(1), silent(2), empty(3)], "wait no-answer"],
  ["one has files", [empty(1), starting(2), empty(3)], "wait no-answer"],
  ["its own URL leads nowhere", [empty(1), empty(2), silent(3)], "wait no-answer"],
  ["it is alone on the list", [silent(3)], "agree", { list: listOf(3) }],
  ["it is not on the list", [empty(1), empty(2)], "wait not-listed!", { list: listOf(1, 2) }],
  ["another list", [empty(1), empty(2, 0n, otherList), empty(3)], "wait lists-differ!"],
  [
    "a cluster with another list",
    [running(1, {}, otherList), running(2), empty(3)],
    "wait lists-differ!",
  ],
  [
    "an empty process at its URL",
    [empty(1), empty(2), empty(3, 0n, { process: 9n })],
    "wait duplicate!",
  ],
  ["etcd at its URL", [running(1), running(2), plain(3)], "wait duplicate!"],
  ["a cluster with its old ID", [running(1), running(2), empty(3)], "wait admission"],
  [
    "a cluster that has added it",
    [running(1, { members: withLearner }), silent(2), empty(3)],
    "join",
  ],
  [
    "a cluster that has removed its number",
    [running(1, { isRemoved: true }), running(2, { members: withLearner }), empty(3)],
    "renumber",
  ],
  ["two histories of one cluster", [named(1, "a"), named(2, "b"), empty(3)], "wait forked!"],
  ["two clusters", [running(1), running(2, { clusterId: 5n }), empty(3)], "wait two-clusters!"],
  [
    "an election",
    [running(1, { leader: 0n }), running(2, { leader: 0n }), empty(3)],
    "wait election",
  ],
  ["two of three are empty", [running(1, { leader: 0n }), empty(2), empty(3)], "wait no-quorum!"],
  ["an interrupted founding", [founder, empty(2), empty(3)], "join"],
  ["the same, and its own URL is silent", [founder, empty(2), silent(3)], "wait no-answer"],
  ["the same, and one is silent", [founder, silent(2), empty(3)], "wait admission"],
  [
    "an election after the founding",
    [running(1, { members: neverServed }), running(2, { members: neverServed }), empty(3)],
    "wait admission",
  ],
  [
    "etcd lists it under a new ID",
    [plain(1, neverServed), plain(2, neverServed), empty(3)],
    "join",
  ],
  [
    "the same, without a route to its own URL",
    [plain(1, neverServed), plain(2, neverServed), silent(3)],
    "join",
  ],
  [
    "one etcd knows that the ID has served",
    [plain(1, neverServed), plain(2), empty(3)],
    "wait no-autopilot!",
  ],
  [
    "root is needed",
    [running(1, { needsRoot: true }), running(2), empty(3)],
    "wait no-credentials!",
  ],
  [
    "its password is wrong",
    [running(1, { needsRoot: true, isPasswordWrong: true }), running(2), empty(3)],
    "wait wrong-password!",
    { hasRootPassword: true },
  ],
];

for (const [title, responses, outcome, more] of CASES) {
  test(`an empty member, ${title}: ${outcome}`, () => {
    assert.equal(outcomeOf(decideArrival(factsOf(responses, more))), outcome);
  });
}

test("a cluster is founded when all agree on the same one, also late; a restarted member makes it another", () => {
  const first = decideArrival(factsOf(EMPTY));
  assert.ok(first.kind === "agree");
  const { clusterId } = first.cluster;
  const next = (...others: SurveyResponse[]) =>
    decideArrival(factsOf([...others, empty(3, clusterId)], { agreed: first.cluster }));
  assert.equal(outcomeOf(next(empty(1, clusterId), empty(2))), "wait agreement");
  assert.equal(outcomeOf(next(empty(1, clusterId), empty(2, clusterId))), "found");
  assert.equal(outcomeOf(next(running(1, { clusterId }), silent(2))), "found");
  const again = next(empty(1, clusterId), empty(2, 0n, { process: 9n }));
  assert.ok(again.kind === "agree");
  assert.notEqual(again.cluster.clusterId, clusterId);
  assert.ok(
    again.cluster.members.every(({ id }) =>
      first.cluster.members.every((before) => before.id !== id),
    ),
  );
});

test("the wait for equal backup settings names the members that differ", () => {
  const wait = decideArrival(factsOf(told([OLD, NEW, NEW]), RESTORE));
  assert.ok(wait.kind === "wait");
  assert.match(wait.reason, /s3:..bucket.old on m1[;.]/);
  assert.match(wait.reason, /s3:..bucket.new on m2, m3[;.]/);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { bootstrapEntries } from "../../base/proto/bootstrap-entries.ts";
import { EntryType, type Entry } from "../../base/proto/raft.ts";
import { BackupError } from "../../backup/service/errors.ts";
import { type History, relate, type Relation } from "../../backup/service/histories.ts";
import { decideLastResort, type LastResortFacts } from "../repair/from-backup.ts";
import { historyOf, outcomeOf } from "../test-support/responses.ts";
import { decideCatchUp, firstComparedIndex } from "./decide-catch-up.ts";

const forced = (index: number, removed = "1") =>
  historyOf(2, 99, { forks: [{ index, term: 2, removed: [removed] }] });

const RELATIONS: [
  title: string,
  own: History,
  other: History,
  relation: Relation,
  reverse: Relation,
][] = [
  ["equal ends", historyOf(1), historyOf(2), "same", "same"],
  ["fewer entries", historyOf(1, 9), historyOf(2), "behind", "ahead"],
  ["the other was forced with all entries", historyOf(1), forced(10), "behind", "ahead"],
  ["the other was forced without one", historyOf(1, 11), forced(10), "forked", "forked"],
  [
    "that one may have been acknowledged",
    historyOf(1, 10, { last: { index: 11, term: 2 } }),
    forced(10),
    "forked",
    "forked",
  ],
  [
    "an earlier entry is of a later leader",
    historyOf(1, 8, { last: { index: 9, term: 3 } }),
    forced(10),
    "forked",
    "forked",
  ],
  [
    "later entries are of a deposed leader",
    historyOf(1, 8, { last: { index: 20, term: 1 } }),
    forced(10),
    "behind",
    "ahead",
  ],
  ["both were forced", forced(10, "2"), forced(10), "forked", "forked"],
  ["both come from one forced start", forced(10), forced(10), "same", "same"],
  [
    "two copies of a disk were forced alike",
    { ...forced(10), historyName: "a" },
    { ...forced(10), historyName: "b" },
    "forked",
    "forked",
  ],
  [
    "one of them has lost its name",
    { ...forced(10), historyName: "a" },
    forced(10),
    "same",
    "same",
  ],
  ["a restore", historyOf(1), { clusterId: "5", index: 1, replaced: ["4d"] }, "replaced", "ahead"],
  ["another cluster", historyOf(1), { clusterId: "5", index: 10 }, "unrelated", "unrelated"],
];

for (const [title, own, other, relation, reverse] of RELATIONS) {
  test(`${title}: ${relation}`, () =>
    assert.deepEqual([relate(own, other), relate(other, own)], [relation, reverse]));
}

/** Each word is a term and a letter for the data. */
const entriesOf = (first: number, words: string): Entry[] =>
  words.split(" ").map((word, at) => ({
    type: EntryType.normal,
    index: first + at,
    term: Number(word[0]),
    data: Uint8Array.of(word.charCodeAt(1)),
  }));

const CATCH_UPS: [title: string, backup: Entry[], outcome: string][] = [
  ["continues the log", entriesOf(1, "2x 2y 2a 2b 2c 2d 3e"), "6,7"],
  ["has nothing new", entriesOf(3, "2a 2b"), ""],
  ["replaces an entry that is not committed", entriesOf(4, "2b 3x 3y"), "5,6"],
  ["has another committed entry", entriesOf(4, "3x 3y"), "forked"],
  ["has another entry of the same term", entriesOf(4, "2b 2x"), "forked"],
  ["begins after an entry that is not committed", entriesOf(6, "3x"), "gap"],
];

for (const [title, backup, outcome] of CATCH_UPS) {
  test(`a backup that ${title}: ${outcome || "nothing"}`, () => {
    const log = entriesOf(3, "2a 2b 2c");
    const decided = decideCatchUp({ maybeEntry: (index) => log[index - 3] }, 4, backup);
    assert.equal(
      decided.kind === "append" ? decided.entries.map(({ index }) => index).join() : decided.kind,
      outcome,
    );
  });
}

test("the first entries of a founder of 3.7 and of an older one are the same history", () => {
  const logOf = (id: bigint, omitsId: boolean): Entry[] =>
    bootstrapEntries([{ id, context: Uint8Array.of(1) }], omitsId);
  const log = { maybeEntry: () => logOf(1n, false)[0] };
  assert.equal(decideCatchUp(log, 1, logOf(1n, true)).kind, "append");
  assert.equal(decideCatchUp(log, 1, logOf(2n, true)).kind, "forked");
});

test("the comparison with the backup begins at the last request, or where the log begins", () => {
  const firstWith = (requestIndex: number, finalIndex: number): number => {
    const dataOf = (index: number): Uint8Array => new Uint8Array(index <= requestIndex ? 1 : 0);
    const maybeEntry = (index: number) => ({
      index,
      term: 2,
      ...(index > 3 && { type: EntryType.normal, data: dataOf(index) }),
    });
    return firstComparedIndex({ maybeEntry }, finalIndex);
  };
  assert.deepEqual(
    [firstWith(9, 9), firstWith(7, 9), firstWith(0, 9), firstWith(7, 40), firstWith(0, 0)],
    [9, 7, 3, 25, 1],
  );
});

const LAST_RESORTS: [title: string, facts: Partial<LastResortFacts>, outcome: string][] = [
  ["their whole log ends like the backup", { isProven: true }, "restore"],
  ["the backup has all that can be read of them", {}, "wait would-lose! set-aside"],
  ["the backup has later entries", { own: historyOf(1, 9) }, "wait would-lose! set-aside"],
  [
    "nothing can be read",
    { own: historyOf(0, 0, { clusterId: "0" }) },
    "wait would-lose! set-aside",
  ],
  ["they have a later entry", { own: historyOf(1, 11) }, "wait would-lose! set-aside"],
  [
    "they are another cluster's",
    { own: historyOf(1, 5, { clusterId: "5" }) },
    "wait would-lose! set-aside",
  ],
  [
    "the backup has all, but other addresses",
    { isProven: true, addresses: [] },
    "wait would-lose! set-aside",
  ],
  ["there is no backup", { found: { kind: "empty" } }, "exit"],
  [
    "the store is down",
    { found: new BackupError("BACKUP_UNREACHABLE", "no") },
    "wait backup-unreachable",
  ],
];

for (const [title, facts, outcome] of LAST_RESORTS) {
  test(`damaged files of a single member, and ${title}: ${outcome}`, () => {
    const found = {
      kind: "backup",
      end: { timelineId: "t", sequence: 1 },
      clusterId: "4d",
      index: 10,
      at: 0,
      voters: [["http://m1:2380"]],
    } as const;
    const usual = {
      addresses: [{ name: "m1", peerUrls: ["http://m1:2380"] }],
      dataDir: "/data",
      own: historyOf(1),
      finding: "",
      doctor: "",
      url: "s3://b",
      found,
      isProven: false,
      repeats: undefined,
    };
    assert.equal(outcomeOf(decideLastResort({ ...usual, ...facts })), outcome);
  });
}

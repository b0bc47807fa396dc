import assert from "node:assert/strict";
import { test } from "node:test";
import { isStranger, type Seat } from "./seats.js";

/** Each letter is a voter, whose ID is its URL. */
const seat = (voters: string, self = "a", more: Partial<Seat> = {}): Seat => ({
  voters: voters.split("").map((url) => [url]),
  memberIds: voters.split(""),
  peerUrls: [self],
  ...more,
});

const CASES: [title: string, now: Seat, before: Seat, isStranger: boolean][] = [
  ["after an election", seat("abc", "b"), seat("abc"), false],
  ["a new voter leads", seat("abcd", "d"), seat("abc"), false],
  ["a voter was removed", seat("ab"), seat("abc"), false],
  [
    "a flag that has been out of date before",
    seat("a", "a", { movedTo: ["x"] }),
    seat("a", "a", { movedTo: ["x"] }),
    false,
  ],
  ["after a forced start", seat("a"), seat("abc"), true],
  [
    "after a forced start and new members at the old URLs",
    seat("abc", "a", { memberIds: ["a", "e", "f"] }),
    seat("abc"),
    true,
  ],
  ["at a new address", seat("abc", "a", { movedTo: ["x"] }), seat("abc"), true],
  ["at a new address that the cluster has stored", seat("xbc", "x", { memberIds: ["a", "b", "c"] }), seat("abc"), true],
];

for (const [title, now, before, expected] of CASES)
  test(`${title}: ${expected ? "a stranger" : "the owner"}`, () => assert.equal(isStranger(now, before), expected));

import assert from "node:assert/strict";
import { test } from "node:test";
import { actionSentence, waitSentence } from "./journal-sentences.ts";

test("a row is a sentence about its member, also without a reason and with an unknown code", () => {
  const sentences = [
    actionSentence("m3", { name: "found", reason: "all listed members are empty" }),
    actionSentence("m3", { name: "constructor", reason: null }),
    waitSentence("m3", {
      name: "no-answer",
      reason: "",
      unreached: { names: "m1.example, m2", rest: ". Start them" },
    }),
    waitSentence("m3", { name: "no-answer", reason: "no response from m1" }),
    waitSentence("m3", { name: "of-a-later-release", reason: "it rains" }),
    waitSentence("m3", { name: "no-answer", reason: null }),
  ];
  assert.deepEqual(
    sentences.map(({ lead, rest }) => lead + rest),
    [
      "m3 bootstrapped a new cluster: all listed members are empty.",
      'm3 took the action "constructor".',
      "m3 cannot reach m1.example, m2. Start them.",
      "m3 waits for another member to respond: no response from m1.",
      'm3 waits because of "of-a-later-release": it rains.',
      "m3 waits for another member to respond.",
    ],
  );
});

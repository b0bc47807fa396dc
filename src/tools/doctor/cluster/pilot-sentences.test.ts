import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { actionSentence, waitSentence } from "./pilot-sentences.js";

test("a row is a sentence about its member, also without a reason and with an unknown code", () => {
  const sentences = [
    actionSentence("m3", { name: "found", reason: "all listed members are empty" }),
    actionSentence("m3", { name: "constructor", reason: null }),
    waitSentence("m3", { name: "no-answer", reason: "no answer from m1.example, m2. Start them" }),
    waitSentence("m3", { name: "no-answer", reason: null }),
  ];
  assert.deepEqual(
    sentences.map(({ lead, rest }) => lead + rest),
    [
      "m3 bootstrapped a new cluster: all listed members are empty.",
      'm3 took the action "constructor".',
      "m3 cannot reach m1.example, m2. Start them.",
      "m3 waits for another member to answer.",
    ],
  );
});

test("each code that autopilot's source passes to the journal has words of its own", () => {
  const folder = join(import.meta.dirname, "../../../../src/autopilot");
  const source = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => /(?<!\.test)\.ts$/.test(name))
    .map((name) => readFileSync(join(folder, name), "utf8"))
    .join("");
  for (const [pattern, sentence] of [
    [/(?:waitFor\(|askFor\(|offer\(facts,)\s*"([a-z-]+)"/g, waitSentence],
    [/onAction\(\s*[\w"]+,\s*"([a-z-]+)"/g, actionSentence],
  ] as const) {
    const codes = [...source.matchAll(pattern)].map((match) => match[1]!);
    assert.ok(codes.length > 10);
    assert.deepEqual(
      codes.filter((name) => sentence("m1", { name, reason: null }).lead.includes('"')),
      [],
    );
  }
});

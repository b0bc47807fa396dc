import assert from "node:assert/strict";
import test from "node:test";
import { SeededRandom } from "../../src/base/test-support/seeded-random.ts";
import { checkHistory, describeVerdict } from "./check-history.ts";
import { historyFromLines, historyToLines, isSerializable, type History } from "./history.ts";
import { randomHistory, spoil, spoilLog } from "./random-history.ts";
import { describeViolation } from "./report.ts";
import { checkByRevisions } from "./revision-witness.ts";
import { searchLinearization } from "./search.ts";
import { pair } from "./test-support/history-builders.ts";

const SEEDS = 400;

/** Runs a check for many seeds; the error message of a failure contains its seed. */
function forSeeds(count: number, check: (random: SeededRandom, seed: number) => void): void {
  for (let seed = 1; seed <= count; seed++) {
    try {
      check(new SeededRandom(seed), seed);
    } catch (error) {
      throw new Error(`seed ${seed}`, { cause: error });
    }
  }
}

const linearizableOnly = (history: History): History => ({
  ...history,
  operations: history.operations.filter(({ request }) => !isSerializable(request)),
});

test("valid histories pass every checker, with and without the servers' log", () => {
  forSeeds(SEEDS, (random, seed) => {
    const history = randomHistory(random, {
      operations: 10 + random.below(60),
      log: seed % 2 === 0,
    });
    const verdict = checkHistory(history, { search: true });
    assert.equal(
      verdict.kind,
      "valid",
      [...verdict.undecided, ...verdict.violations.map(describeViolation)].join("\n"),
    );
  });
});

test("a history is converted to text and back without a change", () => {
  forSeeds(20, (random) => {
    const history = randomHistory(random, { operations: 100, log: true });
    assert.deepEqual(historyFromLines(historyToLines(history)), history);
  });
});

test("where revisions are compared, checkByRevisions and the search have the same result for valid and for modified histories", () => {
  const verdicts = { valid: 0, violated: 0 };
  forSeeds(3 * SEEDS, (random, seed) => {
    const valid = linearizableOnly(
      randomHistory(random, {
        operations: 4 + random.below(12),
        clients: 3,
        keys: 2,
        lostOneIn: 6,
      }),
    );
    const spoiled = seed % 3 === 0 ? valid : (spoil(valid, random)?.history ?? valid);
    // The search does not check when the header of a compaction's response was created;
    // checkByRevisions treats it like any other.
    const history = equalCompactions(valid, spoiled) ? spoiled : valid;
    const byRevisions = checkByRevisions(history);
    const bySearch = searchLinearization(history, { revisions: "compared" });
    const violations = [...byRevisions.violations, ...bySearch.violations]
      .map(describeViolation)
      .join("\n");
    assert.equal(
      bySearch.kind,
      byRevisions.violations.length > 0 ? "violated" : "linearizable",
      violations,
    );
    assert.equal(byRevisions.undecided, undefined);
    verdicts[byRevisions.violations.length > 0 ? "violated" : "valid"]++;
    // The search without revisions detects less, but never reports a violation for a valid history.
    const observed = searchLinearization(history, { revisions: "observed" });
    if (observed.kind === "violated") {
      assert.ok(byRevisions.violations.length > 0, "only the search objects");
    }
  });
  assert.ok(verdicts.valid > SEEDS, `${verdicts.valid} were valid`);
  assert.ok(verdicts.violated > SEEDS, `${verdicts.violated} were violated`);
});

function equalCompactions(a: History, b: History): boolean {
  const compactions = ({ operations }: History): string =>
    JSON.stringify(
      operations.filter(({ request }) => request.kind === "compact").map(({ outcome }) => outcome),
    );
  return compactions(a) === compactions(b);
}

test("a modified response is detected, unless the history is still valid", (t) => {
  const counts = new Map<string, { caught: number; tried: number }>();
  forSeeds(6 * SEEDS, (random) => {
    const valid = randomHistory(random, { operations: 20 + random.below(20), clients: 3, keys: 3 });
    const spoiled = spoil(valid, random);
    if (spoiled === undefined) return;
    const caught = checkHistory(spoiled.history).kind === "violated";
    if (!caught) {
      // Then the modified history must be a valid one.
      const search = searchLinearization(linearizableOnly(spoiled.history), {
        revisions: "compared",
      });
      assert.notEqual(search.kind, "violated", search.violations.map(describeViolation).join("\n"));
    }
    const count = counts.get(spoiled.kind) ?? { caught: 0, tried: 0 };
    counts.set(spoiled.kind, { caught: count.caught + (caught ? 1 : 0), tried: count.tried + 1 });
  });
  for (const [kind, { caught, tried }] of counts) {
    t.diagnostic(`${kind}: ${caught} of ${tried} detected`);
  }
  for (const kind of [
    "value",
    "version",
    "mod revision",
    "create revision",
    "lease",
    "count",
    "more",
  ]) {
    const { caught, tried } = counts.get(kind)!;
    assert.equal(caught, tried, `a changed ${kind} passed`);
  }
  // A response may also be one revision older or newer when it overlaps an unrelated write.
  const header = counts.get("header revision")!;
  assert.ok(
    header.caught / header.tried > 0.85,
    `${header.caught} of ${header.tried} changed header revisions caught`,
  );
});

test("a history that begins with a non-empty store is checked from there on; reads of older revisions are counted", () => {
  const start = { revision: 9, kvs: [pair("a", "old", 7, 3, 2), pair("c", "older", 5)] };
  let skipped = 0;
  forSeeds(50, (random) => {
    const history = randomHistory(random, { operations: 60, start });
    const verdict = checkHistory(history);
    assert.equal(verdict.kind, "valid", describeVerdict(verdict));
    skipped += verdict.skipped;
    assert.equal(checkHistory({ ...history, start: { revision: 9, kvs: [] } }).kind, "violated");
  });
  assert.ok(skipped > 0, "no read reached before the start");
});

test("a modified log is detected", () => {
  forSeeds(50, (random) => {
    const history = randomHistory(random, { operations: 60, log: true });
    if (history.log === undefined) return;
    assert.equal(checkHistory(spoilLog(history, random)).kind, "violated");
  });
});

test("a violation is always described with the same text", () => {
  const text = (): string => {
    const random = new SeededRandom(7);
    for (;;) {
      const spoiled = spoil(randomHistory(random, { operations: 30 }), random);
      const violations = spoiled === undefined ? [] : checkByRevisions(spoiled.history).violations;
      if (violations.length > 0) return violations.map(describeViolation).join("\n");
    }
  };
  assert.equal(text(), text());
});

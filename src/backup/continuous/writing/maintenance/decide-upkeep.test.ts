import assert from "node:assert/strict";
import { test } from "node:test";
import { ABANDONED_MS, decideUpkeep, type UpkeepFacts } from "./decide-upkeep.ts";

const NOW = 10 * ABANDONED_MS;
const KEEP = 1000;
const SHORT_ID = "0123abcd";

/**
 * The file `sN.db` and, unless it is left out, the manifest `sN.json`. Reading continues at frame
 * N.
 */
function snapshot(
  sequence: number,
  age: number,
  { shortTimelineId = SHORT_ID, hasManifest = true } = {},
): UpkeepFacts["snapshots"] {
  const name = { index: 10 * sequence, revision: 1, sequence, at: NOW - age, shortTimelineId };
  return (hasManifest ? [false, true] : [false]).map((isManifest) => ({
    key: `s${sequence}.${isManifest ? "json" : "db"}`,
    bytes: 1,
    name: { ...name, isManifest },
  }));
}

const frames = (...sequences: number[]): Pick<UpkeepFacts, "unmerged"> => ({
  unmerged: sequences.map((name) => ({ key: `f${name}`, bytes: 10, name })),
});
const merged = (...ranges: [first: number, last: number][]): Pick<UpkeepFacts, "merged"> => ({
  merged: ranges.map(([first, last]) => ({
    key: `m${first}-${last}`,
    bytes: 1,
    name: { first, last, index: 0 },
  })),
});
const snapshots = (...all: UpkeepFacts["snapshots"][]): Pick<UpkeepFacts, "snapshots"> => ({
  snapshots: all.flat(),
});

const timing = { keepMs: KEEP, mergedFramesMin: 3, mergedBytesMax: 40 };
const threeSnapshots = snapshots(snapshot(1, 3 * KEEP), snapshot(4, KEEP), snapshot(8, 1));

/** `removes` has `|` between the lists, and `merges` between the objects. */
type Outcome = { removes?: string; merges?: string };

const CASES: [title: string, facts: Partial<UpkeepFacts>, outcome: Outcome][] = [
  ["the newest frame is not merged", frames(1, 2, 3), {}],
  ["a run is merged", frames(1, 2, 3, 4), { merges: "f1 f2 f3" }],
  ["a hole divides runs", frames(1, 2, 4, 5, 6, 7), { merges: "f4 f5 f6" }],
  ["the size divides a run", frames(1, 2, 3, 4, 5, 6, 7), { merges: "f1 f2 f3 f4|f5 f6" }],
  [
    "frames stay while their merged object is new",
    { ...frames(1, 2, 3, 4), ...merged([1, 3]) },
    {},
  ],
  [
    "they go when it has settled",
    { ...frames(1, 2, 3, 4, 5), ...merged([1, 3]), settled: new Set(["m1-3"]) },
    { removes: "|f1 f2 f3" },
  ],
  [
    "the newest frame stays even then",
    { ...frames(2, 3), ...merged([1, 3]), settled: new Set(["m1-3"]) },
    { removes: "|f2" },
  ],
  [
    "what precedes the newest snapshot from before the time to keep goes, manifests first",
    { ...threeSnapshots, ...merged([1, 2], [3, 5]), ...frames(3, 6, 7) },
    { removes: "s1.json|s1.db m1-2 f3" },
  ],
  [
    "nothing goes without a retention",
    { ...threeSnapshots, ...frames(1, 2), timing: { ...timing, keepMs: undefined } },
    {},
  ],
  ["dates alone remove nothing", { ...threeSnapshots, ...frames(1, 2), expiredIndex: -1 }, {}],
  [
    "a late snapshot with an old date is no base",
    {
      ...snapshots(snapshot(1, 2 * KEEP), snapshot(4, 400 * KEEP), snapshot(8, 1)),
      expiredIndex: 10,
    },
    {},
  ],
  [
    "a snapshot from the far future expires, too",
    snapshots(snapshot(1, 3 * KEEP), snapshot(4, -400 * KEEP), snapshot(8, 1)),
    { removes: "s1.json|s1.db" },
  ],
  [
    "a manifest without its file is no base",
    snapshots(
      snapshot(1, 3 * KEEP),
      snapshot(4, 2 * KEEP).slice(1),
      snapshot(8, 2),
      snapshot(9, 1),
    ),
    {},
  ],
  [
    "an upload that has just appeared is not abandoned",
    { ...snapshots(snapshot(2, 2 * ABANDONED_MS, { hasManifest: false })), settled: new Set() },
    {},
  ],
  ["two snapshots stay, however old", snapshots(snapshot(1, 9 * KEEP), snapshot(4, 8 * KEEP)), {}],
  [
    "the base of the oldest moment stays",
    snapshots(snapshot(1, 9 * KEEP), snapshot(4, KEEP - 1), snapshot(8, 1)),
    {},
  ],
  [
    "frames before a young snapshot stay",
    { ...snapshots(snapshot(4, KEEP - 1)), ...frames(1, 2) },
    {},
  ],
  [
    "a file without a manifest is no base",
    snapshots(
      snapshot(1, 3 * KEEP),
      snapshot(4, 2 * KEEP, { hasManifest: false }),
      snapshot(8, 2),
      snapshot(9, 1),
    ),
    {},
  ],
  [
    "another timeline's snapshot is no base",
    snapshots(
      snapshot(1, 3 * KEEP),
      snapshot(4, 2 * KEEP, { shortTimelineId: "other" }),
      snapshot(8, 2),
      snapshot(9, 1),
    ),
    {},
  ],
  [
    "abandoned uploads go after a day",
    snapshots(
      snapshot(1, 2 * ABANDONED_MS),
      snapshot(2, ABANDONED_MS + 1, { hasManifest: false }),
      snapshot(3, ABANDONED_MS + 1, { shortTimelineId: "other" }),
    ),
    { removes: "s3.json|s2.db s3.db" },
  ],
];

for (const [title, facts, outcome] of CASES) {
  test(title, () => {
    const none = {
      snapshots: [],
      merged: [],
      unmerged: [],
      expiredIndex: Infinity,
      settled: new Set(facts.snapshots?.map(({ key }) => key)),
    };
    const plan = decideUpkeep({
      timelineId: `${SHORT_ID}ffff`,
      now: NOW,
      timing,
      ...none,
      ...facts,
    });
    const found = {
      removes: plan.removals.map((keys) => keys.join(" ")).join("|"),
      merges: plan.merges.map((group) => group.map(({ key }) => key).join(" ")).join("|"),
    };
    assert.deepEqual(found, { removes: "|", merges: "", ...outcome });
  });
}

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { SeededRandom } from "../../base/test-support/seeded-random.ts";
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { numberAxis, timeAxis } from "./timeline/axis.ts";
import { ChangeTable } from "./timeline/read/change-table.ts";
import { addCounts, Change, noCounts } from "./timeline/read/change.ts";
import { MassDeletionFinder } from "./timeline/read/deletions/mass-deletion-finder.ts";
import { SlicedRead } from "./timeline/read/sliced-read.ts";
import { prefixArgument } from "./timeline/undo-view.ts";

const changeOf = (index: number, fields: Partial<Change>): Change =>
  Object.assign(new Change(index), fields);

test("a table of changes is like an array, also where its pages are in the file", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "timeline-"));
  const table = new ChangeTable(directory, 4);
  t.after(() => {
    table.close();
    rmSync(directory, { recursive: true });
  });
  const random = new SeededRandom(7);
  const below = (count: number): number => random.next() % count;
  const text = (): Uint8Array => utf8FromText(`k${below(3)}`.repeat(below(200)));
  const model: Change[] = [];
  for (let index = 1; index < 3000; index += 1 + below(3)) {
    const change = changeOf(index, {
      creates: below(3),
      deletes: below(9),
      updates: below(5),
      puts: below(2),
      openRequests: below(2),
      isPrefix: below(2) === 0,
      key: text(),
      user: `user ${below(3)}`,
    });
    table.push(change);
    model.push(change);
    if (below(20) === 0) table.truncate((model.length = Math.max(1, model.length - below(10))));
  }
  assert.deepEqual(
    model.map((_, position) => table.get(position)),
    model,
  );
  for (let i = 0; i < 200; i++) {
    const [start = 0, end = 0] = [below(model.length), below(model.length + 1)].sort(
      (a, b) => a - b,
    );
    const total = noCounts();
    for (const change of model.slice(start, end)) addCounts(total, change);
    assert.deepEqual(table.sum(start, end), total);
    const value = below(3100);
    assert.equal(
      table.countBelow("index", value),
      model.filter(({ index }) => index < value).length,
    );
  }
  assert.deepEqual(readdirSync(directory), [], "the file has no name");
});

test("the labels of an axis differ and are where their values are, from milliseconds to years", () => {
  const offset = 5.5 * 3_600_000;
  const iso = (ms: number): string => new Date(ms).toISOString();
  const text = {
    iso,
    local: (ms: number): string =>
      iso(ms + offset)
        .slice(0, 19)
        .replace("T", " "),
  };
  const first = Date.UTC(2026, 11, 31, 18, 29, 59, 990);
  for (let span = 8; span < 1e11; span = Math.ceil(span * 1.37)) {
    const { start, step, bars, ticks } = timeAxis(first, first + span, 0, text);
    assert.ok(
      start <= first && first + span < start + step * bars && bars <= 101,
      `${span}: ${bars} bars`,
    );
    assert.ok(ticks.length >= 2, `${span}: ${ticks.length} labels`);
    let day = "";
    for (const tick of ticks) {
      day = tick.date || day;
      const shown = Date.parse(
        day === "" ? `${tick.text}T00:00+05:30` : `${day}T${tick.text}+05:30`,
      );
      assert.equal(
        shown,
        Math.round(start + tick.at * step * bars),
        `${span}: ${day} ${tick.text}`,
      );
    }
    const numbers = numberAxis(17, 17 + span).ticks.map((tick) => tick.text);
    assert.ok(numbers.length >= 2 && new Set(numbers).size === numbers.length, numbers.join());
  }
});

type Step = readonly [
  second: number,
  kind: "creates" | "updates" | "deletes",
  key: string,
  rest?: Partial<Change>,
];

function found(steps: readonly Step[]): string[] {
  const finder = new MassDeletionFinder(true);
  for (const [i, [second, kind, key, rest]] of steps.entries()) {
    finder.add(
      i,
      changeOf(i, {
        revision: i + 1,
        axisTime: second * 1000,
        [kind]: 1,
        key: utf8FromText(key),
        ...rest,
      }),
    );
  }
  return finder
    .finish()
    .map(
      ({ from, to, keys, namespace, prefix }) =>
        `${from}-${to}: ${keys} ${namespace ?? textFromUtf8(prefix)}`,
    );
}

const repeated = (count: number, stepsOf: (i: number) => Step[]): Step[] =>
  Array.from({ length: count }, (_, i) => stepsOf(i)).flat();

test("a burst of deletions is a mass deletion; locks, rollouts and expired events are none", () => {
  const locks = repeated(100, (i) => [[i, "creates", `locks/${i}`], [i, "deletes", `locks/${i}`]]); // prettier-ignore
  assert.deepEqual(found(locks), []);
  const rollout = repeated(50, (i) => [[i, "deletes", `/registry/pods/shop/a${i}`], [i, "creates", `/registry/pods/shop/b${i}`]]); // prettier-ignore
  assert.deepEqual(found(rollout), []);
  assert.deepEqual(
    found([[0, "deletes", "/registry/events/", { kind: "revoke", deletes: 500 }]]),
    [],
  );
  assert.deepEqual(
    found(repeated(30, (i) => [[i * 100, "deletes", `jobs/${i}`]])),
    [],
    "slow deletions",
  );
  const loop = repeated(30, (i) => [[i, "deletes", `jobs/done/1${i}`], [i, "creates", `other/${i}`]]); // prettier-ignore
  assert.deepEqual(found(loop), ["0-58: 30 jobs/done/"]);
});

test("the deletions of two users below one prefix are told apart", () => {
  const by = (name: string): Partial<Change> => ({ user: name });
  const steps: Step[] = [
    [0, "deletes", "jobs/single", by("cat")],
    ...repeated(20, (i) => [[2, "deletes", `jobs/a${i}`, by("ann")], [2, "deletes", `jobs/b${i}`, by("bob")]]), // prettier-ignore
  ];
  assert.deepEqual(found(steps), ["2-40: 20 jobs/", "1-39: 20 jobs/"]);
});

test("a series of transactions is one deletion, and deletions of ranges stay apart", () => {
  const transaction = (deletes: number, user = "ann"): Partial<Change> => ({ kind: "mixed", deletes, user }); // prettier-ignore
  const prune: Step[] = [
    ...repeated(23, (i) => [[i, "deletes", `/shop/part-${i}/`, transaction(128)]]),
    [23, "deletes", "/shop/part-0/key", transaction(1, "bob")],
    [23, "deletes", "/shop/rest/", transaction(5)],
    [23, "deletes", "/shop/another-job/", transaction(5)],
  ];
  assert.deepEqual(found(prune), ["0-24: 2949 /shop/"]);
  const apart = repeated(2, (i) => [[i * 10, "deletes", "/shop/", transaction(128)]]);
  assert.deepEqual(found(apart), ["1-1: 128 /shop/", "0-0: 128 /shop/"]);
  const ranges = repeated(2, (i) => [
    [0, "deletes", `/shop/${i}/`, { kind: "range", deletes: 128 }],
  ]);
  assert.deepEqual(found(ranges), ["1-1: 128 /shop/1/", "0-0: 128 /shop/0/"]);
});

test("the deletion of a namespace begins where it is marked, and ends with its own key", () => {
  const steps: Step[] = [
    [0, "updates", "/registry/namespaces/shop"],
    [1, "updates", "/registry/namespaces/shop"],
    ...repeated(25, (i) => [[6, "deletes", `/registry/pods/shop/${i}`], [6, "creates", `/registry/events/shop/${i}`]]), // prettier-ignore
    [7, "updates", "/registry/namespaces/shop"],
    [40, "deletes", "/registry/namespaces/shop"],
    [41, "deletes", "/registry/pods/billing/api"],
  ];
  assert.deepEqual(found(steps), ["1-53: 26 shop"]);
});

test("a sliced read runs only while it is asked to, and cleans up when it is stopped", async () => {
  const events: string[] = [];
  const slices = new SlicedRead(async (own) => {
    try {
      for (let step = 1; ; step++) await own.pause("Counting", events.push(`step ${step}`), 0);
    } finally {
      events.push("closed");
    }
  });
  for (let i = 0; i < 2; i++) await slices.advance(0, () => undefined);
  assert.deepEqual(slices.progress, { step: "Counting", done: 2, total: 0 });
  await slices.stop();
  assert.deepEqual(events, ["step 1", "step 2", "closed"]);
  await assert.rejects(
    new SlicedRead(() => Promise.reject(new Error("lost"))).advance(0, () => undefined),
    /lost/,
  );
});

test("a prefix is cut where an argument cannot hold it", () => {
  assert.equal(prefixArgument(utf8FromText("größe/")), "größe/");
  assert.equal(prefixArgument(Uint8Array.of(0x61, 0xff, 0x62)), "a");
  assert.equal(prefixArgument(Uint8Array.of(0x61, 0, 0x62)), "a");
});

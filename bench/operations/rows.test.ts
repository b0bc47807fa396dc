import assert from "node:assert/strict";
import test from "node:test";
import { findRegressions, isMuchWorse, type Row, summaryOf, tableOf } from "./rows.ts";

const STORED: Row = {
  scenario: "ranges",
  title: "get",
  size: 1,
  etcdMs: 1,
  walnutMs: 0.5,
  calls: 400,
  first: { etcdMs: 2, walnutMs: 8 },
};
const rowWith = (changes: Partial<Row>): Row => ({ ...STORED, ...changes });

test("a row is much worse when its ratio has more than doubled, even if it is still ahead of etcd", () => {
  assert.equal(isMuchWorse(rowWith({ walnutMs: 1 }), STORED), false);
  assert.equal(isMuchWorse(rowWith({ walnutMs: 1.1 }), STORED), true);
  assert.equal(isMuchWorse(rowWith({ walnutMs: 0.5 }), rowWith({ walnutMs: 0.2 })), true);
});

test("a slower machine makes no row worse", () => {
  assert.equal(isMuchWorse(rowWith({ etcdMs: 5, walnutMs: 2.5 }), STORED), false);
});

test("a short job is worse only when it takes more than a garbage collection could add", () => {
  assert.equal(isMuchWorse(rowWith({ walnutMs: 40, calls: 1 }), STORED), false);
  assert.equal(isMuchWorse(rowWith({ walnutMs: 60, calls: 1 }), STORED), true);
});

test("only a row that is worse in all three measurements is a regression", async () => {
  const stored = [
    STORED,
    rowWith({ size: 10 }),
    rowWith({ title: "list" }),
    rowWith({ scenario: "leases" }),
  ];
  const withWorse = (...worse: number[]): Row[] =>
    stored.map((row, i) => (worse.includes(i) ? { ...row, walnutMs: 3 } : row));
  const later = [withWorse(0, 1, 2), withWorse(1, 2)];
  const measured: string[] = [];
  const found = await findRegressions(withWorse(0, 1), stored, async (scenario) => {
    measured.push(scenario);
    return later.shift()!;
  });
  assert.deepEqual(found, [rowWith({ size: 10, walnutMs: 3 })]);
  assert.deepEqual(measured, ["ranges", "ranges"]);
});

test("nothing is measured again if no row is worse, and a row without a stored figure is an error", async () => {
  const never = (): never => assert.fail("a scenario was measured again");
  assert.deepEqual(await findRegressions([STORED], [STORED], never), []);
  await assert.rejects(
    findRegressions([rowWith({ title: "new" })], [STORED], never),
    /'new' has no stored figure/,
  );
});

test("the text has both figures of the rows, and the worst warm ones first", () => {
  const rows = [0.2, 3, 0.4, 1].map((walnutMs) => rowWith({ walnutMs }));
  assert.match(
    summaryOf(rows),
    /^When warm, Walnut takes 0\.70 times.* of 4 rows, .* in 1 of them \(25 %\)\. In the/,
  );
  assert.match(
    summaryOf(rows),
    /In the first run, it takes 4\.00 times.* in 4 of them \(100 %\)\.$/,
  );
  assert.deepEqual(tableOf(rows, "etcd").split("\n").slice(2), [
    "| get | 1 | 2.00 | 8.00 | 4.00 | 1.00 | 3.00 | 3.00 |",
    "| get | 1 | 2.00 | 8.00 | 4.00 | 1.00 | 1.00 | 1.00 |",
    "| get | 1 | 2.00 | 8.00 | 4.00 | 1.00 | 0.400 | 0.40 |",
    "| get | 1 | 2.00 | 8.00 | 4.00 | 1.00 | 0.200 | 0.20 |",
  ]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { runToCompletion } from "../../../base/cooperative-task.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../../base/binary/text.ts";
import { KeyIndex, NO_ROW, type TextKeyRange, type ScanPosition } from "./key-index.ts";
import { KeyOrder } from "./key-order.ts";
import { RevisionSet } from "../revisions/revision-set.ts";

/**
 * The reference model: all changes of each key. Nothing is removed; the compact revision only
 * hides.
 */
interface Happened {
  readonly main: number;
  readonly sub: number;
  readonly deleted: boolean;
}

class Model {
  readonly histories = new Map<string, Happened[]>();
  compacted = -1;

  note(key: string, happened: Happened): void {
    const history = this.histories.get(key) ?? [];
    history.push(happened);
    this.histories.set(key, history);
  }

  at(key: string, revision: number): Happened | undefined {
    const last = (this.histories.get(key) ?? []).findLast(({ main }) => main <= revision);
    return last === undefined || last.deleted ? undefined : last;
  }

  keys({ key, end }: TextKeyRange): string[] {
    const keys = [...this.histories.keys()].sort();
    if (end === undefined) return keys.filter((candidate) => candidate === key);
    return keys.filter((candidate) => candidate >= key && (end === "" || candidate < end));
  }

  /** Versions and create revisions start again after a deletion. */
  newest(key: string): { readonly created: number; readonly version: number } | undefined {
    const history = this.histories.get(key) ?? [];
    const generation = history.slice(history.findLastIndex(({ deleted }) => deleted) + 1);
    return generation.length === 0
      ? undefined
      : { created: generation[0]!.main, version: generation.length };
  }
}

type Step =
  | { readonly kind: "put" | "delete"; readonly key: number; readonly joins: boolean }
  | { readonly kind: "compact"; readonly back: number };

interface Scenario {
  readonly keys: readonly string[];
  readonly steps: readonly Step[];
  readonly unsortedKeysMax: number;
  /**
   * The position of the step before which the order is built. After the last step, its first use
   * builds it.
   */
  readonly orderedAt: number;
}

const character = fc.constantFrom("a", "b", "/", "\0", "\x7f", "\x80", "\xff");
const prefix = fc.constantFrom("", "a", "/registry/pods/", "\xff\xfe", "long/".repeat(60));
/** Few keys with common prefixes, so that they are often added, removed and adjacent. */
const keys = fc.uniqueArray(
  fc
    .tuple(prefix, fc.string({ unit: character, minLength: 1, maxLength: 4 }))
    .map(([prefix, rest]) => prefix + rest),
  { minLength: 6, maxLength: 12 },
);
const key = fc.nat(1000);
const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ kind: fc.constant("put" as const), key, joins: fc.boolean() }),
  },
  {
    weight: 3,
    arbitrary: fc.record({ kind: fc.constant("delete" as const), key, joins: fc.boolean() }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("compact" as const), back: fc.nat(6) }) },
);
const scenarios: fc.Arbitrary<Scenario> = fc.record({
  keys,
  steps: fc.array(step, { maxLength: 80 }),
  unsortedKeysMax: fc.constantFrom(0, 0, 3, 100),
  orderedAt: fc.constantFrom(0, 0, 5, 20, Infinity),
});

function spansOf(keys: readonly string[]): TextKeyRange[] {
  const [a, b, c] = [...keys].sort().filter((_, i) => i % 3 === 0) as [
    string,
    string,
    string | undefined,
  ];
  return [
    { key: a, end: undefined },
    { key: "never there", end: undefined },
    { key: a, end: c ?? b },
    { key: b, end: "" },
    { key: b, end: a },
    { key: `${a}\0`, end: `${b}\0` },
    { key: "", end: "" },
  ];
}

/** A key changes only once in a transaction, as etcd's API ensures. */
function run({ keys, steps, unsortedKeysMax, orderedAt }: Scenario): {
  index: KeyIndex;
  model: Model;
  current: number;
} {
  const index = new KeyIndex(undefined, unsortedKeysMax);
  const model = new Model();
  let main = 1;
  let sub = 0;
  let touched = new Set<string>();
  for (const [position, step] of steps.entries()) {
    if (position === orderedAt) runToCompletion(index.buildOrder());
    if (step.kind === "compact") {
      const at = main - step.back;
      if (at > model.compacted) compact(index, model, at, main);
      continue;
    }
    const key = keys[step.key % keys.length]!;
    if (step.joins && main > 1 && !touched.has(key) && main > model.compacted) {
      sub++;
    } else {
      main++;
      sub = 0;
      touched = new Set();
    }
    if (step.kind === "put") {
      const row = put(index, key, main, sub);
      model.note(key, { main, sub, deleted: false });
      touched.add(key);
      assert.deepEqual(
        { created: index.createRevisionOf(row), version: index.versionOf(row) },
        model.newest(key),
      );
      continue;
    }
    const row = index.findText(key);
    if (row !== NO_ROW && index.isLive(row)) {
      index.tombstone(row, main, sub);
      model.note(key, { main, sub, deleted: true });
      touched.add(key);
    }
  }
  return { index, model, current: main };
}

/** The key within a longer buffer, as in requests and pages. */
function put(index: KeyIndex, key: string, main: number, sub: number): number {
  return index.put(bytesFromLatin1(`<${key}>`), 1, 1 + key.length, main, sub);
}

function textOf(index: KeyIndex, row: number): string {
  return latin1FromBytes(index.keyOf(row));
}

function compact(index: KeyIndex, model: Model, at: number, current: number): void {
  const keep = compactAll(index, at);
  model.compacted = at;
  let kept = 0;
  for (const [key, history] of model.histories) {
    const last = history.findLast(({ main }) => main <= at);
    const stays = last !== undefined && (!last.deleted || last.main === at);
    if (stays) {
      kept++;
      assert.equal(keep.has(last.main, last.sub), true, `${key} keeps ${last.main}/${last.sub}`);
    }
  }
  assert.equal(keep.size, kept);
  assert.ok(current >= at);
}

function compactAll(index: KeyIndex, at: number): RevisionSet {
  const keep = new RevisionSet();
  for (let low: ScanPosition | undefined = ""; low !== undefined;) {
    low = index.compactSlice(low, at, keep);
  }
  return keep;
}

test("the index gives the same results as a list of all changes, at every revision that is not compacted", async () => {
  await fc.assert(
    fc.property(scenarios, (scenario) => {
      const { index, model, current } = run(scenario);
      index.check();
      for (let at = Math.max(1, model.compacted); at <= current; at++) {
        for (const range of spansOf(scenario.keys)) {
          const expected = model.keys(range).filter((key) => model.at(key, at) !== undefined);
          const found: string[] = [];
          index.visitAt(range, at, (row, main, sub) => {
            const key = textOf(index, row);
            assert.deepEqual([main, sub], [model.at(key, at)!.main, model.at(key, at)!.sub]);
            return found.push(key) > 0;
          });
          assert.deepEqual(found, expected);
          assert.equal(index.countAt(range, at, false), expected.length);
          if (at === current) assert.equal(index.countAt(range, at, true), expected.length);
        }
      }
    }),
    { numRuns: 400 },
  );
});

test("thousands of keys that are sorted together, some deleted meanwhile, are read in order", () => {
  const index = new KeyIndex(undefined, 3_000);
  runToCompletion(index.buildOrder());
  const keys = Array.from({ length: 8_000 }, (_, i) => `/registry/pods/${(i * 7_919) % 8_000}`);
  const live = new Set(keys);
  let main = 1;
  for (const [i, key] of keys.entries()) {
    put(index, key, ++main, 0);
    const older = keys[i >> 1]!;
    if (i % 5 === 0 && live.delete(older)) index.tombstone(index.findText(older), ++main, 0);
  }
  const found: string[] = [];
  index.visitAt({ key: "", end: "" }, main, (row) => found.push(textOf(index, row)) > 0);
  assert.deepEqual(found, [...live].sort());
  assert.equal(index.liveCount, live.size);
  index.check();
});

test("keys are written, counted and compacted without being sorted", (t) => {
  const index = new KeyIndex();
  const builds = t.mock.method(KeyOrder.prototype, "build");
  for (let number = 0; number < 3_000; number++) put(index, `key/${number}`, 2, number);
  for (let number = 0; number < 1_000; number++) {
    index.tombstone(index.findText(`key/${number}`), 3, number);
  }

  assert.equal(compactAll(index, 4).size, 2_000);
  assert.deepEqual([index.size, index.liveCount, builds.mock.callCount()], [2_000, 2_000, 0]);
  assert.equal(index.countAt({ key: "key/1", end: "key/2" }, 4, true), 1_000);
  index.check();
  assert.equal(builds.mock.callCount(), 1);
});

test("a few ranges are scanned without sorting all keys, and each sees the keys that exist then", (t) => {
  const index = new KeyIndex();
  const builds = t.mock.method(KeyOrder.prototype, "build");
  const range = { key: "b", end: "c" };
  let main = 2;
  const keysOfRange = (): string[] => {
    const found: string[] = [];
    for (let low: string | undefined = range.key; low !== undefined;) {
      low = index.visitSliceAt(low, range, main, 1, (row) => void found.push(textOf(index, row)));
    }
    return found;
  };
  for (const [sub, key] of ["c", "b2", "a", "b"].entries()) put(index, key, main, sub);
  assert.deepEqual(keysOfRange(), ["b", "b2"]);

  put(index, "b1", ++main, 0);
  assert.deepEqual(keysOfRange(), ["b", "b1", "b2"]);

  index.tombstone(index.findText("b2"), ++main, 0);
  compactAll(index, ++main);
  assert.deepEqual(keysOfRange(), ["b", "b1"]);
  assert.equal(builds.mock.callCount(), 0);

  for (let round = 0; round < 10; round++) {
    put(index, `other/${round}`, ++main, 0);
    assert.deepEqual(keysOfRange(), ["b", "b1"]);
  }
  assert.equal(builds.mock.callCount(), 1, "after several scans, all keys are sorted once");
  index.check();
});

test("a compaction reaches every key, although the order is built and keys are added between its slices", () => {
  const index = new KeyIndex(undefined, 100);
  for (let number = 0; number < 5_000; number++) put(index, `key/${number}`, 2, number);
  for (let number = 0; number < 5_000; number += 2) {
    index.tombstone(index.findText(`key/${number}`), 3, number);
  }
  const keep = new RevisionSet();
  let main = 4;

  let position = index.compactSlice("", 4, keep);
  runToCompletion(index.buildOrder());
  while (position !== undefined) {
    main++;
    put(index, `new/${main}`, main, 0);
    position = index.compactSlice(position, 4, keep);
  }

  assert.equal(keep.size, 2_500);
  assert.equal(index.size, 2_500 + main - 4);
  index.check();
});

test("a scan in slices sees the state at its revision, although keys are added, removed and compacted between the slices", async () => {
  await fc.assert(
    fc.property(
      scenarios,
      fc.array(step, { maxLength: 40 }),
      fc.integer({ min: 1, max: 3 }),
      (scenario, later, keysMax) => {
        const { index, model, current } = run(scenario);
        const range = { key: "", end: "" };
        const at = Math.max(current, model.compacted);
        const expected = model.keys(range).filter((key) => model.at(key, at) !== undefined);
        const found: string[] = [];
        let main = current;
        const rest = [...later];
        for (let low: string | undefined = ""; low !== undefined;) {
          low = index.visitSliceAt(
            low,
            range,
            at,
            keysMax,
            (row) => void found.push(textOf(index, row)),
          );
          for (const step of rest.splice(0, 3)) {
            if (step.kind === "compact") {
              compactAll(index, at);
              continue;
            }
            const key = scenario.keys[step.key % scenario.keys.length]!;
            const row = index.findText(key);
            if (step.kind === "put") put(index, key, ++main, 0);
            else if (row !== NO_ROW && index.isLive(row)) index.tombstone(row, ++main, 0);
          }
        }
        index.check();
        assert.deepEqual(found, expected);
      },
    ),
    { numRuns: 200 },
  );
});

test("the revisions kept for a hash are those that a read at its revision sees", async () => {
  await fc.assert(
    fc.property(scenarios, fc.nat(8), (scenario, back) => {
      const { index, model, current } = run(scenario);
      const at = Math.max(1, model.compacted, current - back);
      const keep = new RevisionSet();
      for (let low: ScanPosition | undefined = ""; low !== undefined;) {
        low = index.keepSlice(low, at, keep);
      }
      const expected = [...model.histories.keys()]
        .map((key) => model.at(key, at))
        .filter((seen) => seen !== undefined);
      assert.equal(keep.size, expected.length);
      for (const { main, sub } of expected) assert.equal(keep.has(main, sub), true);
    }),
    { numRuns: 200 },
  );
});

test("an index restored from the revisions in db equals the original one", async () => {
  await fc.assert(
    fc.property(scenarios, ({ keys, steps }) => {
      const { index, model, current } = run({
        keys,
        unsortedKeysMax: 0,
        orderedAt: 0,
        steps: steps.filter(({ kind }) => kind !== "compact"),
      });
      const restored = new KeyIndex();
      const versions = new Map<string, { created: number; version: number }>();
      const all = [...model.histories].flatMap(([key, history]) =>
        history.map((happened) => ({ key, ...happened })),
      );
      for (const { key, main, sub, deleted } of all.sort(
        (a, b) => a.main - b.main || a.sub - b.sub,
      )) {
        const bytes = bytesFromLatin1(`0${key}`);
        if (deleted) {
          restored.restoreTombstone(bytes, 1, bytes.length, main, sub);
          versions.delete(key);
          continue;
        }
        const { created, version } = versions.get(key) ?? { created: main, version: 0 };
        versions.set(key, { created, version: version + 1 });
        restored.restorePut(bytes, 1, bytes.length, main, sub, created, version + 1);
      }
      runToCompletion(restored.buildOrder());
      restored.check();
      for (const [key] of model.histories) {
        const row = index.findText(key);
        const again = restored.findText(key);
        assert.equal(restored.isLive(again), index.isLive(row));
        if (!index.isLive(row)) continue;
        assert.equal(restored.createRevisionOf(again), index.createRevisionOf(row));
        assert.equal(restored.versionOf(again), index.versionOf(row));
      }
      for (let at = 1; at <= current; at++) {
        const range = { key: "", end: "" };
        assert.equal(restored.countAt(range, at, false), index.countAt(range, at, false));
      }
      assert.equal(restored.liveCount, index.liveCount);
    }),
    { numRuns: 100 },
  );
});

test("adding and removing 30,000 keys ten times uses no more memory than once", () => {
  const index = new KeyIndex();
  runToCompletion(index.buildOrder());
  const keyOf = (i: number, round: number): string =>
    `/churn/${(i * 7919) % 30_000}/${"x".repeat((i + round * 7) % 50)}`;
  let main = 1;
  let once = 0;
  for (let round = 0; round < 10; round++) {
    for (let i = 0; i < 30_000; i++) put(index, keyOf(i, round), ++main, 0);
    for (let i = 0; i < 30_000; i++) put(index, keyOf(i, round), ++main, 0);
    if (round === 0) once = index.blockBytes;
    // Every tenth key remains for one more round.
    for (let i = 0; i < 30_000; i++) {
      if (i % 10 !== 0) index.tombstone(index.findText(keyOf(i, round)), ++main, 0);
    }
    if (round > 0) {
      for (let i = 0; i < 30_000; i += 10) {
        index.tombstone(index.findText(keyOf(i, round - 1)), ++main, 0);
      }
    }
    compactAll(index, ++main);
    assert.equal(index.size, 3_000);
    assert.equal(index.liveCount, 3_000);
  }
  index.check();
  for (let i = 0; i < 30_000; i += 10) {
    const row = index.findText(keyOf(i, 9));
    assert.equal(textOf(index, row), keyOf(i, 9));
    assert.equal(index.versionOf(row), 2);
  }
  for (let i = 0; i < 30_000; i += 10) index.tombstone(index.findText(keyOf(i, 9)), ++main, 0);
  compactAll(index, ++main);
  index.check();
  assert.equal(index.size, 0);
  assert.ok(index.blockBytes < once / 2, `${index.blockBytes} of ${once}`);
});

test("a key with 20,000 revisions can be read at each of them, and compacted in steps", () => {
  const index = new KeyIndex();
  for (let main = 2; main <= 20_000; main++) put(index, "hot", main * 2, 0);
  const seenAt = (at: number): number | undefined => {
    let seen: number | undefined;
    index.visitAt({ key: "hot", end: undefined }, at, (_, main) => {
      seen = main;
      return true;
    });
    return seen;
  };
  for (let compacted = 0; compacted < 40_000; compacted += 777) {
    for (let at = compacted + 1; at <= 40_000; at += 997) {
      assert.equal(seenAt(at), at < 4 ? undefined : at - (at % 2));
    }
    if (compacted > 0) compactAll(index, compacted);
    index.check();
  }
  assert.equal(index.versionOf(index.findText("hot")), 19_999);
});

test("a revision that is not greater than the last one throws an InvariantError", () => {
  const index = new KeyIndex();
  put(index, "a", 5, 1);
  assert.throws(() => put(index, "a", 5, 1), /revision 5\/1 after 5\/1/);
  assert.throws(() => put(index, "a", 4, 0), /revision 4\/0 after 5\/1/);
  index.tombstone(index.findText("a"), 5, 2);
  assert.throws(() => put(index, "a", 5, 2), /revision 5\/2 after 5\/2/);
});

test("revisions up to 2^53-1 are stored exactly", () => {
  const index = new KeyIndex();
  put(index, "a", Number.MAX_SAFE_INTEGER - 1, 2 ** 40);
  index.tombstone(index.findText("a"), Number.MAX_SAFE_INTEGER, 2 ** 40 + 1);
  const seen: number[] = [];
  index.visitAt(
    { key: "", end: "" },
    Number.MAX_SAFE_INTEGER - 1,
    (_, main, sub) => seen.push(main, sub) > 0,
  );
  assert.deepEqual(seen, [Number.MAX_SAFE_INTEGER - 1, 2 ** 40]);
  assert.equal(index.subOf(index.findText("a")), -1 - (2 ** 40 + 1));
});

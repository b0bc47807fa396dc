import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { KeyRange } from "../../base/key-ranges.ts";
import { bytesFromLatin1 } from "../../base/binary/text.ts";
import { isValidPermissionRange, PermittedRanges } from "./permitted-ranges.ts";

const range = (key: string, rangeEnd = ""): KeyRange => ({
  key: bytesFromLatin1(key),
  rangeEnd: bytesFromLatin1(rangeEnd),
});
const rangesOf = (...bounds: (readonly [string, string?])[]): PermittedRanges =>
  new PermittedRanges(bounds.map(([key, end]) => range(key, end)));

test("a key is covered by a range that contains it, the end excluded", () => {
  const ranges = rangesOf(["b", "d"], ["x"]);
  assert.deepEqual(
    ["a", "b", "b\0", "c\xff", "d", "x", "x\0", "y"].map((key) => ranges.hasKey(key)),
    [false, true, true, true, false, true, false, false],
  );
});

test("adjacent and overlapping ranges cover requested ranges that none of them covers alone", () => {
  const ranges = rangesOf(["a", "c"], ["c", "e"], ["d", "g"], ["h", "i"]);
  assert.equal(ranges.covers("a", "g"), true);
  assert.equal(ranges.covers("a", "h"), false);
  assert.equal(ranges.covers("a", "i"), false, "there is a gap from g to h");
});

test("only a range without an upper bound covers such a range", () => {
  assert.equal(rangesOf(["a", "\0"]).covers("b", "\0"), true);
  assert.equal(rangesOf(["a", "\0"]).covers("b", "z"), true);
  assert.equal(rangesOf(["a", "\xff\xff"]).covers("b", "\0"), false);
  assert.equal(
    rangesOf(["a"]).covers("a", "\0"),
    false,
    "permission for one key does not include the keys after it",
  );
  assert.equal(rangesOf(["\0", "\0"]).covers("\0", "\0"), true);
});

test("a range that ends before it begins is allowed or rejected as by etcd's tree", () => {
  const ranges = rangesOf(["b", "d"]);
  assert.equal(ranges.covers("c", "a"), true);
  assert.equal(ranges.covers("d", "a"), false);
  assert.equal(ranges.covers("c", "c"), true);
  // Of three sorted ranges the middle one is the root. It is before the request's first key and
  // begins after its end: etcd stops there.
  const three = rangesOf(["b"], ["c"], ["e", "g"]);
  assert.equal(three.covers("f", "d"), true);
  assert.equal(three.covers("f", "b"), false);
  assert.equal(three.hasKey("f"), true);
});

test("a permission without a key, or that ends before it begins, covers nothing", () => {
  for (const nothing of [
    range(""),
    range("", "b"),
    range("", "\0"),
    range("b", "a"),
    range("b", "b"),
  ]) {
    assert.equal(isValidPermissionRange(nothing), false);
    const ranges = new PermittedRanges([nothing]);
    for (const key of ["\0", "a", "b", "c"]) assert.equal(ranges.hasKey(key), false);
  }
  for (const valid of [range("a"), range("a", "b"), range("a", "\0")]) {
    assert.equal(isValidPermissionRange(valid), true);
  }
});

/** The reference model: every key of at most three letters of a small alphabet, checked one by one. */
const LETTERS = ["\0", "a", "b", "\xff"];
const KEYS = LETTERS.flatMap((a) => [
  a,
  ...LETTERS.flatMap((b) => [a + b, ...LETTERS.map((c) => a + b + c)]),
]).sort();

const isIn = (key: string, begin: string, end: string): boolean =>
  end === "" ? key === begin : key >= begin && (end === "\0" || key < end);

test("lookups give the same results as a search through all ranges", async () => {
  const word = fc.constantFrom(...KEYS);
  const end = fc.oneof(fc.constantFrom("", "\0"), word);
  const check = fc.property(
    fc.array(fc.tuple(word, end), { maxLength: 8 }),
    word,
    end,
    (bounds, key, rangeEnd) => {
      const ranges = rangesOf(...bounds);
      const holds = (one: string): boolean => bounds.some(([begin, end]) => isIn(one, begin, end));
      assert.equal(ranges.hasKey(key), holds(key));
      const bytes = Buffer.from(`<${key}>`, "latin1");
      assert.equal(ranges.hasKeyIn(bytes, 1, 1 + key.length), holds(key));
      // A covered range holds only permitted keys. (The converse does not hold: there are other
      // keys between those of the alphabet.)
      if (!ranges.covers(key, rangeEnd)) return;
      assert.ok(holds(key));
      for (const one of KEYS) {
        if (isIn(one, key, rangeEnd)) {
          assert.ok(holds(one), JSON.stringify({ bounds, key, rangeEnd, one }));
        }
      }
    },
  );
  await fc.assert(check, { numRuns: 2_000 });
});

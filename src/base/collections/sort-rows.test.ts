import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { compareBytes } from "../binary/bytes.ts";
import { keyWord, sortRows } from "./sort-rows.ts";
import { runToCompletion } from "../cooperative-task.ts";
import { bytesFromLatin1, latin1FromBytes } from "../binary/text.ts";

function sorted(keys: readonly Uint8Array[]): string[] {
  const rows = Int32Array.from(keys.keys());
  runToCompletion(sortRows(rows, (row, at) => keyWord(keys[row]!, at, keys[row]!.length)));
  return Array.from(rows, (row) => latin1FromBytes(keys[row]!));
}

const expected = (keys: readonly Uint8Array[]): string[] =>
  [...keys].sort(compareBytes).map((key) => latin1FromBytes(key));

test("rows are sorted by the bytes of their keys, whatever these have in common", async () => {
  const part = fc.constantFrom(
    "",
    "\0",
    "\0\0",
    "a",
    "abcd",
    "\x7f",
    "\x80",
    "\xff\xff\xff\xff",
    "/registry/pods/",
  );
  const key = fc.array(part, { maxLength: 6 }).map((parts) => bytesFromLatin1(parts.join("")));
  await fc.assert(
    fc.property(fc.array(key, { maxLength: 60 }), (keys) => {
      assert.deepEqual(sorted(keys), expected(keys));
    }),
  );
});

test("more rows than fit into one step are sorted, with a few long keys and equal ones among them", () => {
  const keys = Array.from({ length: 50_000 }, (_, i) => {
    const number = Math.imul(i, 0x9e37_79b1) >>> 0;
    return bytesFromLatin1(
      i % 100 === 0 ? "x".repeat(i % 1_000) : `/registry/${number % 3}/${number}`,
    );
  });
  const right = expected(keys);
  const wrongAt = sorted(keys).findIndex((key, i) => key !== right[i]);
  assert.equal(wrongAt, -1);
});

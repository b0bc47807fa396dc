import assert from "node:assert/strict";
import { test } from "node:test";
import { bytesFromLatin1 } from "../../base/binary/text.ts";
import { SORTED_KEYS_MAX, sortKeys } from "./sort-keys.ts";

test("keys with the lowest and highest bytes, prefixes of others and equal keys are ordered as by a stable sort", () => {
  let seed = 1;
  const random = (below: number): number => {
    seed = (seed * 48_271) % 0x7fff_ffff;
    return seed % below;
  };
  const randomKey = (): string =>
    Array.from({ length: random(14) }, () => "\0a\xff"[random(3)]).join("");
  for (const count of [0, 1, 100, SORTED_KEYS_MAX]) {
    const keys = Array.from({ length: count }, randomKey);
    const starts = new Uint32Array(count + 1);
    for (const [i, key] of keys.entries()) starts[i + 1] = starts[i]! + key.length;
    const expected = [...keys.keys()].sort(
      (a, b) => Number(keys[a]! > keys[b]!) - Number(keys[a]! < keys[b]!),
    );
    const found = sortKeys(new DataView(bytesFromLatin1(keys.join("")).buffer), starts, count);
    assert.deepEqual(found, Uint32Array.from(expected));
  }
});

/** The window must give the checksums of the plain function, wherever a range lies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { Crc32cWindow } from "./crc32c-window.ts";
import { crc32cPortable } from "./crc32c.ts";

const noise = Uint8Array.from({ length: 300_000 }, (_, i) => (i * 2_654_435_761) >>> 13);

test("consecutive ranges of any length have the checksums of the tables, up to the end of the source", () => {
  const window = new Crc32cWindow();
  for (const length of [1, 47, 48, 49, 300, 1_000, 1_001, 65_536, 65_537]) {
    window.setSource(noise);
    let crc = 0;
    for (let start = 0; start < noise.length; start += length) {
      crc = window.crc32c(crc, start, Math.min(start + length, noise.length));
    }
    assert.equal(crc >>> 0, crc32cPortable(0, noise), `ranges of ${length} bytes`);
  }
  window.release();
});

test("ranges may come in any order", async () => {
  const window = new Crc32cWindow();
  window.setSource(noise);
  await fc.assert(
    fc.property(fc.nat(100_000), fc.nat(1_500), (start, length) => {
      assert.equal(
        window.crc32c(7, start, start + length) >>> 0,
        crc32cPortable(7, noise, start, start + length),
      );
    }),
  );
  window.release();
});

test("a source that is set again is not mistaken for its old content", () => {
  const window = new Crc32cWindow();
  const source = noise.slice(0, 100);
  window.setSource(source);
  window.crc32c(0, 0, 100);
  source.reverse();
  window.setSource(source);
  assert.equal(window.crc32c(0, 0, 100) >>> 0, crc32cPortable(0, source));
  window.release();
});

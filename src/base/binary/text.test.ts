import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bytesFromLatin1, latin1FromBytes, textFromUtf8, utf8FromText } from "./text.ts";

test("latin1 keeps every byte and its order", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 9000 }), (bytes) => {
      assert.deepEqual(bytesFromLatin1(latin1FromBytes(bytes)), bytes);
    }),
    { numRuns: 50 },
  );
});

test("a range of any length becomes the latin1 text of its bytes", () => {
  const bytes = Uint8Array.from({ length: 200 }, (_, at) => 255 - at);
  for (let end = bytes.length; end >= 3; end--) {
    assert.equal(latin1FromBytes(bytes, 3, end), Buffer.from(bytes).toString("latin1", 3, end));
  }
});

test("UTF-8 is encoded and decoded as by the platform, malformed input included", async () => {
  await fc.assert(
    fc.property(
      fc.string({ unit: "grapheme" }),
      fc.uint8Array({ maxLength: 12 }),
      (text, bytes) => {
        assert.deepEqual(utf8FromText(text), new TextEncoder().encode(text));
        assert.equal(
          textFromUtf8(bytes),
          new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes),
        );
      },
    ),
    { numRuns: 2000 },
  );
});

test("a byte-order mark in a key or a value is kept", () => {
  assert.equal(textFromUtf8(Uint8Array.of(0xef, 0xbb, 0xbf, 0x61)), "\ufeffa");
  assert.deepEqual(utf8FromText("\ufeffa"), Uint8Array.of(0xef, 0xbb, 0xbf, 0x61));
});

test("encoded text has a buffer of its own, which may be transferred to a thread", () => {
  for (const text of ["a", "é".repeat(200)]) {
    for (const bytes of [utf8FromText(text), bytesFromLatin1(text)]) {
      assert.equal(bytes.buffer.byteLength, bytes.length);
    }
  }
});

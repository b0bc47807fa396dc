import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bytesFromRaw, hasRawBytes, rawByte, textFromRaw } from "./raw-text.ts";

test("any bytes are converted to text and back; bytes that are not UTF-8 are detected", async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 20 }), (bytes) => {
      const text = textFromRaw(bytes);
      assert.deepEqual([...bytesFromRaw(text)], [...bytes]);
      assert.equal(hasRawBytes(text), !Buffer.from(Buffer.from(bytes).toString()).equals(bytes));
    }),
  );
});

test("valid characters next to an invalid byte are kept", () => {
  assert.equal(textFromRaw(Buffer.from("é\ufffd😀")), "é\ufffd😀");
  assert.equal(
    textFromRaw(Buffer.concat([Buffer.from("é😀"), Buffer.of(0xe9), Buffer.from("a")])),
    "é😀\udce9a",
  );
  assert.equal(rawByte(0x41), "A");
  assert.deepEqual([...bytesFromRaw(rawByte(0xc3) + rawByte(0xa9))], [0xc3, 0xa9]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { compareBytes, readUint64BE, readUint64LE, writeUint64BE, writeUint64LE } from "./bytes.ts";
import { WireError, WireReader, WireWriter } from "./wire.ts";

const safeInteger = fc.oneof(
  fc.maxSafeNat(),
  fc.nat(300),
  fc.constantFrom(127, 128, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER),
);

test("varints up to 2^53-1 can be written and read", async () => {
  await fc.assert(
    fc.property(safeInteger, (value) => {
      const bytes = new WireWriter(1).varint(value).finish();
      const big = new WireWriter(1).varint64(BigInt(value)).finish();
      assert.deepEqual(bytes, big);
      assert.equal(new WireReader(bytes).varint(), value);
    }),
  );
});

test("64-bit varints keep all their bits", async () => {
  await fc.assert(
    fc.property(fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }), (value) => {
      assert.equal(new WireReader(new WireWriter(1).varint64(value).finish()).varint64(), value);
    }),
  );
  assert.equal(new WireReader(new WireWriter().varint64(-1n).finish()).varint64(), 2n ** 64n - 1n);
});

test("an integer over 2^53-1 is rejected when it is read as a number", () => {
  const bytes = new WireWriter().varint64(2n ** 53n).finish();
  assert.throws(() => new WireReader(bytes).varint(), { code: "WIRE_OUT_OF_RANGE" });
});

test("a truncated message is never read past its end", () => {
  const bytes = new WireWriter()
    .uintField(1, 300)
    .bytesField(2, Uint8Array.of(1, 2, 3))
    .finish();
  for (let size = 1; size < bytes.length; size++) {
    const reader = new WireReader(bytes.subarray(0, size));
    assert.throws(() => {
      for (let field = 0; field < 2; field++) reader.skip(reader.tag());
    }, WireError);
  }
});

test("fixed-size integers can be written and read in both byte orders", async () => {
  const bytes = new Uint8Array(8);
  await fc.assert(
    fc.property(safeInteger, (value) => {
      writeUint64BE(bytes, 0, value);
      assert.equal(readUint64BE(bytes, 0), value);
      writeUint64LE(bytes, 0, value);
      assert.equal(readUint64LE(bytes, 0), value);
    }),
  );
});

test("compareBytes gives the same results as Buffer.compare", async () => {
  const short = fc.uint8Array({ maxLength: 4, max: 3 });
  await fc.assert(
    fc.property(short, short, (a, b) =>
      assert.equal(Math.sign(compareBytes(a, b)), Buffer.compare(a, b)),
    ),
  );
});

import assert from "node:assert/strict";
import test from "node:test";
import { Worker } from "node:worker_threads";
import { once } from "node:events";
import { encode } from "cborg";
import { jsonLine } from "./export-formats.ts";
import { readValue } from "./read-value.ts";
import { hasCredentials, readShownValue } from "./shown-value.ts";
import { ITEMS_MAX, UNPACKED_BYTES_MAX } from "./size-limits.ts";
import { compressedObject, storedObject } from "./test-support/stored-object.ts";

const KEY = Buffer.from("/app/note");
const PASSWORD = "open-sesame";
const HEAD = { apiVersion: "v1", kind: "Database", password: PASSWORD };

const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
const cbor = (value: unknown): Buffer =>
  Buffer.concat([Buffer.of(0xd9, 0xd9, 0xf7), encode(value)]);
const copies = <Item>(count: number, item: Item): Item[] => Array<Item>(count).fill(item);
const nested = (levels: number, item: unknown): unknown =>
  levels === 0 ? item : { a: nested(levels - 1, item) };

/** Returns an object in protobuf whose field 2 has many copies of these bytes. */
function protobuf(kind: string, count: number, bytes: readonly number[]): Buffer {
  const head = storedObject("v1", kind, []);
  const spec = Buffer.alloc(count * bytes.length, Buffer.from(bytes));
  const field = (content: Buffer): Buffer => {
    const { length } = content;
    const tagAndLength = Buffer.of(0x12, length | 128, (length >> 7) | 128, length >> 14);
    return Buffer.concat([tagAndLength, content]);
  };
  // The last six bytes of the envelope are its empty fields 2 to 4.
  return Buffer.concat([head.subarray(0, -6), field(field(spec))]);
}

for (const [title, value, reason] of [
  ["unpacks to too many bytes", json({ ...HEAD, a: "a".repeat(UNPACKED_BYTES_MAX) }), /limit is/],
  ["has too many maps in CBOR", cbor({ ...HEAD, a: copies(ITEMS_MAX, {}) }), /items/],
  ["has too many containers", protobuf("Pod", ITEMS_MAX, [0x12, 0]), /items/],
  ["has too many unknown fields", protobuf("Unheard", ITEMS_MAX, [0x08, 0]), /items/],
  ["has a long list far down", json({ ...HEAD, a: nested(150, copies(50_000, 0)) }), /too deep/],
  ["has a long text far down", json({ ...HEAD, a: nested(150, "a\n".repeat(50_000)) }), /too deep/],
] as const) {
  test(`an object that ${title} is shown as bytes, and only on request`, () => {
    const frame = compressedObject(value);
    const exported = (showSecrets: boolean): Record<string, unknown> => {
      const revisions = { createRevision: 2, modRevision: 2, version: 1 };
      const line = jsonLine({ key: KEY, value: frame, lease: 0n, ...revisions }, { showSecrets });
      return JSON.parse(line) as Record<string, unknown>;
    };
    assert.match(String(exported(false)["note"]), reason);
    assert.equal(exported(false)["valueBase64"], undefined);
    assert.equal(exported(true)["valueBase64"], Buffer.from(frame).toString("base64"));
    assert.ok(hasCredentials(KEY, frame));
  });
}

test("credentials stay hidden in values beyond the limits that are not compressed", () => {
  const longList = nested(150, copies(50_000, 0));
  assert.ok(hasCredentials(KEY, cbor({ ...HEAD, a: copies(ITEMS_MAX, {}) })));
  assert.ok(hasCredentials(KEY, json({ ...HEAD, a: longList })));
  assert.ok(hasCredentials(KEY, json({ kind: "Secret", data: PASSWORD, a: longList })));
  assert.equal(readValue(json(longList)).kind, "text");
});

test("a resource definition of the largest size is decoded, in JSON and in CBOR", () => {
  const fields = Array.from({ length: 50_000 }, (_, i) => [`field${i}`, { type: "string" }]);
  const object = { ...HEAD, spec: nested(25, Object.fromEntries(fields)) };
  assert.ok(json(object).length > UNPACKED_BYTES_MAX * 0.95);
  assert.equal(readValue(compressedObject(json(object))).kind, "object");
  assert.equal(readValue(compressedObject(cbor(object))).kind, "object");
});

test("all values are masked, but the list of their paths stays short", () => {
  const data = { ["a".repeat(50_000)]: copies(5_000, PASSWORD), b: copies(5_000, PASSWORD) };
  const shown = readShownValue("a", json({ apiVersion: "v1", kind: "Secret", data }), {});
  assert.equal(shown.masked!.length, 1_000);
  assert.ok(shown.masked!.join().length < 100_000);
  assert.ok(!JSON.stringify(shown).includes(PASSWORD));
});

test("fields with numbers as names are decoded and masked in a small heap", async () => {
  // The values in protobuf have messages with the field 1000.
  const values = [
    cbor({ ...HEAD, a: copies(20_000, { 1000: 0 }) }),
    protobuf("Unheard", 20_000, [0x0a, 3, 0xc0, 0x3e, 0]),
    protobuf("Pod", 20_000, [0x12, 3, 0xc0, 0x3e, 0]),
    json({ ...HEAD, a: copies(20_000, { 1000: 0, token: PASSWORD }) }),
  ];
  const program = `
    const { workerData, parentPort } = require("node:worker_threads");
    const { readShownValue } = require(workerData.file);
    parentPort.postMessage(workerData.values.map((value) => readShownValue("a", value, {}).kind));`;
  const worker = new Worker(program, {
    eval: true,
    workerData: { values, file: `${import.meta.dirname}/shown-value.ts` },
    resourceLimits: { maxOldGenerationSizeMb: 96 },
  });
  assert.deepEqual(await once(worker, "message"), [values.map(() => "object")]);
});

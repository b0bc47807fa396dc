import assert from "node:assert/strict";
import test from "node:test";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { EntryType } from "../../base/proto/raft.ts";
import { withoutSecrets } from "../log/secrets.ts";
import { jsonLine } from "./export-formats.ts";
import { readObjectFacts } from "./object-facts.ts";
import { readValue } from "./read-value.ts";
import { hasCredentials } from "./shown-value.ts";
import { readSamples } from "./test-support/samples.ts";
import { compressedObject, storedCbor, storedFrame } from "./test-support/stored-object.ts";

const KEY = Buffer.from("/registry/example.com/databases/shop/orders");
const DATABASE = {
  apiVersion: "example.com/v1",
  kind: "Database",
  spec: { password: "open-sesame" },
};
const JSON_FORM = Buffer.from(JSON.stringify(DATABASE));

function exported(value: Uint8Array): Record<string, unknown> {
  const keyValue = { key: KEY, value, createRevision: 2, modRevision: 2, version: 1, lease: 0n };
  return JSON.parse(jsonLine(keyValue, { raw: true })) as Record<string, unknown>;
}

function dumpedValue(value: Uint8Array): string {
  const data = InternalRaftRequest.encode(
    InternalRaftRequest.fromPartial({ put: { key: KEY, value } }),
  ).finish();
  const shown = withoutSecrets({ type: EntryType.normal, term: 1, index: 1, data });
  return Buffer.from(InternalRaftRequest.decode(shown.data).put!.value).toString();
}

test("each sample object reads the same with and without a frame", () => {
  for (const { value } of readSamples()) {
    for (const frame of [compressedObject(value), storedFrame(0, value)]) {
      assert.deepEqual(readValue(frame), readValue(value));
      assert.deepEqual(readObjectFacts(frame), readObjectFacts(value));
    }
  }
});

test("a password in a compressed object is masked in an export and in the log", () => {
  for (const form of [JSON_FORM, storedCbor(DATABASE)]) {
    const frame = compressedObject(form);
    assert.ok(hasCredentials(KEY, frame));
    assert.deepEqual(exported(frame), exported(form));
    assert.deepEqual(exported(frame)["masked"], ["spec.password"]);
    assert.equal(dumpedValue(frame), dumpedValue(form));
  }
});

const flipped = compressedObject(JSON_FORM).map((byte, offset) =>
  offset === 12 ? byte ^ 1 : byte,
);

for (const [title, frame, reason] of [
  ["is truncated", compressedObject(JSON_FORM).subarray(0, 7), /truncated/],
  ["has a flipped bit", flipped, /checksum/],
  ["has a method of a later release", storedFrame(2, JSON_FORM), /method 2 is unknown/],
  ["has no length", storedFrame(1, new Uint8Array(0)), /compression frame/],
  [
    "expands beyond its length",
    compressedObject(new Uint8Array(1_000_000), 100),
    /compression frame/,
  ],
  ["is shorter than its length", compressedObject(JSON_FORM, 1000), /declares 1000 bytes, but has/],
  ["contains a cut object", compressedObject(JSON_FORM.subarray(0, -1)), /no object/],
  ["contains another frame", compressedObject(compressedObject(JSON_FORM)), /no object/],
] as const) {
  test(`a frame that ${title} is reported, and its bytes are not shown`, () => {
    const line = exported(frame);
    assert.match(String(line["note"]), reason);
    assert.equal(line["valueBase64"], undefined);
    assert.ok(hasCredentials(KEY, frame));
  });
}

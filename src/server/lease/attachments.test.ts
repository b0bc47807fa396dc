import assert from "node:assert/strict";
import { test } from "node:test";
import { bytesFromLatin1 as bytes } from "../../base/binary/text.ts";
import { Attachments } from "./attachments.ts";
import { NONE } from "./number-rows.ts";

test("each key of a large lease is checked once, and the result follows every change", () => {
  const firstRows = [NONE, NONE];
  const attachments = new Attachments({
    firstAttachmentOf: (lease) => firstRows[lease]!,
    setFirstAttachment: (lease, row) => {
      firstRows[lease] = row;
    },
  });
  let checks = 0;
  const own = {
    hasKeyIn: (key: Uint8Array, start: number) => {
      checks++;
      return key[start] === bytes("own")[0];
    },
  };
  const outside = (): Uint8Array | undefined => attachments.maybeKeyOutside(0, own);
  for (let number = 0; number < 1_000; number++) {
    attachments.attach(0, bytes(`own-${number}`));
    if (number >= 500) assert.equal(outside(), undefined);
  }
  assert.equal(checks, 1_000);
  assert.ok(attachments.maybeKeyOutside(0, { hasKeyIn: () => false }));

  for (const key of ["a", "b"]) attachments.attach(0, bytes(key));
  assert.deepEqual(outside(), bytes("b"));
  attachments.detach(bytes("b"));
  assert.deepEqual(outside(), bytes("a"));
  attachments.attach(1, bytes("a"));
  assert.equal(outside(), undefined);
  attachments.attach(0, bytes("a"));
  assert.deepEqual(outside(), bytes("a"));
});

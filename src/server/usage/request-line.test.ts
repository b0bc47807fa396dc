import assert from "node:assert/strict";
import test from "node:test";
import { keysOfRequest } from "./request-line.ts";

const TXN = "/etcdserverpb.KV/Txn";
const field = (number: number, ...parts: (string | Buffer)[]) => {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.of((number << 3) | 2, content.length), content]);
};
const KEY_VALUE = Buffer.concat([field(1, "a"), field(2, "secret")]);
const REQUEST = Buffer.concat([
  field(1, Buffer.of(0x10, 2), field(3, "compared")),
  field(2, field(2, KEY_VALUE)),
  field(3, field(4, field(2, field(3, field(1, "b"), field(2, "c"))))),
]);

test("a transaction shows the keys of both branches, and no value", () => {
  assert.deepEqual(keysOfRequest(TXN, REQUEST), {
    key: "compared",
    operations: [
      { branch: "success", kind: "put", key: "a" },
      { branch: "failure", kind: "delete", key: "b", rangeEnd: "c" },
    ],
  });
});

test("the second field of a put or a login is not shown", () => {
  assert.deepEqual(keysOfRequest("/etcdserverpb.KV/Put", KEY_VALUE), { key: "a" });
  assert.deepEqual(keysOfRequest("/etcdserverpb.Auth/Authenticate", KEY_VALUE), {});
});

test("a request that is cut off, or has an endless length, shows no value", () => {
  for (let end = 0; end < REQUEST.length; end++) {
    assert.doesNotMatch(JSON.stringify(keysOfRequest(TXN, REQUEST.subarray(0, end))), /sec/);
  }
  assert.deepEqual(
    keysOfRequest(TXN, Buffer.concat([Buffer.of(0x0a), Buffer.alloc(40, 0xff)])),
    {},
  );
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { textFromUtf8 } from "../../base/binary/text.ts";
import { describeRequest } from "../../readers/log/describe-request.ts";
import { InternalRaftRequest } from "../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { putRequest } from "../../server/member/test-support/fixture.ts";
import { LineBuffer } from "./line-buffer.ts";

test("keys and values have the same form as in all other descriptions of requests", () => {
  const values = [
    "",
    "a b",
    'say "hi" \\o/',
    "tab\t",
    "x".repeat(64),
    "x".repeat(65),
    "\0".repeat(65),
    "é",
  ];
  for (const value of values) {
    const put = putRequest("k", value);
    const lines = new LineBuffer();
    lines.text('put "k" ');
    lines.quoted(put.value, 0, put.value.length);
    const request = { ...InternalRaftRequest.decode(new Uint8Array(0)), put };
    assert.equal(textFromUtf8(lines.take()), describeRequest(request));
  }
});

test("lines are taken once, with their numbers and in UTF-8", () => {
  const lines = new LineBuffer();
  for (const index of [7, 12_345]) {
    lines.number(index, 4);
    lines.text(" é… 😀\n");
  }
  assert.equal(textFromUtf8(lines.take()), "   7 é… 😀\n12345 é… 😀\n");
  assert.equal(lines.take().length, 0);
});

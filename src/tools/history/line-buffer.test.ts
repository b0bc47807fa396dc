import assert from "node:assert/strict";
import { test } from "node:test";
import { latin1FromBytes, textFromUtf8 } from "../../base/binary/text.ts";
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
    lines.begin(1);
    lines.text('put "k" ');
    lines.quoted(put.value, 0, put.value.length);
    const request = { ...InternalRaftRequest.decode(new Uint8Array(0)), put };
    assert.equal(textFromUtf8(lines.take(1)), describeRequest(request));
  }
});

test("lines are taken in order, and withdrawn from the end", () => {
  const lines = new LineBuffer();
  for (const index of [7, 8, 10]) {
    lines.begin(index);
    lines.number(index, 4);
    lines.text(" é… 😀\n");
  }
  assert.equal(lines.withdraw(9), 1);
  assert.equal(latin1FromBytes(lines.take(6)), "");
  assert.equal(textFromUtf8(lines.take(7)), "   7 é… 😀\n");
  assert.equal(lines.lineCount, 1);
  assert.equal(textFromUtf8(lines.take(Infinity)), "   8 é… 😀\n");
});

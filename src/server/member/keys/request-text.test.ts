/** Tests of how a request is named to a person. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.js";
import { utf8FromText as bytes } from "../../../base/text.js";
import { callText } from "./request-text.js";

const textOf = (request: Parameters<typeof InternalRaftRequest.create>[0]): string =>
  callText(InternalRaftRequest.encode(InternalRaftRequest.create(request)).finish());

test("a large request is named by its method, its first range and its user", () => {
  const range = { key: bytes("/jobs/"), rangeEnd: bytes("/jobs0") };
  assert.equal(
    textOf({ header: { ID: 1n, username: "shop" }, deleteRange: range }),
    'DeleteRange of "/jobs/" by the user "shop"',
  );
  assert.equal(textOf({ header: { ID: 1n }, txn: { compare: [{ key: bytes("lock") }, range] } }), 'Txn of "/jobs/"');
});

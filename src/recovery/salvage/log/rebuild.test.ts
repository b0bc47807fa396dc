import assert from "node:assert/strict";
import { test } from "node:test";
import type { RequestOp } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { op, putRequest, txnRequest } from "../../../storage/mvcc/test-support/requests.ts";
import { MISSING_KEY } from "../../inference/compares.ts";
import { OPEN_END, FIRST_CHANGE } from "../row.ts";
import { rebuildRows } from "./rebuild.ts";

test("a key that one transaction creates and deletes is not rebuilt as an existing key", () => {
  const rowCount = (...success: RequestOp[]): number | undefined => {
    const request = { ...InternalRaftRequest.create(), txn: txnRequest({ success }) };
    const entries = [{ index: 1, bytes: 0, request, puts: [putRequest("b")], deletions: [] }];
    const holes = [{ from: FIRST_CHANGE, to: OPEN_END }];
    const window = {
      afterIndex: 0,
      lastIndex: 1,
      afterRevision: 1,
      lastRevision: 2,
      holes,
      entries,
    };
    const before = {
      factsOf: () => MISSING_KEY,
      isComplete: true,
      keysMatching: () => [],
      keysOfLease: () => [],
    };
    return rebuildRows(window, [], before, {
      mayBeRejected: false,
      hasLease: () => false,
      compactRevision: 0,
    })?.rows.length;
  };
  assert.equal(rowCount(op.delete("a", "\0"), op.put("b")), 1);
  assert.equal(rowCount(op.put("b"), op.delete("a", "\0")), undefined);
});

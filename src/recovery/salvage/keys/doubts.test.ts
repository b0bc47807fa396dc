/** What the log proves about a key whose row is in doubt. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { bytesOf } from "../../../server/member/test-support/fixture.ts";
import { DoubtResolver } from "./doubts.ts";
import { Ledger } from "./ledger.ts";

test("a revoked lease proves that a key is deleted only if its put is known to have succeeded", () => {
  const keyValue = {
    key: bytesOf("a"),
    value: bytesOf("1"),
    lease: 7n,
    createRevision: 2,
    modRevision: 2,
    version: 1,
  };
  const request = { ...InternalRaftRequest.decode(new Uint8Array(0)), leaseRevoke: { ID: 7n } };
  for (const [trust, fate] of [
    ["logged", undefined],
    ["guessed", "lost"],
  ] as const) {
    const ledger = new Ledger({
      appliedIndex: 9,
      term: 1,
      scheduledCompaction: 5,
      finishedCompaction: 5,
    });
    ledger.add({
      main: 2,
      sub: 0,
      isDeletion: false,
      stored: encodeKeyValue(keyValue),
      trust,
      entryIndex: 3,
    });
    ledger.addLost({ low: 2, high: 3, areKeysNamed: true });
    const resolver = new DoubtResolver(ledger, 5);
    resolver.considerEntry({ index: 4, bytes: 0, request, puts: [], deletions: [] }, false);
    resolver.settle(() => false);
    assert.deepEqual([ledger.keyCount, ledger.fateOf("a")], [0, fate]);
  }
});

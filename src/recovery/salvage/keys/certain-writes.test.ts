/** When a logged transaction with a condition counts as one that cannot have failed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeKeyValue } from "../../../base/proto/fast/key-value.ts";
import {
  Compare_CompareResult,
  Compare_CompareTarget,
  type TxnRequest,
} from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { InternalRaftRequest } from "../../../base/proto/generated/etcdserverpb/raft_internal.ts";
import { bytesOf } from "../../../server/member/test-support/fixture.ts";
import {
  compare,
  op,
  putRequest,
  txnRequest,
} from "../../../storage/mvcc/test-support/requests.ts";
import type { RequestEntry } from "../log/requests.ts";
import type { Trust } from "../row.ts";
import { Ledger } from "./ledger.ts";
import { CertainWrites } from "./certain-writes.ts";

const PUT_REVISION = 10;

interface Situation {
  readonly trust?: Trust;
  readonly compacted?: number;
  /** The revision after which the lost entries begin. */
  readonly lostAfter?: number;
  readonly isLaterRevisionLost?: boolean;
  readonly isDeletedFirst?: boolean;
  readonly failure?: TxnRequest["failure"];
}

/**
 * The file has a put of `guard`. Returns whether a lost transaction certainly put `data`, on the
 * condition that `guard` has that revision.
 */
function isCertain({
  trust = "stored",
  compacted = 0,
  lostAfter = 20,
  failure = [],
  ...more
}: Situation): boolean {
  const key = bytesOf("guard");
  const ledger = new Ledger({
    appliedIndex: 9,
    term: 1,
    scheduledCompaction: compacted,
    finishedCompaction: compacted,
  });
  const keyValue = {
    key,
    value: bytesOf("1"),
    lease: 0n,
    createRevision: 2,
    modRevision: PUT_REVISION,
    version: 2,
  };
  ledger.add({
    main: PUT_REVISION,
    sub: 0,
    isDeletion: false,
    stored: encodeKeyValue(keyValue),
    trust,
  });
  if (more.isLaterRevisionLost === true) ledger.addLost({ low: 15, high: 15, areKeysNamed: false });

  const targetUnion = { $case: "modRevision", value: PUT_REVISION } as const;
  const condition = compare(
    Compare_CompareTarget.MOD,
    Compare_CompareResult.EQUAL,
    targetUnion,
    "guard",
  );
  const txn = txnRequest({ compare: [condition], success: [op.put("data")], failure });
  const earlier: RequestEntry = {
    index: 1,
    bytes: 0,
    request: InternalRaftRequest.create(),
    puts: [],
    deletions: [],
  };
  const last: RequestEntry = {
    ...earlier,
    index: 2,
    request: { ...earlier.request, txn },
    puts: [putRequest("data")],
  };
  const writes = new CertainWrites(
    [earlier, last],
    () => true,
    (name) => ledger.provenFactsAfter(lostAfter, name),
  );
  writes.add(earlier, more.isDeletedFirst === true ? ["guard"] : []);
  writes.add(last, []);
  return writes.lastWrites.get("data") === "put";
}

test("a stored put proves a condition on its revision, and so does one that the log has rebuilt", () => {
  for (const trust of ["stored", "unnumbered"] as const) {
    assert.equal(isCertain({ trust }), true, trust);
  }
});

const UNPROVEN: Readonly<Record<string, Situation>> = {
  "the put is from a damaged page": { trust: "remnant" },
  "the revision of the put is a guess": { trust: "guessed" },
  "a compaction includes the put": { compacted: PUT_REVISION },
  "the put may have come after the transaction": { lostAfter: PUT_REVISION - 1 },
  "a revision after the put is lost": { isLaterRevisionLost: true },
  "an earlier entry may have deleted the key": { isDeletedFirst: true },
  "the other branch writes, too": { failure: [op.put("other")] },
};

for (const [reason, situation] of Object.entries(UNPROVEN)) {
  test(`a write with a condition is not certain if ${reason}`, () =>
    assert.equal(isCertain(situation), false));
}

import assert from "node:assert/strict";
import { test } from "node:test";
import { textFromUtf8 } from "../../../../base/binary/text.ts";
import type { KeyRequest } from "../../../../base/proto/txn-walk.ts";
import { type KnownOutcome, OPEN_OUTCOME } from "../../../../readers/log/entries/known-outcome.ts";
import {
  conditional,
  deletionOf,
  operationOf,
  prefixDeletionOf,
  putOf,
} from "../../test-support/timeline-history.ts";
import { partsOfWrites } from "./request-parts.ts";

/** Describes each part by its key and the counts that are not 0. */
function partsOf(request: KeyRequest, known: Partial<KnownOutcome>): string[] {
  return partsOfWrites(1, request, { ...OPEN_OUTCOME, ...known }).map((part) => {
    const fields = ["creates", "updates", "puts", "deletes", "openRequests"] as const;
    const counts = fields.filter((field) => part[field] > 0);
    return `${textFromUtf8(part.key)}: ${counts.map((field) => `${part[field]} ${field}`).join()}`;
  });
}

const txn = { ...conditional(putOf("a"), 7), failure: [operationOf(deletionOf("b"))] };

test("a transaction has the writes of the branch that ran", () => {
  const known = { verdict: "applied", foundCounts: [1] } as const;
  assert.deepEqual(partsOf({ txn }, { ...known, branches: [true] }), ["a: 1 updates"]);
  assert.deepEqual(partsOf({ txn }, { ...known, branches: [false] }), ["b: 1 deletes"]);
  assert.deepEqual(partsOf({ txn }, { verdict: "rejected" }), []);
});

test("what is open or only presumed is never counted", () => {
  const applied = { ...OPEN_OUTCOME, verdict: "applied" } as const;
  assert.deepEqual(partsOf({ put: putOf("a") }, applied), ["a: 1 puts"]);
  assert.deepEqual(partsOf({ put: putOf("a") }, {}), ["a: 1 openRequests"]);
  assert.deepEqual(partsOf({ deleteRange: prefixDeletionOf("p/") }, applied), [
    "p/: 1 openRequests",
  ]);

  const presumed = { ...applied, branches: [true], foundCounts: [0] };
  assert.deepEqual(partsOf({ txn }, { ...applied, presumed }), [
    "a: 1 openRequests",
    "b: 1 openRequests",
  ]);
});

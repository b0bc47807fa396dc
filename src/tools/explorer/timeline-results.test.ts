import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { utf8FromText } from "../../base/binary/text.ts";
import { hashOf } from "../../base/collections/row-table.ts";
import type { KeyRequest } from "../../base/proto/txn-walk.ts";
import type { Mark } from "../../readers/log/inference/marks.ts";
import { conditional, prefixDeletionOf, putOf } from "./test-support/timeline-history.ts";
import { ChangeTable } from "./timeline/read/change-table.ts";
import { totalOf } from "./timeline/read/change.ts";
import { estimateChange } from "./timeline/read/estimate.ts";
import { LiveKeys } from "./timeline/read/live-keys.ts";
import { MATCH_BATCH_MAX, ResultMatcher } from "./timeline/read/result-matcher.ts";
import type { StoredRevision } from "./timeline/read/stored-revisions.ts";

/**
 * A request, and the key and value that it stored: no value for a deletion, and no key if it
 * changed nothing.
 */
type Logged = readonly [request: KeyRequest, key?: string, value?: string];

const FIRST_REVISION = 101;

/**
 * For a log whose beginning is purged, so that no replay gives the branches: each request's
 * revision, `nothing` or `estimate`.
 */
function resultsOf(log: readonly Logged[]): (number | string)[] {
  const [table, keys] = [new ChangeTable(tmpdir()), new LiveKeys()];
  keys.isComplete = false;
  const revisions: StoredRevision[] = [];
  for (const [index, [request, key, value]] of log.entries()) {
    const mark: Mark = request.txn === undefined ? "applied" : "accepted";
    table.push(estimateChange(keys, index, request, mark)!);
    if (key === undefined) continue;
    const [first, bytes] = [utf8FromText(key), utf8FromText(value ?? "")];
    const counts = {
      creates: 0,
      updates: value === undefined ? 0 : 1,
      deletes: value === undefined ? 1 : 0,
    };
    const revision = FIRST_REVISION + revisions.length;
    revisions.push({
      revision,
      firstKey: first,
      changedPrefix: first,
      valueHash: hashOf(bytes, 0, bytes.length),
      ...counts,
    });
  }
  const matcher = new ResultMatcher(table, 0, log.length, revisions.at(-1)!.revision);
  for (let hasMore = true; hasMore;) {
    hasMore = matcher.matchOlderBatch(
      revisions
        .filter(({ revision }) => revision <= matcher.revisionBeforeStart)
        .slice(-MATCH_BATCH_MAX),
    );
  }
  return log.map((_, at) => {
    if (!matcher.hasResults(at, at + 1)) return "estimate";
    return totalOf(table.get(at)) === 0 ? "nothing" : table.get(at).revision;
  });
}

const put = (key: string): Logged => [{ put: putOf(key, "v") }, key, "v"];

test("of two clients that update one key, the one whose value was stored gets the revision", () => {
  const [won, lost] = ["won", "lost"].map((value) => ({ txn: conditional(putOf("a", value), 7) }));
  assert.deepEqual(resultsOf([put("x"), [won!, "a", "won"], [lost!]]), [101, 102, "nothing"]);
});

test("a short log of transactions is matched without a request that is known to have been applied", () => {
  const log = ["a", "b"].map((key): Logged => [{ txn: conditional(putOf(key, "v"), 7) }, key, "v"]);
  assert.deepEqual(resultsOf(log), [101, 102]);
});

test("where either of two requests can have made a revision, neither is named", () => {
  const [first, second] = [1n, 2n].map((ID) => ({ leaseRevoke: { ID } }));
  assert.deepEqual(resultsOf([put("x"), [first!, "a"], [second!], put("y")]), [
    101,
    "estimate",
    "estimate",
    103,
  ]);
});

test("of two deletions of a prefix, the first one has found the keys, however far apart they are", () => {
  const deletion = { deleteRange: prefixDeletionOf("app/") };
  const between = Array.from({ length: 100 }, (): Logged => [
    { deleteRange: prefixDeletionOf("other/") },
  ]);
  const results = resultsOf([put("x"), [deletion, "app/a"], ...between, [deletion]]);
  assert.deepEqual([results[1], results.at(-1)], [102, "nothing"]);
});

test("a long log of transactions is matched across batches, also where a script ran twice", () => {
  const txnOf = (i: number): KeyRequest => ({
    txn: conditional(putOf(`key/${i}`, `value ${i}`), 0),
  });
  const created = Array.from({ length: 2 * MATCH_BATCH_MAX + 50 }, (_, i): Logged => [
    txnOf(i),
    `key/${i}`,
    `value ${i}`,
  ]);
  const again = created.slice(-100).map(([request]): Logged => [request]);
  const truth = [101, ...created.map((_, i) => 102 + i), ...again.map(() => "nothing")];
  const results = resultsOf([put("x"), ...created, ...again]);
  // The last few keys can be of either run.
  const certain = created.length - 10;
  assert.deepEqual(results.slice(0, certain), truth.slice(0, certain));
  assert.deepEqual(
    results.filter((result, at) => result !== "estimate" && result !== truth[at]),
    [],
  );
});

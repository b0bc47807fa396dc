import assert from "node:assert/strict";
import { test } from "node:test";
import { mayDeleteMany } from "./result-matcher.ts";

test("an unclear request can be a mass deletion only if one is among the revisions that it can have made", () => {
  const revisions = [1, 0, 50, 2].map((deletes) => ({ deletes }));
  const counts = [0, undefined, 2, undefined, 3, undefined];
  assert.deepEqual(
    counts.map((_, entry) => mayDeleteMany(revisions, counts, entry)),
    [false, false, true, true, false, false],
  );
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../../sim/index.js";
import { EntryType } from "../../base/proto/raft.js";
import { countBeforeStart } from "./write-counts.js";

/** A request with an ID and an empty put. */
const PUT = Uint8Array.of(0x08, 0x01, 0x22, 0x00);

/** @param entries from index 1 on: `w` is a client's write, and `e` the empty entry of an election */
function count(entries: string, finalIndex: number, afterIndex: number): Promise<number | undefined> {
  const maybeEntry = (index: number) => ({
    index,
    term: 1,
    type: EntryType.normal,
    data: entries[index - 1] === "w" ? PUT : new Uint8Array(),
  });
  const log = { committed: { index: 1, term: 1 }, last: { index: entries.length, term: 1 }, maybeEntry };
  return countBeforeStart(new SimClock(), log, finalIndex)(afterIndex);
}

test("before a start, writes that cannot be replaced count, also behind the stored commit index", async () => {
  assert.equal(await count("weww", 4, 1), 2);
  assert.equal(await count("wwee", 2, 0), 2);
});

test("before a start, a write that may or may not be committed makes the count unknown", async () => {
  assert.equal(await count("wew", 2, 1), undefined);
  assert.equal(await count("wwe", 1, 2), 0);
});

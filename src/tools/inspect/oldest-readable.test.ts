import assert from "node:assert/strict";
import { test } from "node:test";
import { entries, FOLDER, state, WalFixture } from "../../storage/wal/testing/fixture.js";
import { oldestReadable } from "./oldest-readable.js";

const VOTERS = { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };

test("a complete log is read from its beginning, a purged one from the oldest snapshot after which it has all entries", async () => {
  const fixture = new WalFixture();
  const writer = await fixture.create({ segmentBytes: 512 });
  for (let from = 1; from <= 40; from += 10) {
    await writer.save(state(1, from + 9), entries(from, from + 10, 60)); // fills a segment
    await writer.saveSnapshot({ index: from + 9, term: 1, confState: VOTERS }); // in the next one
  }
  await writer.close();
  assert.deepEqual(await oldestReadable(fixture, FOLDER), { index: 0, term: 0 });
  const segments = (await fixture.names()).filter((name) => name.endsWith(".wal"));
  assert.equal(segments.length, 5);
  for (const [removed, index] of [20, 30, 40].entries()) {
    await fixture.disk.removeFile(`${FOLDER}/${segments[removed]!}`);
    const oldest = await oldestReadable(fixture, FOLDER);
    assert.deepEqual(oldest, { index, term: 1 });
    assert.equal((await fixture.read(oldest)).entries.length, 40 - index);
  }
});

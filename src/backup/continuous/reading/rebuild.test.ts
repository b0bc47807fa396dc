import assert from "node:assert/strict";
import { test } from "node:test";
import { deleteRequest } from "../../../server/member/testing/fixture.js";
import { readDatabaseFacts } from "../../../storage/data-directory/index.js";
import { BackupFixture } from "../testing/fixture.js";

test("a rebuilt database has the reported index, although the entries after its snapshot changed nothing", async () => {
  const fixture = await BackupFixture.start();
  await fixture.until(fixture.running.member.writes.deleteRange(deleteRequest("absent")));
  await fixture.pass(3);
  const { index, snapshot } = await fixture.restore();
  assert.ok(index > snapshot.index);
  const stored = await fixture.until(readDatabaseFacts(fixture.running.platform, "/data/restored.db"));
  assert.equal(stored?.consistentIndex, index);
  await fixture.stop();
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { concatBytes } from "../../../base/binary/bytes.js";
import { deleteRequest } from "../../../server/member/testing/fixture.js";
import { checkBolt } from "../../../storage/bolt/index.js";
import { changeSum } from "../../../storage/bolt/testing/change-sum.js";
import { readDatabaseFacts } from "../../../storage/data-directory/index.js";
import { restoreBackup } from "../restore.js";
import { BackupFixture } from "../testing/fixture.js";
import { Catalog } from "./catalog.js";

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

test("a backup whose snapshots have a wrong sum is restored whole, with a warning and a new sum", async (t) => {
  const fixture = await BackupFixture.start({ timing: { upkeepMs: 5000, snapshotMsMax: 10_000 } });
  const { files } = fixture.running.member;
  const copyDatabase = files.copyDatabase.bind(files);
  t.mock.method(files, "copyDatabase", async () => {
    const copy = await copyDatabase(new Uint8Array(1024 * 1024));
    async function* chunks(): AsyncGenerator<Uint8Array> {
      const parts: Uint8Array[] = [];
      for await (const part of copy.chunks) parts.push(part.slice());
      yield changeSum(concatBytes(parts), "wrong");
    }
    return { ...copy, chunks: chunks() };
  });
  await fixture.write(40);
  await fixture.pass(3);
  await fixture.assertComplete();

  const { d } = fixture;
  const peerUrl = "http://localhost:2380";
  const { warnings } = await fixture.until(
    restoreBackup(d, await Catalog.open(d), {
      dataDir: "/data/restored",
      walDir: undefined,
      name: "default",
      initialCluster: `default=${peerUrl}`,
      initialClusterToken: "restored",
      initialAdvertisePeerUrls: [peerUrl],
      segmentBytes: 4096,
    }),
  );
  assert.match(warnings.join(), /BOLT_PAGE_SUM/);
  assert.deepEqual(await fixture.until(checkBolt(d, "/data/restored/member/snap/db")), []);
  await fixture.stop();
});

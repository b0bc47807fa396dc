import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { exploreCrashes } from "../../../sim/explore.ts";
import { textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import { completeSetAside, setAside } from "../set-aside.ts";
import { beginRestored, installRestored, keepRestored } from "./restored-files.ts";

function writeFiles(disk: SimDisk, { dbPath, walDir }: Layout, text: string): void {
  for (const path of [dbPath, `${walDir}/0.wal`]) disk.writeAll(path, utf8FromText(text));
}

async function stage(disk: SimDisk, layout: Layout): Promise<void> {
  const { dataDir, walDir } = await beginRestored(disk, layout);
  writeFiles(disk, layoutOf(dataDir, walDir), "restored");
}

/** What `db` and the log hold after a start, which leaves no files of a restore. */
async function start(disk: SimDisk, layout: Layout): Promise<string> {
  await installRestored(disk, layout);
  await completeSetAside(disk, layout);
  assert.deepEqual(
    [...disk.sizes().keys()].filter((path) => path.includes(".restor")),
    [],
  );
  return [layout.dbPath, `${layout.walDir}/0.wal`]
    .map((path) => (disk.exists(path) ? textFromUtf8(disk.readAll(path)) : "none"))
    .join(" ");
}

for (const [where, walDir] of [
  ["in the data directory", undefined],
  ["in its own folder", "/data/wal"],
] as const) {
  const layout = layoutOf("/data/m1", walDir);

  for (const before of ["none", "unused"]) {
    test(`log ${where}, files ${before}: after a power failure at any step, a start has all restored files or none`, async () => {
      const disk = new SimDisk();
      if (before === "unused") writeFiles(disk, layout, before);
      await stage(disk, layout);
      const from = disk.journal.length;
      await keepRestored(disk, layout, 0);
      const keptAt = disk.journal.length;
      assert.equal(await start(disk, layout), "restored restored");
      const outcomes = new Set<string>();
      await exploreCrashes({
        disk,
        from,
        draws: 4,
        check: async (after, { position }) => {
          const outcome = await start(after, layout);
          if (position >= keptAt) assert.equal(outcome, "restored restored");
          outcomes.add(outcome);
        },
      });
      assert.deepEqual(
        outcomes,
        new Set(["none none", `${before} ${before}`, "restored restored"]),
      );
    });
  }

  test(`log ${where}: files that a start without the backup has passed by are never used`, async () => {
    const disk = new SimDisk();
    await stage(disk, layout);
    await keepRestored(disk, layout, 0);
    writeFiles(disk, layout, "joined");
    assert.equal(await start(disk, layout), "joined joined");
    await setAside(disk, layout, ".removed-20260101T000000Z");
    assert.equal(await start(disk, layout), "none none");
  });
}

test("a start leaves the files of a person's killed restore", async () => {
  const [disk, layout] = [new SimDisk(), layoutOf("/data/m1")];
  const killed = layoutOf(`${layout.memberDir}.restoring`);
  writeFiles(disk, killed, "half");
  await installRestored(disk, layout);
  assert.equal(disk.exists(killed.dbPath), true);
});

test("a start makes the name of the folder durable that a killed process has installed", async () => {
  const [disk, layout] = [new SimDisk(), layoutOf("/data/m1")];
  await stage(disk, layout);
  await keepRestored(disk, layout, 0);
  await disk.rename(`${layout.memberDir}.restored`, layout.memberDir);
  await installRestored(disk, layout);
  const found = new Set<boolean>();
  await exploreCrashes({
    disk,
    from: disk.journal.length,
    draws: 8,
    check: async (after) => void found.add((await after.stat(layout.dbPath)) !== undefined),
  });
  assert.deepEqual(found, new Set([true]));
});

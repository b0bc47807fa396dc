import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { recordingLog } from "../../sim/log.ts";
import { MemberError } from "../server/member/errors.ts";
import { startWhenUnlocked } from "./locked-start.ts";

const PATHS = { dbPath: "/data/db", walDir: "/data" };

for (const [heldMs, outcome] of [
  [5_000, "started"],
  [31_000, "DATA_DIR_LOCKED"],
] as const) {
  test(`a start beside a lock that is held for ${heldMs} ms: ${outcome}`, async () => {
    const platform = { disk: new SimDisk(), clock: new SimClock(), log: recordingLog() };
    const other = await platform.disk.open("/data/db", "create");
    let isLocked = other.tryLock("database");
    const start = () =>
      isLocked
        ? Promise.reject(new MemberError("DATA_DIR_LOCKED", ""))
        : Promise.resolve("started");
    const ended = startWhenUnlocked(platform, PATHS, start).catch(({ code }: MemberError) => code);
    await platform.clock.run(heldMs);
    await other.close();
    isLocked = false;
    await platform.clock.run(1_000);
    assert.equal(await ended, outcome);
  });
}

for (const state of ["replaces db", "has lost its files"]) {
  test(`a start is not repeated while the other process ${state}`, async (t) => {
    const platform = { disk: new SimDisk(), clock: new SimClock(), log: recordingLog() };
    if (state === "replaces db") {
      for (const name of ["db", "0-0.wal"]) await platform.disk.open(`/data/${name}`, "create");
      (await platform.disk.open("/data/1-9.wal", "create")).tryLock("segment");
    }
    const start = t.mock.fn(() => Promise.reject(new MemberError("DATA_DIR_LOCKED", "")));
    const ended = assert.rejects(startWhenUnlocked(platform, PATHS, start), {
      code: "DATA_DIR_LOCKED",
    });
    await platform.clock.run(31_000);
    await ended;
    assert.equal(start.mock.callCount(), 1);
  });
}

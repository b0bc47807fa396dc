import assert from "node:assert/strict";
import { test } from "node:test";
import { recordingLog, SimClock, SimDisk } from "../../../sim/index.js";
import { MemberError } from "../../server/member/errors.js";
import { startWhenUnlocked } from "./locked-start.js";

for (const [heldMs, outcome] of [
  [5_000, "started"],
  [31_000, "DATA_DIR_LOCKED"],
] as const) {
  test(`a start beside a lock that is held for ${heldMs} ms: ${outcome}`, async () => {
    const platform = { disk: new SimDisk(), clock: new SimClock(), log: recordingLog() };
    const other = await platform.disk.open("/data/db", "create");
    let isLocked = other.tryLock("database");
    const start = () =>
      isLocked ? Promise.reject(new MemberError("DATA_DIR_LOCKED", "")) : Promise.resolve("started");
    const ended = startWhenUnlocked(platform, "/data/db", start).catch(({ code }: MemberError) => code);
    await platform.clock.run(heldMs);
    await other.close();
    isLocked = false;
    await platform.clock.run(1_000);
    assert.equal(await ended, outcome);
  });
}

import assert from "node:assert/strict";
import test from "node:test";
import { SimClock } from "../../../sim/clock.ts";
import { silentLog } from "./log.ts";
import { WorkMemory } from "./work-memory.ts";

test("large uploads do not hold a medium request back, and their waits are logged once", async () => {
  const clock = new SimClock();
  const warnings: string[] = [];
  const memory = new WorkMemory(40e6, clock, {
    ...silentLog,
    warn: (message) => void warnings.push(message),
  });
  const waits = (bytes: number): boolean =>
    memory.requestReservation("a:1", bytes).take(bytes) !== undefined;
  assert.deepEqual([4e6, 4e6, 4e6, 20_000].map(waits), [false, false, true, false]);
  await clock.run(30_000);
  assert.deepEqual(warnings, ["large calls wait for free memory under the memory limit"]);
});

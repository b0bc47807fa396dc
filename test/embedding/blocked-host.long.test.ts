/** A small part of `campaigns/blocked-host`. */
import assert from "node:assert/strict";
import test from "node:test";
import { blockLeaders } from "./blocked-host.ts";

test("with the member in a worker thread, a block longer than the election timeout and the TTL costs nothing", async () => {
  const damage = await blockLeaders({ count: 1, ms: 4_000, worker: true });
  assert.deepEqual(damage, { elections: 0, leasesExpired: 0, leasesReportedLost: 0 });
});

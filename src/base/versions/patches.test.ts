import assert from "node:assert/strict";
import test from "node:test";
import { listsMembersForAnybody, maybeUpgradeForAuth, updatesLearnersDifferently } from "./patches.js";

test("each difference ends with the patch that has removed it", () => {
  const upgrades = ["3.5.4", "3.5.29", "3.6.0-rc.1", "3.5.30", "3.6.11", "3.7.0", ""].map(maybeUpgradeForAuth);
  assert.deepEqual(upgrades, ["3.5.30", "3.5.30", "3.6.11", undefined, undefined, undefined, undefined]);
  const listing = ["3.4.23", "3.5.27", "3.5.28", "3.6.8", "3.6.9", "3.7.0"].filter(listsMembersForAnybody);
  assert.deepEqual(listing, ["3.4.23", "3.5.27", "3.6.8"]);
  const updating = ["3.5.30", "3.5.31", "3.6.11", "3.6.12", "3.7.0"].filter(updatesLearnersDifferently);
  assert.deepEqual(updating, ["3.5.31", "3.6.11"]);
});

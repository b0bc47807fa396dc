/**
 * `walnut recover` gives the state that real etcd had, and `walnut undo` returns what a request
 * deleted. `npm run campaign -- recover` does the same with more revisions and keys.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { etcd, skipReason } from "../../support/binaries.ts";
import { SeededRandom } from "../../../src/base/test-support/seeded-random.ts";
import { chooseSeed } from "../../support/random.ts";
import { compareReplay, compareRestored, noteLog } from "../../support/recovered.ts";
import { TestServers } from "../../support/servers.ts";
import { checkUndo } from "../../support/undone.ts";

test(
  "a replay has etcd's hashes, and etcd serves a recovered revision",
  { skip: skipReason() },
  async (t) => {
    const seed = chooseSeed(process.env["SEED"]);
    t.diagnostic(`seed ${seed}`);
    const testServers = TestServers.for(t);
    const noted = await noteLog(testServers, new SeededRandom(seed), 12);
    assert.deepEqual(await compareReplay(testServers, noted), []);
    assert.equal(await compareRestored(testServers, noted, noted.notes[7]!), undefined);
  },
);

test(
  "undo returns the keys of a deleted prefix, while newer changes stay",
  { skip: skipReason() },
  async (t) => {
    const testServers = TestServers.for(t);
    await checkUndo(await testServers.start(etcd("newest"), await testServers.memberConfig()), 250);
  },
);

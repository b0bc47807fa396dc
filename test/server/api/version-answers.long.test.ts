/**
 * As 3.6 and 3.7, Walnut gives the answers that were recorded from those versions.
 * `test/server/api/answers.peers.test.ts` makes the recordings.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { walnutAs } from "../cluster/programs.ts";
import { TestServers } from "../../support/servers.ts";
import { answersOf, RECORDED, recordingOf } from "./version-answers.ts";

for (const version of RECORDED) {
  test(`as ${version}, Walnut gives the recorded answers of etcd ${version}`, async (t) => {
    assert.deepEqual(
      await answersOf(TestServers.for(t), walnutAs(version)),
      recordingOf(version).answers,
    );
  });
}

import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { judge } from "../../../recovery/verdict/judge.ts";
import { readDirectory } from "../../../recovery/verdict/read-directory.ts";
import {
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  tinyOptions,
} from "../../../server/member/test-support/fixture.ts";
import { whyNotFixed } from "./not-fixed.ts";

test("--fix gives a reason for each directory that it leaves, except a healthy one", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  await timePassesUntil(running, running.member.writes.put(putRequest("k", "v")));
  await stopMember(running);
  const reason = async (disk: SimDisk): Promise<string | null> => {
    const facts = await readDirectory(machineOf(disk).platform, DATA_DIR, {
      segmentBytes: tinyOptions.segmentBytes,
    });
    return whyNotFixed({ facts, verdict: judge(facts) });
  };
  const { disk } = running;
  assert.equal(await reason(disk), null);
  await disk.removeTree(`${DATA_DIR}/member/wal`);
  disk.writeAll(`${DATA_DIR}/member/snap/db`, new Uint8Array(9000).fill(7));
  assert.match((await reason(disk))!, /neither db nor the log has a complete state/);
  await disk.removeTree(`${DATA_DIR}/member/snap`);
  assert.match((await reason(disk))!, /what is lost is in none of the files/);
});

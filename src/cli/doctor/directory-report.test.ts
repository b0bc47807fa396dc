import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/index.js";
import { judge } from "../../recovery/verdict/judge.js";
import { readDirectory } from "../../recovery/verdict/read-directory.js";
import { waysOut } from "../../tools/doctor/directory/ways-out.js";
import {
  DATA_DIR,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  tinyOptions,
  machineOf,
} from "../../server/member/testing/fixture.js";
import { verdictText } from "./directory-report.js";

test("doctor says so where Walnut starts, but etcd does not", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  for (let i = 0; i < 30; i++)
    await timePassesUntil(running, running.member.writes.put(putRequest(`k${i}`, "v".repeat(80))));
  await stopMember(running);
  const { disk } = running;
  const examine = async (): Promise<string> => {
    const { segmentBytes } = tinyOptions;
    const facts = await readDirectory(machineOf(disk).platform, DATA_DIR, { segmentBytes });
    const verdict = judge(facts);
    return verdictText(facts, verdict, waysOut(facts, verdict)).join("\n");
  };
  assert.doesNotMatch(await examine(), /etcd does not start/);
  await disk.removeFile(`${DATA_DIR}/member/snap/db`);
  const text = await examine();
  assert.match(text, /^Walnut starts, and repairs the directory: .*\nNothing is lost\.\n\netcd does not start, /m);
  assert.match(text, /^ {2}walnut doctor \S+ --fix$/m);
});

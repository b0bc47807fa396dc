import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../../sim/disk.ts";
import { judge } from "../../../recovery/verdict/judge.ts";
import { readDirectory } from "../../../recovery/verdict/read-directory.ts";
import { waysOut } from "../directory/ways-out.ts";
import {
  DATA_DIR,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  tinyOptions,
  machineOf,
} from "../../../server/member/test-support/fixture.ts";
import { verdictText } from "./directory-report.ts";

const SNAP = `${DATA_DIR}/member/snap`;

async function diskWithKeys(options = {}): Promise<SimDisk> {
  const running = await startMember(machineOf(new SimDisk()), options);
  for (let i = 0; i < 30; i++) {
    await timePassesUntil(running, running.member.writes.put(putRequest(`k${i}`, "v".repeat(80))));
  }
  await stopMember(running);
  return running.disk;
}

async function examine(disk: SimDisk): Promise<string> {
  const { segmentBytes } = tinyOptions;
  const facts = await readDirectory(machineOf(disk).platform, DATA_DIR, { segmentBytes });
  const verdict = judge(facts);
  return verdictText(facts, verdict, waysOut(facts, verdict)).join("\n");
}

test("doctor says so where Walnut starts, but etcd does not", async () => {
  const disk = await diskWithKeys();
  assert.doesNotMatch(await examine(disk), /etcd does not start/);
  await disk.removeFile(`${SNAP}/db`);
  const text = await examine(disk);
  assert.match(
    text,
    /^Walnut starts, and repairs the directory: .*\nNothing is lost\.\nNot checked: .*\n\netcd does not start, /m,
  );
  assert.match(text, /^ {2}walnut doctor \S+ --fix$/m);
});

test("doctor does not call a directory healthy whose log and db belong to another cluster than its snapshots", async () => {
  const [own, mixed] = [
    await diskWithKeys(),
    await diskWithKeys({ initialClusterToken: "another", snapshotCount: 1000 }),
  ];
  const [owner] = (await examine(mixed)).split("\n");
  for (const { name } of await own.list(SNAP)) {
    if (name.endsWith(".snap")) mixed.writeAll(`${SNAP}/${name}`, own.readAll(`${SNAP}/${name}`));
  }
  const text = await examine(mixed);
  assert.match(
    text,
    /^Starts with the log and db, but the \.snap files belong to another cluster/m,
  );
  assert.equal(text.split("\n")[0], owner);
  assert.doesNotMatch(text, /Healthy|no entries/);
});

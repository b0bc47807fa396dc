import assert from "node:assert/strict";
import { test } from "node:test";
import { CRASH_MODES } from "../../../../sim/disk-state.ts";
import { SimDisk } from "../../../../sim/disk.ts";
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import { textFromUtf8, utf8FromText } from "../../../base/binary/text.ts";
import { RangeRequest } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import {
  contentOf,
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  tinyOptions,
} from "../../../server/member/test-support/fixture.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";
import {
  isLossNoted,
  noteLoss,
  type RevisionBump,
  readRevisionBumps,
} from "../../../storage/data-directory/revision-bumps.ts";
import { examine, fix } from "../../../tools/doctor/directory/test-support/examine.ts";
import { REVISION_BUMP } from "../revision-bump.ts";
import { bumpRevisionIfNoted } from "./bump-if-noted.ts";

const layout = layoutOf(DATA_DIR);
const WRITES = 12;

function raise(disk: SimDisk): Promise<RevisionBump | undefined> {
  const machine = machineOf(disk);
  return timePassesUntil(
    machine,
    bumpRevisionIfNoted(machine.platform, layout, { segmentBytes: tinyOptions.segmentBytes }),
  );
}

/** The files of a member that was killed, so that `db` lacks its last entries. */
async function killedMember() {
  const running = await startMember(machineOf(new SimDisk()));
  for (let i = 0; i < WRITES; i++) {
    await timePassesUntil(running, running.member.writes.put(putRequest(`k${i}`, "v")));
  }
  const [content, disk] = [await contentOf(running.member), running.disk.copy()];
  await stopMember(running);
  return { content, disk };
}

async function served(disk: SimDisk) {
  const running = await startMember(machineOf(disk));
  const [content, { revision, compactRevision }] = [
    await contentOf(running.member),
    running.member.observe(),
  ];
  await stopMember(running);
  return { content, revision, compactRevision };
}

async function pairsOf(running: Awaited<ReturnType<typeof startMember>>) {
  const all = {
    ...RangeRequest.decode(EMPTY_BYTES),
    key: Uint8Array.of(0),
    rangeEnd: Uint8Array.of(0),
  };
  const { kvs } = await timePassesUntil(running, running.member.reads.range(all));
  return kvs.map((pair) => ({
    ...pair,
    key: textFromUtf8(pair.key),
    value: textFromUtf8(pair.value),
  }));
}

function leaveFree(disk: SimDisk, freeBytes: number): void {
  Object.assign(disk, { space: () => Promise.resolve({ freeBytes, canCreateFiles: true }) });
}

test("a power loss at any write of a bump loses neither the bump nor a key", async () => {
  const { content, disk: noted } = await killedMember();
  assert.equal(await raise(noted), undefined, "nothing is raised without the note");
  await noteLoss(noted, layout);
  const disk = noted.copy();
  assert.equal((await raise(disk))?.from, WRITES + 1);
  for (let at = 0; at <= disk.journal.length; at++) {
    for (const mode of CRASH_MODES) {
      const crashed = disk.platterAt(at, mode, new SeededRandom(at));
      const where = `write ${at}, ${mode}`;
      assert.deepEqual(
        (await served(crashed.copy())).content,
        content,
        `a server that ignores the note: ${where}`,
      );
      await raise(crashed);
      assert.equal(await isLossNoted(crashed, layout), false, where);
      const { to } = (await readRevisionBumps(crashed, layout)).at(-1)!;
      assert.ok(to > REVISION_BUMP, where);
      assert.deepEqual(
        await served(crashed),
        { content, revision: to, compactRevision: to },
        where,
      );
    }
  }
});

test("a key of an uncommitted entry gets a revision that no client has seen, and keeps the rest", async () => {
  const running = await startMember(machineOf(new SimDisk()));
  const { writes, log } = running.member;
  const put = (key: string, value: string) =>
    timePassesUntil(running, writes.put(putRequest(key, value)));
  await put("committed", "1");
  await put("doubtful", "1");
  const committedTo = log.last.index;
  await put("doubtful", "2");
  await put("doubtful", "3");
  await put("gone", "1");
  const deletion = { key: utf8FromText("gone"), rangeEnd: EMPTY_BYTES, prevKv: false };
  await timePassesUntil(running, writes.deleteRange(deletion));
  const [committed, doubtful] = await pairsOf(running);
  const killed = running.disk.copy();
  await stopMember(running);

  await killed.removeFile(layout.dbPath); // the log has all entries, and none is applied
  await noteLoss(killed, layout, committedTo);
  const { to } = (await raise(killed))!;
  const raised = await startMember(machineOf(killed));
  assert.deepEqual(await pairsOf(raised), [
    committed,
    { ...doubtful, modRevision: to - 1, version: 4 },
  ]);
  await stopMember(raised);
});

test("a repair that may lose writes bumps the revision, and one that loses nothing does not", async () => {
  const { content, disk } = await killedMember();
  await disk.removeFile(layout.dbPath);
  await fix(disk, await examine(disk), true);
  assert.equal((await served(disk)).revision, WRITES + 1);
  await disk.removeTree(layout.walDir);
  assert.match(
    (await fix(disk, await examine(disk), true)).done.at(-1)!,
    /^Bumped the revision from 13 to \d{10}/,
  );
  const after = await served(disk);
  assert.deepEqual(after.content, content);
  assert.ok(after.compactRevision > REVISION_BUMP);
});

test("without free space for the copy of db, a repair changes nothing, and a bump keeps its note", async () => {
  const { disk } = await killedMember();
  await served(disk);
  await disk.removeTree(layout.walDir);
  const [examined, before] = [await examine(disk), disk.tree()];
  const refusal = {
    code: "DATA_DIR_UNUSABLE",
    message: /copy of db, which needs .* Free some space there/,
  };
  leaveFree(disk, disk.readAll(layout.dbPath).length - 1);
  await assert.rejects(fix(disk, examined, true), refusal);
  assert.deepEqual(disk.tree(), before);

  const { disk: noted } = await killedMember();
  await noteLoss(noted, layout);
  leaveFree(noted, 0);
  await assert.rejects(raise(noted), refusal);
  leaveFree(noted, Infinity);
  assert.notEqual(await raise(noted), undefined);
});

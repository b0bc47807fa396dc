/**
 * A restored `db` has the `confState` of the old cluster. Replays and repairs must use the actual
 * voters.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimDisk } from "../../../sim/disk.ts";
import { EMPTY_BYTES } from "../../base/binary/bytes.ts";
import { EMPTY_CONF_STATE, EntryType } from "../../base/proto/raft.ts";
import { encodeWalMetadata } from "../../base/proto/wal.ts";
import {
  bytesOf,
  DATA_DIR,
  machineOf,
  timePassesUntil,
  tinyOptions,
  type Machine,
} from "../../server/member/test-support/fixture.ts";
import { layoutOf } from "../../storage/data-directory/layout.ts";
import { MEMBERS_BUCKET } from "../../storage/membership/buckets.ts";
import { encodeConfStateJson } from "../../storage/membership/conf-state-json.ts";
import { encodeMember, memberIdText, type Member } from "../../storage/membership/member.ts";
import { META_BUCKET, META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import { createWal } from "../../storage/wal/create.ts";
import { confStateOfDatabase } from "../replay/configuration.ts";
import { replay } from "../replay/replay.ts";
import { StateMachine } from "../replay/state-machine.ts";
import { historyOf } from "../verdict/rules/own-files.ts";
import { readDirectory } from "../verdict/read-directory.ts";
import { repairDirectory } from "./repair.ts";

const { dbPath, walDir, memberDir, snapDir } = layoutOf(DATA_DIR);
const { segmentBytes } = tinyOptions;
const [ONE, THREE] = [[1n], [1n, 2n, 3n]];

const memberOf = (id: bigint, isLearner = false): Member => ({
  id,
  isLearner,
  name: "",
  peerUrls: [`http://m${id}:2380`],
  clientUrls: [],
});

type Voters = Record<"key" | "bucket" | "actual", readonly bigint[]>;

/** Member 1 with a `db` at entry 3. Its log has entry 4, but not the commit of it. */
async function writeDirectory(
  { disk, platform }: Machine,
  { key, bucket, actual }: Voters,
): Promise<void> {
  for (const path of [DATA_DIR, memberDir, snapDir]) await disk.makeFolder(path);
  const db = await StateMachine.open(platform, dbPath);
  const { backend } = db.tables;
  const entryAt = (index: number) => ({
    type: EntryType.normal,
    term: 1,
    index,
    data: EMPTY_BYTES,
  });
  for (const index of [1, 2, 3]) await db.apply(entryAt(index));
  backend.put(
    META_BUCKET,
    META_KEYS.confState,
    encodeConfStateJson({ ...EMPTY_CONF_STATE, voters: key }),
  );
  for (const id of bucket) {
    backend.put(MEMBERS_BUCKET, bytesOf(memberIdText(id)), encodeMember(memberOf(id)));
  }
  await db.close();
  const wal = await createWal(platform, walDir, encodeWalMetadata({ nodeId: 1n, clusterId: 9n }), {
    segmentBytes,
  });
  await wal.saveSnapshot({ index: 3, term: 1, confState: { ...EMPTY_CONF_STATE, voters: actual } });
  await wal.save({ term: 1, vote: 1n, commit: 3 }, [entryAt(4)]);
  await wal.close();
}

for (const [what, voters] of Object.entries<Voters>({
  "a restore with another ID": { key: [7n], bucket: ONE, actual: ONE },
  "a restore of three members to one": { key: THREE, bucket: ONE, actual: ONE },
  "a restore of one member to three": { key: ONE, bucket: THREE, actual: THREE },
  "a forced start that left members in the bucket": { key: ONE, bucket: THREE, actual: ONE },
})) {
  test(`after ${what}, a replay and a repair know the voters`, async () => {
    const machine = machineOf(new SimDisk());
    const { platform } = machine;
    await timePassesUntil(machine, writeDirectory(machine, voters));
    const replaying = replay(platform, {
      walDir,
      base: dbPath,
      database: `${DATA_DIR}/scratch`,
    });
    assert.equal(
      (await timePassesUntil(machine, replaying)).index,
      voters.actual.length === 1 ? 4 : 3,
    );
    const read = () => readDirectory(platform, DATA_DIR, { segmentBytes });
    const recovery = {
      from: "db",
      keepsLog: false,
      index: 3,
      reach: 4,
      healedAt: undefined,
    } as const;
    await timePassesUntil(
      machine,
      repairDirectory(platform, await read(), recovery, { segmentBytes }),
    );
    assert.deepEqual(historyOf(await read())!.snapshots.at(-1)!.confState!.voters, voters.actual);
  });
}

test("without a log, the key still corrects the roles in the bucket", () => {
  const confState = { ...EMPTY_CONF_STATE, voters: [1n], learners: [2n] };
  const members = [memberOf(1n, true), memberOf(2n)];
  assert.deepEqual(
    confStateOfDatabase({ consistentIndex: 3, members, confState }, undefined),
    confState,
  );
});

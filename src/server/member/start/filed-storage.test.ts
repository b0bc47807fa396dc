import assert from "node:assert/strict";
import test from "node:test";
import { SimDisk } from "../../../../sim/index.js";
import { EMPTY_CONF_STATE } from "../../../base/proto/raft.js";
import { FiledEntry } from "../../../storage/wal/filed-entry.js";
import { listSegments, openWal, readWal } from "../../../storage/wal/index.js";
import {
  contentOf,
  DATA_DIR,
  machineOf,
  putRequest,
  startMember,
  stopMember,
  timePassesUntil,
  type Machine,
} from "../testing/fixture.js";
import { storageFor } from "./filed-storage.js";

const WAL = `${DATA_DIR}/member/wal`;
const BEGINNING = { index: 0, term: 0 };
const FILED = { segmentBytes: 4_096, keptBytesMax: 1, lazyEntries: true };

async function longLog(): Promise<Machine & { readonly content: unknown }> {
  const m = await startMember(machineOf(new SimDisk()), { snapshotCount: 1_000 });
  for (let i = 0; i < 40; i++) await timePassesUntil(m, m.member.writes.put(putRequest(`k${i}`, `${i}`.padEnd(1_000))));
  const content = await contentOf(m.member);
  await stopMember(m);
  return { ...m, content };
}

test("a member applies a log that is larger than its budget", async () => {
  const { disk, content } = await longLog();
  await disk.removeFile(`${DATA_DIR}/member/snap/db`);
  const m = await startMember(machineOf(disk), { workBytes: 5_000, snapshotBytes: 5_000 });
  assert.deepEqual(await contentOf(m.member), content);
  await stopMember(m);
  assert.deepEqual(m.failures, []);
});

test("the entries that a snapshot leaves for followers do not need their segments", async () => {
  const m = await longLog();
  const expected = (await timePassesUntil(m, readWal(m.platform, WAL, BEGINNING))).entries.map(({ data }) => data);
  const { writer, contents } = await timePassesUntil(m, openWal(m.platform, WAL, BEGINNING, FILED));
  assert.ok(contents.entries.at(-1) instanceof FiledEntry);
  const storage = storageFor(contents.entries, 5_000);
  storage.append(contents.entries);
  const handedOut = storage.entries(10, 20, 2_500);
  storage.createSnapshot(30, EMPTY_CONF_STATE, Uint8Array.of(1));
  await timePassesUntil(m, writer.close());
  const kept = storage.entries(storage.firstIndex(), 31, 10_000);
  assert.deepEqual(
    [...handedOut, ...kept].map(({ data }) => data),
    [...expected.slice(9, 11), ...expected.slice(26, 30)],
  );
});

test("an entry whose bytes have changed since the start is an error", async () => {
  const m = await longLog();
  const { writer, contents } = await timePassesUntil(m, openWal(m.platform, WAL, BEGINNING, FILED));
  const file = await m.disk.open(`${WAL}/${(await listSegments(m.disk, WAL))[1]!.name}`, "write");
  await file.write([Uint8Array.of(0xff)], 500);
  await file.close();
  assert.throws(() => contents.entries.map(({ data }) => data), { code: "WAL_READ_IO" });
  await timePassesUntil(m, writer.close());
});

/** `walnut/wal` and `walnut/raft` as untyped programs use them. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { after } from "node:test";
import { nodePlatform } from "../../src/base/platform/node/exports.ts";
import * as raft from "../../src/raft/exports.ts";
import * as wal from "../../src/storage/wal/exports.ts";

const platform = nodePlatform({ log: { level: "error" } });
const root = mkdtempSync(join(tmpdir(), "walnut-libraries-"));
after(() => rmSync(root, { recursive: true }));

const folder = join(root, "wal");
const options = { segmentBytes: 1_024 };
const saved = [1, 2, 3, 4, 5, 6].map((index) => ({
  type: 0 as const,
  term: 1,
  index,
  data: new Uint8Array(600).fill(index),
}));
const writer = await wal.createWal(
  platform,
  folder,
  wal.encodeWalMetadata({ nodeId: 7n, clusterId: 8n }),
  options,
);
for (const entry of saved) await writer.save({ term: 1, vote: 7n, commit: entry.index }, [entry]);
await writer.close();

test("a copy of an entry that was read equals the one that was saved", async () => {
  const check = ({ entries }: wal.WalContents): void => {
    assert.deepEqual(
      entries.map((entry) => ({ ...entry })),
      saved,
    );
    assert.deepEqual(structuredClone(entries), saved);
    assert.ok(
      structuredClone(entries[0]!).data.buffer.byteLength <= 64 * 1024,
      "a clone carries at most one block",
    );
  };
  check(await wal.readWal(platform, folder));
  const { writer, contents } = await wal.openWal(platform, folder, undefined, options);
  check(contents);
  assert.deepEqual(wal.decodeWalMetadata(contents.metadata), { nodeId: 7n, clusterId: 8n });
  await writer.close();
});

test("a missing or misplaced argument is named", async () => {
  for (const read of [wal.openWal, wal.readWal, wal.verifyWal] as ((
    ...given: unknown[]
  ) => Promise<unknown>)[]) {
    await assert.rejects(read(folder), /^TypeError: \w+Wal: the first argument must be a platform/);
    await assert.rejects(
      read(platform),
      /^TypeError: \w+Wal: the second argument must be the path/,
    );
    await assert.rejects(
      read(platform, folder, options),
      /^TypeError: \w+Wal: the third argument must be \{ index, term \}/,
    );
  }
});

test("a message survives its codec", () => {
  const message = raft.makeMessage({
    type: raft.MessageType.append,
    from: 1n,
    to: 2n,
    term: 1,
    entries: saved,
  });
  assert.deepEqual(raft.decodeMessage(raft.encodeMessage(message)), message);
});

test("raft takes IDs as text or numbers if they are exact", () => {
  const nodeWith = (id: unknown) =>
    new raft.RawNode({
      id: id as bigint,
      electionTicks: 10,
      heartbeatTicks: 1,
      storage: new raft.MemoryStorage(),
      maxSizePerMessage: 1_024,
      maxInflightMessages: 8,
      log: raft.SILENT_LOGGER,
      random: platform.random,
    });
  const node = nodeWith("1");
  node.bootstrap([1, "2"].map((id) => ({ id: id as never, context: new Uint8Array(0) })));
  node.step(
    raft.makeMessage({
      type: raft.MessageType.heartbeat,
      from: "2" as never,
      to: 1 as never,
      term: 2,
    }),
  );
  assert.deepEqual(
    node.ready().messages.map(({ from, to }) => [from, to]),
    [[1n, 2n]],
  );
  assert.throws(() => nodeWith(2 ** 60), TypeError);
});

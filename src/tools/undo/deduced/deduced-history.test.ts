/**
 * Random requests on an aged directory: what is deduced for each entry is compared with what the
 * member really did.
 */
import assert from "node:assert/strict";
import test from "node:test";
import { SeededRandom } from "../../../base/test-support/seeded-random.ts";
import { textOf } from "../../../server/member/test-support/fixture.ts";
import { op, txnRequest } from "../../../storage/mvcc/test-support/requests.ts";
import { BACKUP, UndoFixture } from "../test-support/fixture.ts";
import { changesIn } from "../key-changes.ts";

const SEEDS = process.env["WALNUT_CASES"] === "all" ? 300 : 10;
const KEYS = ["a", "b", "c", "d", "e", "f", "g", "h"];

type Content = Awaited<ReturnType<UndoFixture["content"]>>;

interface Done {
  readonly index: number;
  readonly revision: number;
  readonly before: Content;
  readonly after: Content;
}

/** @param isPlain also writes without conditions, and leases; otherwise only as Kubernetes does */
async function play(
  f: UndoFixture,
  random: SeededRandom,
  count: number,
  isPlain: boolean,
  seen: Map<string, number[]>,
): Promise<Done[]> {
  const done: Done[] = [];
  for (let i = 0; i < count; i++) {
    const [key, value, before] = [random.pick(KEYS), `value ${f.index}`, await f.content()];
    seen.set(key, [...(seen.get(key) ?? [0]), before.get(key)?.revision ?? 0]);
    const lease = BigInt(random.between(1, 2));
    const request = random.weighted<() => Promise<void>>([
      [6, () => f.swap(key, value)],
      [2, () => f.swap(key, before.has(key) ? undefined : value)],
      [2, () => f.swap(key, value, random.pick(seen.get(key)!))],
      [isPlain ? 4 : 0, () => f.put(key, value)],
      [isPlain ? 2 : 0, () => f.delete(key)],
      [isPlain ? 1 : 0, () => f.delete(key, random.pick(KEYS))],
      [isPlain ? 2 : 0, () => f.put(key, value, lease)],
      [isPlain ? 2 : 0, () => f.grant(lease)],
      [isPlain ? 1 : 0, () => f.revoke(lease)],
    ]);
    await request().catch((error: unknown) => assert.match(String(error), /LEASE_/));
    done.push({ index: f.index, revision: f.revision, before, after: await f.content() });
  }
  return done;
}

for (const [title, isPlain, hasRecord, certainShare] of [
  ["as Kubernetes writes", false, false, 0.95],
  ["any requests", true, false, 0.8],
  ["any requests, with the record", true, true, 1],
] as const) {
  test(`what is deduced without a doubt is true, and little is in doubt: ${title}`, async () => {
    let [inLog, certain] = [0, 0];
    for (let seed = 1; seed <= SEEDS; seed++) {
      const [f, random, seen] = [
        await UndoFixture.start(),
        new SeededRandom(seed),
        new Map<string, number[]>(),
      ];
      f.hasRecord = hasRecord;
      await play(f, random, 10, isPlain, seen);
      await f.backUp();
      await play(f, random, 5, isPlain, seen);
      await f.purge();
      const start = f.revision;
      const done = await play(f, random, 30, isPlain, seen);
      await f.compact(random.oneIn(2) ? f.revision : random.between(start, f.revision));
      await f.withDeduced(random.oneIn(2) ? BACKUP : undefined, (keyHistory) => {
        for (const { index, revision, before, after } of done) {
          const place = `seed ${seed}, entry ${index}`;
          const { steps, from, isIncomplete, unlistedCount } = keyHistory.locate(
            { from: { index }, to: { index } },
            "",
          );
          assert.equal(from.revision ?? revision, revision, place);
          const found = new Map(
            [...changesIn(keyHistory, steps, () => true)].map((change) => [
              textOf(change.key),
              change.before,
            ]),
          );
          const unlistedKeys = KEYS.filter(
            (key) => before.get(key)?.revision !== after.get(key)?.revision && !found.has(key),
          );
          if (!isIncomplete) assert.deepEqual(unlistedKeys, [], place);
          if (unlistedCount !== undefined) assert.equal(unlistedCount, unlistedKeys.length, place);

          for (const key of KEYS) {
            const [state, old] = [found.get(key), before.get(key)];
            const isChanged = old?.revision !== after.get(key)?.revision;
            const isCertain = typeof state === "object" && state.doubt === undefined;
            if (state === "missing") assert.ok(isChanged && old === undefined, place);
            if (isCertain) {
              assert.ok(isChanged, place);
              assert.deepEqual(
                [textOf(state.value), state.revision ?? old?.revision],
                [old?.value, old?.revision],
                place,
              );
            }
            if (!isChanged || old === undefined || old.revision <= start) continue;
            inLog++;
            if (isCertain) certain++;
          }
        }
      });
    }
    assert.ok(
      certain >= certainShare * inLog,
      `${certain} of ${inLog} old values that the log has are certain`,
    );
  });
}

test("the put of a transaction that failed for a read at a future revision is not taken for an old value", async () => {
  const f = await UndoFixture.start();
  await f.purge();
  await f.put("a", "old");
  const txn = txnRequest({
    success: [op.put("a", "rejected"), op.range("a", "", { revision: 1_000_000 })],
  });
  await assert.rejects(f.wait(f.member.writes.txn(txn)), { code: "MVCC_FUTURE_REVISION" });
  await f.put("a", "new");
  const { index } = f;
  await f.compact();
  await f.withDeduced(undefined, (keyHistory) => {
    const { steps } = keyHistory.locate({ from: { index }, to: { index } }, "");
    const { before } = [...changesIn(keyHistory, steps, () => true)][0]!;
    assert.ok(
      typeof before === "object" && (before.doubt !== undefined || textOf(before.value) === "old"),
    );
  });
});

for (const hasRecord of [false, true]) {
  test(`a range reaches the requests that db lacks, ${hasRecord ? "with" : "without"} the record`, async () => {
    const f = await UndoFixture.start();
    f.hasRecord = hasRecord;
    await f.purge();
    for (const key of ["a", "b"]) await f.put(key, "old");
    await f.delete("a");
    const { index } = f;
    await f.put("other", "");
    await f.compact();
    await f.freezeDatabase();
    await f.delete("b");
    assert.deepEqual(await f.oldValues({ points: { from: { index }, to: "end" } }), {
      a: "old",
      b: "old",
      other: "missing",
    });
  });
}

/** Functions of `stm` that want the same keys. */
import assert from "node:assert/strict";
import test, { after, beforeEach } from "node:test";
import { HANG_MS } from "../../src/base/test-support/until.ts";
import { startEtcd } from "../../src/testing/exports.ts";

const server = await startEtcd();
const numbers = server.client.json<number>();
beforeEach(() => server.reset());
after(() => server.stop());

const PATIENT = { timeoutMs: HANG_MS };

test("100 increments at once need a few attempts each", async (t) => {
  let attempts = 0;
  const increment = (): Promise<void> =>
    numbers.stm(async (stm) => {
      attempts++;
      stm.put("sum", ((await stm.get("sum")) ?? 0) + 1);
    }, PATIENT);
  await Promise.all(Array.from({ length: 100 }, increment));
  t.diagnostic(`${attempts} attempts`);
  assert.equal(await numbers.get("sum"), 100);
  // 199, unless the host is so slow that turns end early.
  assert.ok(attempts < 500, `${attempts} attempts`);
});

test("a function that waits for another one with the same key does not block it", async () => {
  const withOneConflict = (inSecondAttempt: () => Promise<unknown>): Promise<void> => {
    let attempts = 0;
    return numbers.stm(async (stm) => {
      const sum = (await stm.get("sum")) ?? 0;
      if (++attempts === 1) await numbers.put("sum", sum);
      else if (attempts === 2) await inSecondAttempt();
      stm.put("sum", sum + 1);
    }, PATIENT);
  };
  await withOneConflict(() => withOneConflict(() => Promise.resolve()));
  assert.equal(await numbers.get("sum"), 2);
});

test("a signal ends a function that never wins", async () => {
  const stop = new AbortController();
  let attempts = 0;
  const losing = numbers.stm(
    async (stm) => {
      stm.put("sum", (await stm.get("sum")) ?? 0);
      await numbers.put("sum", ++attempts);
      if (attempts === 3) stop.abort(new Error("enough"));
    },
    { ...PATIENT, signal: stop.signal },
  );
  await assert.rejects(losing, /enough/);
});

test("reads that a compaction fails together are no unhandled rejection", async () => {
  let attempts = 0;
  await numbers.stm(async (stm) => {
    await stm.get("a");
    if (++attempts === 1) await server.compactUnderWatches();
    const [b, c] = [stm.get("b"), stm.get("c")];
    stm.put("a", ((await b) ?? 1) + ((await c) ?? 2));
  }, PATIENT);
  assert.deepEqual([await numbers.get("a"), attempts], [3, 2]);
});

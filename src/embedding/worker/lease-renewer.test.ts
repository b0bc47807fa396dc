/** How long a member's thread renews leases for a silent program, and what it promises. */
import assert from "node:assert/strict";
import test from "node:test";
import { CodedError } from "../../base/errors.ts";
import { nextIteration } from "../../base/platform/node/real-time.ts";
import { LeaseRenewer } from "./lease-renewer.ts";

class TestError extends CodedError<string> {}

/** A renewer with a limit of 5 s for one lease of 3 s. The program's clock is 100 s ahead. */
function fixture(respond: (now: number) => Promise<number> = () => Promise.resolve(3)) {
  let now = 0;
  const timers = new Set<{ at: number; run: () => void }>();
  const renewals: number[] = [];
  const promised: number[] = [];
  const renewer = new LeaseRenewer(5_000, {
    clock: {
      now: () => now,
      after: (ms, run) => {
        const timer = { at: now + ms, run };
        timers.add(timer);
        return { cancel: () => void timers.delete(timer) };
      },
    },
    renew: () => {
      renewals.push(now);
      return respond(now);
    },
    report: ({ validUntil }) => promised.push(validUntil - 100_000),
  });
  const hold = (): void =>
    renewer.onCommand({
      kind: "hold",
      sessionId: 1,
      leaseId: 7n,
      ttlSeconds: 3,
      sentAt: now + 100_000,
    });
  const runUntil = async (end: number): Promise<void> => {
    while (now < end) {
      now += 100;
      for (const timer of timers) if (timer.at <= now && timers.delete(timer)) timer.run();
      await nextIteration();
    }
  };
  hold();
  return { renewer, hold, runUntil, renewals, promised };
}

test("a silent program's lease is renewed up to the limit, and again when the program is back", async () => {
  const { hold, runUntil, renewals, promised } = fixture();
  await runUntil(7_500);
  hold();
  await runUntil(8_000);
  assert.deepEqual(renewals, [1_000, 2_000, 3_000, 4_000, 5_000, 8_000]);
  assert.deepEqual(
    promised,
    renewals.map((at) => at + 3_000),
  );
});

test("a slow renewal counts from its start, and none follows when the lease was dropped meanwhile", async () => {
  let respond: ((ttl: number) => void) | undefined;
  const { renewer, runUntil, renewals, promised } = fixture(
    () =>
      new Promise((resolve) => {
        respond = resolve;
      }),
  );
  await runUntil(2_500);
  renewer.onCommand({ kind: "drop", sessionId: 1 });
  respond!(3);
  await runUntil(6_000);
  assert.deepEqual([renewals, promised], [[1_000], [4_000]]);
});

test("a failed renewal promises nothing, and is repeated unless the lease is gone", async () => {
  const { runUntil, renewals, promised } = fixture((now) =>
    Promise.reject(new TestError(now < 1_400 ? "SERVER_NO_LEADER" : "LEASE_NOT_FOUND", "refused")),
  );
  await runUntil(4_000);
  assert.deepEqual([renewals, promised], [[1_000, 1_200, 1_400], []]);
});

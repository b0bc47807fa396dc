import assert from "node:assert/strict";
import test from "node:test";
import { SimClock } from "../../../sim/clock.ts";
import { ByteBudget, CLIENT_STALL_MS, PROGRESS_BYTES, type Reservation } from "./byte-budget.ts";

function fixture(): {
  clock: SimClock;
  budget: ByteBudget;
  take: (bytes: number, peer?: string) => Reservation;
} {
  const clock = new SimClock();
  const budget = new ByteBudget(100, clock);
  const take = (bytes: number, peer = "a:1"): Reservation => {
    const reservation = budget.reservationFor(peer);
    void reservation.take(bytes);
    return reservation;
  };
  return { clock, budget, take };
}

test("hosts and their connections are served round-robin, also with calls that are larger than the budget", () => {
  const { clock, budget, take } = fixture();
  const reservations = new Set(
    ["c:1", "a:1", "a:1", "a:2", "b:1"].map((peer) => take(1_000, peer)),
  );
  const order: string[] = [];
  while (reservations.size > 0) {
    const [running, ...others] = [...reservations].filter(({ isWaiting }) => !isWaiting);
    assert.equal(others.length, 0);
    order.push(running!.peer);
    running!.release();
    reservations.delete(running!);
  }
  assert.deepEqual(order, ["c:1", "a:1", "b:1", "a:2", "a:1"]);
  assert.deepEqual([budget.usedBytes, clock.timers], [0, 0]);
});

test("kept bytes fill only half of the budget, so they never block a call", () => {
  const { budget } = fixture();
  const reservation = budget.reservationFor("a:1");
  assert.deepEqual(
    [reservation.tryKeep(50), reservation.tryKeep(1), reservation.take(100)],
    [true, false, undefined],
  );
  reservation.release();
  reservation.giveBack(50);
  assert.equal(budget.usedBytes, 0);
});

test("a call that ends while it waits leaves the queue", async () => {
  const { clock, budget, take } = fixture();
  take(60);
  const call = new AbortController();
  const wait = budget.reservationFor("a:1").take(60, call);
  const next = take(10);
  assert.equal(next.isWaiting, true);
  call.abort();
  await wait;
  assert.deepEqual([next.isWaiting, budget.usedBytes, clock.timers], [false, 70, 0]);
});

test("only a stalled client loses its reservation, and only while another call waits", async () => {
  const { clock, take } = fixture();
  const revoked: string[] = [];
  const [reading, , trickling] = [take(30), take(30), take(30)] as const;
  reading.watchClient(() => revoked.push("reading"));
  trickling.watchClient(() => revoked.push("trickling"));
  await clock.run(2 * CLIENT_STALL_MS);
  assert.equal(revoked.length, 0);
  const next = take(30);
  reading.onProgress(PROGRESS_BYTES);
  trickling.onProgress(1);
  await clock.run(CLIENT_STALL_MS);
  assert.deepEqual([revoked, next.isWaiting], [["trickling"], false]);
});

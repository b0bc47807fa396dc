import assert from "node:assert/strict";
import test from "node:test";
import * as fc from "fast-check";
import { DeadlineWheel, WheelEntry } from "./deadline-wheel.ts";
import { ManualClock } from "../http/test-support/manual-clock.ts";

class Entry extends WheelEntry {
  firedAt: number | undefined;
  readonly #clock: ManualClock;

  constructor(clock: ManualClock) {
    super();
    this.#clock = clock;
  }

  override onDue(): void {
    assert.equal(this.firedAt, undefined, "called once");
    this.firedAt = this.#clock.now();
  }
}

test("every deadline fires, never early; canceled ones do not", async () => {
  const action = fc.record({
    delay: fc.oneof(fc.integer({ min: -100, max: 500 }), fc.integer({ min: 0, max: 200_000 })),
    cancelAfter: fc.option(fc.integer({ min: 0, max: 300 })),
    moveTo: fc.option(fc.integer({ min: 0, max: 400 })),
    pause: fc.integer({ min: 0, max: 120 }),
  });
  await fc.assert(
    fc.property(fc.array(action, { maxLength: 30 }), (actions) => {
      const clock = new ManualClock();
      const wheel = new DeadlineWheel(clock);
      const all: { entry: Entry; due: number; cancelled: boolean }[] = [];
      for (const { delay, cancelAfter, moveTo, pause } of actions) {
        const entry = new Entry(clock);
        const record = { entry, due: clock.now() + delay, cancelled: false };
        all.push(record);
        wheel.set(entry, record.due);
        if (moveTo !== null) {
          record.due = clock.now() + moveTo;
          wheel.set(entry, record.due);
        }
        clock.advance(pause);
        if (cancelAfter !== null && entry.firedAt === undefined && cancelAfter <= pause) {
          wheel.cancel(entry);
          record.cancelled = true;
        }
      }
      clock.advance(250_000);
      for (const { entry, due, cancelled } of all) {
        if (cancelled) assert.equal(entry.firedAt, undefined);
        else {
          assert.ok(entry.firedAt! >= due, `${entry.firedAt} is before ${due}`);
        }
      }
      assert.equal(wheel.count, 0);
      clock.advance(100);
      assert.equal(clock.pending, 0, "no timer without an entry");
    }),
    { numRuns: 200 },
  );
});

test("a deadline fires within two ticks of 50 ms", () => {
  const clock = new ManualClock();
  const wheel = new DeadlineWheel(clock);
  for (let delay = 0; delay < 300; delay += 7) {
    const entry = new Entry(clock);
    const due = clock.now() + delay;
    wheel.set(entry, due);
    clock.advance(delay + 110);
    assert.ok(entry.firedAt! - due <= 100, `${entry.firedAt! - due} ms late`);
    clock.advance(13);
  }
});

test("a stopped wheel has no timer", () => {
  const clock = new ManualClock();
  const wheel = new DeadlineWheel(clock);
  wheel.set(new Entry(clock), clock.now() + 1_000);
  wheel.stop();
  assert.equal(clock.pending, 0);
});

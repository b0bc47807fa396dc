import assert from "node:assert/strict";
import test from "node:test";
import { SimClock } from "../../../sim/clock.ts";
import { recordingLog } from "../../../sim/log.ts";
import { mebibytes } from "../../base/units.ts";
import { MemoryGuard } from "./guard.ts";

/** A process whose memory the test sets, in MiB. */
class GuardedProcess {
  readonly clock = new SimClock();
  readonly log = recordingLog();
  readonly guard: MemoryGuard;
  live = 100;
  garbage = 0;
  collections = 0;
  collectionMs = 0;
  #stoppedMs = 0;

  constructor(limit: number) {
    const residentBytes = (): number => mebibytes(this.live + this.garbage);
    const release = (): void => {
      this.garbage = 0;
      this.collections++;
      this.#stoppedMs += this.collectionMs;
    };
    const clock = {
      after: this.clock.after.bind(this.clock),
      now: () => this.clock.now() + this.#stoppedMs,
    };
    this.guard = new MemoryGuard(
      { bytes: mebibytes(limit), source: "test" },
      { clock, log: this.log, electionMs: 1_000, residentBytes, release },
    );
    this.guard.start();
  }

  get warnings(): string[] {
    return this.log.lines
      .filter(({ level }) => level === "warn")
      .map(({ message, fields }) =>
        [message.split(";")[0], fields["suggested-limit"]].join(" ").trim(),
      );
  }
}

test("garbage is collected from three quarters of the limit on, and causes no warning", () => {
  const process = new GuardedProcess(1000);
  process.garbage = 600;
  process.clock.advance(1_000);
  assert.equal(process.collections, 0);
  process.garbage = 850;
  process.clock.advance(1_000);
  assert.deepEqual([process.collections, process.warnings], [1, []]);
});

test("memory that is in use is searched again only after it has grown", () => {
  const process = new GuardedProcess(1000);
  process.live = 800;
  process.clock.advance(100_000);
  assert.equal(process.collections, 1);
  process.garbage = 50;
  process.clock.advance(1_000);
  assert.equal(process.collections, 2);
});

test("at 90% of the limit the log warns once a minute, also after a small growth", () => {
  const process = new GuardedProcess(1000);
  process.live = 890;
  process.clock.advance(1_000);
  assert.deepEqual(process.warnings, []);
  process.live = 905;
  process.clock.advance(1_000);
  assert.deepEqual(process.warnings, ["memory use has reached 90% of the limit"]);
  process.clock.advance(90_000);
  assert.equal(process.warnings.length, 2);
});

test("no garbage is collected only to decide about a warning", () => {
  const process = new GuardedProcess(1000);
  process.live = 895;
  process.clock.advance(1_000);
  process.garbage = 10;
  process.clock.advance(10_000);
  assert.deepEqual(
    [process.collections, process.warnings],
    [1, ["memory use has reached 90% of the limit"]],
  );
});

test("after a collection that took half an election timeout, the next one waits for 90% of the limit", () => {
  const process = new GuardedProcess(1000);
  const collectionsAfter = (garbage: number, collectionMs: number): number => {
    Object.assign(process, { garbage, collectionMs }).clock.advance(1_000);
    return process.collections;
  };
  assert.equal(collectionsAfter(700, 500), 1);
  assert.equal(collectionsAfter(790, 500), 1);
  assert.equal(collectionsAfter(800, 50), 2);
  assert.equal(collectionsAfter(700, 50), 3);
  assert.deepEqual(process.warnings, []);
});

test("a start says once that a limit is too small, or too small for the data", () => {
  for (const [limit, live, garbage, expected] of [
    [512, 100, 300, []],
    [128, 110, 0, ["the memory limit is too small 512MiB"]],
    [512, 360, 0, ["the memory limit is too small for the data 768MiB"]],
  ] as const) {
    const process = Object.assign(new GuardedProcess(limit), { live, garbage });
    process.guard.onBooted();
    process.guard.onBooted();
    assert.deepEqual(process.warnings, expected);
  }
});

test("garbage that grows by 6 GB a second is collected before it reaches any limit", () => {
  for (const limit of [512, 1024, 16_384]) {
    const process = new GuardedProcess(limit);
    for (let ms = 0; ms < 10_000; ms++) {
      process.garbage += 6;
      assert.ok(process.live + process.garbage < limit, `${limit} MiB after ${ms} ms`);
      process.clock.advance(1);
    }
  }
});

import assert from "node:assert/strict";
import test from "node:test";
import { settle, SimClock } from "../../../../sim/clock.ts";
import type { Watcher } from "../../../storage/mvcc/watch/watcher.ts";
import { RequestError } from "../errors.ts";
import { FutureWatchers } from "./future-watchers.ts";

const BUMPED = 6_000_000_000_000;

/** A member whose store is at `revision`, and whose linearizable reads the test ends. */
class Fixture {
  readonly clock = new SimClock();
  readonly reads: PromiseWithResolvers<void>[] = [];
  /** The start revisions of the watchers that have ended as compacted. */
  readonly ended: number[] = [];
  readonly futureWatchers: FutureWatchers;
  revision: number;

  constructor(revision: number) {
    this.revision = revision;
    const failureHandler = { fail: assert.ifError };
    const dependencies = { clock: this.clock, linearizableReads: this, failureHandler };
    this.futureWatchers = new FutureWatchers(dependencies, this);
  }

  wait(): Promise<void> {
    const read = Promise.withResolvers<void>();
    this.reads.push(read);
    return read.promise;
  }

  endAsCompacted({ options }: Watcher): void {
    this.ended.push(options.startRevision);
  }

  watch(startRevision: number): Watcher {
    const watcher = { options: { startRevision } } as Watcher;
    this.futureWatchers.onCreated(watcher);
    return watcher;
  }

  async confirmRead(): Promise<void> {
    this.reads.shift()!.resolve();
    await settle();
  }

  async failRead(): Promise<void> {
    this.reads.shift()!.reject(new RequestError("SERVER_TIMEOUT", "no quorum"));
    await settle();
  }
}

test("a watcher of another bumped history ends, even if that lies only slightly above", async () => {
  const member = new Fixture(BUMPED);
  member.watch(BUMPED + 10_000);
  assert.equal(member.reads.length, 0);
  member.watch(BUMPED + 10_001);
  await member.confirmRead();
  assert.deepEqual(member.ended, [BUMPED + 10_001]);
});

test("a watcher goes on if its member has only lagged behind a bumped cluster", async () => {
  const member = new Fixture(5);
  member.watch(BUMPED + 3);
  await settle();
  member.revision = BUMPED + 2;
  await member.confirmRead();
  assert.deepEqual([member.ended, member.reads], [[], []]);
});

test("watchers that arrive during a read share the next one", async () => {
  const member = new Fixture(5);
  for (const offset of [1, 2, 3]) member.watch(BUMPED + offset);
  await member.confirmRead();
  assert.deepEqual(member.ended, [BUMPED + 1]);
  await member.confirmRead();
  assert.deepEqual([member.ended.length, member.reads], [3, []]);
});

test("without a quorum a watcher waits, and ends when the quorum is back", async () => {
  const member = new Fixture(5);
  member.watch(BUMPED);
  await member.failRead();
  assert.deepEqual(member.ended, []);
  member.clock.advance(500);
  await member.confirmRead();
  assert.deepEqual(member.ended, [BUMPED]);
});

test("a canceled watcher is not ended again, and causes no further read", async () => {
  for (const outcome of ["confirmRead", "failRead"] as const) {
    const member = new Fixture(5);
    member.futureWatchers.onCanceled(member.watch(BUMPED));
    await member[outcome]();
    assert.deepEqual([member.ended, member.reads, member.clock.timers], [[], [], 0]);
  }
});

import assert from "node:assert/strict";
import { constants, PerformanceObserver } from "node:perf_hooks";
import { test } from "node:test";
import { until } from "../../../test-support/until.ts";
import { mebibytes } from "../../../units.ts";
import { DeadBuffers, startCollection } from "./dead-buffers.ts";

/**
 * Returns a function that reports the buffers' MiB at a time, and tells whether a collection
 * started.
 */
function collectorWithHeap(
  heapMebibytes: number,
): (bufferMebibytes: number, atMs: number) => boolean {
  const use = { bufferBytes: 0, heapBytes: mebibytes(heapMebibytes) };
  let nowMs = 0;
  let hasStarted = false;
  const buffers = new DeadBuffers({
    now: () => nowMs,
    measure: () => use,
    startCollection: () => {
      hasStarted = true;
    },
  });
  return (bufferMebibytes, atMs) => {
    use.bufferBytes = mebibytes(bufferMebibytes);
    nowMs = atMs;
    hasStarted = false;
    buffers.maybeCollect();
    return hasStarted;
  };
}

test("a collection starts when the buffers have grown by 12 MiB from their least size", () => {
  const collects = collectorWithHeap(1);
  assert.equal(collects(50, 10_000), false);
  assert.equal(collects(20, 20_000), false);
  assert.equal(collects(31, 30_000), false);
  assert.equal(collects(32, 40_000), true);
  assert.equal(collects(32, 50_000), false, "buffers that are alive do not cause the next one");
});

test("the larger the heap, the more time must pass between two collections", () => {
  for (const heapMebibytes of [30, 1_000]) {
    const collects = collectorWithHeap(heapMebibytes);
    const pauseMs = 1_000 * heapMebibytes;
    collects(0, 0);
    assert.equal(collects(20, pauseMs), true);
    assert.equal(collects(40, 2 * pauseMs - 1), false);
    assert.equal(collects(40, 2 * pauseMs), true);
  }
});

test("this version of V8 starts an incremental full collection when it is asked to", async (t) => {
  const kinds = new Set<number>();
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      kinds.add((Reflect.get(entry, "detail") as { kind: number }).kind);
    }
  });
  observer.observe({ type: "gc" });
  t.after(() => observer.disconnect());

  startCollection();
  await until(
    () =>
      kinds.has(constants.NODE_PERFORMANCE_GC_INCREMENTAL) &&
      kinds.has(constants.NODE_PERFORMANCE_GC_MAJOR),
    () => "a full collection that began incrementally",
  );
});

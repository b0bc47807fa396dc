/** Tunes the process of a server (docs/decisions/tricks.md). A program that embeds a member keeps its own settings. */
import { constants, type NodeGCPerformanceDetail, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapStatistics } from "node:v8";
import { NodeClock } from "../../base/platform/node/clock.js";
import { returnFreedMemory } from "../../base/platform/node/garbage.js";
import { cLibrary } from "../../base/platform/node/libc.js";
import { lastCountMs, memoryOwners } from "../../base/platform/node/memory-owners.js";
import { softLimit } from "../../base/platform/node/open-files.js";
import { IS_NODE } from "../../base/platform/node/runtime.js";
import { setHeapGrowth } from "../start/role.js";
import { type FreedMemoryDependencies, keepReturningMemory } from "./memory/freed.js";
import { CALM_GROWTH_PERCENT, HeapGrowth } from "./memory/heap-growth.js";

const M_ARENA_MAX = -8;
/** Compiled code is valid only for the flags of the start. By this time a server has loaded it, and kept it for the next start. */
const CODE_LOADED_MS = 4_000;

type Collection = PerformanceEntry & { readonly detail: NodeGCPerformanceDetail };

/** glibc reserves 64 MiB for each thread, which `ulimit -v` counts. Call it before the thread pool is used. */
export function tuneBeforeStart(): void {
  if (!IS_NODE || softLimit("address space") === undefined) return;
  try {
    cLibrary().declare("int mallopt(int parameter, int value)")(M_ARENA_MAX, 1);
  } catch {
    // Another C library, or no native package.
  }
}

/** Call it when the member serves. */
export function tuneAfterStart(observe: FreedMemoryDependencies["observe"]): void {
  if (!IS_NODE) return;
  const clock = new NodeClock();
  keepReturningMemory({ clock, observe, unownedBytes: () => memoryOwners().other, lastCountMs, returnFreedMemory });
  clock.after(CODE_LOADED_MS, adaptHeapGrowth);
}

function adaptHeapGrowth(): void {
  setHeapGrowth(CALM_GROWTH_PERCENT);
  const growth = new HeapGrowth();
  new PerformanceObserver((list) => {
    for (const { startTime, duration, detail } of list.getEntries() as Collection[]) {
      if (detail.kind !== constants.NODE_PERFORMANCE_GC_MAJOR) continue;
      const percent = growth.afterCollection(startTime, duration, getHeapStatistics().used_heap_size);
      if (percent !== undefined) setHeapGrowth(percent);
    }
  }).observe({ type: "gc" });
}

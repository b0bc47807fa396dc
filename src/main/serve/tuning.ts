/**
 * Tunes how the process of a server uses memory (docs/decisions/tricks.md). These settings affect
 * the whole process, so a program that embeds a member does not get them.
 */
import { NodeClock } from "../../base/platform/node/clock.ts";
import { cLibrary } from "../../base/platform/node/libc.ts";
import { DeadBuffers } from "../../base/platform/node/process/dead-buffers.ts";
import { returnFreedMemory } from "../../base/platform/node/process/garbage.ts";
import { lastCountMs, memoryOwners } from "../../base/platform/node/process/memory-owners.ts";
import { softLimit } from "../../base/platform/node/process/open-files.ts";
import { IS_NODE } from "../../base/platform/node/runtime.ts";
import { type FreedMemoryDependencies, keepReturningMemory } from "../../host/memory/freed.ts";

/** The parameter of glibc's `mallopt` that limits the number of arenas. */
const M_ARENA_MAX = -8;

const DEAD_BUFFER_CHECK_INTERVAL_MS = 5_000;

/**
 * Limits glibc to one arena if the address space is limited. Otherwise glibc reserves 64 MiB for
 * each thread, which counts against `ulimit -v`. Call it before the thread pool is used.
 */
export function tuneBeforeStart(): void {
  if (!IS_NODE || softLimit("address space") === undefined) return;
  try {
    const mallopt = cLibrary().declare("int mallopt(int parameter, int value)");
    mallopt(M_ARENA_MAX, 1);
  } catch {
    // The system has another C library, or the native package is missing. The server runs anyway.
  }
}

/**
 * Starts the timers that return freed memory to the system, and that collect dead buffers. Call it
 * when the member serves.
 */
export function tuneAfterStart(observe: FreedMemoryDependencies["observe"]): void {
  if (!IS_NODE) return;
  const clock = new NodeClock();
  keepReturningMemory({
    clock,
    observe,
    unownedBytes: () => memoryOwners().other,
    lastCountMs,
    returnFreedMemory,
  });

  // This timer must fire after the timer above, which counts the memory of the buffers. That count
  // is too high until a collection has ended.
  const deadBuffers = new DeadBuffers();
  clock.every(DEAD_BUFFER_CHECK_INTERVAL_MS, () => deadBuffers.maybeCollect());
}

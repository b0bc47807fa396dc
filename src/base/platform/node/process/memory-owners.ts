/** Estimates who owns the anonymous (not file-backed) resident memory of this process. */
import { getHeapStatistics } from "node:v8";
import { cLibrary } from "../libc.ts";
import { anonymousBytes } from "./resident-memory.ts";
import { monotonicNow } from "../real-time.ts";
import { IS_NODE } from "../runtime.ts";

/** The anonymous memory by owner, in bytes. The parts add up to the whole. */
export interface MemoryOwners {
  /** V8's heap of the member's thread, including its garbage. */
  readonly heap: number;
  /** The heap of the backup's thread. */
  readonly backup: number;
  /** The buffers of the member's thread: caches, log entries and messages. */
  readonly buffers: number;
  /**
   * The other allocations from glibc, mostly by OpenSSL and V8's compiler. It is 0 with other C
   * libraries.
   */
  readonly native: number;
  /** The remainder, which is mostly memory that was freed but not returned to the system. */
  readonly other: number;
}

/**
 * The heap size that each running backup thread last reported. The owner of a thread maintains its
 * entry.
 */
export const backupHeaps = new Map<object, number>();

/** Returns the resident part of this thread's heap, in bytes. */
export function heapBytes(): number {
  return getHeapStatistics().total_physical_size;
}

/**
 * Divides the anonymous memory among its owners. An allocation is not resident until it is written
 * to, so the owners' own figures may exceed the whole. Each owner therefore gets at most what the
 * earlier owners have left.
 */
export function memoryOwners(): MemoryOwners {
  const allocated = allocatedBytes();
  const { total_physical_size: heap, external_memory: buffers } = getHeapStatistics();
  let backupBytes = 0;
  for (const bytes of backupHeaps.values()) backupBytes += bytes;

  let remainingBytes = anonymousBytes();
  const take = (bytes: number): number => {
    const taken = Math.max(0, Math.min(bytes, remainingBytes));
    remainingBytes -= taken;
    return taken;
  };
  return {
    heap: take(heap),
    backup: take(backupBytes),
    buffers: take(buffers),
    native: take(allocated - buffers),
    other: remainingBytes,
  };
}

/** The fields of glibc's `struct mallinfo2`, in their order. */
const MALLINFO_FIELDS = [
  "arena",
  "ordblks",
  "smblks",
  "hblks",
  "hblkhd",
  "usmblks",
  "fsmblks",
  "uordblks",
  "fordblks",
  "keepcost",
];

/**
 * glibc's `mallinfo2`. `uordblks` counts the allocated bytes in its arenas, and `hblkhd` those in
 * separately mapped blocks.
 */
type Mallinfo = () => Readonly<Record<"uordblks" | "hblkhd", number>>;
let mallinfo: Mallinfo | undefined;

/**
 * A count of the allocated bytes is reused for this many times the CPU time that it took.
 * `mallinfo2` visits every free block, which can take tens of milliseconds.
 *
 * The elapsed time alone would be the wrong measure. One pause of the process during a count would
 * stop the counts, and with them the return of memory, for many minutes.
 */
const COUNT_REUSE_FACTOR = 1_000;
let lastCount = { bytes: 0, validUntil: 0, tookMs: 0 };

/** Returns how long the last count of the allocated memory took, in milliseconds. */
export function lastCountMs(): number {
  return lastCount.tookMs;
}

/** Returns the bytes that are allocated from glibc, from a recent count. */
function allocatedBytes(): number {
  mallinfo ??= loadMallinfo();
  const startedAt = monotonicNow();
  if (startedAt < lastCount.validUntil) return lastCount.bytes;

  const cpuBefore = process.cpuUsage();
  const { uordblks: arenaBytes, hblkhd: mappedBytes } = mallinfo();
  const { user, system } = process.cpuUsage(cpuBefore);
  const tookMs = monotonicNow() - startedAt;

  // The CPU time is that of all threads, so it can exceed the elapsed time.
  const costMs = Math.min(tookMs, (user + system) / 1000);
  lastCount = {
    bytes: arenaBytes + mappedBytes,
    validUntil: startedAt + costMs * COUNT_REUSE_FACTOR,
    tookMs,
  };
  return lastCount.bytes;
}

/** Returns `mallinfo2`, or a function that reports zeros where it is not available. */
function loadMallinfo(): Mallinfo {
  const unavailable: Mallinfo = () => ({ uordblks: 0, hblkhd: 0 });
  if (!IS_NODE) return unavailable;
  try {
    const { koffi, declare } = cLibrary();
    koffi.struct(
      "walnut_mallinfo2",
      Object.fromEntries(MALLINFO_FIELDS.map((name) => [name, "size_t"])),
    );
    return declare("walnut_mallinfo2 mallinfo2()") as unknown as Mallinfo;
  } catch {
    // This is another C library, or glibc before 2.33, or koffi's native part is missing.
    return unavailable;
  }
}

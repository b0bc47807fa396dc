/**
 * Makes V8 free unreachable ("dead") buffers earlier than it would by itself.
 *
 * A buffer that has survived two collections of the young generation is freed only by a full
 * collection. Written values live that long, because they wait for a commit of `db`. V8 starts a
 * full collection for them when they amount to 64 MiB, which is a third of a member's memory.
 *
 * This module starts V8's usual full collection, which is incremental and runs mostly on other
 * threads. It affects only the heap of the calling thread. Never use it on a thread of a program
 * that embeds a member.
 */
import { getHeapStatistics } from "node:v8";
import { mebibytes } from "../../../units.ts";
import { softLimit } from "./open-files.ts";
import { monotonicNow } from "../real-time.ts";
import { IS_NODE } from "../runtime.ts";

/** A collection is worth its cost only if the buffers have grown by this much. */
const GROWTH_BYTES_MIN = mebibytes(12);

/**
 * The minimum time between two collections, for each MiB of the heap. That is about 30 s in a usual
 * member. A collection takes a few milliseconds for each MiB, so its share of the time stays small
 * at any load and size.
 */
const PAUSE_MS_PER_HEAP_MEBIBYTE = 1_000;

/** V8 starts a full collection when the buffers have grown by more than 64 MiB since the last one. */
const TRIGGER_BYTES = mebibytes(65);

export interface MemoryUse {
  /** The size of all buffers of this thread, dead or alive. */
  readonly bufferBytes: number;
  readonly heapBytes: number;
}

export interface DeadBuffersDependencies {
  /** Returns monotonic milliseconds. */
  now(): number;
  measure(): MemoryUse;
  startCollection(): void;
}

/** Decides when to start a collection. */
export class DeadBuffers {
  readonly #dependencies: DeadBuffersDependencies;
  /** The smallest size of the buffers since the last collection that this object started. */
  #bufferBytesMin = Infinity;
  /** When this object last started a collection, or when it was created. */
  #pauseStartedAt: number;

  constructor(
    dependencies: DeadBuffersDependencies = { now: monotonicNow, measure, startCollection },
  ) {
    this.#dependencies = dependencies;
    this.#pauseStartedAt = dependencies.now();
  }

  /** Starts a collection if it is worth its cost. Call it every few seconds. */
  maybeCollect(): void {
    const now = this.#dependencies.now();
    const { bufferBytes, heapBytes } = this.#dependencies.measure();
    this.#bufferBytesMin = Math.min(this.#bufferBytesMin, bufferBytes);
    const hasGrown = bufferBytes - this.#bufferBytesMin >= GROWTH_BYTES_MIN;
    const isPauseOver =
      now - this.#pauseStartedAt >= (PAUSE_MS_PER_HEAP_MEBIBYTE * heapBytes) / mebibytes(1);
    if (!hasGrown || !isPauseOver) return;

    this.#bufferBytesMin = bufferBytes;
    this.#pauseStartedAt = now;
    this.#dependencies.startCollection();
  }
}

function measure(): MemoryUse {
  const { external_memory: bufferBytes, used_heap_size: heapBytes } = getHeapStatistics();
  return { bufferBytes, heapBytes };
}

/**
 * Starts an incremental full collection. Node has no stable function for that, so this allocates a
 * buffer that crosses V8's limit, and leaves the buffer to that collection. Nothing is written to
 * the buffer, so it takes no resident memory.
 *
 * Do not free the buffer with `transfer`. Once any buffer has been detached, V8 discards the
 * compiled code that uses typed arrays, and compiles slower code.
 */
export function startCollection(): void {
  // Under `ulimit -v`, the buffer could take the address space that another thread needs just then.
  if (!IS_NODE || softLimit("address space") !== undefined) return;
  try {
    // oxlint-disable-next-line no-new -- the allocation itself is the effect
    new ArrayBuffer(TRIGGER_BYTES);
  } catch (error) {
    // The system has denied the allocation. V8 then collects at its own limit.
    if (!(error instanceof RangeError)) throw error;
  }
}

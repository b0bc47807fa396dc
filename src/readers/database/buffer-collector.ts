/**
 * Runs the garbage collector while a command such as `walnut export` or `walnut import` reads
 * gigabytes, to keep the memory of the process low.
 *
 * Each database page that is read gets a new buffer outside the JavaScript heap. V8 collects
 * garbage when that heap has grown, but the few small objects that belong to a large buffer hardly
 * make it grow. So hundreds of megabytes of unused buffers would pile up. The C library, in turn,
 * keeps the memory of freed buffers until it is asked to return it to the system.
 */
import { setFlagsFromString } from "node:v8";
import { mebibytes } from "../../base/units.ts";
import {
  collectYoungGarbage,
  releaseGarbage,
  returnFreedMemory,
} from "../../base/platform/node/process/garbage.ts";
import { IS_NODE } from "../../base/platform/node/runtime.ts";

/** A collection runs whenever this many bytes have been read. It takes about a millisecond. */
const BYTES_PER_COLLECTION = mebibytes(16);

/**
 * Returning memory to the system takes longer the more memory the process has. So it is done only
 * once in this many collections.
 */
const COLLECTIONS_PER_RETURN = 4;

/** Counts the bytes that are read, and collects the young generation at regular intervals. */
export class BufferCollector {
  #bytesSinceCollection = 0;
  #collectionCount = 0;

  /**
   * Counts bytes that were read and may be garbage by now. It runs a collection once
   * `BYTES_PER_COLLECTION` have been counted.
   */
  countBytesRead(bytes: number): void {
    this.#bytesSinceCollection += bytes;
    if (this.#bytesSinceCollection < BYTES_PER_COLLECTION) return;
    this.#bytesSinceCollection = 0;

    if (this.#collectionCount === 0) keepBatchesYoung();
    collectYoungGarbage();
    this.#collectionCount++;
    if (this.#collectionCount % COLLECTIONS_PER_RETURN === 0) returnFreedMemory();
  }
}

/**
 * Collects all garbage, and returns its memory to the system. Call it between two phases that each
 * need much memory.
 */
export function releaseMemory(): void {
  keepBatchesYoung();
  releaseGarbage();
}

/**
 * Turns V8's pretenuring off. A batch of keys that is in use survives a collection. V8 would
 * conclude that batches live long, and allocate later batches in the old generation, where a
 * collection of the young generation does not free them.
 */
function keepBatchesYoung(): void {
  if (IS_NODE) setFlagsFromString("--no-allocation-site-pretenuring");
}

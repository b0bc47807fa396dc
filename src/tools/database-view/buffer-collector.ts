/**
 * Keeps memory low while gigabytes are read. Each page that is read gets a new buffer outside of
 * the garbage-collected heap. Node collects garbage when that heap has grown, and the few small
 * objects that belong to a large buffer hardly make it grow: hundreds of megabytes of unused
 * buffers would accumulate. The C library, in turn, keeps the memory of freed buffers until it is
 * asked to return it.
 */
import { setFlagsFromString } from "node:v8";
import { mebibytes } from "../../base/units.ts";
import {
  collectYoungGarbage,
  releaseGarbage,
  returnFreedMemory,
} from "../../base/platform/node/process/garbage.ts";
import { IS_NODE } from "../../base/platform/node/runtime.ts";

/** Bytes that are read between two collections, each of which takes about a millisecond. */
const BYTES_PER_COLLECTION = mebibytes(16);

/**
 * Returning memory to the system takes longer the more the process has, so that not every
 * collection is followed by it.
 */
const COLLECTIONS_PER_RETURN = 4;

export class BufferCollector {
  #bytes = 0;
  #collections = 0;

  /** Call it after bytes were read that may be unused by now. */
  note(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes < BYTES_PER_COLLECTION) return;
    this.#bytes = 0;
    if (this.#collections === 0) keepBatchesYoung();
    collectYoungGarbage();
    if (++this.#collections % COLLECTIONS_PER_RETURN === 0) returnFreedMemory();
  }
}

/**
 * Frees all that is unused, and returns it to the system. For the moment between two steps that
 * each need much memory.
 */
export function releaseMemory(): void {
  keepBatchesYoung();
  releaseGarbage();
}

/**
 * Batches survive a collection, so V8 would allocate later ones as old objects, which collections
 * of the young generation do not free.
 */
function keepBatchesYoung(): void {
  if (IS_NODE) setFlagsFromString("--no-allocation-site-pretenuring");
}

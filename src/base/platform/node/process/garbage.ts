/**
 * Collects garbage on demand, and returns the freed memory to the system. The second step is needed
 * because the C library keeps the memory of freed buffers until it is asked to return it.
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { cLibrary } from "../libc.ts";
import { IS_NODE } from "../runtime.ts";

/** V8's `gc` function. Without options, it runs a full collection. */
type Collect = (options: { readonly type: "minor" } | void) => void;
/** glibc's `malloc_trim`. */
type Trim = (keptBytes: number) => unknown;

let collect: Collect | undefined;
let trim: Trim | undefined;

/** Collects the young generation of the heap. */
export function collectYoungGarbage(): void {
  collect ??= loadCollect();
  collect({ type: "minor" });
}

/**
 * Returns the memory of freed buffers to the system. This takes longer the more memory the process
 * has.
 */
export function returnFreedMemory(): void {
  trim ??= loadTrim();
  trim(0);
}

/** Runs a full, blocking collection, and returns the freed memory to the system. */
export function releaseGarbage(): void {
  collect ??= loadCollect();
  collect();
  // A further collection waits until the buffers that the full collection has found are freed.
  collectYoungGarbage();
  returnFreedMemory();
}

/**
 * Returns V8's `gc`, which exists only in contexts that are created while `--expose-gc` is set.
 * Other runtimes get a function that does nothing.
 */
function loadCollect(): Collect {
  if (!IS_NODE) return () => undefined;
  const exposed = runInNewContext("this.gc") as Collect | undefined;
  if (exposed !== undefined) return exposed;

  setFlagsFromString("--expose-gc");
  const gc = runInNewContext("gc") as Collect;
  // Reset the flag, because compiled code is valid only for the flags that it was made with.
  setFlagsFromString("--no-expose-gc");
  return gc;
}

/**
 * Returns `malloc_trim`, or a function that does nothing. Only glibc has it. Other C libraries
 * return memory on their own.
 */
function loadTrim(): Trim {
  try {
    return cLibrary().declare("int malloc_trim(size_t pad)");
  } catch {
    return () => undefined;
  }
}

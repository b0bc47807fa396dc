/** Tunes the process of a server (docs/decisions/tricks.md). A program that embeds a member keeps its own settings. */
import { NodeClock } from "../../base/platform/node/clock.js";
import { returnFreedMemory } from "../../base/platform/node/garbage.js";
import { cLibrary } from "../../base/platform/node/libc.js";
import { softLimit } from "../../base/platform/node/open-files.js";
import { IS_NODE } from "../../base/platform/node/runtime.js";
import { type RestDependencies, returnMemoryAtRest } from "./memory/rest.js";

const M_ARENA_MAX = -8;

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
export function tuneAfterStart(observe: RestDependencies["observe"]): void {
  if (!IS_NODE) return;
  returnMemoryAtRest({ clock: new NodeClock(), observe, returnFreedMemory });
}

/** Tunes the process of a server (docs/decisions/tricks.md). A program that embeds a member keeps its own settings. */
import { NodeClock } from "../../base/platform/node/clock.js";
import { returnFreedMemory } from "../../base/platform/node/garbage.js";
import { limitMalloc } from "../../base/platform/node/process-tuning.js";
import { IS_NODE } from "../../base/platform/node/runtime.js";
import { type RestDependencies, returnMemoryAtRest } from "./memory/rest.js";

/** Call it before the thread pool is used, whose threads would get arenas of their own. */
export function tuneBeforeStart(): void {
  if (!IS_NODE) return;
  limitMalloc();
}

/** Call it when the member serves. */
export function tuneAfterStart(observe: RestDependencies["observe"]): void {
  if (!IS_NODE) return;
  returnMemoryAtRest({ clock: new NodeClock(), observe, returnFreedMemory });
}

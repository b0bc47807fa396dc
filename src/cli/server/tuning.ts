/** Tunes the process of a server (docs/reference/performance.md). A program that embeds a member keeps its own settings. */
import { NodeClock } from "../../base/platform/node/clock.js";
import { shrinkHeap } from "../../base/platform/node/garbage.js";
import { anonymousBytes, limitMalloc } from "../../base/platform/node/process-tuning.js";
import { IS_NODE } from "../../base/platform/node/runtime.js";
import { shrinkAtRest } from "./memory/rest.js";

/** Call it before the thread pool is used, whose threads would get arenas of their own. */
export function tuneBeforeStart(): void {
  if (!IS_NODE) return;
  limitMalloc();
}

/** Call it when the member serves. */
export function tuneAfterStart(): void {
  if (!IS_NODE) return;
  shrinkAtRest({ clock: new NodeClock(), cpuMs, anonymousBytes, shrink: shrinkHeap });
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

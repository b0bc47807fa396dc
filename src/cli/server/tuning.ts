/** Tunes the process of a server (docs/decisions/tricks.md). A program that embeds a member keeps its own settings. */
import { NodeClock } from "../../base/platform/node/clock.js";
import { returnFreedMemory } from "../../base/platform/node/garbage.js";
import { IS_NODE } from "../../base/platform/node/runtime.js";
import { type RestDependencies, returnMemoryAtRest } from "./memory/rest.js";

/** Call it when the member serves. */
export function tuneAfterStart(observe: RestDependencies["observe"]): void {
  if (!IS_NODE) return;
  returnMemoryAtRest({ clock: new NodeClock(), observe, returnFreedMemory });
}

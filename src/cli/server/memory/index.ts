/** Fits a server process into its memory limit (docs/operate/memory-limit.md). */
import type { Log } from "../../../base/platform/index.js";
import { NodeClock } from "../../../base/platform/node/clock.js";
import { releaseGarbage } from "../../../base/platform/node/garbage.js";
import { residentBytes } from "../../../base/platform/node/process-tuning.js";
import { MemoryGuard } from "./guard.js";
import type { MemoryLimit } from "./limit.js";

/** Starts a guard for this process. */
export function guardMemory(limit: MemoryLimit, electionMs: number, log: Log): MemoryGuard {
  const guard = new MemoryGuard(limit, {
    clock: new NodeClock(),
    log,
    electionMs,
    residentBytes,
    release: releaseGarbage,
  });
  guard.start();
  return guard;
}

/** Fits a server process into its memory limit (docs/operate/memory-limit.md). */
import type { Log } from "../../../base/platform/log.ts";
import { NodeClock } from "../../../base/platform/node/clock.ts";
import { releaseGarbage } from "../../../base/platform/node/process/garbage.ts";
import { residentBytes } from "../../../base/platform/node/process/resident-memory.ts";
import { MemoryGuard } from "./guard.ts";
import type { MemoryLimit } from "./limit.ts";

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

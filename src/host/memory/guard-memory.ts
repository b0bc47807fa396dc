/** Connects a `MemoryGuard` to the real process (docs/reference/settings.md#memory). */
import type { Log } from "../../base/platform/log.ts";
import { NodeClock } from "../../base/platform/node/clock.ts";
import { releaseGarbage } from "../../base/platform/node/process/garbage.ts";
import { residentBytes } from "../../base/platform/node/process/resident-memory.ts";
import { MemoryGuard, type MemoryLimit } from "./guard.ts";

/** Starts a guard that watches the memory of this process, until the process ends. */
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

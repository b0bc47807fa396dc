/** The platform of the commands that work on files. */
import { nodePlatform } from "../../base/platform/node/node-platform.ts";
import type { NodePlatform } from "../command/command.ts";
import { openLargeMemory, openReplayMemory, ownLimitBytes } from "../process/large-memory.ts";

/**
 * Returns the real platform, set up for a command that should use little memory however large a
 * data directory is. It logs only warnings and errors.
 */
export function offlinePlatform(): NodePlatform {
  return {
    ...nodePlatform({ log: { level: "warn" } }),
    openFileMemory: openReplayMemory,
    openLargeMemory,
    memoryLimitBytes: ownLimitBytes,
  };
}

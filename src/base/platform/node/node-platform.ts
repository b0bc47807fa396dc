/** Assembles the `Platform` for Node. */
import type { Platform } from "../platform.ts";
import { NodeClock } from "./clock.ts";
import { NodeDisk, UnsyncedDisk } from "./disk.ts";
import { nodeLog, type LogOptions, type NodeLog } from "./log.ts";
import { resolveHost } from "./dns/names.ts";
import { NodeRandom } from "./random.ts";

/** Options of `nodePlatform`. */
export interface NodePlatformOptions {
  /** Never syncs: written data survives the end of the process, but not a power failure. */
  readonly unsafeNoFsync?: boolean | undefined;
  /** Where and how the log is written. To use your own log, pass it as `Platform["log"]` instead. */
  readonly log?: LogOptions | undefined;
}

/** Returns the real disk, clock, random numbers, name resolution and log. */
export function nodePlatform(
  options: NodePlatformOptions = {},
): Platform & { readonly log: NodeLog } {
  return {
    disk: options.unsafeNoFsync === true ? new UnsyncedDisk() : new NodeDisk(),
    clock: new NodeClock(),
    random: new NodeRandom(),
    resolveHost: async (host) => (await resolveHost(host))[0]!,
    log: nodeLog(options.log),
  };
}

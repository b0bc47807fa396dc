/** Creates the platform (disk, clock, random numbers and log) for a member that is given none. */
import { silentLog } from "../base/platform/log.ts";
import { nodePlatform } from "../base/platform/node/node-platform.ts";
import type { Platform } from "../base/platform/platform.ts";
import type { ServerOptions } from "./options.ts";

/** Returns Node's platform, with the logger that the option `log` selects. */
export function platformWithLog(log: ServerOptions["log"], unsafeNoFsync: boolean): Platform {
  if (log === undefined || log === "silent") {
    return { ...nodePlatform({ unsafeNoFsync }), log: silentLog };
  }
  if ("custom" in log) return { ...nodePlatform({ unsafeNoFsync }), log: log.custom };
  return nodePlatform({ log, unsafeNoFsync });
}

/** Creates the platform (disk, clock, random numbers and log) for a member that is given none. */
import { silentLog } from "../base/platform/log.ts";
import { nodePlatform } from "../base/platform/node/node-platform.ts";
import type { Platform } from "../base/platform/platform.ts";
import type { ServerOptions } from "./options.ts";

/** A platform whose creator must close its log when the member has stopped. */
export interface OwnPlatform extends Platform {
  /** Closes the log's files. It is absent if the platform has opened no log of its own. */
  readonly closeLog?: () => void;
}

/** Returns Node's platform, with the logger that the option `log` selects. */
export function platformWithLog(log: ServerOptions["log"], unsafeNoFsync: boolean): OwnPlatform {
  if (log === undefined || log === "silent") {
    return { ...nodePlatform({ unsafeNoFsync }), log: silentLog };
  }
  if ("custom" in log) return { ...nodePlatform({ unsafeNoFsync }), log: log.custom };
  const platform = nodePlatform({ log, unsafeNoFsync });
  return { ...platform, closeLog: () => platform.log.close() };
}

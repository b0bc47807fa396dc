/** The exports of `walnut/platform`: the interfaces for all I/O. */
export type { Clock, Timer } from "./clock.js";
export {
  type Disk,
  type DiskEntry,
  DiskError,
  type DiskErrorCode,
  type DiskFile,
  type DiskSpace,
  type LockKind,
  type OpenMode,
  type Ownership,
  baseName,
  diskErrorOf,
  joinPath,
  parentPath,
} from "./disk.js";
export { type Log, type LogFields, type LogLevel, silentLog } from "./log.js";
export type { Address } from "./address.js";
export { publishFile } from "./publish.js";
export type { Random } from "./random.js";
export { PausingClock } from "./pausing-clock.js";
export type { Platform } from "./platform.js";

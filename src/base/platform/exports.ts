/** The exports of `walnut/platform`: the interfaces for all I/O. */
export type { Clock, Timer } from "./clock.js";
export type { Disk, DiskEntry, DiskFile, DiskSpace, LockKind, OpenMode, Ownership } from "./disk.js";
export { DiskError, type DiskErrorCode, diskErrorOf } from "./disk-error.js";
export { baseName, joinPath, parentPath } from "./paths.js";
export { type Log, type LogFields, type LogLevel, silentLog } from "./log.js";
export type { Address } from "./address.js";
export { publishFile } from "./publish.js";
export type { Random } from "./random.js";
export { PausingClock } from "./pausing-clock.js";
export type { Platform } from "./platform.js";

/** A simulated environment: a disk that can lose power, a clock that advances on request, seeded random numbers, a log that keeps its messages. */
export * from "./clock.js";
export * from "./disk.js";
export * from "./explore.js";
export * from "./faults.js";
export * from "./log.js";
export {
  CRASH_MODES,
  describeOperation,
  type CrashMode,
  type DiskOperation,
  type Fate,
  type PendingOperation,
} from "./disk-state.js";
export { StoredFile } from "./file.js";

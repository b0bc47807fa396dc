/** Replays logs to the state at any of their entries, and recovers databases from them. */
export { ReplayError, type ReplayErrorCode } from "./errors.js";
export type { KeyChange } from "./key-change.js";
export type { LogEnd } from "./committed-entries.js";
export type { Sources } from "./reach.js";
export { appendDigest, recover, type Recovered, type RecoverDependencies, type RecoverOptions } from "./recover.js";
export {
  replay,
  type AppliedEntry,
  type Replayed,
  type ReplayDependencies,
  type ReplayOptions,
  type ReplayProgress,
  type ReplayTarget,
} from "./replay.js";

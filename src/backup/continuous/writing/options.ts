/** The settings of a backup's writer. `../backup.ts` explains frames, timelines and rehearsals. */
import { mebibytes, seconds, DAY_MS, MINUTE_MS } from "../../../base/units.ts";

/** The intervals and sizes by which a writer works. Tests and the simulation make them small. */
export interface BackupTiming {
  /** The interval between two uploads of the log. The member is polled eight times as often. */
  readonly uploadMs: number;
  /** A frame ends with the entry that brings it to this size. */
  readonly frameBytesMax: number;
  /**
   * For how long a writer assumes, without a listing, that the last frame it knows is still the
   * newest. It must be at most a third of `upkeepMs`. An upload counts for up to twice this time
   * after the last confirmation, and must end before upkeep can have removed a frame with the same
   * number (`log/frame-appender.ts`).
   */
  readonly confirmedMsMax: number;
  /** The interval between two passes of upkeep, which audit, merge and remove objects. */
  readonly upkeepMs: number;
  /** The least number of consecutive frames that are merged. */
  readonly mergedFramesMin: number;
  /** The size limit of a merged object. Only a single larger frame exceeds it. */
  readonly mergedBytesMax: number;
  /**
   * A snapshot is taken when the log since the last snapshot reaches both this size and the size of
   * `db`.
   */
  readonly snapshotLogBytesMin: number;
  /** The least time between two snapshots that the size of the log causes. */
  readonly snapshotMsMin: number;
  /** A snapshot is also taken after this time, if anything has changed. */
  readonly snapshotMsMax: number;
  /**
   * The interval between two rehearsals, or undefined for no rehearsals. The first rehearsal of a
   * timeline, and the first after a failure, wait for at most `snapshotMsMin`.
   */
  readonly rehearsalMs: number | undefined;
  /** The retention time: how far back any point in time can be restored. Undefined means for ever. */
  readonly keepMs: number | undefined;
  /**
   * The rate limit of snapshots, rehearsals and merges. Snapshots and rehearsals share the disk
   * with the member.
   */
  readonly bytesPerSecondMax: number;
}

export const DEFAULT_TIMING: BackupTiming = {
  uploadMs: seconds(1),
  frameBytesMax: mebibytes(8),
  confirmedMsMax: MINUTE_MS,
  upkeepMs: 5 * MINUTE_MS,
  mergedFramesMin: 32,
  mergedBytesMax: mebibytes(32),
  snapshotLogBytesMin: mebibytes(16),
  snapshotMsMin: 10 * MINUTE_MS,
  snapshotMsMax: DAY_MS,
  rehearsalMs: DAY_MS,
  keepMs: 7 * DAY_MS,
  bytesPerSecondMax: 50e6,
};

export interface BackupOptions extends BackupTiming {
  /**
   * The absolute path of a directory that nothing else uses, for one copy of `db`. It is removed at
   * the start, and created when it is needed.
   */
  readonly scratch: string;
  /**
   * The path of the file that keeps the lag across restarts. Only a member has one. If it is set, a
   * follower also reads the backup's end now and then (`log/lag-tracker.ts`).
   */
  readonly lagFile?: string | undefined;
}

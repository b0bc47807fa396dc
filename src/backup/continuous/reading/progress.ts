/** How the readers of a backup report their progress. */
import type { BackupEnd } from "../../service/contract.ts";
import type { Frame } from "../format/frame.ts";
import type { Cursor } from "./timeline.ts";

export interface RebuildProgress {
  /**
   * The current step, which also gives the unit of `done` and `total`. `snapshot` counts bytes,
   * `log` counts frames, and `replay` counts the bytes of a fetched log.
   */
  readonly phase: "snapshot" | "log" | "replay";
  readonly done: number;
  readonly total: number;
  /** The bytes that were read from the backup storage since the last report. */
  readonly bytes: number;
}

/** Receives the progress. It may return a promise to slow the work down, or throw to end it. */
export type ProgressListener = (progress: RebuildProgress) => void | Promise<void>;

/** Returns the progress after a frame, for a reader that goes from `from` to `end`. */
export function logProgress(frame: Frame, from: Cursor, end: BackupEnd): RebuildProgress {
  return {
    phase: "log",
    done: frame.header.sequence + 1 - from.sequence,
    total: end.sequence + 1 - from.sequence,
    bytes: frame.bytes.length,
  };
}

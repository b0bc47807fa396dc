/** The types in which `catalog.ts` returns a timeline to the readers of a backup. */
import type { BackupEnd } from "../../service/contract.ts";
import type { Timeline } from "./timeline.ts";

/** A timeline, and its end when it was opened. A reader stops there, although a writer may go on. */
export interface OpenedTimeline {
  readonly timeline: Timeline;
  readonly end: BackupEnd;
}

/** The timeline that the catalog has chosen for a point. */
export interface ChosenTimeline extends OpenedTimeline {
  /** Sentences about harmless damage, and about the choice of the timeline. */
  readonly warnings: readonly string[];
  /**
   * The entry for the requested time. It is set only if the backup's times are out of order, and
   * readers must then not search by time.
   */
  readonly index?: number;
}

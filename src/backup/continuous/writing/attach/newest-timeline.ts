/**
 * Reads where the backup ends: its newest timeline, and the last frame in it. Each decision about
 * who may write the backup starts from there.
 */
import { BackupError } from "../../../service/errors.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import type { Position } from "../../format/records.ts";
import type { OpenedTimeline } from "../../reading/opened-timeline.ts";
import { headOrFault, Timeline } from "../../reading/timeline.ts";
import type { TimelineTip } from "./finding.ts";

/**
 * The timeline with the highest number, as it was when it was read. `end` has the number of its
 * last frame. `head` describes that frame, and is undefined if the frame is lost or damaged.
 */
export type NewestTimeline = TimelineTip & OpenedTimeline;

/**
 * Reads the newest timeline and its last frame. Returns undefined if the bucket has no backup.
 *
 * @throws BackupError, but not for damage
 */
export async function maybeNewestTimeline(
  dependencies: BackupDependencies,
): Promise<NewestTimeline | undefined> {
  const timeline = await Timeline.maybeNewest(dependencies);
  if (timeline === undefined) return undefined;
  const end = await timeline.end();
  const head = await headOrFault(timeline, end);
  if (head instanceof BackupError) {
    const { log } = dependencies;
    log.warn("the newest object of the backup cannot be used", { error: head.message });
    return { timeline, end, head: undefined };
  }
  return { timeline, end, head };
}

/**
 * Returns the position at which a timeline ends. If its last frame cannot be read, it returns the
 * last position that the timeline is still known to have reached: that of the frame before, of the
 * timeline's start, or of its newest snapshot.
 */
export async function knownPosition({ timeline, end, head }: NewestTimeline): Promise<Position> {
  if (head !== undefined) return head.position;

  const previousEnd = { ...end, sequence: Math.max(0, end.sequence - 1) };
  const previousHead = await headOrFault(timeline, previousEnd);
  const position =
    previousHead instanceof BackupError ? timeline.record.start : previousHead.position;

  const snapshot = (await timeline.snapshots()).at(-1);
  if (snapshot === undefined || snapshot.index <= position.index) return position;
  const { index, at, revision } = snapshot;
  const { voters, movedTo, logBytes } = position;
  return { index, at, revision, voters, movedTo, logBytes };
}

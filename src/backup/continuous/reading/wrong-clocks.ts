/**
 * Finds the entry for a point in time, in a backup whose clock was set back.
 *
 * The usual search takes the last snapshot before the time, and replays until an entry is later.
 * That relies on the order of the times. If they are out of order, this file collects the times of
 * the entries that matter, and lets `archive/time-order.ts` select among them.
 */
import { isInOrder, selectByTime } from "../../archive/time-order.ts";
import { BackupError, isUnreadable } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { timeText } from "./advice.ts";
import type { ChosenTimeline, OpenedTimeline } from "./opened-timeline.ts";
import { headOrFault, type Cursor } from "./timeline.ts";

/** An entry of a timeline, and the time that the clock showed for it. */
interface DatedEntry {
  readonly opened: OpenedTimeline;
  readonly index: number;
  readonly at: number;
}

/** A snapshot or the last entry of a timeline. Its time is known without a scan of the log. */
type Landmark = DatedEntry & Cursor;

/**
 * Chooses the timeline and the entry for a time. Returns undefined if the times are in order, as
 * far as the snapshots and the last frames show.
 *
 * @param timelines oldest first
 * @throws BackupError, with `BACKUP_NOT_FOUND` if the clock showed that time more than once
 */
export async function maybeChosenDespiteClock(
  { clock, store }: BackupDependencies,
  timelines: readonly OpenedTimeline[],
  time: number,
): Promise<ChosenTimeline | undefined> {
  const { outline, wasSetBack } = await readOutline(timelines);
  if (!wasSetBack && isInOrder(outline)) return undefined;

  const entries = await withEntriesNear(outline, time);
  const selection = selectByTime(entries, time, clock.wallNow());
  const cause = `a clock was set back while ${store.url} was written`;
  switch (selection.kind) {
    case "too-early": {
      // For an index before the oldest snapshot, the reader reports how far back the backup
      // reaches.
      const { opened, index } = outline[0]!;
      return { ...opened, index: index - 1, warnings: [] };
    }
    case "found": {
      const { opened, index, at } = selection.point;
      const warning = `${cause}. Times that are out of order were ignored: the last entry up to that time is ${index} (${timeText(at)})`;
      return { ...opened, index, warnings: [warning] };
    }
    case "ambiguous":
      throw new BackupError(
        "BACKUP_NOT_FOUND",
        `${cause}, so ${timeText(time)} may mean ${entryText(selection.first)} or ${entryText(selection.last)}: look at the entries with \`walnut log\`, and give --timeline and an index instead of the time`,
      );
  }
}

function entryText({ opened, index }: DatedEntry): string {
  return `entry ${index} of timeline ${opened.timeline.number}`;
}

/**
 * Returns the landmarks of all timelines in order, and whether a writer has noted that the clock
 * was set back between them.
 */
async function readOutline(
  timelines: readonly OpenedTimeline[],
): Promise<{ outline: Landmark[]; wasSetBack: boolean }> {
  const outline: Landmark[] = [];
  let wasSetBack = false;
  for (const opened of timelines) {
    const snapshots = await opened.timeline.snapshots();
    if (snapshots.length === 0) continue;
    for (const snapshot of snapshots) outline.push({ ...snapshot, opened });

    const head = await headOrFault(opened.timeline, opened.end);
    if (head instanceof BackupError) continue;
    const { index, at, clockSetBackIndex = 0 } = head.position;
    if (clockSetBackIndex > snapshots[0]!.index) wasSetBack = true;
    if (index > snapshots.at(-1)!.index) {
      outline.push({ opened, index, at, sequence: head.sequence + 1 });
    }
  }
  return { outline, wasSetBack };
}

/**
 * Returns the landmarks, and the entries between them where they matter: in each stretch in which
 * the clock passes the time or goes back, and after the last landmark of a timeline.
 */
async function withEntriesNear(outline: readonly Landmark[], time: number): Promise<DatedEntry[]> {
  const entries: DatedEntry[] = [];
  for (const [position, from] of outline.entries()) {
    entries.push(from);
    const following = outline[position + 1];
    const to = following?.opened === from.opened ? following : undefined;
    const maySkipStretch =
      to !== undefined && isInOrder([from, to]) && (time < from.at || time >= to.at);
    if (!maySkipStretch) await appendEntries(entries, from, to?.index ?? Infinity);
  }
  return entries;
}

/** Appends the last entry of each arrival after a landmark, up to `lastIndex`. */
async function appendEntries(
  entries: DatedEntry[],
  from: Landmark,
  lastIndex: number,
): Promise<void> {
  const { opened } = from;
  try {
    for await (const { header } of opened.timeline.frames(from, opened.end)) {
      for (const [index, at] of header.arrivals) {
        if (from.index < index && index <= lastIndex) entries.push({ opened, index, at });
      }
      if (header.position.index >= lastIndex) return;
    }
  } catch (error) {
    if (!isUnreadable(error)) throw error;
    // The first unreadable entry may still be from before the time, so it gets the time of its
    // predecessor. If it is chosen, reading it reports the damage.
    const lastRead = entries.at(-1)!;
    if (lastRead.index < lastIndex) entries.push({ ...lastRead, index: lastRead.index + 1 });
  }
}

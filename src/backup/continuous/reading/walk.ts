/**
 * Moves through the frames of a timeline in the ways that a plain replay does not need: past
 * damage, and from the middle of the log.
 */
import type { BackupEnd } from "../../service/contract.ts";
import { type BackupError, isUnreadable } from "../../service/errors.ts";
import type { SnapshotName } from "../format/keys.ts";
import type { FrameHeader } from "../format/records.ts";
import { asFrameRange, type Cursor, type StoredFrame, type Timeline } from "./timeline.ts";

/** A stretch of the log that cannot be read. */
export interface LogGap {
  readonly error: BackupError;
  /** The last entry before the gap. */
  readonly index: number;
  /** The snapshot after which the walk goes on. Undefined if the gap reaches the timeline's end. */
  readonly next: SnapshotName | undefined;
}

export interface WalkOptions {
  readonly from: Cursor;
  readonly end: BackupEnd;
  /** The timeline's snapshots, oldest first. */
  readonly snapshots: readonly SnapshotName[];
  /**
   * Receives each frame, and returns true to end the walk. If it throws because the frame's entries
   * cannot be read, that counts as a gap.
   */
  readonly onFrame: (frame: StoredFrame) => Promise<boolean>;
  /** Receives each gap. If it throws, the walk ends. */
  readonly onGap: (gap: LogGap) => void;
}

/**
 * Visits the frames of a timeline. After damage, it goes on at the next snapshot, from which the
 * later states can be rebuilt again.
 *
 * @throws BackupError, but not for damage
 */
export async function walkFrames(
  timeline: Timeline,
  { from, end, snapshots, onFrame, onGap }: WalkOptions,
): Promise<void> {
  let cursor: Cursor | undefined = from;
  while (cursor !== undefined) {
    let lastIndex: number = cursor.index;
    try {
      for await (const frame of timeline.frames(cursor, end)) {
        const isDone = await onFrame(frame);
        if (isDone) return;
        lastIndex = frame.header.position.index;
      }
      await timeline.checkEnd(end, snapshots.at(-1) ?? cursor, lastIndex);
      return;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      const next = snapshots.find((snapshot) => snapshot.index > lastIndex);
      onGap({ error, index: lastIndex, next });
      cursor = next;
    }
  }
}

/**
 * Moves a cursor forward over frames that are not wanted, without reading them all. It is a binary
 * search over the first frame of each object. If that frame cannot be read, the search goes on
 * among the earlier objects.
 *
 * @param mayBeginAt whether all entries before the frame with this header are unwanted
 * @throws BackupError, but not for damage
 */
export async function seekForward(
  timeline: Timeline,
  from: Cursor,
  mayBeginAt: (header: FrameHeader) => boolean,
): Promise<Cursor> {
  const merged = (await timeline.merged()).filter(({ name }) => name.first > from.sequence);
  const firstUnmerged = Math.max(from.sequence, merged.at(-1)?.name.last ?? 0) + 1;
  const unmerged = await timeline.unmerged(firstUnmerged);
  const objects = [...merged, ...unmerged.map(asFrameRange)];

  let cursor = from;
  let low = 0;
  let high = objects.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const { key, name } = objects[middle]!;
    const header = await maybeFirstHeader(timeline.framesOf(key, name));
    if (header !== undefined && mayBeginAt(header)) {
      cursor = { sequence: header.sequence, index: header.first - 1 };
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return cursor;
}

/**
 * Reads the frames that have entries after `index`, or after the timeline's oldest snapshot if that
 * is later. A timeline without a snapshot yields no frames.
 *
 * @throws BackupError
 */
export async function* framesAfter(
  timeline: Timeline,
  index: number,
  end: BackupEnd,
): AsyncGenerator<StoredFrame> {
  const snapshots = await timeline.snapshots();
  const snapshot = snapshots.findLast((candidate) => candidate.index <= index) ?? snapshots[0];
  if (snapshot === undefined) return;
  const from = await seekForward(timeline, snapshot, ({ first }) => first <= index + 1);
  yield* timeline.frames({ sequence: from.sequence, index: Math.max(from.index, index) }, end);
}

/** Returns the header of the first frame, or undefined if that frame is missing or damaged. */
async function maybeFirstHeader(
  frames: AsyncIterable<StoredFrame>,
): Promise<FrameHeader | undefined> {
  try {
    for await (const { header } of frames) return header;
  } catch (error) {
    if (!isUnreadable(error)) throw error;
  }
  return undefined;
}

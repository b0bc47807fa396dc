/**
 * Ends one timeline and begins the next, which is also how a backup changes its owner. The steps
 * have this order:
 *
 * 1. The caller uploads the new timeline's first snapshot, so that no timeline is ever without one.
 * 2. The previous timeline is sealed. A seal is a frame without entries that names the successor.
 *    It races for the next frame number like any frame. So it fails if the timeline has grown
 *    meanwhile, and if it succeeds, the former writer loses its next upload and finds the seal.
 * 3. The new timeline's record is created, which fails if another writer was first.
 *
 * After a crash between two steps, the previous timeline is still the newest, and is whole.
 */
import { EMPTY_BYTES } from "../../../../base/binary/bytes.ts";
import { hexOfBytes } from "../../../../base/binary/text.ts";
import { BackupError } from "../../../service/errors.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import { encodeFrame } from "../../format/frame.ts";
import { logKey, timelineKey } from "../../format/keys.ts";
import {
  encodeRecord,
  FORMAT,
  UNKNOWN_CLUSTER,
  type FrameHeader,
  type TimelineRecord,
} from "../../format/records.ts";
import { headOrFault, Timeline, type Head } from "../../reading/timeline.ts";
import { positionOf, tenureOf } from "./finding.ts";
import type { NewestTimeline } from "./newest-timeline.ts";

const TIMELINE_ID_BYTES = 16;
/** A record names at most this many earlier clusters. The oldest are left out. */
const ANCESTORS_MAX = 100;

/** The cluster that may begin the next timeline, and the reason. */
type Successor = Pick<TimelineRecord, "clusterId" | "cause">;

/** Returns the record for the timeline after `previous`, with a new random ID. Nothing is written. */
export function nextTimelineRecord(
  { random }: Pick<BackupDependencies, "random">,
  previous: NewestTimeline | undefined,
  content: Pick<TimelineRecord, "clusterId" | "cause" | "start" | "restore" | "earlyWrites">,
): TimelineRecord {
  const previousRecord = previous?.timeline.record;
  const ancestors = new Set(previousRecord?.ancestors);
  if (previousRecord !== undefined) ancestors.add(previousRecord.clusterId);
  ancestors.delete(UNKNOWN_CLUSTER);

  // That autopilot has restored a cluster stays true in all timelines of that cluster.
  const isSameCluster = previousRecord?.clusterId === content.clusterId;
  const restore = isSameCluster ? previousRecord.restore : undefined;

  // A tenure consists of the timelines that one owner writes in a row. It goes on after a gap or
  // damage. A seal for this cluster has already begun its tenure.
  const isSealedForCluster = previous?.head?.successor === content.clusterId;
  const continuesTenure =
    content.cause === "gap" || content.cause === "damage" || isSealedForCluster;

  return {
    format: FORMAT,
    number: (previous?.timeline.number ?? 0) + 1,
    id: hexOfBytes(random.bytes(TIMELINE_ID_BYTES)),
    ...(restore !== undefined && { restore }),
    ancestors: [...ancestors].slice(-ANCESTORS_MAX),
    tenure: continuesTenure ? tenureOf(previous!) : undefined,
    ...content,
  };
}

/**
 * Seals the previous timeline, and creates the record of the next. The call can be repeated.
 *
 * @param isForOtherHistory as for `seal`
 * @returns false if another writer was first
 * @throws BackupError
 */
export async function commitTimeline(
  dependencies: BackupDependencies,
  previous: NewestTimeline | undefined,
  record: TimelineRecord,
  isForOtherHistory?: boolean,
): Promise<boolean> {
  const { store } = dependencies;
  if (previous !== undefined) {
    const isSealed = await seal(dependencies, previous, record, isForOtherHistory);
    if (!isSealed) return false;

    // A lost record is written again from its copy. Without it, the previous timeline would not be
    // listed once it is no longer the newest.
    const { timeline } = previous;
    const hasOnlyCopy =
      timeline.fault !== undefined && timeline.record.clusterId !== UNKNOWN_CLUSTER;
    if (hasOnlyCopy) {
      await store.create(timelineKey(timeline.number), encodeRecord(timeline.record));
    }
  }

  const isCreated = await store.create(timelineKey(record.number), encodeRecord(record));
  if (isCreated) return true;

  // The record that exists may be from an earlier attempt of this writer.
  const existing = await Timeline.open(dependencies, record.number);
  return existing.record.id === record.id;
}

/**
 * Ends a timeline, so that only the successor may begin the next timeline. The call can be
 * repeated: it also succeeds if the timeline already has such a seal.
 *
 * @param isForOtherHistory whether the seal is for a twin, which is another history with the same
 *   cluster ID. If it is false, an existing seal for a twin does not count. Otherwise, an existing
 *   seal of either kind counts.
 * @returns false if the timeline has grown since `newest` was read
 */
export async function seal(
  { store, sha256 }: BackupDependencies,
  newest: NewestTimeline,
  successor: Successor,
  isForOtherHistory?: boolean,
): Promise<boolean> {
  const { timeline, end, head } = newest;
  const sealSequence = end.sequence + 1;
  const isWantedSeal = (frame: Head): boolean => {
    const locksSuccessorOut = isForOtherHistory === false && frame.isForTwin === true;
    const hasSuccessor = frame.successor === successor.clusterId && frame.cause === successor.cause;
    return hasSuccessor && !locksSuccessorOut;
  };

  // The listing comes first. The number of a frame that was merged and removed is free again, so a
  // successful write alone would prove nothing.
  const { sequence: lastSequence } = await timeline.end();
  if (lastSequence === end.sequence && head !== undefined && isWantedSeal(head)) return true;
  if (lastSequence > sealSequence) return false;

  if (lastSequence < sealSequence) {
    const header = sealHeader(newest, successor, isForOtherHistory === true);
    const frame = encodeFrame(header, EMPTY_BYTES, sha256());
    const isCreated = await store.create(logKey(timeline.number, sealSequence), frame);
    if (isCreated) {
      // The request may have taken so long that the number had become free again.
      const endAfterSeal = await timeline.end();
      return endAfterSeal.sequence === sealSequence;
    }
  }

  // Another frame has the number. It may be the seal of an earlier attempt.
  const winner = await headOrFault(timeline, { ...end, sequence: sealSequence });
  return !(winner instanceof BackupError) && isWantedSeal(winner);
}

function sealHeader(newest: NewestTimeline, successor: Successor, isForTwin: boolean): FrameHeader {
  const position = positionOf(newest);
  return {
    timelineId: newest.end.timelineId,
    sequence: newest.end.sequence + 1,
    first: position.index + 1,
    position,
    successor: successor.clusterId,
    cause: successor.cause,
    ...(isForTwin && { isForTwin }),
    arrivals: [],
    isEncrypted: false,
    plainBytes: 0,
  };
}

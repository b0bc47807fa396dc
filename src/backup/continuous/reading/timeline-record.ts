/**
 * Finds the record of a timeline.
 *
 * The record has no checksum, so its ID is compared with the manifests and the frames. Each
 * manifest has a copy of the record, so a lost or damaged record can be replaced as long as one
 * manifest is left.
 */
import { BackupError, isUnreadable } from "../../service/errors.ts";
import type { BackupDependencies } from "../dependencies.ts";
import { damaged, splitFrames } from "../format/frame.ts";
import {
  prefixOf,
  manifestKey,
  maybeSequenceOf,
  maybeSnapshotName,
  shortIdOf,
  timelineKey,
  type SnapshotName,
} from "../format/keys.ts";
import {
  decodeManifest,
  decodeTimelineRecord,
  FORMAT,
  TIME_MAX,
  UNKNOWN_CLUSTER,
  type FrameHeader,
  type TimelineRecord,
} from "../format/records.ts";
import {
  listNamed,
  maybeRecord,
  missingObjectError,
  undefinedIfUnreadable,
  withUrl,
} from "./objects.ts";

type Dependencies = Pick<BackupDependencies, "store" | "sha256">;

/** How many of the last frames are tried in search of the timeline's ID. */
const FRAMES_TRIED_MAX = 3;
/** The ID of a timeline of which neither a record nor a frame can be read. */
const UNKNOWN_ID = "0".repeat(32);

export interface FoundRecord {
  readonly record: TimelineRecord;
  /** Why the stored record is not used. `record` is then a copy from a manifest, or a placeholder. */
  readonly fault?: BackupError;
}

/**
 * Returns the best record that can be found for a timeline.
 *
 * @throws BackupError, but not for damage
 */
export async function findRecord(dependencies: Dependencies, number: number): Promise<FoundRecord> {
  const [stored, snapshots] = await Promise.all([
    readStoredRecord(dependencies, number),
    listManifests(dependencies, number),
  ]);
  const isReadable = !(stored instanceof BackupError);

  // 1. Usually a manifest confirms the stored record.
  if (isReadable) {
    const ownSnapshots = snapshots.filter(
      ({ shortTimelineId }) => shortTimelineId === shortIdOf(stored.id),
    );
    for await (const copy of readRecordCopies(dependencies, number, ownSnapshots)) {
      if (copy.id === stored.id) return { record: stored };
    }
  }

  // 2. Otherwise a frame can confirm it. Without a frame, the stored record stands, too: manifests
  //    with another ID may be those of a cluster that has lost the race for this number.
  const header = await maybeLastHeader(dependencies, number);
  const framesId = header?.timelineId;
  if (isReadable && (framesId === undefined || framesId === stored.id)) return { record: stored };

  // 3. The stored record is unusable, or the frames contradict it. Look for a copy that fits them.
  const mismatch = "its ID is not that of the timeline's objects";
  const fault = isReadable
    ? withUrl(dependencies.store, timelineKey(number), damaged(mismatch))
    : stored;
  for await (const copy of readRecordCopies(dependencies, number, snapshots)) {
    if (framesId === undefined || copy.id === framesId) return { record: copy, fault };
  }

  // 4. There is no such copy.
  if (isReadable) return { record: stored };
  if (isNewerFormat(stored)) throw stored;
  return { record: placeholderRecord(number, framesId ?? UNKNOWN_ID), fault };
}

/**
 * Lists the complete snapshots with a timeline's number, oldest first. That includes the snapshots
 * of other clusters that have prepared a timeline with this number.
 */
export async function listManifests(
  { store }: Dependencies,
  number: number,
): Promise<SnapshotName[]> {
  const objects = await listNamed(store, prefixOf("snapshots", number), maybeSnapshotName);
  return objects
    .map(({ name }) => name)
    .filter(({ isManifest }) => isManifest)
    .sort(compareSnapshots);
}

/** Sorts the oldest snapshot first. Times decide only between snapshots of the same state. */
export function compareSnapshots(a: SnapshotName, b: SnapshotName): number {
  return a.index - b.index || a.sequence - b.sequence || a.at - b.at;
}

/**
 * Reads the copies of the record from the manifests of these snapshots, newest first. It skips a
 * manifest that cannot be read, or that does not fit its name.
 */
export async function* readRecordCopies(
  { store }: Dependencies,
  number: number,
  snapshots: readonly SnapshotName[],
): AsyncGenerator<TimelineRecord> {
  for (const snapshot of snapshots.toSorted((a, b) => b.at - a.at)) {
    const key = manifestKey(number, snapshot);
    const manifest = await maybeRecord(store, key, decodeManifest).catch(undefinedIfUnreadable);
    const copy = manifest?.timeline;
    if (copy?.number === number && shortIdOf(copy.id) === snapshot.shortTimelineId) yield copy;
  }
}

/**
 * Returns the stored record, or the reason why it cannot be used. An unknown format version is
 * returned as such a reason, too, since it may be one changed digit.
 */
async function readStoredRecord(
  { store }: Dependencies,
  number: number,
): Promise<TimelineRecord | BackupError> {
  const key = timelineKey(number);
  try {
    const record = await maybeRecord(store, key, decodeTimelineRecord);
    if (record === undefined) return missingObjectError(store, key);
    if (record.number === number) return record;
    return withUrl(store, key, damaged(`it is that of timeline ${record.number}`));
  } catch (error) {
    if (error instanceof BackupError && (isUnreadable(error) || isNewerFormat(error))) return error;
    throw error;
  }
}

function isNewerFormat({ code }: BackupError): boolean {
  return code === "BACKUP_SETTING_INVALID";
}

/** Returns the header of the newest readable frame among a timeline's last few frames. */
async function maybeLastHeader(
  { store, sha256 }: Dependencies,
  number: number,
): Promise<FrameHeader | undefined> {
  const objects = await listNamed(store, prefixOf("log", number), maybeSequenceOf);
  for (const { key } of objects.slice(-FRAMES_TRIED_MAX).reverse()) {
    try {
      const parts = await store.read(key);
      if (parts === undefined) continue;
      for await (const { header } of splitFrames(parts, sha256)) return header;
    } catch (error) {
      if (!isUnreadable(error)) throw error;
    }
  }
  return undefined;
}

/**
 * Returns the record for a timeline that has lost its record and all copies. Its start is unknown,
 * so it gets the latest possible time.
 */
function placeholderRecord(number: number, id: string): TimelineRecord {
  const start = { index: 0, at: TIME_MAX, voters: [], logBytes: 0 };
  return { format: FORMAT, number, id, clusterId: UNKNOWN_CLUSTER, cause: "damage", start };
}

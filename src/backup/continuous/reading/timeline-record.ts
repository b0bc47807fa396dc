/**
 * Finds the record of a timeline. It has no checksum, so it counts only if a manifest or a frame
 * has the same ID. Each manifest has a copy, so the loss of the record costs nothing.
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
import { listNamed, maybeRecord, missing, withUrl } from "./objects.ts";

type Dependencies = Pick<BackupDependencies, "store" | "sha256">;

/** The number of frames that are tried in search of the timeline's ID. */
const FRAMES_MAX = 3;
const NO_ID = "0".repeat(32);

/** `fault` says why the stored record is not used. */
export interface FoundRecord {
  readonly record: TimelineRecord;
  readonly fault?: BackupError;
}

/** @throws BackupError, but not for damage */
export async function findRecord(d: Dependencies, number: number): Promise<FoundRecord> {
  const [stored, names] = await Promise.all([readStored(d, number), listManifests(d, number)]);
  if (!(stored instanceof BackupError)) {
    const own = names.filter(({ shortTimelineId }) => shortTimelineId === shortIdOf(stored.id));
    for await (const { id } of readCopies(d, number, own)) {
      if (id === stored.id) return { record: stored };
    }
  }
  const header = await maybeLastHeader(d, number);
  const isConfirmed = !(stored instanceof BackupError) && stored.id === header?.timelineId;
  if (isConfirmed) return { record: stored };
  const fault =
    stored instanceof BackupError
      ? stored
      : withUrl(
          d.store,
          timelineKey(number),
          damaged("its ID is not that of the timeline's objects"),
        );
  // Without a frame, the manifests may be those of a cluster that has lost the race for this
  // number.
  if (stored instanceof BackupError || header !== undefined) {
    for await (const record of readCopies(d, number, names)) {
      if (record.id === (header?.timelineId ?? record.id)) return { record, fault };
    }
  }
  if (!(stored instanceof BackupError)) return { record: stored };
  if (isNewerFormat(stored)) throw stored;
  // The timeline's start is unknown, so it gets the latest possible time.
  const start = { index: 0, at: TIME_MAX, voters: [], logBytes: 0 };
  const id = header?.timelineId ?? NO_ID;
  return {
    record: { format: FORMAT, number, id, clusterId: UNKNOWN_CLUSTER, cause: "damage", start },
    fault,
  };
}

/** The names of the complete snapshots in a timeline's folder, of any owner, oldest first. */
export async function listManifests(
  { store }: Dependencies,
  number: number,
): Promise<SnapshotName[]> {
  return (await listNamed(store, prefixOf("snapshots", number), maybeSnapshotName))
    .map(({ name }) => name)
    .filter(({ isManifest }) => isManifest)
    .sort(compareSnapshots);
}

/** Sorts the oldest snapshot first. Times decide only between snapshots of the same state. */
export function compareSnapshots(a: SnapshotName, b: SnapshotName): number {
  return a.index - b.index || a.sequence - b.sequence || a.at - b.at;
}

/** The copies of the record in the readable manifests, the newest first. */
export async function* readCopies(
  { store }: Dependencies,
  number: number,
  names: readonly SnapshotName[],
): AsyncGenerator<TimelineRecord> {
  for (const name of names.toSorted((a, b) => b.at - a.at)) {
    const copy = (
      await maybeRecord(store, manifestKey(number, name), decodeManifest).catch(ignoreDamage)
    )?.timeline;
    if (copy?.number === number && shortIdOf(copy.id) === name.shortTimelineId) yield copy;
  }
}

/** An unknown format version is treated as damage, since it may be one changed digit. */
async function readStored(
  { store }: Dependencies,
  number: number,
): Promise<TimelineRecord | BackupError> {
  const key = timelineKey(number);
  try {
    const record = await maybeRecord(store, key, decodeTimelineRecord);
    if (record === undefined) return missing(store, key);
    return record.number === number
      ? record
      : withUrl(store, key, damaged(`it is that of timeline ${record.number}`));
  } catch (error) {
    if (error instanceof BackupError && (isUnreadable(error) || isNewerFormat(error))) return error;
    throw error;
  }
}

const isNewerFormat = ({ code }: BackupError): boolean => code === "BACKUP_SETTING_INVALID";

async function maybeLastHeader(
  { store, sha256 }: Dependencies,
  number: number,
): Promise<FrameHeader | undefined> {
  const frames = await listNamed(store, prefixOf("log", number), maybeSequenceOf);
  for (const { key } of frames.slice(-FRAMES_MAX).reverse()) {
    try {
      const parts = await store.read(key);
      if (parts !== undefined) {
        for await (const { header } of splitFrames(parts, sha256)) return header;
      }
    } catch (error) {
      ignoreDamage(error);
    }
  }
  return undefined;
}

function ignoreDamage(error: unknown): undefined {
  if (!isUnreadable(error)) throw error;
  return undefined;
}

/**
 * Lists the objects of one timeline, and tells from their keys alone which snapshots are complete
 * and which frames are missing.
 */
import {
  prefixOf,
  maybeSnapshotName,
  shortIdOf,
  snapshotKey,
  type MergedName,
  type SnapshotName,
} from "../../format/keys.ts";
import type { ObjectStore, StoredObject } from "../../object-store.ts";
import { listNamed } from "../../reading/objects.ts";
import type { Timeline } from "../../reading/timeline.ts";
import { compareSnapshots } from "../../reading/timeline-record.ts";

/** A listed object, with what its key says. */
export type Named<Name> = StoredObject & { readonly name: Name };

/** The objects of one timeline. Each list has the oldest object first. */
export interface Listing {
  readonly timelineId: string;
  /**
   * The data and the manifests of snapshots. Some may be left by another timeline with the same
   * number.
   */
  readonly snapshots: readonly Named<SnapshotName & { readonly isManifest: boolean }>[];
  readonly merged: readonly Named<MergedName>[];
  /** The objects that have one frame each. Their `name` is the frame's sequence number. */
  readonly unmerged: readonly Named<number>[];
}

type Frames = Pick<Listing, "merged" | "unmerged">;

/**
 * Lists the frames and the snapshots of a timeline.
 *
 * @throws BackupError
 */
export async function listTimeline(store: ObjectStore, timeline: Timeline): Promise<Listing> {
  // In this order, a frame that another writer merges or lets expire meanwhile does not seem lost.
  const unmerged = await timeline.allUnmerged();
  const merged = await timeline.merged();
  const snapshots = await listSnapshots(store, timeline);
  return { timelineId: timeline.record.id, snapshots, merged, unmerged };
}

/**
 * Whether the bucket has both the data and the manifest of a snapshot. It takes one listing.
 *
 * @throws BackupError
 */
export async function hasSnapshot(
  store: ObjectStore,
  timeline: Timeline,
  wanted: SnapshotName,
): Promise<boolean> {
  const stem = stemOf(snapshotKey(timeline.number, wanted, false));
  const snapshots = await listSnapshots(store, timeline);
  const objects = snapshots.filter(({ key }) => stemOf(key) === stem);
  const hasManifest = objects.some(({ name }) => name.isManifest);
  const hasData = objects.some(({ name }) => !name.isManifest);
  return hasManifest && hasData;
}

async function listSnapshots(
  store: ObjectStore,
  timeline: Timeline,
): Promise<Listing["snapshots"]> {
  const snapshots = await listNamed(
    store,
    prefixOf("snapshots", timeline.number),
    maybeSnapshotName,
  );
  return snapshots.sort((a, b) => compareSnapshots(a.name, b.name));
}

/** Returns what the keys of a snapshot and of its manifest have in common. */
export function stemOf(key: string): string {
  return key.slice(0, key.indexOf("."));
}

/** Returns the manifests of the timeline's own snapshots. */
export function manifestsOf({ timelineId, snapshots }: Listing): Named<SnapshotName>[] {
  return snapshots.filter(
    ({ name }) => name.isManifest && name.shortTimelineId === shortIdOf(timelineId),
  );
}

/** Returns the manifests of the timeline's own snapshots whose data is listed, too. */
export function completeSnapshots(listing: Listing): Named<SnapshotName>[] {
  const dataObjects = listing.snapshots.filter(({ name }) => !name.isManifest);
  const stemsWithData = new Set(dataObjects.map(({ key }) => stemOf(key)));
  return manifestsOf(listing).filter(({ key }) => stemsWithData.has(stemOf(key)));
}

/** Returns the first of the frames `first` to `last` that is in no object. */
export function maybeMissingFrame(
  { merged, unmerged }: Frames,
  first: number,
  last: number,
): number | undefined {
  const ranges = [
    ...merged.map(({ name }) => name),
    ...unmerged.map(({ name }) => ({ first: name, last: name })),
  ];
  let nextSequence = first;
  for (const range of ranges.sort((a, b) => a.first - b.first)) {
    if (range.first <= nextSequence) nextSequence = Math.max(nextSequence, range.last + 1);
  }
  return nextSequence <= last ? nextSequence : undefined;
}

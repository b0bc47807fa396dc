/**
 * Checks that the newest state in the backup can be restored with the configured key, as far as
 * listings and headers show. An audit is cheap and decrypts nothing, unlike a trial restore
 * (`rehearsal.ts`). The header of `../../backup.ts` explains timelines and frames.
 */
import { BackupError } from "../../../service/errors.ts";
import type { Codec } from "../../codec.ts";
import type { BackupDependencies } from "../../dependencies.ts";
import { damaged } from "../../format/frame.ts";
import { logKey, snapshotKey } from "../../format/keys.ts";
import type { Position } from "../../format/records.ts";
import { missingObjectError, withUrl } from "../../reading/objects.ts";
import { noSnapshotError } from "../../reading/base-snapshot.ts";
import type { Cursor, Timeline } from "../../reading/timeline.ts";
import type { LastSnapshot } from "./decide-due.ts";
import { manifestsOf, maybeMissingFrame, type Listing } from "./listing.ts";

/**
 * Returns the newest snapshot, after checking that it has the right size and recipients, and that
 * all frames from there to `lastSequence` are listed.
 *
 * @throws BackupError. The codes `BACKUP_DAMAGED` and `BACKUP_WRONG_KEY` are the audit's findings,
 *   which a new snapshot repairs.
 */
export async function audit(
  dependencies: BackupDependencies,
  timeline: Timeline,
  listing: Listing,
  lastSequence: number,
): Promise<LastSnapshot> {
  const { store, codec } = dependencies;
  const name = manifestsOf(listing).at(-1)?.name;
  if (name === undefined) throw await noSnapshotError(dependencies, timeline);
  const manifest = await timeline.manifest(name);

  const key = snapshotKey(timeline.number, name, manifest.isEncrypted);
  const object = listing.snapshots.find((each) => each.key === key);
  if (object === undefined) throw missingObjectError(store, key);
  if (object.bytes !== manifest.bytes) {
    throw withUrl(store, key, damaged(`it has ${object.bytes} bytes instead of ${manifest.bytes}`));
  }

  const missingFrame = maybeMissingFrame(listing, name.sequence, lastSequence);
  if (missingFrame !== undefined) {
    throw missingObjectError(store, logKey(timeline.number, missingFrame));
  }

  const hasSameRecipients =
    manifest.isEncrypted === codec.encrypts && manifest.recipientsId === codec.recipientsId;
  if (!hasSameRecipients) throw otherRecipients("the newest snapshot");
  return { ...name, logBytes: manifest.logBytes };
}

/**
 * Reads the frames after a snapshot that are not merged yet, up to `lastSequence`, and returns the
 * last entry that they reach. This is needed without conditional writes, where a late upload of the
 * previous leader can replace a frame, which no listing shows.
 *
 * @throws BackupError, `BACKUP_DAMAGED` if a frame does not follow the frame before it
 */
export async function readUnmerged(
  timeline: Timeline,
  { merged }: Listing,
  snapshot: Cursor,
  lastSequence: number,
): Promise<number> {
  const lastMerged = merged.toSorted((a, b) => a.name.last - b.name.last).at(-1)?.name;
  const mergedSequence = lastMerged?.last ?? 0;
  const mergedIndex = lastMerged?.index ?? 0;

  // The late upload may have arrived just before the merge. `Timeline.frames` lets its first frame
  // overlap the entries before it, but a restore would not. So that frame is checked here.
  if (mergedIndex > snapshot.index && mergedSequence < lastSequence) {
    const nextFrame = await timeline.frame(mergedSequence + 1);
    if (nextFrame.header.first !== mergedIndex + 1) {
      throw timeline.gapBefore(nextFrame, mergedIndex);
    }
  }

  const start = {
    sequence: Math.max(snapshot.sequence, mergedSequence + 1),
    index: Math.max(snapshot.index, mergedIndex),
  };
  const end = { timelineId: timeline.record.id, sequence: lastSequence };
  let reachedIndex = start.index;
  for await (const { header } of timeline.frames(start, end)) {
    reachedIndex = header.position.index;
  }
  return reachedIndex;
}

/**
 * Returns an error if some entry between the snapshot and the position was packed for other
 * recipients than the codec has. That happens while a key is being replaced: a member that still
 * has the old key may upload frames after a snapshot for the new key.
 */
export function maybeOtherRecipients(
  codec: Codec,
  snapshot: LastSnapshot,
  { index, recipients }: Position,
): BackupError | undefined {
  const endsWithOwnRecipients = recipients?.id === codec.recipientsId;
  const lastForeignIndex = endsWithOwnRecipients ? (recipients?.sinceIndex ?? 0) : index;
  if (lastForeignIndex <= snapshot.index) return undefined;
  return otherRecipients(`entry ${lastForeignIndex}`);
}

/** Returns the error for a part of the backup, named by `subject`, that has other recipients. */
export function otherRecipients(subject: string): BackupError {
  return new BackupError(
    "BACKUP_WRONG_KEY",
    `${subject} was uploaded with other recipients than this member has, or by a release that did not record them`,
  );
}

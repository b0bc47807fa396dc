/** Checks that the newest state of a timeline can be restored with the configured key, as far as listings and headers show. */
import { BackupError } from "../../../service/index.js";
import type { Codec } from "../../codec.js";
import type { BackupDependencies } from "../../dependencies.js";
import { damaged } from "../../format/frame.js";
import { logKey, snapshotKey } from "../../format/keys.js";
import type { Position } from "../../format/records.js";
import { missing, withUrl } from "../../reading/objects.js";
import { noSnapshot } from "../../reading/rebuild.js";
import type { Timeline } from "../../reading/timeline.js";
import type { LastSnapshot } from "./decide-due.js";
import { manifestsOf, maybeMissingFrame, type Listing } from "./listing.js";

/**
 * Returns the newest snapshot, if it is whole and the frames from it to `lastSequence` are there.
 *
 * @throws BackupError: `BACKUP_DAMAGED` and `BACKUP_WRONG_KEY` are its findings, which a new snapshot ends
 */
export async function audit(
  d: BackupDependencies,
  timeline: Timeline,
  listing: Listing,
  lastSequence: number,
): Promise<LastSnapshot> {
  const { store, codec } = d;
  const name = manifestsOf(listing).at(-1)?.name;
  if (name === undefined) throw await noSnapshot(d, timeline);
  const { isEncrypted, recipientsId, bytes, logBytes } = await timeline.manifest(name);
  const key = snapshotKey(timeline.number, name, isEncrypted);
  const file = listing.snapshots.find((object) => object.key === key);
  if (file === undefined) throw missing(store, key);
  if (file.bytes !== bytes) throw withUrl(store, key, damaged(`it has ${file.bytes} bytes instead of ${bytes}`));
  const lost = maybeMissingFrame(listing, name.sequence, lastSequence);
  if (lost !== undefined) throw missing(store, logKey(timeline.number, lost));
  if (isEncrypted !== codec.encrypts || recipientsId !== codec.recipientsId)
    throw otherRecipients("the newest snapshot");
  return { ...name, logBytes };
}

/** While a key is being replaced, a member that still has the old one may upload frames after a snapshot for the new one. */
export function maybeOtherRecipients(
  codec: Codec,
  snapshot: LastSnapshot,
  { index, recipients }: Position,
): BackupError | undefined {
  const sinceIndex = recipients?.id === codec.recipientsId ? (recipients?.sinceIndex ?? 0) : index;
  return sinceIndex > snapshot.index ? otherRecipients(`entry ${sinceIndex}`) : undefined;
}

export function otherRecipients(what: string): BackupError {
  return new BackupError(
    "BACKUP_WRONG_KEY",
    `${what} was uploaded with other recipients than this member has, or by a release that did not record them`,
  );
}

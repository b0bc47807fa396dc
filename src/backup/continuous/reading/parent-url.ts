/**
 * Recognizes a backup URL that lacks its last part, such as `s3://bucket` for `s3://bucket/prod`.
 * There is no backup at such a URL, so autopilot would bootstrap an empty cluster instead of
 * restoring the real one.
 */
import { BackupError } from "../../service/errors.ts";
import { maybeTimelineOf } from "../format/keys.ts";
import type { ObjectStore } from "../object-store.ts";

/** Only so many keys are inspected, because a bucket may hold millions of other objects. */
const KEYS_MAX = 1000;

/** Splits a key into a prefix, and a rest that looks like the name of a backup's object. */
const NESTED_OBJECT = /^(.+)\/((?:timelines|(?:log|merged|snapshots)\/\d+)\/[^/]+)$/;

/**
 * Checks that no backup lies below the store's URL.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID` if one does, or another code if the storage fails
 */
export async function rejectParentOfBackup(store: ObjectStore): Promise<void> {
  let keyCount = 0;
  try {
    for await (const { key } of store.list("")) {
      const [, prefix, name] = NESTED_OBJECT.exec(key) ?? [];
      if (name !== undefined && maybeTimelineOf(name) !== undefined) {
        throw new BackupError(
          "BACKUP_SETTING_INVALID",
          `there is no backup at ${store.url}, but there is one at ${store.url}/${prefix}. Give --backup-url that URL or, for a new cluster, a directory beside it`,
        );
      }
      keyCount++;
      if (keyCount >= KEYS_MAX) return;
    }
  } catch (error) {
    // Other directories, such as lost+found, need not be readable.
    if (!(error instanceof BackupError && error.code === "BACKUP_DENIED")) throw error;
  }
}

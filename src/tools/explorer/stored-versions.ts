/**
 * Reads the versions of a key from a database alone, for `walnut open`. It is used for a snapshot
 * file, and for the copy that a running server has sent.
 */
import { StoredKeyValue } from "../../base/proto/fast/stored-key-value.ts";
import type { DatabaseFile } from "../../readers/database/database-file.ts";
import { NewestVersions } from "../history/db-versions.ts";
import type { StoredVersions } from "../history/join-versions.ts";
import { storedDeletion, storedPut } from "../history/key-version.ts";
import type { OnProgress } from "./dependencies.ts";

/** Scans all revisions of the database for the key. */
export async function readStoredVersions(
  database: DatabaseFile,
  key: Uint8Array,
  onProgress: OnProgress,
): Promise<StoredVersions> {
  const versions = new NewestVersions();

  // This object finds the key of each row without decoding the row.
  const storedKeyValue = new StoredKeyValue();
  for await (const rows of database.rows()) {
    onProgress("Reading the keys", rows.at(-1)!.modRevision, database.revision);
    for (const row of rows) {
      storedKeyValue.read(row.stored);
      if (!hasKey(storedKeyValue, key)) continue;

      versions.add(
        row.isDeletion ? storedDeletion(row.modRevision) : storedPut(database.decode(row)),
      );
    }
  }
  return versions.result(database.applied.consistentIndex, database.compactRevision);
}

function hasKey({ bytes, keyStart, keyEnd }: StoredKeyValue, key: Uint8Array): boolean {
  return keyEnd - keyStart === key.length && key.every((byte, i) => byte === bytes[keyStart + i]);
}

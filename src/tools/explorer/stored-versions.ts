/**
 * Reads the versions of a key from a database alone, for `walnut open`. It is used if there is no
 * log to read, as with a snapshot file.
 */
import { StoredKeyValue } from "../../base/proto/fast/stored-key-value.ts";
import type { DatabaseFile } from "../../readers/database/database-file.ts";
import type { KeyVersion } from "../history/key-version.ts";
import type { OnProgress } from "./dependencies.ts";

/** The oldest versions are dropped while the values of all versions exceed this size. */
const VALUE_BYTES_MAX = 48 * 1024 * 1024;

interface StoredVersions {
  /** The oldest version is first. */
  readonly versions: readonly KeyVersion[];
  /** Whether older versions were dropped to save memory. */
  readonly isTruncated: boolean;
}

/** Scans all revisions of the database for the key. */
export async function readStoredVersions(
  database: DatabaseFile,
  key: Uint8Array,
  onProgress: OnProgress,
): Promise<StoredVersions> {
  const versions: KeyVersion[] = [];
  let valueBytes = 0;
  let isTruncated = false;

  // This object finds the key of each row without decoding the row.
  const storedKeyValue = new StoredKeyValue();
  for await (const rows of database.rows()) {
    onProgress("Reading the keys", rows.at(-1)!.modRevision, database.revision);
    for (const row of rows) {
      storedKeyValue.read(row.stored);
      if (!hasKey(storedKeyValue, key)) continue;

      const { value, version, lease } = database.decode(row);
      versions.push({
        revision: row.modRevision,
        version,
        deleted: row.isDeletion,
        value: row.isDeletion ? undefined : value.slice(),
        lease: row.isDeletion ? undefined : lease,
        // A database does not name the log entry, but it proves that the version has existed.
        entry: undefined,
        isCertain: true,
      });

      valueBytes += value.length;
      while (valueBytes > VALUE_BYTES_MAX && versions.length > 1) {
        const oldest = versions.shift()!;
        valueBytes -= oldest.value?.length ?? 0;
        isTruncated = true;
      }
    }
  }
  return { versions, isTruncated };
}

function hasKey({ bytes, keyStart, keyEnd }: StoredKeyValue, key: Uint8Array): boolean {
  return keyEnd - keyStart === key.length && key.every((byte, i) => byte === bytes[keyStart + i]);
}

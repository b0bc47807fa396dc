/** The versions of a key in a database, for sources without a log. */
import type { DatabaseFile } from "../database-view/database-file.ts";
import type { KeyVersion } from "../history/key-version.ts";
import { StoredKeyValue } from "../../base/proto/fast/stored-key-value.ts";
import type { OnProgress } from "./dependencies.ts";

/** Total size of the values that are kept. */
const VALUE_BYTES_MAX = 48 * 1024 * 1024;

/** Oldest first. `isCut`: older ones were left out, to save memory. */
export async function readStoredVersions(
  database: DatabaseFile,
  key: Uint8Array,
  onProgress: OnProgress,
): Promise<{ readonly versions: readonly KeyVersion[]; readonly isCut: boolean }> {
  const versions: KeyVersion[] = [];
  const pair = new StoredKeyValue();
  let bytes = 0;
  let isCut = false;
  for await (const rows of database.rows()) {
    onProgress("Reading the keys", rows.at(-1)!.modRevision, database.revision);
    for (const row of rows) {
      pair.read(row.stored);
      if (!isKey(pair, key)) continue;
      const { value, version, lease } = database.decode(row);
      const { modRevision: revision, isDeletion: deleted } = row;
      const stored = deleted
        ? { value: undefined, lease: undefined }
        : { value: value.slice(), lease };
      versions.push({ revision, version, deleted, ...stored, entry: undefined, isCertain: true });
      bytes += value.length;
      while (bytes > VALUE_BYTES_MAX && versions.length > 1) {
        bytes -= versions.shift()!.value?.length ?? 0;
        isCut = true;
      }
    }
  }
  return { versions, isCut };
}

function isKey({ bytes, keyStart, keyEnd }: StoredKeyValue, key: Uint8Array): boolean {
  return keyEnd - keyStart === key.length && key.every((byte, i) => byte === bytes[keyStart + i]);
}

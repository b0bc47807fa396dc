/**
 * Temporary files for commands that copy a database, or sort more keys than fit into memory. Such a
 * file is unlinked as soon as it is open, so its space is freed when it is closed, even if the
 * process is killed.
 */
import { randomUUID } from "node:crypto";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";

/** Returns a new path in `directory`, which no other process uses. */
export function temporaryPath(directory: string): string {
  return joinPath(directory, `walnut-${randomUUID()}.tmp`);
}

/** Creates an unlinked file for reading and writing in `directory`. It exists until it is closed. */
export async function createTemporaryFile(disk: Disk, directory: string): Promise<DiskFile> {
  const path = temporaryPath(directory);
  const file = await disk.open(path, "create");
  await disk.removeFile(path);
  return file;
}

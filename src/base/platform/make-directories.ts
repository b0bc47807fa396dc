/** Creates directories durably, like `mkdir -p` followed by syncs. */
import type { Disk } from "./disk.ts";
import { parentPath } from "./paths.ts";

/**
 * Creates a directory and its missing parents, and syncs each new name. Does nothing if the path
 * exists.
 */
export async function makeDirectories(disk: Disk, directory: string): Promise<void> {
  if ((await disk.stat(directory)) !== undefined) return;
  const parent = parentPath(directory);
  if (parent !== directory) await makeDirectories(disk, parent);
  await disk.makeFolder(directory);
  await disk.syncFolder(parent);
}

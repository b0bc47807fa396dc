/** Gives the files that root has created to the owner of the data directory, so that its server can open them. */
import { existsSync, lchownSync, lstatSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Layout } from "../../storage/data-directory/index.js";
import type { Owner } from "../../recovery/verdict/read-file-system.js";

/**
 * Does nothing for other users, who create files with the right owner.
 *
 * @param owner the user of the server; by default the owner of the data directory
 * @returns whether a file has changed its owner
 */
export function keepOwner({ dataDir, memberDir, walDir }: Layout, owner?: Owner): boolean {
  if (process.getuid?.() !== 0) return false;
  const { uid, gid } = owner ?? statSync(dataDir);
  let hasChanged = false;
  const give = (path: string): void => {
    const found = lstatSync(path);
    if (found.uid === 0 && uid !== 0) {
      lchownSync(path, uid, gid);
      hasChanged = true;
    }
    if (found.isDirectory()) for (const name of readdirSync(path)) give(join(path, name));
  };
  for (const folder of new Set([memberDir, walDir])) if (existsSync(folder)) give(folder);
  return hasChanged;
}

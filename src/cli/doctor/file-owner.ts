/**
 * A repair that runs as root creates files that belong to root, which the server's user could not
 * write. So `doctor --fix` gives them to that user.
 */
import { existsSync, lchownSync, lstatSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Owner } from "../../recovery/verdict/read/read-file-system.ts";
import type { Layout } from "../../storage/data-directory/layout.ts";

const ROOT_UID = 0;

/**
 * Gives the member's files that belong to root to the server's user. It does nothing unless this
 * process runs as root, since other users create files with the right owner.
 *
 * @param owner the user of the server; by default the owner of the data directory
 * @returns whether the owner of any file has changed
 */
export function keepOwner({ dataDir, memberDir, walDir }: Layout, owner?: Owner): boolean {
  if (process.getuid?.() !== ROOT_UID) return false;
  const { uid, gid } = owner ?? statSync(dataDir);

  let hasChanged = false;
  const giveTree = (path: string): void => {
    const stats = lstatSync(path);
    if (stats.uid === ROOT_UID && uid !== ROOT_UID) {
      lchownSync(path, uid, gid);
      hasChanged = true;
    }
    if (!stats.isDirectory()) return;
    for (const name of readdirSync(path)) giveTree(join(path, name));
  };

  for (const directory of new Set([memberDir, walDir])) {
    if (existsSync(directory)) giveTree(directory);
  }
  return hasChanged;
}

/** Gives the files that root has created to the owner of the data directory, so that its server can open them. */
import { existsSync, lchownSync, lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Layout } from "../../storage/data-directory/index.js";

/** Does nothing for other users, who create files with the right owner. */
export function keepOwner({ dataDir, memberDir, walDir }: Layout): void {
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = lstatSync(dataDir);
  const give = (path: string): void => {
    const found = lstatSync(path);
    if (found.uid === 0 && uid !== 0) lchownSync(path, uid, gid);
    if (found.isDirectory()) for (const name of readdirSync(path)) give(join(path, name));
  };
  for (const folder of new Set([memberDir, walDir])) if (existsSync(folder)) give(folder);
}

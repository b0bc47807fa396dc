/**
 * A command that runs as root creates files that belong to root, which the server's user could not
 * open. So each command that writes into a data directory gives its files to that user.
 *
 * For any other user, the functions of this file change nothing.
 */
import {
  existsSync,
  lchownSync,
  lstatSync,
  readdirSync,
  realpathSync,
  type Stats,
  statSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { describeError } from "../../base/errors.ts";
import { isPerson, type Owner } from "../../recovery/verdict/read/read-file-system.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import { note } from "../print/print.ts";

const ROOT_UID = 0;

/**
 * Gives all files of the member that belong to root to the server's user.
 *
 * @param owner the user of the server; by default the owner of the data directory
 * @returns whether the owner of any file has changed
 */
export function keepOwner({ dataDir, memberDir, walDir }: Layout, owner?: Owner): boolean {
  if (!isRoot()) return false;
  const { uid, gid } = owner ?? statSync(dataDir);
  if (uid === ROOT_UID) return false;

  const files = filesOfRoot([memberDir, walDir]);
  for (const path of files.keys()) lchownSync(path, uid, gid);
  return files.size > 0;
}

/**
 * Runs `work`, and gives the files that it creates at or below `path` to the owner of `ownedPath`.
 * It does so even if `work` fails, because some of the files may stay.
 */
export function withOwnerKept<Value>(
  path: string,
  work: () => Promise<Value>,
  ownedPath = path,
): Promise<Value> {
  if (!isRoot() || !existsSync(ownedPath)) return work();
  // The path may be a symbolic link, as to a volume of its own.
  return withNewFilesGiven(statSync(ownedPath), [realpathSync(path)], work);
}

/**
 * Runs a restore, and gives its directories to the owner of the data directory. A new data
 * directory goes to the system user who owns the directory above it, as `etcd` owns
 * `/var/lib/etcd`. A person who owns that directory does not get it, because it has the secrets of
 * a cluster.
 */
export function withRestoreGivenToOwner<Value>(
  { dataDir, walDir }: { readonly dataDir: string; readonly walDir?: string | undefined },
  restore: () => Promise<Value>,
): Promise<Value> {
  if (!isRoot()) return restore();
  const isNew = !existsSync(dataDir);
  const owner = statSync(isNew ? dirname(firstMissingDirectory(dataDir)) : dataDir);
  if (isNew && isPerson(owner.uid)) return restore();

  const layout = layoutOf(dataDir, walDir);
  const paths = [layout.memberDir, layout.walDir].map(firstMissingDirectory);
  return withNewFilesGiven(owner, paths, restore);
}

async function withNewFilesGiven<Value>(
  owner: Owner,
  paths: readonly string[],
  work: () => Promise<Value>,
): Promise<Value> {
  if (owner.uid === ROOT_UID) return work();

  // A file is recognized by its inode, because the work may rename or replace it.
  const oldInodes = new Set([...filesOfRoot(paths).values()].map(({ ino }) => ino));
  try {
    return await work();
  } finally {
    const newFiles = [...filesOfRoot(paths)].filter(([, { ino }]) => !oldInodes.has(ino));
    giveFiles(
      newFiles.map(([path]) => path),
      owner,
    );
  }
}

/** Changes the owner of files. Root may lack the right to do that, as in a container or on NFS. */
function giveFiles(paths: readonly string[], { uid, gid }: Owner): void {
  for (const path of paths) {
    try {
      lchownSync(path, uid, gid);
    } catch (error) {
      // A running member removes an order as soon as it has read it.
      if ((error as NodeJS.ErrnoException).code === "ENOENT") continue;
      note(
        `the new files still belong to root (${describeError(error)}): if the member runs as user ${uid}, give them to that user with chown -R`,
      );
      return;
    }
  }
}

/** Finds what belongs to root at or below these paths. It follows no symbolic link. */
function filesOfRoot(paths: readonly string[]): Map<string, Stats> {
  const files = new Map<string, Stats>();
  const visit = (path: string): void => {
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats?.uid === ROOT_UID) files.set(path, stats);
    if (stats?.isDirectory() !== true) return;
    for (const name of readdirSync(path)) visit(join(path, name));
  };
  for (const path of paths) visit(path);
  return files;
}

/** Returns the outermost directory of a path that does not exist yet, or else the path itself. */
function firstMissingDirectory(path: string): string {
  const parent = dirname(path);
  return existsSync(parent) ? path : firstMissingDirectory(parent);
}

function isRoot(): boolean {
  return process.getuid?.() === ROOT_UID;
}

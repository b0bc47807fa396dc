/**
 * A source is the argument that tells a command what to read: a data directory, an archive, a
 * single file, or the URL of a server or of a backup
 * (docs/reference/recovery.md#low-level-commands, "Sources").
 *
 * All commands must agree on what an argument means, or one would accept a path that the next
 * rejects. So every command classifies its argument with `findSource`, and then asks
 * `source-parts.ts` for the part that it needs, such as the log or a database.
 *
 * Nothing in this directory writes to a source.
 */
import {
  listSnapshots,
  listTimes,
  SNAPSHOTS_DIRECTORY,
  STATE_FILE,
  TIMES_DIRECTORY,
} from "../../backup/archive/layout.ts";
import { type Layout, layoutOfMember } from "../../storage/data-directory/layout.ts";
import { locateLayout } from "../../storage/data-directory/locate.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { baseName, joinPath, parentPath } from "../../base/platform/paths.ts";
import { isBackupUrl } from "../../base/addresses/url-as-path.ts";

/**
 * A classified argument. `given` is the argument as the user typed it, for messages. A source that
 * is not a URL also has `path`, its absolute path.
 */
export type Source =
  /** A data directory, or a file or subdirectory of one. `layout` locates the member's files. */
  | {
      readonly kind: "directory";
      readonly given: string;
      readonly path: string;
      readonly layout: Layout;
    }
  /**
   * An archive: a directory with copies of a member's log and with snapshots. `directory` is its
   * root, even if `path` names something inside it. Of the paths in `layout`, only the log exists.
   */
  | {
      readonly kind: "archive";
      readonly given: string;
      readonly path: string;
      readonly directory: string;
      readonly layout: Layout;
    }
  /** A saved snapshot, or a copy of `db`. Its content has not been checked. */
  | { readonly kind: "file"; readonly given: string; readonly path: string }
  /** A running server. `given` is its client URL. */
  | { readonly kind: "server"; readonly given: string }
  /**
   * A continuous backup. `given` is its URL. A command that can read a backup downloads what it
   * needs, and then continues with a source of the kind `archive` or `file`.
   */
  | { readonly kind: "backup"; readonly given: string }
  /**
   * A path that is none of the above, or does not exist. This is not an error yet: `--wal-dir` may
   * name all that a command needs, and the commands that replace etcdutl's have their own
   * messages.
   */
  | {
      readonly kind: "unknown";
      readonly given: string;
      readonly path: string;
      readonly exists: boolean;
    };

/**
 * Classifies the argument of a command. A URL is recognized by its scheme, and is not contacted.
 *
 * @param path The absolute path of `given`.
 * @throws DiskError if the path cannot be examined.
 */
export async function findSource(disk: Disk, given: string, path: string = given): Promise<Source> {
  if (/^(https?|unixs?):\/\//.test(given)) return { kind: "server", given };
  if (isBackupUrl(given)) return { kind: "backup", given };

  const stat = await disk.stat(path);
  if (stat === undefined) return { kind: "unknown", given, path, exists: false };

  const layout = await locateLayout(disk, path);
  if (stat.kind === "file" && layout === undefined) return { kind: "file", given, path };

  // If the path belongs to an archive, this is the root of that archive.
  const isArchiveSubdirectory = [SNAPSHOTS_DIRECTORY, TIMES_DIRECTORY].includes(baseName(path));
  const root = layout?.memberDir ?? (isArchiveSubdirectory ? parentPath(path) : path);
  if (await isArchive(disk, root, layout)) {
    return {
      kind: "archive",
      given,
      path,
      directory: root,
      layout: layout ?? layoutOfMember(root),
    };
  }

  if (layout === undefined) return { kind: "unknown", given, path, exists: true };
  return { kind: "directory", given, path, layout };
}

/**
 * Whether `root` is an archive. An archive and the directory `member` both have a subdirectory
 * `wal`, so only their other files tell them apart. An archive that was downloaded from a backup
 * may lack any of its own files, so a single one is enough. These files are `archive.json`, the
 * snapshots, and the times at which the entries were copied (`backup/archive/layout.ts`).
 */
async function isArchive(disk: Disk, root: string, layout: Layout | undefined): Promise<boolean> {
  const exists = async (path: string): Promise<boolean> => (await disk.stat(path)) !== undefined;
  const hasSubdirectory = async (name: string): Promise<boolean> =>
    (await disk.stat(joinPath(root, name)))?.kind === "folder";

  try {
    const isMemberDirectory = layout !== undefined && (await exists(layout.snapDir));
    if (isMemberDirectory) return false;

    if (await exists(joinPath(root, STATE_FILE))) return true;

    const hasSnapshots =
      (await hasSubdirectory(SNAPSHOTS_DIRECTORY)) && (await listSnapshots(disk, root)).length > 0;
    if (hasSnapshots) return true;

    return (await hasSubdirectory(TIMES_DIRECTORY)) && (await listTimes(disk, root)).length > 0;
  } catch (error) {
    // The command itself reports the files that it has no permission to read.
    if (error instanceof DiskError && error.code === "DISK_DENIED") return false;
    throw error;
  }
}

/**
 * What a command was given to read (docs/recover/inspecting.md, "Sources"). Every command finds the
 * kind with `findSource`, and then asks `source-parts.ts` for the part that it needs.
 *
 * Nothing in this folder writes to a source.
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

/** `given` is the argument as it was typed, for messages; `path` is its absolute path. */
export type Source =
  /** A data directory, or a part of it. */
  | {
      readonly kind: "directory";
      readonly given: string;
      readonly path: string;
      readonly layout: Layout;
    }
  /**
   * `folder` is the archive itself, also when `path` is a part of it. Of `layout`, only the log
   * exists.
   */
  | {
      readonly kind: "archive";
      readonly given: string;
      readonly path: string;
      readonly folder: string;
      readonly layout: Layout;
    }
  /** A saved snapshot, or a copy of `db`. Its content has not been checked. */
  | { readonly kind: "file"; readonly given: string; readonly path: string }
  /** `given` is the URL. */
  | { readonly kind: "server"; readonly given: string }
  /**
   * `given` is the URL. A command that can read it fetches what it needs, and goes on with an
   * archive or a file.
   */
  | { readonly kind: "backup"; readonly given: string }
  /**
   * None of these. Not an error yet: `--wal-dir` may have all that a command needs, and etcdutl's
   * commands have their own words for it.
   */
  | {
      readonly kind: "unknown";
      readonly given: string;
      readonly path: string;
      readonly exists: boolean;
    };

/**
 * @param path `given` as an absolute path
 * @throws DiskError if the path cannot be examined
 */
export async function findSource(disk: Disk, given: string, path: string = given): Promise<Source> {
  if (/^(https?|unixs?):\/\//.test(given)) return { kind: "server", given };
  if (isBackupUrl(given)) return { kind: "backup", given };
  const found = await disk.stat(path);
  if (found === undefined) return { kind: "unknown", given, path, exists: false };
  const layout = await locateLayout(disk, path);
  if (found.kind === "file" && layout === undefined) return { kind: "file", given, path };
  const isPartOfArchive = [SNAPSHOTS_DIRECTORY, TIMES_DIRECTORY].includes(baseName(path));
  const folder = layout?.memberDir ?? (isPartOfArchive ? parentPath(path) : path);
  if (await isArchive(disk, folder, layout)) {
    return { kind: "archive", given, path, folder, layout: layout ?? layoutOfMember(folder) };
  }
  if (layout === undefined) return { kind: "unknown", given, path, exists: true };
  return { kind: "directory", given, path, layout };
}

/**
 * An archive has a folder `wal`, as `member` has; its other files tell them apart. One that was
 * fetched may lack any of these.
 */
async function isArchive(disk: Disk, folder: string, layout: Layout | undefined): Promise<boolean> {
  const isFolder = async (name: string): Promise<boolean> =>
    (await disk.stat(joinPath(folder, name)))?.kind === "folder";
  try {
    if (layout !== undefined && (await disk.stat(layout.snapDir)) !== undefined) return false;
    if ((await disk.stat(joinPath(folder, STATE_FILE))) !== undefined) return true;
    if ((await isFolder(SNAPSHOTS_DIRECTORY)) && (await listSnapshots(disk, folder)).length > 0) {
      return true;
    }
    return (await isFolder(TIMES_DIRECTORY)) && (await listTimes(disk, folder)).length > 0;
  } catch (error) {
    // The command reports what it cannot read.
    if (error instanceof DiskError && error.code === "DISK_DENIED") return false;
    throw error;
  }
}

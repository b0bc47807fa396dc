/**
 * Chooses the scratch directory of a backup, in which it keeps a copy of `db`.
 *
 * The backup empties that directory at its start. So it never uses the user's directory itself, but
 * a subdirectory with a name of its own, and checks that nothing of value is in there.
 */
import { createHash } from "node:crypto";
import { accessSync, constants, existsSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join, resolve, sep } from "node:path";
import { escapeLine } from "../../../base/display/control-characters.ts";
import { BackupError } from "../../service/errors.ts";
import { parseBackupUrl } from "./url.ts";

export interface ScratchSettings {
  /** The URL of the backup. */
  readonly url: string;
  readonly identityFile?: string | undefined;
  /** The directory that the user has chosen. Other processes may use it, too. */
  readonly parent: string;
  /**
   * A name that distinguishes this process from other users of `parent`. It must be the same at the
   * process's next start. Undefined if `parent` is not shared.
   */
  readonly owner: string | undefined;
  /** The directories with the server's files. */
  readonly serverDirectories: readonly string[];
}

/**
 * Returns the path of the scratch directory, a subdirectory of `parent`. It creates nothing. It
 * also checks that a backup at a `file://` URL does not lie within the server's own directories.
 *
 * @throws BackupError `BACKUP_SETTING_INVALID`
 */
export function chooseScratchDirectory(settings: ScratchSettings): string {
  const { identityFile, parent, owner, serverDirectories } = settings;
  const scratch = join(resolve(parent), scratchNameOf(owner));
  const location = parseBackupUrl(settings.url);
  const protectedPaths = [...serverDirectories];

  if (location.kind === "file") {
    const enclosing = serverDirectories.find((directory) => isInside(location.path, directory));
    if (enclosing !== undefined) {
      rejectSetting(
        `the backup at ${location.url} would be inside ${enclosing}, and be lost with it: choose another directory`,
      );
    }
    protectedPaths.push(location.path);
  }
  if (identityFile !== undefined) protectedPaths.push(identityFile);

  const advice = "choose another scratch directory";
  for (const path of protectedPaths) {
    if (isInside(path, scratch)) {
      rejectSetting(`${path} is inside ${scratch}, which the backup empties: ${advice}`);
    }
    if (isInside(scratch, path)) {
      rejectSetting(`the backup's scratch directory ${scratch} is inside ${path}: ${advice}`);
    }
  }

  if (owner !== undefined && !isWritableDirectory(nearestExisting(resolve(parent)))) {
    rejectSetting(
      `the backup cannot create a directory in ${parent}: check its owner and mode, or ${advice}`,
    );
  }
  return scratch;
}

function scratchNameOf(owner: string | undefined): string {
  if (owner === undefined) return "walnut-backup.tmp";
  const ownerHash = createHash("sha256").update(owner).digest("hex").slice(0, 12);
  return `walnut-backup-${ownerHash}.tmp`;
}

/** Whether a path is the directory, or lies below it, once symbolic links are resolved. */
function isInside(path: string, directory: string): boolean {
  return join(realPath(path), sep).startsWith(join(realPath(directory), sep));
}

/** Resolves the symbolic links in the part of a path that exists. */
function realPath(givenPath: string): string {
  const path = resolve(givenPath);
  try {
    return realpathSync(path);
  } catch {
    return dirname(path) === path ? path : join(realPath(dirname(path)), basename(path));
  }
}

/** Returns the path itself if it exists, or else its nearest ancestor that does. */
function nearestExisting(path: string): string {
  return existsSync(path) || dirname(path) === path ? path : nearestExisting(dirname(path));
}

function isWritableDirectory(path: string): boolean {
  try {
    accessSync(path, constants.W_OK | constants.X_OK);
    return statSync(path).isDirectory();
  } catch {
    return false;
  }
}

function rejectSetting(detail: string): never {
  throw new BackupError("BACKUP_SETTING_INVALID", escapeLine(detail));
}

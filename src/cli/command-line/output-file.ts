/** Checks the path of a file that a command is to write. */

/** Why a path cannot be that of a file; undefined if it can. Resolving `backups/` would drop the slash, and write a file `backups`. */
export function folderAsFileFault(path: string): string | undefined {
  if (!/(^|\/)\.{0,2}$/.test(path)) return undefined;
  return `${JSON.stringify(path)} has no file name: give the path of a file in a folder that exists`;
}

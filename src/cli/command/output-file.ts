/** Checks the path of a file that a command is about to write. */
import { fstatSync, lstatSync, statSync } from "node:fs";

/**
 * Returns why a command must not write a file at this path, or undefined if it may.
 *
 * @param alternative what the message recommends if something other than a file is at the path
 */
export function outputFileFault(
  path: string,
  alternative = "the path of a file",
): string | undefined {
  const quotedPath = JSON.stringify(path);

  // Resolving `backups/` would drop the slash, and the command would write a file `backups`.
  const lacksFileName = /(^|\/)\.{0,2}$/.test(path);
  if (lacksFileName) {
    return `${quotedPath} has no file name: give the path of a file in a directory that exists`;
  }

  // The finished file is renamed to the path, which would replace a device or a named pipe.
  if (isOtherThanFile(path)) {
    return `${quotedPath} exists, and is not a regular file: give ${alternative}`;
  }
  return undefined;
}

/** Whether the path exists, and is either not a regular file or a link to a standard stream. */
function isOtherThanFile(path: string): boolean {
  try {
    const target = statSync(path);
    if (!target.isFile()) return true;
    if (!lstatSync(path).isSymbolicLink()) return false;

    // A link such as `/dev/stdout` leads to a regular file while that stream is redirected to one.
    const streams = [0, 1, 2].map((fd) => fstatSync(fd));
    return streams.some(({ dev, ino }) => dev === target.dev && ino === target.ino);
  } catch {
    // Either nothing is at the path, or the write will report the error.
    return false;
  }
}

/**
 * Reads the timestamps of files. They are deliberately not part of `Disk`, because nothing that a
 * server decides may depend on them.
 */
import { stat } from "node:fs/promises";

/**
 * Returns when a file was last modified and when it was created, in milliseconds since 1970. A time
 * that the file system does not record is 0. Returns undefined if the file does not exist.
 */
export async function fileTimes(
  path: string,
): Promise<{ modifiedMs: number; createdMs: number } | undefined> {
  try {
    const { mtimeMs, birthtimeMs } = await stat(path);
    return { modifiedMs: mtimeMs, createdMs: birthtimeMs };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

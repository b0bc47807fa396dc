/**
 * Keeps the code of the backup's thread on the disk, instead of in the command's memory.
 *
 * For programs that bundle Walnut, the package has all files of that thread as texts in one module.
 * Starting a thread copies those texts several times. So the command only opens the module, and the
 * thread reads each text from it when it needs it (`scripts/bundle/thread-loader.ts`).
 *
 * The thread may need a text days later, after the package was upgraded. Package managers replace
 * files, so the open descriptor still reads this release. If the file is overwritten instead, the
 * digest no longer matches, and the thread rejects the text.
 */
import { openSync } from "node:fs";

/** The name of the module that has the thread's files as texts. */
export const THREAD_FILES = "backup-thread-files.cjs";

/** The bytes of that module that hold one text, as a JSON string. */
interface TextLocation {
  readonly offset: number;
  readonly length: number;
  /** SHA-256 of those bytes, in base64. */
  readonly digest: string;
}

/**
 * The location of each of the thread's files, by file name. `scripts/bundle/placeholders.ts` fills
 * it in.
 */
declare const WALNUT_THREAD_FILE_PLACES: Record<string, TextLocation>;

/**
 * Whether the module can stay open. On Windows, an open file would prevent an upgrade. Inside the
 * archives of Yarn's Plug'n'Play, `open` does not return a descriptor of the operating system, so
 * other threads could not use it.
 */
export function canKeepThreadFilesOpen(): boolean {
  return process.platform !== "win32" && process.versions["pnp"] === undefined;
}

/**
 * Opens the module for the life of the process.
 *
 * @returns the source of a substitute for the module, which exports the descriptor and a location
 *   in place of each text
 */
export function openThreadFiles(path: string): string {
  const descriptor = openSync(path, "r");
  const files = Object.entries(WALNUT_THREAD_FILE_PLACES).map(([name, location]) => [
    name,
    { descriptor, ...location },
  ]);
  return `module.exports = ${JSON.stringify(Object.fromEntries(files))};`;
}

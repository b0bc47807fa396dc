/**
 * Loads native code that is inside the executable. The system loads libraries only from files: the
 * .deb and the image install them, and the executable alone writes a copy to a private folder,
 * which it removes at once.
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  libraryDirectories,
  NATIVE_DIRECTORY,
} from "../../src/base/platform/node/library-directories.ts";

/** Returns the library's exports. @throws when no folder can hold it */
export function loadLibrary(
  file: string,
  content: Uint8Array,
  dataDir: string | undefined,
): unknown {
  const installed = join(NATIVE_DIRECTORY, file);
  if (existsSync(installed)) return open(installed);
  const failures: string[] = [];
  const user = {
    uid: process.geteuid!(),
    program: process.execPath,
    workingDirectory: workingFolder(),
    environment: process.env,
    dataDir,
  };
  for (const parent of libraryDirectories(user)) {
    try {
      return openCopy(parent, file, content);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      failures.push(`${parent}: ${code === "ERR_DLOPEN_FAILED" ? message : code}`);
    }
  }
  throw new Error(`no folder can hold ${file} (${failures.join("; ")})`);
}

function workingFolder(): string {
  try {
    return process.cwd();
  } catch {
    return "/"; // it was deleted
  }
}

function openCopy(parent: string, file: string, content: Uint8Array): unknown {
  const folder = mkdtempSync(join(parent, "walnut-"));
  try {
    writeFileSync(join(folder, file), content);
    return open(join(folder, file));
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

function open(path: string): unknown {
  const module = { exports: {} };
  process.dlopen(module, path);
  return module.exports;
}

/**
 * Loads native code that is inside the executable. The system loads libraries only from files: the .deb and the image install them, and the
 * executable alone writes a copy to a private folder, which it removes at once.
 */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { NATIVE_FOLDER } from "./assets.js";

/** Tried after `$TMPDIR` or `/tmp`, which may be read-only or mounted with `noexec`. */
const OTHER_FOLDERS = ["/var/tmp", "/dev/shm"];

/** Returns the library's exports. @throws when no folder can hold it */
export function loadLibrary(file: string, content: Uint8Array): unknown {
  const installed = join(NATIVE_FOLDER, file);
  if (existsSync(installed)) return open(installed);
  const failures: string[] = [];
  for (const parent of new Set([tmpdir(), ...OTHER_FOLDERS])) {
    try {
      return openCopy(parent, file, content);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      failures.push(`${parent}: ${code === "ERR_DLOPEN_FAILED" ? message : code}`);
    }
  }
  throw new Error(`no temporary folder can hold ${file} (${failures.join("; ")})`);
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

/** Measures the resident memory of this process. */
import { readSystemFile } from "../system-files.ts";

let lastResidentBytes = 0;

/**
 * Returns the resident memory. Node reads it from /proc, which may be missing, and needs a free
 * descriptor for that. After a failure, this returns the last known value, or 0.
 */
export function residentBytes(): number {
  try {
    lastResidentBytes = process.memoryUsage.rss();
  } catch {
    // A failed measurement must not stop the member.
  }
  return lastResidentBytes;
}

/**
 * Returns the resident memory without mapped files. Where the system does not report that, it
 * returns all resident memory.
 */
export function anonymousBytes(): number {
  const kibibytes = /^RssAnon:\s+(\d+)/m.exec(readSystemFile("/proc/self/status"))?.[1];
  return kibibytes === undefined ? residentBytes() : 1024 * Number(kibibytes);
}

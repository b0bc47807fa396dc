/** What a process that only runs a member asks of Linux and its C library. Each request is a hint: where it cannot be made, nothing happens. */
import { readFileSync } from "node:fs";
import { mebibytes } from "../../units.js";
import { cLibrary, hasWideOffsets } from "./libc.js";

const MALLOC = { trimThreshold: -1, mmapThreshold: -3, arenaMax: -8 };

function ifPossible(request: () => void): void {
  try {
    if (hasWideOffsets()) request();
  } catch {
    // No /proc, no native package, or another C library.
  }
}

/** By default, glibc keeps a heap for each thread, and raises its thresholds with the largest freed block. It then holds several times what is in use. */
export function limitMalloc(): void {
  ifPossible(() => {
    const set = cLibrary().declare("int mallopt(int parameter, int value)");
    set(MALLOC.arenaMax, 1);
    set(MALLOC.mmapThreshold, mebibytes(2)); // above the largest request
    set(MALLOC.trimThreshold, mebibytes(8));
  });
}

let lastResidentBytes = 0;

/** The resident memory. Node reads it from /proc, which may be missing and takes a free descriptor; the last known value then stands, or 0. */
export function residentBytes(): number {
  try {
    lastResidentBytes = process.memoryUsage.rss();
  } catch {
    // A figure is not worth the member.
  }
  return lastResidentBytes;
}

/** The resident memory without mapped files; with them where the system does not tell. */
export function anonymousBytes(): number {
  let bytes: number | undefined;
  ifPossible(() => (bytes = 1024 * Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync("/proc/self/status", "latin1"))![1])));
  return bytes ?? process.memoryUsage.rss();
}

/** What a process that only runs a member asks of Linux and its C library. Each request is a hint: where it cannot be made, nothing happens. */
import { readFileSync } from "node:fs";
import { mebibytes } from "../../units.js";
import { cLibrary, hasWideOffsets, type NativeFunction } from "./libc.js";

const MALLOC = { trimThreshold: -1, mmapThreshold: -3, arenaMax: -8 };
const MADV_DONTNEED = 4;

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

let advise: NativeFunction | undefined;

/** Unmaps the pages of the program's file, most of which only the start has needed. They stay in the system's cache, and return when they are used. */
export function dropProgramPages(): void {
  ifPossible(() => {
    advise ??= cLibrary().declare("int madvise(uintptr_t address, size_t bytes, int advice)");
    for (const [start, end] of unchangedMappings(readFileSync("/proc/self/smaps", "utf8"), process.execPath))
      advise(start, end - start, MADV_DONTNEED);
  });
}

/** The read-only mappings of a file in which no page differs from the file. The loader changes some before it protects them. */
export function unchangedMappings(smaps: string, path: string): [start: bigint, end: bigint][] {
  const mappings = [...smaps.matchAll(/^([\da-f]+)-([\da-f]+) r-.p(?: \S+){3} +(.*)\n((?:[A-Z].*\n)+)/gm)];
  return mappings
    .filter(
      ([, , , file, fields]) => file === path && /^Anonymous: +0 kB$/m.test(fields!) && /^Swap: +0 kB$/m.test(fields!),
    )
    .map(([, start, end]) => [BigInt(`0x${start}`), BigInt(`0x${end}`)]);
}

/** The resident memory without mapped files; with them where the system does not tell. */
export function anonymousBytes(): number {
  let bytes: number | undefined;
  ifPossible(() => (bytes = 1024 * Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync("/proc/self/status", "latin1"))![1])));
  return bytes ?? process.memoryUsage.rss();
}

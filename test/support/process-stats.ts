/**
 * Process statistics from Linux's `/proc`: CPU time, memory, and bytes written.
 */
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";

/** Unit of CPU times in `/proc`: always hundredths of a second, whatever the kernel's tick rate is. */
const TICKS_PER_SECOND = 100;
/** A server that has written nothing for this long is idle: commits come at least once a second. */
const QUIET_MS = 2_000;
const LOOK_MS = 50;
/** Indexes of fields in `stat`, counted after the process name, which is in parentheses and may contain anything. */
const USER_TICKS = 11;
const SYSTEM_TICKS = 12;
const CHILDREN_USER_TICKS = 13;
const CHILDREN_SYSTEM_TICKS = 14;

/** CPU time of all threads of a process since its start, in user and kernel mode, in seconds. */
export function cpuSeconds(pid: number): number {
  const text = readFileSync(`/proc/${pid}/stat`, "latin1");
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[USER_TICKS]) + Number(fields[SYSTEM_TICKS])) / TICKS_PER_SECOND;
}

/** The same to the nanosecond, but only of the threads that still exist. */
export function exactCpuSeconds(pid: number): number {
  const nanoseconds = (thread: string): number =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "latin1"), 10);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nanoseconds(thread), 0) / 1e9;
}

/** CPU time of the processes that this one has started and that have ended, in seconds. */
export function childrenCpuSeconds(): number {
  const text = readFileSync("/proc/self/stat", "latin1");
  const fields = text.slice(text.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[CHILDREN_USER_TICKS]) + Number(fields[CHILDREN_SYSTEM_TICKS])) / TICKS_PER_SECOND;
}

export interface ProcessMemory {
  /** Resident memory, including pages of mapped files. */
  readonly residentBytes: number;
  /** Resident memory without mapped files. */
  readonly anonymousBytes: number;
  /** The most resident memory so far. */
  readonly peakBytes: number;
}

export function memoryOf(pid: number): ProcessMemory {
  const text = readFileSync(`/proc/${pid}/status`, "latin1");
  const bytes = (field: string): number => {
    const kibibytes = new RegExp(`^${field}:\\s+(\\d+) kB$`, "m").exec(text)?.[1];
    if (kibibytes === undefined) throw new Error(`/proc/${pid}/status has no ${field}`);
    return Number(kibibytes) * 1024;
  };
  return { residentBytes: bytes("VmRSS"), anonymousBytes: bytes("RssAnon"), peakBytes: bytes("VmHWM") };
}

export interface WrittenBytes {
  /** Bytes of pages that the process made dirty. They reach the disk unless the file is removed first (`write_bytes`). */
  readonly toDisk: number;
  /** Bytes passed to write calls, including those to sockets, pipes and terminals (`wchar`). */
  readonly inCalls: number;
  /** Number of those calls (`syscw`). */
  readonly calls: number;
}

/** Bytes written by all threads of a process since its start. */
export function writtenBytesOf(pid: number): WrittenBytes {
  const text = readFileSync(`/proc/${pid}/io`, "latin1");
  const field = (name: string): number => {
    const value = new RegExp(`^${name}: (\\d+)$`, "m").exec(text)?.[1];
    if (value === undefined) throw new Error(`/proc/${pid}/io has no ${name}`);
    return Number(value);
  };
  return { toDisk: field("write_bytes"), inCalls: field("wchar"), calls: field("syscw") };
}

/** Waits until the process has not written to the disk for `QUIET_MS`, and returns the bytes written until then. */
export async function untilQuiet(pid: number): Promise<WrittenBytes> {
  let last = writtenBytesOf(pid);
  for (let since = performance.now(); performance.now() - since < QUIET_MS;) {
    await pause(LOOK_MS);
    const now = writtenBytesOf(pid);
    if (now.toDisk === last.toDisk) continue; // `inCalls` never stops growing: threads also wake each other with write calls
    last = now;
    since = performance.now();
  }
  return last;
}

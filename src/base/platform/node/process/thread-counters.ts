/**
 * Reads the counters of this thread from Linux and Node. The files are the kernel's, so no read
 * waits for a disk.
 */
import { closeSync, existsSync, openSync, readSync } from "node:fs";
import { performance, PerformanceObserver } from "node:perf_hooks";
import type { HostPressure, ThreadCounters, ThreadTimes } from "../../thread-counters.ts";
import { cgroupDirectories } from "./cgroup.ts";
import { IS_NODE } from "../runtime.ts";
import { readSystemFile } from "../system-files.ts";

/** The scratch buffer for all reads. The counters are near the beginning of their files. */
const scratch = Buffer.alloc(512);
/** The unit of `/proc/stat`. */
const TICK_MS = 10;

/** The counters of the calling thread. Call `close` after use. */
export class NodeThreadCounters implements ThreadCounters {
  /**
   * All open descriptors. The files are kept open, so that they can be read when no descriptor is
   * free.
   */
  readonly #files: number[] = [];
  /** The scheduler's statistics: the nanoseconds that the thread has run, and has waited to run. */
  readonly #schedulerStats = this.#open("/proc/thread-self/schedstat");
  /** The time in which some process has waited for I/O. */
  readonly #ioPressure = this.#open("/proc/pressure/io");
  /** The processors' `iowait` times, which stand in where the kernel does not report I/O pressure. */
  readonly #processorStats = this.#ioPressure === undefined ? this.#open("/proc/stat") : undefined;
  /**
   * The directories of the process's control group and of its parents. The CPU limit may be set on
   * a parent, such as a pod.
   */
  readonly #groupDirectories = cgroupDirectories(
    readSystemFile("/proc/self/cgroup"),
    readSystemFile("/proc/self/mountinfo"),
    "cpu",
  );
  readonly hidesLimits = !this.#groupDirectories.some(isRootGroup);
  /** The `cpu.stat` of each of these groups. */
  readonly #groupStats = this.#groupDirectories.map((directory) =>
    this.#open(`${directory}/cpu.stat`),
  );

  readonly #collectionObserver: PerformanceObserver | undefined;
  #collectedMs = 0;
  #continues = 0;
  readonly #onContinue = (): void => {
    this.#continues++;
  };

  constructor() {
    if (!IS_NODE) return;
    this.#collectionObserver = new PerformanceObserver((list) => {
      for (const { duration } of list.getEntries()) this.#collectedMs += duration;
    });
    this.#collectionObserver.observe({ type: "gc" });
  }

  /**
   * Counts SIGCONT. Call it only if Walnut owns the process: an embedding program handles its own
   * signals.
   */
  countContinues(): void {
    if (process.platform !== "win32") process.on("SIGCONT", this.#onContinue);
  }

  idleMs(): number {
    return IS_NODE ? performance.nodeTiming.idleTime : 0;
  }

  times(): ThreadTimes {
    const [ranNs = 0, waitedNs = 0] = textOf(this.#schedulerStats).split(" ").map(Number);
    return {
      ranMs: ranNs / 1e6,
      waitedMs: waitedNs / 1e6,
      idleMs: this.idleMs(),
      collectedMs: this.#collectedMs,
      continues: this.#continues,
    };
  }

  pressure(): HostPressure {
    let throttledMs = 0;
    for (const file of this.#groupStats) throttledMs += throttledMsIn(textOf(file));

    // At most one of these two files is open, and the other counts as 0.
    const ioPressureMs = numberIn(textOf(this.#ioPressure), /total=(\d+)/) / 1e3;
    const ioWaitMs = numberIn(textOf(this.#processorStats), /^cpu +(?:\d+ ){4}(\d+)/) * TICK_MS;
    return {
      throttledMs,
      ioMs: ioPressureMs + ioWaitMs,
      majorFaults: IS_NODE ? process.resourceUsage().majorPageFault : 0,
    };
  }

  close(): void {
    this.#collectionObserver?.disconnect();
    process.off("SIGCONT", this.#onContinue);
    for (const file of this.#files.splice(0)) closeSync(file);
  }

  /**
   * Opens a file of counters. Returns undefined on other systems, and where the kernel has those
   * counters turned off.
   */
  #open(path: string): number | undefined {
    let file: number;
    try {
      file = openSync(path, "r");
    } catch {
      return undefined;
    }
    this.#files.push(file);
    return textOf(file) === "" ? undefined : file;
  }
}

/**
 * Returns whether a directory is that of the root control group. In version 1 only the root has
 * `release_agent`, and in version 2 only the root lacks `cgroup.type`.
 */
function isRootGroup(directory: string): boolean {
  const has = (name: string): boolean => existsSync(`${directory}/${name}`);
  return has("release_agent") || (has("cgroup.controllers") && !has("cgroup.type"));
}

/**
 * Returns the throttled time in a `cpu.stat`, which has microseconds in version 2, and nanoseconds
 * in version 1.
 */
function throttledMsIn(text: string): number {
  return (
    numberIn(text, /^throttled_usec (\d+)/m) / 1e3 + numberIn(text, /^throttled_time (\d+)/m) / 1e6
  );
}

/** Returns the number in the pattern's first group, or 0 if the pattern does not match. */
function numberIn(text: string, pattern: RegExp): number {
  return Number(pattern.exec(text)?.[1] ?? 0);
}

/**
 * Returns the beginning of an open file. It is empty if the file cannot be read, as after its
 * control group was removed.
 */
function textOf(file: number | undefined): string {
  if (file === undefined) return "";
  try {
    const length = readSync(file, scratch, 0, scratch.length, 0);
    return scratch.toString("latin1", 0, length);
  } catch {
    return "";
  }
}

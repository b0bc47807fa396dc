/**
 * The interface to the counters from which a member learns what has delayed it: its own work, the
 * garbage collector, other processes, a CPU limit or the disk.
 */

/** Running totals for the calling thread. A counter that the system lacks stays 0. */
export interface ThreadTimes {
  /** Milliseconds on a processor. */
  readonly ranMs: number;
  /** Milliseconds for which the thread was ready to run, but had no processor. */
  readonly waitedMs: number;
  /**
   * Milliseconds for which the event loop has slept, including the wait for a processor after it
   * was woken.
   */
  readonly idleMs: number;
  /**
   * Milliseconds of garbage collection. A collection is counted one event loop iteration after it
   * ends.
   */
  readonly collectedMs: number;
  /** How often the process was continued after SIGSTOP. */
  readonly continues: number;
}

/**
 * Running totals for the host and the process. They cost more to read than `ThreadTimes`. A counter
 * that the system lacks stays 0.
 */
export interface HostPressure {
  /** Milliseconds for which a CPU limit has throttled the process's control group. */
  readonly throttledMs: number;
  /** Milliseconds in which some process of the machine waited for a disk. */
  readonly ioMs: number;
  /** The number of pages that the process had to read back from a disk. */
  readonly majorFaults: number;
}

export interface ThreadCounters {
  /**
   * Whether parent control groups may be hidden, as in a container. `throttledMs` does not include
   * the throttling of hidden groups.
   */
  readonly hidesLimits?: boolean;
  /** Returns the same value as `times().idleMs`, without a system call. */
  idleMs(): number;
  times(): ThreadTimes;
  pressure(): HostPressure;
}

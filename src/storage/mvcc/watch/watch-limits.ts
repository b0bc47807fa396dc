/**
 * Limits that keep watchers from blocking the event loop or filling the memory. `base/limits.ts`
 * gives the reasons for the defaults.
 */
export interface WatchLimits {
  /**
   * How many deliveries an event loop iteration may make to synced watchers. A step of `CatchUp`,
   * which serves the watchers that are behind, has a separate budget of the same size. A delivery
   * is one event for one watcher. The events of a revision are never split, so the limit may be
   * exceeded.
   */
  readonly deliveriesPerIterationMax: number;
  /**
   * The most changes that one step of a scan reads from the history. A transaction with more
   * changes counts as large, and its events are read from the history, too.
   */
  readonly changesPerStepMax: number;
  /**
   * The greatest size of the events that a watcher may get at once, since all of them must be in
   * memory together. A watcher that is behind and exceeds it ends as if its history were compacted.
   * Undefined means no limit.
   */
  readonly batchBytesMax?: number | undefined;
}

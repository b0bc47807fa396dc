/**
 * Runs the task that applies one entry, a time slice at a time.
 *
 * Most entries end in their first slice. An entry that needs a page from the disk, or more time,
 * continues in later event loop iterations. Other work runs during its pauses, and must not see the
 * entry half applied. So such an entry has two phases:
 *
 * 1. Until its first change, the entry has nothing to hide. Reads and commits go on.
 * 2. From the first pause after a change until the entry ends, new reads and commits wait. So
 *    neither a client nor a restart after a crash sees a part of the entry.
 */
import { REQUEST_SLICE_MS } from "../../../base/limits.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import type { CooperativeTask } from "../../../base/cooperative-task.ts";
import { urgently } from "../../../storage/bolt/page-miss.ts";
import type { ReadGate } from "./read-gate.ts";
import type { Tables } from "./tables.ts";

export interface EntryRunDependencies {
  readonly tables: Pick<Tables, "store" | "backend">;
  readonly gate: ReadGate;
  readonly clock: Pick<Clock, "now" | "yield">;
  /** A slice ends after this many steps of the task, or this many changes of keys. */
  readonly workMax: number;
  /**
   * Lets commits go on in the middle of the entry, so that its changes need not all fit into
   * memory. This is only safe for a scratch file, which nobody reads meanwhile and which is
   * discarded after a failure.
   */
  readonly mayCommitWithin?: boolean;
  /** Called before each wait for the disk. The entry also waits for the returned promise. */
  readonly onPageMiss?: () => Promise<void>;
}

/** What the next slice must wait for. Undefined if the task has ended. */
type Pause = Promise<unknown> | undefined;

export class EntryRun {
  readonly #task: CooperativeTask<void>;
  readonly #dependencies: EntryRunDependencies;

  constructor(task: CooperativeTask<void>, dependencies: EntryRunDependencies) {
    this.#task = task;
    this.#dependencies = dependencies;
  }

  /**
   * Runs the first slice at once. Returns undefined if that has applied the entry. Otherwise the
   * other slices follow by themselves, and the promise resolves after the last slice.
   *
   * @param deadline the time at which the first slice must end
   */
  begin(deadline: number): Promise<void> | undefined {
    const pause = urgently(() => this.#runSlice(deadline));
    if (pause === undefined) return undefined;
    return this.#continueUntilChange(pause);
  }

  /** Phase 1: runs slices until the task ends, or pauses with a change that must be hidden. */
  async #continueUntilChange(firstPause: Promise<unknown>): Promise<void> {
    const { tables, gate, mayCommitWithin = false } = this.#dependencies;
    let pause: Pause = firstPause;
    while (pause !== undefined) {
      const mustHideChanges = tables.store.pendingChanges > 0 && !mayCommitWithin;
      if (mustHideChanges) return gate.whileClosed(this.#finishInOneCommit.bind(this, pause));
      await pause;
      pause = this.#runLaterSlice();
    }
  }

  /** Phase 2: runs the remaining slices, while the backend starts no commit. */
  async #finishInOneCommit(firstPause: Promise<unknown>): Promise<void> {
    const resumeCommits = this.#dependencies.tables.backend.beginLongChange();
    try {
      let pause: Pause = firstPause;
      while (pause !== undefined) {
        await pause;
        pause = this.#runLaterSlice();
      }
    } finally {
      resumeCommits();
    }
  }

  #runLaterSlice(): Pause {
    const { tables, clock } = this.#dependencies;
    try {
      return urgently(() => this.#runSlice(clock.now() + REQUEST_SLICE_MS));
    } catch (error) {
      // The entry may be half applied, so the transaction is given up before commits resume.
      tables.backend.abandon();
      throw error;
    }
  }

  /** Runs the task until it ends, needs a page from the disk, or has used up the slice. */
  #runSlice(deadline: number): Pause {
    const { tables, clock, workMax, onPageMiss } = this.#dependencies;
    const changesBefore = tables.store.pendingChanges;
    for (let stepCount = 1; ; stepCount++) {
      const step = this.#task.next();
      if (step.done === true) return undefined;

      const pageRead = step.value;
      if (pageRead !== undefined) return Promise.all([pageRead, onPageMiss?.()]);

      const work = Math.max(stepCount, tables.store.pendingChanges - changesBefore);
      if (work >= workMax || clock.now() >= deadline) return clock.yield();
    }
  }
}

/** Runs cooperative tasks in time slices, so that long work does not block the event loop. */
import { REQUEST_SLICE_MS } from "../limits.ts";
import type { CooperativeTask } from "../cooperative-task.ts";
import type { Clock } from "./clock.ts";

/**
 * Runs a cooperative task to its end, and yields to the event loop every millisecond. If a step
 * yields the promise of a disk read, that promise is awaited instead.
 *
 * @param stepsMax the number of steps after which a slice ends even if it has time left
 */
export async function runInSlices<Result>(
  steps: CooperativeTask<Result>,
  clock: Pick<Clock, "now" | "yield">,
  stepsMax = Infinity,
): Promise<Result> {
  let stepsInSlice = 0;
  let sliceEndsAt = clock.now() + REQUEST_SLICE_MS;
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;

    const diskRead = step.value;
    if (diskRead === undefined) {
      stepsInSlice++;
      if (stepsInSlice < stepsMax && clock.now() < sliceEndsAt) continue;
      await clock.yield();
    } else {
      await diskRead;
    }
    stepsInSlice = 0;
    sliceEndsAt = clock.now() + REQUEST_SLICE_MS;
  }
}

/**
 * A scheduler for cooperative tasks, which decides when other work runs between their steps. A
 * task's first step runs at once.
 */
export interface StepRunner {
  runSteps<Result>(steps: CooperativeTask<Result>): Promise<Result>;
}

/** What schedules the steps of a read: a scheduler, or only a clock for plain time slices. */
export type Pace = StepRunner | Pick<Clock, "now" | "yield">;

/** Runs a cooperative task with the scheduler if `pace` is one, and otherwise with `runInSlices`. */
export function runAtPace<Result>(steps: CooperativeTask<Result>, pace: Pace): Promise<Result> {
  return "runSteps" in pace ? pace.runSteps(steps) : runInSlices(steps, pace);
}

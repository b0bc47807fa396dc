/**
 * Returns freed memory to the system when a server has come to rest. V8 then collects garbage by itself, but the C library keeps what V8 frees.
 *
 * Returning it stops the process, and nobody knows beforehand for how long: an idle process does not notice that its host is starved or throttled.
 * So only the sole member of a cluster does it, whose heartbeats nobody waits for.
 */
import type { Clock } from "../../../base/platform/index.js";
import type { MemberObservation } from "../../../server/member/index.js";

const CHECK_MS = 5_000;
/** Between two checks. Health probes stay below it. */
const REST_REQUESTS_MAX = 5;

export interface RestDependencies {
  readonly clock: Pick<Clock, "every">;
  observe(): Pick<MemberObservation, "commitIndex" | "ranges" | "confState">;
  returnFreedMemory(): void;
}

/** Watches until the process ends. */
export function returnMemoryAtRest(d: RestDependencies): void {
  let requestsBefore = 0;
  let checksAtRest = 0;
  d.clock.every(CHECK_MS, () => {
    const { commitIndex, ranges, confState } = d.observe();
    const requests = commitIndex + ranges;
    const isAlone = confState.voters.length + confState.learners.length === 1;
    checksAtRest = isAlone && requests - requestsBefore <= REST_REQUESTS_MAX ? checksAtRest + 1 : 0;
    requestsBefore = requests;
    // V8 takes seconds or minutes to collect, so this repeats at growing intervals.
    if (Number.isInteger(Math.log2(checksAtRest))) d.returnFreedMemory();
  });
}

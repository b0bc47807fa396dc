/**
 * Returns freed memory to the system. The C library would otherwise keep it for good.
 *
 * Returning memory stops the process for about 1 ms of CPU time for each 4 MB, and nobody knows in
 * advance how long a starved host needs for that. So a member returns memory often, in amounts that
 * cost no more than a garbage collection. It returns a larger amount only if nobody waits for it:
 * when it is the only member, and idle.
 */
import type { Clock } from "../../base/platform/clock.ts";
import { mebibytes } from "../../base/units.ts";
import type { MemberObservation } from "../../server/member/observation.ts";

const CHECK_INTERVAL_MS = 5_000;

/** A member is idle with at most this many requests between two checks, such as health probes. */
const IDLE_REQUESTS_MAX = 5;

/** A smaller amount is not returned. */
const RETURNED_BYTES_MIN = mebibytes(2);

/** The largest amount that counts as quick to return. */
const QUICK_BYTES_MAX = mebibytes(128);

/**
 * Returning memory is quick only if counting it took at most this long, since both visit the same
 * free blocks. A slow count shows that there are very many blocks, or that the host is starved.
 */
const QUICK_COUNT_MS_MAX = 10;

export interface FreedMemoryDependencies {
  readonly clock: Pick<Clock, "every">;
  /** Returns the member's counters of writes and reads, and the members of its cluster. */
  observe(): Pick<MemberObservation, "commitIndex" | "ranges" | "confState">;
  /** Counts the resident memory that nothing is known to use. Freed memory is a part of it. */
  unownedBytes(): number;
  /** Returns how long the last count of the memory took. */
  lastCountMs(): number;
  returnFreedMemory(): void;
}

/** Checks the freed memory periodically until the process ends, and returns it when that is safe. */
export function keepReturningMemory(dependencies: FreedMemoryDependencies): void {
  let requestCountAtLastCheck = 0;
  // This much of the unowned memory cannot be returned, such as stacks and gaps of less than a
  // page.
  let unreturnableBytes = 0;

  dependencies.clock.every(CHECK_INTERVAL_MS, () => {
    const { commitIndex, ranges, confState } = dependencies.observe();
    const requestCount = commitIndex + ranges;
    const isIdle = requestCount - requestCountAtLastCheck <= IDLE_REQUESTS_MAX;
    const isOnlyMember = confState.voters.length + confState.learners.length === 1;
    requestCountAtLastCheck = requestCount;

    const unownedBytes = dependencies.unownedBytes();
    unreturnableBytes = Math.min(unreturnableBytes, unownedBytes);
    const freedBytes = unownedBytes - unreturnableBytes;
    if (freedBytes < RETURNED_BYTES_MIN) return;

    const isQuick =
      freedBytes <= QUICK_BYTES_MAX && dependencies.lastCountMs() <= QUICK_COUNT_MS_MAX;
    const mayPauseLong = isOnlyMember && isIdle;
    if (!isQuick && !mayPauseLong) return;

    dependencies.returnFreedMemory();
    unreturnableBytes = dependencies.unownedBytes();
  });
}

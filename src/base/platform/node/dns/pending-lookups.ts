/**
 * Counts this thread's name lookups that are in flight. Node waits for them before it exits, so a
 * command that wants to end promptly has to know about them.
 */

let count = 0;

/** Counts a lookup until it ends, and passes its result on. */
export function whilePending<Result>(lookup: Promise<Result>): Promise<Result> {
  count++;
  return lookup.finally(() => {
    count--;
  });
}

/** Returns whether a lookup is in flight, even if nobody waits for it any more. */
export function hasPendingLookups(): boolean {
  return count > 0;
}

/**
 * Non-blocking reads: a way to avoid waiting for the disk, although all reads of a tree are
 * synchronous.
 *
 * In etcd, a page fault blocks one thread. Here it would block the event loop, and with it the
 * heartbeats and all other requests. So work can run inside `tryNonBlocking`. If it then needs a
 * page that is in no cache, the read begins to fetch that page in the background, and ends the work
 * with a `PageMiss`. The caller repeats the work when the page has arrived. The work must therefore
 * change nothing before its last read, or know where to continue.
 *
 * Outside of `tryNonBlocking`, a read blocks the event loop until it has its page.
 */
import type { CooperativeTask } from "../../base/cooperative-task.ts";

/**
 * After this many misses in a row, work blocks instead. Otherwise pages that are evicted or moved
 * as fast as they arrive could stop it for good.
 */
const MISSES_MAX = 32;

/**
 * Says that work has stopped at a page that is being fetched. A read throws it, and
 * `tryNonBlocking` returns it. It is not an `Error`, because a stack trace would cost more than the
 * read.
 */
export class PageMiss {
  /**
   * Resolves when the work can be repeated. It never rejects: if the fetch fails, the repeated work
   * gets the error.
   */
  readonly fetched: Promise<void>;
  /**
   * For a traversal, the key that the branch above has for the missing page. A traversal that has
   * visited any key continues there.
   */
  readonly key: Uint8Array | undefined;

  constructor(fetched: Promise<void>, key?: Uint8Array) {
    this.fetched = fetched;
    this.key = key;
  }

  throw(): never {
    // oxlint-disable-next-line typescript/only-throw-error -- see above
    throw this;
  }
}

// All databases can share these two flags, because they are set only while synchronous code runs.
let isNonBlockingNow = false;
let isUrgentNow = false;

/** Whether a read must end with a `PageMiss` instead of waiting for the disk. */
export function isNonBlocking(): boolean {
  return isNonBlockingNow;
}

/** Whether the code runs inside `urgently`. */
export function isInUrgentWork(): boolean {
  return isUrgentNow;
}

/**
 * Runs synchronous work without waiting for the disk. Returns its result, or the miss at which it
 * has stopped.
 *
 * @param missCount how often the work has missed since it last made progress. From `MISSES_MAX` on,
 *   its reads block
 */
export function tryNonBlocking<Result>(work: () => Result, missCount = 0): Result | PageMiss {
  const wasNonBlocking = isNonBlockingNow;
  isNonBlockingNow = missCount < MISSES_MAX;
  try {
    return work();
  } catch (error) {
    if (error instanceof PageMiss) return error;
    throw error;
  } finally {
    isNonBlockingNow = wasNonBlocking;
  }
}

/**
 * Runs a part of non-blocking work that cannot be repeated, so its reads block instead of missing.
 * The caller should have read its pages just before.
 */
export function runBlocking(work: () => void): void {
  tryNonBlocking(work, MISSES_MAX);
}

/**
 * Runs _urgent_ work, such as applying entries. The fetches of its missing pages have a queue of
 * their own, so they do not wait behind those of clients' reads (`cache/read-queue.ts`).
 */
export function urgently<Result>(work: () => Result): Result {
  const wasUrgent = isUrgentNow;
  isUrgentNow = true;
  try {
    return work();
  } finally {
    isUrgentNow = wasUrgent;
  }
}

/** Repeats non-blocking work until it has all its pages. After each miss, it yields the fetch. */
export function* untilRead<Result>(work: () => Result): CooperativeTask<Result> {
  for (let missCount = 0; ; missCount++) {
    const result = tryNonBlocking(work, missCount);
    if (!(result instanceof PageMiss)) return result;
    yield result.fetched;
  }
}

/** Like `untilRead`, for a caller that is an async function and not a generator. */
export async function whenRead<Result>(work: () => Result): Promise<Result> {
  const task = untilRead(work);
  for (;;) {
    const step = task.next();
    if (step.done === true) return step.value;
    await step.value;
  }
}

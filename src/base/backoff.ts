/** Exponential backoff: the pause before a retry doubles with each failure, up to a limit. */

export interface BackoffLimits {
  readonly firstMs: number;
  readonly maxMs: number;
}

/** Returns the first pause, doubled `doublings` times, and at most the longest pause. */
export function backoffMs({ firstMs, maxMs }: BackoffLimits, doublings: number): number {
  return Math.min(firstMs * 2 ** doublings, maxMs);
}

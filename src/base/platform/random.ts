/** The interface to random numbers. */
export interface Random {
  /** Returns an integer in `[0, bound)`. `bound` may be at most 2^32. */
  below(bound: number): number;
  bytes(count: number): Uint8Array;
}

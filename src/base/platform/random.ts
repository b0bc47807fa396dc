/** The interface to random numbers. */
export interface Random {
  /** An integer in `[0, bound)`; `bound` up to 2^32. */
  below(bound: number): number;
  bytes(count: number): Uint8Array;
}

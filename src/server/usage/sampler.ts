/**
 * Chooses which small calls and messages of one connection are counted for the usage report.
 * Counting all of them would cost 7 % of the gets that a member can serve.
 *
 * Everything is counted unless the member is busy. On a busy member, the connection's calls are
 * divided into blocks, and one call of each block is counted with the weight of the whole block.
 */
import type { RecentUsage } from "./recent-usage.ts";

/**
 * The first calls of each period are all counted, up to this number. So the figures of a quiet
 * connection are exact even on a busy member.
 */
const EXACT_CALLS_MAX = 20;
const CALLS_PER_BLOCK = 64;
/** A larger call or message is always counted. */
const SMALL_BYTES_MAX = 8 * 1024;

/** The constants of a Lehmer random number generator, whose state is in `[1, RANDOM_MODULUS)`. */
const RANDOM_MULTIPLIER = 75;
const RANDOM_MODULUS = 65_537;

export class Sampler {
  /** The period of `RecentUsage` to which `#callsInPeriod` belongs. */
  #period = -1;
  #callsInPeriod = 0;
  /**
   * The position in the current block of the call that is counted. It is random, because clients
   * repeat patterns of calls, and a fixed position could always hit the same kind of call.
   */
  #chosenPosition = 0;
  #randomState: number;

  /** @param seed any whole number that differs between connections */
  constructor(seed: number) {
    this.#randomState = 1 + (seed % (RANDOM_MODULUS - 1));
  }

  /**
   * Call this once for each call or message. Returns the number of calls for which it is to be
   * counted: 1 if it stands for itself, more if it stands for its block, and 0 if it is left out.
   */
  nextWeight({ period, isBusy }: Pick<RecentUsage, "period" | "isBusy">, bytes = 0): number {
    if (!isBusy || bytes > SMALL_BYTES_MAX) return 1;

    if (period !== this.#period) {
      this.#period = period;
      this.#callsInPeriod = 0;
    }
    const earlierCalls = this.#callsInPeriod;
    this.#callsInPeriod++;
    if (earlierCalls < EXACT_CALLS_MAX) return 1;

    const position = (earlierCalls - EXACT_CALLS_MAX) % CALLS_PER_BLOCK;
    if (position === 0) {
      this.#randomState = (this.#randomState * RANDOM_MULTIPLIER) % RANDOM_MODULUS;
      this.#chosenPosition = this.#randomState % CALLS_PER_BLOCK;
    }
    return position === this.#chosenPosition ? CALLS_PER_BLOCK : 0;
  }
}

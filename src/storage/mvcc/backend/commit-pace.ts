/**
 * Decides how long the backend collects writes in one bolt transaction, the batch, before it
 * commits them to `db`. etcd waits a fixed 100 ms by default.
 *
 * A commit costs as much as dozens of writes, and the write-ahead log has already made those writes
 * durable. So steady writes are committed only once a second. Occasional writes are still committed
 * after 100 ms, so that the tools that read `db` see them soon.
 *
 * A token bucket tells the two cases apart: each prompt commit takes a token, and time refills the
 * bucket.
 */
import { BATCH_INTERVAL_MS } from "../../../base/limits.ts";

/** The interval between commits under steady writes, unless an interval is configured. */
const BUSY_BATCH_INTERVAL_MS = 1_000;

/** After a calm period, this many batches in a row are committed promptly. */
const TOKENS_MAX = 30;
/** The time in which the bucket gains one token. */
const REFILL_MS_PER_TOKEN = 2 * BUSY_BATCH_INTERVAL_MS;

export class CommitPace {
  #tokens = TOKENS_MAX;
  #lastBatchStartedAt = -Infinity;

  /**
   * Returns the time until a new batch should be committed. Call it at the batch's first write.
   *
   * @param now monotonic milliseconds
   */
  nextIntervalMs(now: number): number {
    const refill = (now - this.#lastBatchStartedAt) / REFILL_MS_PER_TOKEN;
    const tokens = Math.min(TOKENS_MAX, this.#tokens + refill);
    this.#lastBatchStartedAt = now;
    // A batch that finds less than one token empties the bucket, so steady writes never earn one.
    this.#tokens = Math.max(0, tokens - 1);
    return tokens >= 1 ? BATCH_INTERVAL_MS : BUSY_BATCH_INTERVAL_MS;
  }
}

/**
 * Protects a server from a client that floods it with frames.
 *
 * Flow control limits only DATA. A client can send any number of PING or SETTINGS frames, or open
 * streams and reset them at once (the "rapid reset" attack), and each of these costs the server
 * time. So a connection has two budgets: one for reset streams, and one for control frames. A
 * connection that exhausts either budget is closed.
 *
 * A budget is a token bucket, with a burst that no regular client reaches and a refill rate. Useful
 * work refunds tokens, so that a busy client is not mistaken for a flood.
 */
import type { Http2Limits } from "./limits.ts";

/** The cost of a frame in the budget for control frames. `Http2Limits.controlsBurst` says why. */
export const ControlCost = { settings: 20, ping: 5, other: 1 } as const;

/**
 * The sizes of the two token buckets (their bursts) and `outputBytesMax` in `Http2Limits` are meant
 * for up to this many open streams. With more streams, they grow in proportion.
 */
const STREAMS_PER_BURST = 1_000;

/** A sent DATA frame may cause two WINDOW_UPDATEs: for its stream, and for the connection. */
const REFUND_PER_DATA_FRAME = 2;

/** The two budgets of a connection. Times are in milliseconds. */
export class FloodGuard {
  readonly #limits: Http2Limits;
  readonly #resetBudget: Budget;
  readonly #controlBudget: Budget;

  /** The most streams that have been open at once, and at least `STREAMS_PER_BURST`. */
  #budgetedStreams = STREAMS_PER_BURST;
  /** The number of sent DATA frames for which the budget has received its refund. */
  #refundedDataFrames = 0;
  /** The number of DATA frames that had been sent when the last PING arrived. */
  #dataFramesAtLastPing = 0;

  constructor(limits: Http2Limits, now: number) {
    this.#limits = limits;
    this.#resetBudget = new Budget(limits.resetsBurst, limits.resetsPerSecond, now);
    this.#controlBudget = new Budget(limits.controlsBurst, limits.controlsPerSecond, now);
  }

  /** The limit for output that the socket has not accepted. It grows with the bursts. */
  get outputBytesMax(): number {
    return this.#limits.outputBytesMax * this.#burstScale;
  }

  /** The cost of a SETTINGS frame. It grows with the bursts, since the frame changes each stream. */
  get settingsCost(): number {
    return ControlCost.settings * this.#burstScale;
  }

  /** The factor by which the bursts have grown. */
  get #burstScale(): number {
    return this.#budgetedStreams / STREAMS_PER_BURST;
  }

  /**
   * Lets the bursts grow in proportion to the most streams that have been open at once, because a
   * client may cancel or acknowledge all of its streams together.
   */
  onStreamOpened(openStreamCount: number): void {
    if (openStreamCount <= this.#budgetedStreams) return;
    this.#budgetedStreams++;
    this.#resetBudget.grow(this.#limits.resetsBurst / STREAMS_PER_BURST);
    this.#controlBudget.grow(this.#limits.controlsBurst / STREAMS_PER_BURST);
  }

  /** Refunds both budgets for a complete response. */
  onResponseSent(): void {
    this.#resetBudget.refund(1);
    // The client's RST_STREAM may cross the end of the response, and then arrives on a closed
    // stream, where it counts as a control frame.
    this.#controlBudget.refund(ControlCost.other);
  }

  /**
   * Records a PING and returns its cost. The first PING after sent data is free, because grpc-go
   * measures the bandwidth with a PING after each response that it receives.
   */
  recordPing(dataFramesSent: number): number {
    const followsData = dataFramesSent !== this.#dataFramesAtLastPing;
    this.#dataFramesAtLastPing = dataFramesSent;
    return followsData ? 0 : ControlCost.ping;
  }

  /** Charges the budget for reset streams. Returns false if it is exhausted. */
  spendReset(cost: number, now: number): boolean {
    return this.#resetBudget.spend(cost, now);
  }

  /**
   * Charges the budget for control frames. Returns false if it is exhausted.
   *
   * @param dataFramesSent the DATA frames that the connection has sent so far. The client must
   *   acknowledge them with WINDOW_UPDATEs, so each of them earns a refund.
   */
  spendControl(cost: number, dataFramesSent: number, now: number): boolean {
    this.#controlBudget.refund((dataFramesSent - this.#refundedDataFrames) * REFUND_PER_DATA_FRAME);
    this.#refundedDataFrames = dataFramesSent;
    return this.#controlBudget.spend(cost, now);
  }
}

/** A token bucket, which is full at first. Times are in milliseconds. */
export class Budget {
  readonly #tokensPerMs: number;
  /** The capacity of the bucket. */
  #burst: number;
  #tokens: number;
  #refilledAt: number;

  constructor(burst: number, perSecond: number, now: number) {
    this.#burst = burst;
    this.#tokensPerMs = perSecond / 1000;
    this.#tokens = burst;
    this.#refilledAt = now;
  }

  /** Takes `cost` tokens, even if fewer are left. Returns false if fewer were left. */
  spend(cost: number, now: number): boolean {
    const refill = (now - this.#refilledAt) * this.#tokensPerMs;
    this.#tokens = Math.min(this.#burst, this.#tokens + refill) - cost;
    this.#refilledAt = now;
    return this.#tokens >= 0;
  }

  /** Enlarges the burst, and adds as many tokens. */
  grow(amount: number): void {
    this.#burst += amount;
    this.#tokens += amount;
  }

  /** Adds tokens, up to the burst. */
  refund(amount: number): void {
    this.#tokens = Math.min(this.#burst, this.#tokens + amount);
  }
}

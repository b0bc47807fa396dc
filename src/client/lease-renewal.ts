/**
 * Keeps a lease alive, for all three interfaces.
 *
 * Invariants:
 * - The lease is renewed after each third of its TTL; a line that fails is reopened.
 * - The TTL counts from when a renewal was sent, so the lease is lost here before it expires at the server: others may
 *   hold a lock that depends on it from then on. The loss is reported once, and not after `stop`.
 */
import type { RenewalLine, RenewalListener } from "./calls/shared-renewals.js";
import { after, monotonicNow, startTimer, stopTimer, type Timer } from "./timers.js";

/** Pause before a line is reopened. */
const RETRY_MS = 100;
/** A timer fires a little late, so a lease is given up this much earlier. */
const MARGIN_MS = 50;
/** Fake timers fire faster than a server answers. Without a limit, a test that runs all timers would never end. */
const UNANSWERED_MAX = 4;

/** Why a lease is lost: the server does not have it, no renewal succeeded in time, or one failed for good. */
export type LeaseLoss = "not-found" | "expired" | "failed";

/** The holder of a lease. */
export interface LeaseHolder<Response> {
  open(listener: RenewalListener<Response>): RenewalLine | Promise<RenewalLine>;
  onRenewed(response: Response): void;
  /** A line has failed. @returns whether to open another one */
  onFailure(error: Error): boolean;
  onLoss(loss: LeaseLoss): void;
  /** The end of the lease after renewals that others have made for this holder, in monotonic milliseconds. */
  renewedUntil?(): number | undefined;
  /** Replaces the timer between two renewals. @returns a function that stops it */
  startTimer?: (delayMs: number, run: () => void) => () => void;
}

export class LeaseRenewal<Response extends { readonly TTL: number | string }> {
  readonly #holder: LeaseHolder<Response>;
  #id = 0n;
  #ttlMs = 0;
  /** When the newest successful renewal was sent, and each unanswered one of the line, in monotonic milliseconds. */
  #renewedAt = Number.NEGATIVE_INFINITY;
  #unanswered: number[] = [];
  #line: RenewalLine | undefined;
  #expiry: Timer | undefined;
  #stopNext: (() => void) | undefined;
  #isOver = false;

  constructor(holder: LeaseHolder<Response>) {
    this.#holder = holder;
  }

  /** Whether the lease is lost, or `stop` was called. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Renews the lease at once, and then until it is over. @param ttlSeconds counts from now until `onRenewed` is called */
  start(id: bigint, ttlSeconds: number): void {
    [this.#id, this.#ttlMs] = [id, ttlSeconds * 1000];
    this.#expireAt(monotonicNow() + this.#ttlMs);
    void this.#connect();
  }

  /** Records a successful grant or renewal. @param sentAt in monotonic milliseconds */
  onRenewed(sentAt: number, ttlSeconds: number): void {
    [this.#renewedAt, this.#ttlMs] = [Math.max(this.#renewedAt, sentAt), ttlSeconds * 1000];
    this.#expireAt(this.#renewedAt + this.#ttlMs);
  }

  stop(): void {
    this.#isOver = true;
    stopTimer(this.#expiry);
    this.#disconnect();
  }

  async #connect(): Promise<void> {
    const unanswered = this.#unanswered;
    const isCurrent = (): boolean => this.#unanswered === unanswered && !this.#isOver;
    const onError = (error: Error): void => (isCurrent() ? this.#onError(error) : undefined);
    try {
      const line = await this.#holder.open({ onResponse: (each) => isCurrent() && this.#onResponse(each), onError });
      if (!isCurrent()) return line.close();
      this.#line = line;
      this.#send();
    } catch (error) {
      onError(error as Error);
    }
  }

  #disconnect(): void {
    const line = this.#line;
    this.#stopNext?.();
    [this.#line, this.#stopNext, this.#unanswered] = [undefined, undefined, []];
    line?.close();
  }

  #send(): void {
    this.#unanswered.push(monotonicNow());
    this.#planNext(this.#ttlMs / 3);
    this.#line?.send(this.#id);
  }

  #planNext(delayMs: number): void {
    const start = this.#holder.startTimer ?? after;
    this.#stopNext?.();
    this.#stopNext = this.#unanswered.length < UNANSWERED_MAX ? start(delayMs, () => this.#send()) : undefined;
  }

  #onResponse(response: Response): void {
    const [ttlSeconds, now] = [Number(response.TTL ?? this.#ttlMs / 1000), monotonicNow()];
    if (ttlSeconds <= 0) return this.#lose("not-found");
    const sentAt = this.#unanswered.shift() ?? now; // a mock may answer unasked
    if (this.#stopNext === undefined || ttlSeconds * 1000 !== this.#ttlMs)
      this.#planNext(sentAt + (ttlSeconds * 1000) / 3 - now);
    if (now - sentAt >= ttlSeconds * 1000) return; // it proves nothing any more
    this.onRenewed(sentAt, ttlSeconds);
    this.#holder.onRenewed(response);
  }

  #onError(error: Error): void {
    this.#disconnect();
    if (!this.#holder.onFailure(error)) this.#lose("failed");
    else if (!this.#isOver) this.#stopNext = after(RETRY_MS, () => void this.#connect());
  }

  #expireAt(end: number): void {
    stopTimer(this.#expiry);
    if (this.#isOver) return;
    this.#expiry = startTimer(end - MARGIN_MS - monotonicNow(), () => {
      const later = this.#holder.renewedUntil?.() ?? 0;
      if (later - MARGIN_MS > monotonicNow()) this.#expireAt(later);
      else this.#lose("expired");
    });
  }

  #lose(loss: LeaseLoss): void {
    if (this.#isOver) return;
    this.stop();
    this.#holder.onLoss(loss);
  }
}

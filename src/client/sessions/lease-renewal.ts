/**
 * Keeps one lease alive, and decides when it is lost. `Client`, `Etcd` and `walnut/etcd3` all renew
 * their leases with this class.
 *
 * The danger is a program that believes in its lease after the server has let the lease expire,
 * because other clients may hold its locks by then. The server counts the TTL from when a renewal
 * arrives, and the client cannot know that time. So the client counts from when the renewal was
 * _sent_, and gives up `EXPIRY_MARGIN_MS` early. The lease is therefore lost here before it expires
 * at the server, unless this process is paused and its timer cannot fire. (etcd's Go client counts
 * from when the response arrives.)
 *
 * The lease is renewed after each third of its TTL, unless its holder wants more renewals. They go
 * through a `RenewalLine`, which is this lease's share of a gRPC stream. A line that fails is
 * reopened after a pause, but only a successful renewal postpones the loss.
 *
 * The loss is final. It is reported once, and never after `stop`.
 */
import type { RenewalLine, RenewalListener } from "../calls/shared-renewals.ts";
import { isRejection } from "../errors.ts";
import { runAfter, monotonicNow, startTimer, stopTimer, type Timer } from "../timers.ts";

const RENEWALS_PER_TTL_DEFAULT = 3;

/** The pause before a line that has failed is reopened. */
const RETRY_MS = 100;

/**
 * The longest pause after the server has rejected a renewal. It is longer than `RETRY_MS`, because
 * each attempt may make the server check a password.
 */
const REJECTED_RETRY_MS_MAX = 1_000;

/** A timer fires a little late, so a lease is given up this long before its TTL has passed. */
const EXPIRY_MARGIN_MS = 50;

/**
 * No further renewal is scheduled while this many have no response. A test's fake timers fire
 * faster than a server responds, so without a limit, a test that runs all timers would never end.
 */
const PENDING_RENEWALS_MAX = 4;

/** Why a lease is lost. */
export type LeaseLoss =
  /** The server has responded that it does not have the lease. */
  | "not-found"
  /** No renewal has succeeded within the TTL. */
  | "expired"
  /** A line has failed, and the holder did not want a retry. */
  | "failed";

/** The object that owns a lease. It provides the lines, and is told what happens to the lease. */
export interface LeaseHolder<Response> {
  /** Opens a line, which reports its responses and its failure to `listener`. */
  open(listener: RenewalListener<Response>): RenewalLine | Promise<RenewalLine>;
  onRenewed(response: Response): void;
  /** Called when a line has failed. Returns true to open a new line, or false to lose the lease. */
  onFailure(error: Error): boolean;
  onLoss(loss: LeaseLoss): void;
  /**
   * Returns until when another thread (`lease-deputy.ts`) has extended the lease for this holder,
   * in monotonic milliseconds. It is asked just before the lease would be given up as expired.
   */
  renewedUntil?(): number | undefined;
  /** How often to renew within a TTL. With more renewals, the lease outlasts a longer outage. */
  readonly renewalsPerTtl?: number | undefined;
  /** Replaces the timer between two renewals. It returns a function that stops the timer. */
  startTimer?: (delayMs: number, run: () => void) => () => void;
}

/** One line of renewals, from the attempt to open it until it fails. */
interface Attempt {
  /** The line, or undefined while it is being opened. */
  line: RenewalLine | undefined;
  /** When each renewal without a response was sent, oldest first, in monotonic milliseconds. */
  readonly pendingSendTimes: number[];
}

type RenewalState =
  /** The renewals have not started, or a line has failed and the next line is not due yet. */
  | { readonly kind: "waiting" }
  /** A line is open, or is being opened. */
  | { readonly kind: "renewing"; readonly attempt: Attempt }
  /** The lease is lost, or `stop` was called. This state is final. */
  | { readonly kind: "over" };

export class LeaseRenewal<Response extends { readonly TTL: number | string }> {
  readonly #holder: LeaseHolder<Response>;
  #leaseId = 0n;
  #ttlMs = 0;
  #state: RenewalState = { kind: "waiting" };

  /** When the newest successful renewal was sent, in monotonic milliseconds. */
  #renewedAt = Number.NEGATIVE_INFINITY;
  /** Gives the lease up when it fires. Each successful renewal restarts it. */
  #expiryTimer: Timer | undefined;
  /** Stops the timer that sends the next renewal or opens the next line, if there is a timer. */
  #stopNextStepTimer: (() => void) | undefined;

  constructor(holder: LeaseHolder<Response>) {
    this.#holder = holder;
  }

  /** Whether the lease is lost, or `stop` was called. */
  get isOver(): boolean {
    return this.#state.kind === "over";
  }

  /**
   * The time until the lease is given up, unless a renewal succeeds before. It is -Infinity until a
   * grant or a renewal is recorded, and it ignores the renewals by another thread
   * (`lease-deputy.ts`).
   */
  get msLeft(): number {
    return this.#renewedAt + this.#ttlMs - EXPIRY_MARGIN_MS - monotonicNow();
  }

  /**
   * Renews the lease at once, and then periodically until it is lost or `stop` is called.
   *
   * @param ttlSeconds the lease is lost unless a grant or a renewal is recorded within this time
   */
  start(leaseId: bigint, ttlSeconds: number): void {
    this.#leaseId = leaseId;
    this.#ttlMs = ttlSeconds * 1000;
    this.#setExpiry(monotonicNow() + this.#ttlMs);
    void this.#openLine();
  }

  /**
   * Records a successful grant or renewal, which postpones the loss.
   *
   * @param sentAt when its request was sent, in monotonic milliseconds
   */
  onRenewed(sentAt: number, ttlSeconds: number): void {
    this.#renewedAt = Math.max(this.#renewedAt, sentAt);
    this.#ttlMs = ttlSeconds * 1000;
    this.#setExpiry(this.#renewedAt + this.#ttlMs);
  }

  /** Ends the renewals for good, without reporting a loss. */
  stop(): void {
    stopTimer(this.#expiryTimer);
    this.#closeLine({ kind: "over" });
  }

  /** Opens a line, and sends its first renewal at once. */
  async #openLine(): Promise<void> {
    if (this.isOver) return;
    const attempt: Attempt = { line: undefined, pendingSendTimes: [] };
    this.#state = { kind: "renewing", attempt };

    try {
      const line = await this.#holder.open({
        onResponse: (response) => this.#onResponse(attempt, response),
        onError: (error) => this.#onError(attempt, error),
      });
      if (!this.#isCurrent(attempt)) {
        line.close();
        return;
      }
      attempt.line = line;
      this.#sendRenewal(attempt);
    } catch (error) {
      this.#onError(attempt, error as Error);
    }
  }

  /** Whether a line is still in use. An earlier line may still report, and is then ignored. */
  #isCurrent(attempt: Attempt): boolean {
    return this.#state.kind === "renewing" && this.#state.attempt === attempt;
  }

  #closeLine(nextState: RenewalState): void {
    const previousState = this.#state;
    this.#state = nextState;
    this.#cancelNextStep();
    if (previousState.kind === "renewing") previousState.attempt.line?.close();
  }

  /** Sends a renewal, and schedules the next renewal without waiting for the response. */
  #sendRenewal(attempt: Attempt): void {
    attempt.pendingSendTimes.push(monotonicNow());
    this.#scheduleRenewal(attempt, this.#renewalIntervalMs(this.#ttlMs));
    attempt.line?.send(this.#leaseId);
  }

  #renewalIntervalMs(ttlMs: number): number {
    return ttlMs / (this.#holder.renewalsPerTtl ?? RENEWALS_PER_TTL_DEFAULT);
  }

  #scheduleRenewal(attempt: Attempt, delayMs: number): void {
    this.#cancelNextStep();
    // At this limit, `#onResponse` schedules the renewal.
    if (attempt.pendingSendTimes.length >= PENDING_RENEWALS_MAX) return;

    const startRenewalTimer = this.#holder.startTimer ?? runAfter;
    this.#stopNextStepTimer = startRenewalTimer(delayMs, () => this.#sendRenewal(attempt));
  }

  #cancelNextStep(): void {
    this.#stopNextStepTimer?.();
    this.#stopNextStepTimer = undefined;
  }

  #onResponse(attempt: Attempt, response: Response): void {
    if (!this.#isCurrent(attempt)) return;
    const now = monotonicNow();

    // A TTL of 0 means that the server does not have the lease. A mock may leave the TTL out.
    const ttlSeconds = Number(response.TTL ?? this.#ttlMs / 1000);
    if (ttlSeconds <= 0) {
      this.#lose("not-found");
      return;
    }
    const ttlMs = ttlSeconds * 1000;

    // Responses come in the order of their requests. A mock may also respond without a request.
    const sentAt = attempt.pendingSendTimes.shift() ?? now;
    const isRenewalScheduled = this.#stopNextStepTimer !== undefined;
    const hasTtlChanged = ttlMs !== this.#ttlMs;
    if (!isRenewalScheduled || hasTtlChanged) {
      this.#scheduleRenewal(attempt, sentAt + this.#renewalIntervalMs(ttlMs) - now);
    }

    // A response that has taken a whole TTL does not prove that the lease still exists.
    if (now - sentAt >= ttlMs) return;
    this.onRenewed(sentAt, ttlSeconds);
    this.#holder.onRenewed(response);
  }

  #onError(attempt: Attempt, error: Error): void {
    if (!this.#isCurrent(attempt)) return;
    this.#closeLine({ kind: "waiting" });

    const mayRetry = this.#holder.onFailure(error);
    // The holder may have called `stop` in `onFailure`.
    if (this.isOver) return;

    if (mayRetry) {
      this.#stopNextStepTimer = runAfter(this.#retryDelayAfter(error), () => void this.#openLine());
    } else {
      this.#lose("failed");
    }
  }

  #retryDelayAfter(error: Error): number {
    // `walnut/etcd3` wraps the client's errors, so the rejection may be the cause.
    const wasRejected = isRejection(error) || isRejection(error.cause);
    return wasRejected ? Math.min(this.#ttlMs / 10, REJECTED_RETRY_MS_MAX) : RETRY_MS;
  }

  /** Restarts the expiry timer, for a lease that the server keeps at least until `leaseEnd`. */
  #setExpiry(leaseEnd: number): void {
    stopTimer(this.#expiryTimer);
    if (this.isOver) return;
    const delayMs = leaseEnd - EXPIRY_MARGIN_MS - monotonicNow();
    this.#expiryTimer = startTimer(delayMs, () => this.#onExpiry());
  }

  /** Gives the lease up, unless a deputy has renewed it meanwhile. */
  #onExpiry(): void {
    const extendedEnd = this.#holder.renewedUntil?.() ?? 0;
    if (extendedEnd - EXPIRY_MARGIN_MS > monotonicNow()) {
      this.#setExpiry(extendedEnd);
    } else {
      this.#lose("expired");
    }
  }

  #lose(loss: LeaseLoss): void {
    if (this.isOver) return;
    this.stop();
    this.#holder.onLoss(loss);
  }
}

/**
 * Logs the writes that a quota has rejected, and remembers their prefixes for `walnut doctor`. A
 * client may retry without end, so both the memory and the number of log lines are bounded.
 */
import type { Platform } from "../../../base/platform/platform.ts";
import type { QuotaRejection } from "../../reports/quota-page.ts";

/** The most prefixes that are remembered, and also the most that are logged in one interval. */
const PREFIXES_MAX = 20;
/** Each prefix is logged at most once in an interval of this length. */
const LOG_INTERVAL_MS = 60_000;
/** How long a rejection counts as recent. */
const RECENT_MS = 3_600_000;

export class RejectedWrites {
  readonly #platform: Pick<Platform, "clock" | "log">;
  /** The wall time of each prefix's last rejection, oldest first. */
  readonly #lastRejectedAt = new Map<string, number>();

  /** The prefixes that were logged in the current interval. */
  readonly #loggedPrefixes = new Set<string>();
  #intervalStartedAt = -Infinity;
  /** Number of rejections since the last log line. The next line reports it. */
  #omittedCount = 0;

  constructor(platform: Pick<Platform, "clock" | "log">) {
    this.#platform = platform;
  }

  /** Records a rejection. `user` is empty for an anonymous caller. */
  add(prefix: string, limitBytes: number, user: string): void {
    this.#remember(prefix);
    this.#maybeLog(prefix, limitBytes, user);
  }

  /** Returns the last rejection of each remembered prefix, if it was within the last hour. */
  recent(): QuotaRejection[] {
    const since = this.#platform.clock.wallNow() - RECENT_MS;
    return [...this.#lastRejectedAt]
      .filter(([, at]) => at > since)
      .map(([prefix, at]) => ({ prefix, at }));
  }

  /** Empties `recent`. Call it when the rules have changed. */
  forget(): void {
    this.#lastRejectedAt.clear();
  }

  #remember(prefix: string): void {
    // Deleting first moves the prefix to the end of the map's order.
    this.#lastRejectedAt.delete(prefix);
    this.#lastRejectedAt.set(prefix, Math.floor(this.#platform.clock.wallNow()));
    if (this.#lastRejectedAt.size > PREFIXES_MAX) {
      const oldestPrefix = this.#lastRejectedAt.keys().next().value!;
      this.#lastRejectedAt.delete(oldestPrefix);
    }
  }

  #maybeLog(prefix: string, limitBytes: number, user: string): void {
    const { clock, log } = this.#platform;
    if (clock.now() - this.#intervalStartedAt >= LOG_INTERVAL_MS) {
      this.#intervalStartedAt = clock.now();
      this.#loggedPrefixes.clear();
    }
    if (this.#loggedPrefixes.has(prefix) || this.#loggedPrefixes.size === PREFIXES_MAX) {
      this.#omittedCount++;
      return;
    }

    this.#loggedPrefixes.add(prefix);
    log.warn("rejected a write that would exceed a prefix quota", {
      prefix,
      "limit-bytes": limitBytes,
      ...(user !== "" && { "user-name": user }),
      ...(this.#omittedCount > 0 && { "omitted-rejections": this.#omittedCount }),
    });
    this.#omittedCount = 0;
  }
}

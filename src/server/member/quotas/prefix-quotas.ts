/**
 * Prefix quotas keep one application from filling the database, which would stop all writes
 * (docs/decisions/storage.md#prefix-quotas). etcd has no such feature.
 *
 * The member that receives a write checks it before it is proposed. `PrefixUse` knows the size of
 * each prefix, and `Admission` lets the write pass, wait or fail. This file connects them: it
 * rereads the quota file, starts a new count when one is needed, and reports the state.
 *
 * Invariant: nothing here changes what an entry does, so members with other quotas, and etcd, keep
 * the same data. The price is that writes through other members can exceed a limit for a while.
 */
import { CodedError, describeError } from "../../../base/errors.ts";
import { quoteBytes } from "../../../base/go/go-quote.ts";
import { quotaBytesText } from "../../../base/display/human-bytes.ts";
import type { Timer } from "../../../base/platform/clock.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { type PrefixQuota, type QuotaPage, quotaShare } from "../../reports/quota-page.ts";
import { bytesFromLatin1, textFromUtf8 } from "../../../base/binary/text.ts";
import type { Store } from "../../../storage/mvcc/store.ts";
import { RequestError } from "../errors.ts";
import type { Metrics } from "../metrics.ts";
import { readSettingFile } from "../setting-file.ts";
import { Admission, type AdmissionDependencies, type QuotaState } from "./admission.ts";
import { type LargestPrefixes, type LimitedPrefix, PrefixUse } from "./prefix-use.ts";
import { type ParsedQuotaFile, parseQuotaFile, type QuotaRule } from "./quota-file.ts";
import { RejectedWrites } from "./rejected-writes.ts";

/** Interval between two readings of the file. */
export const QUOTA_RELOAD_INTERVAL_MS = 5_000;
/** The most children of a rule with `*` that the report lists. */
const CHILDREN_SHOWN = 20;
const FLAG = "--prefix-quota-file";

export interface PrefixQuotasDependencies extends AdmissionDependencies {
  readonly platform: Pick<Platform, "disk" | "clock" | "log">;
  readonly metrics: Metrics;
}

/** The sizes of the prefixes, and the store that they belong to. A snapshot replaces the store. */
interface StoreUsage {
  readonly store: Store;
  readonly use: PrefixUse;
}

export class PrefixQuotas implements QuotaState {
  /** Each put and each transaction that writes must pass this before it is proposed. */
  readonly admission: Admission;

  readonly #dependencies: PrefixQuotasDependencies;
  readonly #path: string;
  readonly #rejectedWrites: RejectedWrites;

  /** The rules that are in effect. */
  #rules: readonly QuotaRule[] = [];
  /** What was wrong with the file at its last reading, if anything. */
  #fault: string | undefined;
  #usage: StoreUsage | undefined;
  #reloadTimer: Timer | undefined;
  #pendingReload: Promise<void> | undefined;
  /** The line numbers whose metrics were set at the last scrape. */
  #linesWithMetrics: readonly number[] = [];

  /** @param path the path of the quota file */
  constructor(dependencies: PrefixQuotasDependencies, path: string) {
    this.#dependencies = dependencies;
    this.#path = path;
    this.admission = new Admission(dependencies, this);
    this.#rejectedWrites = new RejectedWrites(dependencies.platform);
  }

  /** Reads the file, now and at intervals. The keys are counted in the background. */
  async start(): Promise<void> {
    const { metrics, platform } = this.#dependencies;
    metrics.beforeScrape(() => this.#updateMetrics());
    await this.#reload();
    this.#reloadTimer = platform.clock.every(QUOTA_RELOAD_INTERVAL_MS, () => this.#startReload());
  }

  async stop(): Promise<void> {
    this.#reloadTimer?.cancel();
    await this.#pendingReload;
  }

  /**
   * Returns the sizes of the prefixes, or undefined while there are no rules. It begins a new count
   * if the prefixes have changed, or a snapshot has replaced the store.
   */
  maybeUse(): PrefixUse | undefined {
    const { store } = this.#dependencies.currentTables.tables;
    const needsCount = this.#rules.length > 0 && this.#usage?.store !== store;
    if (needsCount) this.#startCount(store);
    return this.#usage?.use;
  }

  /** Counts and logs the rejection of a write, and returns the error for its client. */
  onExceeded({ prefix, rule }: LimitedPrefix, user: string): RequestError {
    this.#dependencies.metrics.count("walnut_prefix_quota_rejected_total", 1, {
      line: String(rule.line),
    });
    this.#rejectedWrites.add(prefixText(prefix), rule.limitBytes, user);
    return new RequestError(
      "SERVER_PREFIX_FULL",
      `${quoteBytes(bytesFromLatin1(prefix))} may hold ${quotaBytesText(rule.limitBytes)}; delete keys with this prefix, or raise its quota`,
    );
  }

  /** Returns the state of the quotas, the fullest first. It names keys, so only root may see it. */
  report(): QuotaPage {
    const use = this.maybeUse();
    const quotas = use?.largest(CHILDREN_SHOWN).flatMap(reportRowsOf) ?? [];
    quotas.sort((a, b) => quotaShare(b) - quotaShare(a));
    return {
      file: this.#path,
      fault: this.#fault ?? null,
      isCounting: use?.isCounting === true,
      quotas,
      rules: this.#rules.map(({ pattern, limitBytes }) => ({ pattern, limitBytes })),
      rejections: this.#rejectedWrites.recent(),
    };
  }

  #startCount(store: Store): void {
    const { currentTables, platform } = this.#dependencies;
    const use = new PrefixUse(store, this.#rules, currentTables.quotaBytes);
    use.counted
      .finally(() => this.admission.onCountEnded())
      .catch((error: unknown) => {
        // A stop or a snapshot has closed the store, so its count is no longer needed.
        if (error instanceof CodedError && error.code === "MVCC_CLOSED") return;
        platform.log.error("failed to count the keys for the prefix quotas", {
          error: describeError(error),
        });
      });
    this.#usage = { store, use };
  }

  #startReload(): void {
    if (this.#pendingReload !== undefined) return;
    this.#pendingReload = this.#reload().finally(() => {
      this.#pendingReload = undefined;
    });
  }

  /**
   * Reads the file, and puts its rules into effect.
   *
   * A mistake in the file neither lifts a limit nor stops a start. The old rules then stay in
   * effect. If there are none, as at the start, the valid lines take effect.
   */
  async #reload(): Promise<void> {
    const { rules, fault } = await this.#readFile();
    const isNewFault = fault !== undefined && fault !== this.#fault;
    if (isNewFault) {
      this.#dependencies.platform.log.warn("the file of the prefix quotas is not in effect", {
        error: fault,
      });
    }
    this.#fault = fault;
    if (fault === undefined || this.#rules.length === 0) this.#adoptRules(rules);

    // Begin a count that is due now, and not only at the next write.
    this.maybeUse();
  }

  /** Reads and parses the file. A missing file has no rules, and a failure to read is a fault. */
  async #readFile(): Promise<ParsedQuotaFile> {
    const { disk } = this.#dependencies.platform;
    try {
      const isMissing = (await disk.stat(this.#path)) === undefined;
      const text = isMissing ? "" : await readSettingFile(disk, FLAG, this.#path);
      const { rules, fault } = parseQuotaFile(text);
      return { rules, fault: fault === undefined ? undefined : `${this.#path}, ${fault}` };
    } catch (error) {
      const fault = error instanceof CodedError ? error.detail : describeError(error);
      return { rules: [], fault };
    }
  }

  #adoptRules(rules: readonly QuotaRule[]): void {
    const isUnchanged = JSON.stringify(rules) === JSON.stringify(this.#rules);
    if (isUnchanged) return;
    this.#rules = rules;
    this.#rejectedWrites.forget();
    this.#dependencies.platform.log.info("read the prefix quotas", {
      path: this.#path,
      quotas: rules.length,
    });

    // New limits for the same prefixes keep the counted sizes. Other prefixes need a new count.
    if (this.#usage === undefined) return;
    const isUpdated = this.#usage.use.tryUpdate(rules);
    if (isUpdated) return;
    this.#usage.store.dropSizes();
    this.#usage = undefined;
  }

  /**
   * Sets the metrics of each rule, with the size of its largest prefix. Anybody may read the
   * metrics, so they name a rule by its line number, and not by its prefix.
   */
  #updateMetrics(): void {
    const { metrics } = this.#dependencies;
    // Reset the lines of the last scrape first, since some may no longer have a rule.
    for (const line of this.#linesWithMetrics) this.#setGauges(line, 0, 0);
    for (const { line, limitBytes } of this.#rules) {
      this.#setGauges(line, 0, limitBytes);
      metrics.count("walnut_prefix_quota_rejected_total", 0, { line: String(line) });
    }
    for (const { rule, totals } of this.maybeUse()?.largest(1) ?? []) {
      const largestBytes = totals[0]?.[1] ?? 0;
      this.#setGauges(rule.line, largestBytes, rule.limitBytes);
    }
    this.#linesWithMetrics = this.#rules.map(({ line }) => line);
  }

  #setGauges(line: number, usedBytes: number, limitBytes: number): void {
    const { metrics } = this.#dependencies;
    metrics.set("walnut_prefix_quota_used_bytes", usedBytes, { line: String(line) });
    metrics.set("walnut_prefix_quota_limit_bytes", limitBytes, { line: String(line) });
  }
}

/** Returns a row for each prefix of a rule. A rule without keys gets one row, with its pattern. */
function reportRowsOf({ rule, totals }: LargestPrefixes): PrefixQuota[] {
  const { line, limitBytes, pattern } = rule;
  if (totals.length === 0) return [{ prefix: pattern, line, usedBytes: 0, limitBytes }];
  return totals.map(([prefix, usedBytes]) => ({
    prefix: prefixText(prefix),
    line,
    usedBytes,
    limitBytes,
  }));
}

/** Converts a prefix with one character per byte to text for people. */
function prefixText(prefix: string): string {
  return textFromUtf8(bytesFromLatin1(prefix));
}

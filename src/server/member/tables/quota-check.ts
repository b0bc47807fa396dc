/**
 * Enforces the quota of `db` while entries are applied, by the rules of etcd's `applierV3Capped`
 * and `quotaApplierV3`.
 *
 * The size of `db` differs between members, so it must not decide whether a request is applied. The
 * NOSPACE alarm is replicated, so it may. Therefore:
 *
 * - While the alarm is active, a request that adds data is rejected.
 * - Otherwise a request that exceeds the quota is still applied. But its caller gets an error, and
 *   the member proposes to raise the alarm.
 */
import { AlarmType } from "../../../base/proto/generated/etcdserverpb/maintenance.ts";
import type { ApplierDependencies, ApplierEvents, ApplierOptions } from "./applier-contract.ts";
import type { Outcome } from "./outcome.ts";
import { fitsQuota, noSpaceAlarmError, quotaReachedError } from "./quota.ts";

export class QuotaCheck {
  readonly #dependencies: ApplierDependencies;
  readonly #events: ApplierEvents;
  readonly #quotaBytes: number | undefined;
  readonly #allowsOverrun: ApplierOptions["allowsOverrun"];

  constructor(dependencies: ApplierDependencies, events: ApplierEvents, options: ApplierOptions) {
    this.#dependencies = dependencies;
    this.#events = events;
    this.#quotaBytes = options.quotaBytes;
    this.#allowsOverrun = options.allowsOverrun;
  }

  /**
   * Call this before a request's permissions are checked and the request is applied.
   *
   * @param cost the estimate from `quota.ts`, in bytes
   * @returns whether the request fits into the quota, which `conclude` needs
   * @throws RequestError `SERVER_NO_SPACE` if the request adds data during the NOSPACE alarm
   */
  admit(cost: number): boolean {
    const { alarms, table } = this.#dependencies;
    if (cost > 0 && alarms.has(AlarmType.NOSPACE)) throw noSpaceAlarmError();

    const { sizeBytes } = table;
    if (fitsQuota(cost, sizeBytes, this.#quotaBytes)) return true;
    return this.#allowsOverrun?.(sizeBytes + cost) === true;
  }

  /**
   * Call this after the request is applied. Returns the response if the request has fit. If not,
   * asks for the alarm and returns an error.
   */
  conclude(response: unknown, hasFit: boolean): Outcome {
    if (hasFit) return { kind: "response", response };
    this.#events.onQuotaExceeded();
    return { kind: "rejected", error: quotaReachedError(this.#quotaBytes), wasApplied: true };
  }
}

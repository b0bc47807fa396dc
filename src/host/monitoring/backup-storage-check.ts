/**
 * Checks, on request, that the backup storage still has what the leader has uploaded.
 *
 * The leader's last upload may be long ago, and the backup may have been deleted since. So the page
 * `/walnut/backup` does not call a backup intact from memory: it asks the storage.
 */
import type { BackupService } from "../../backup/service/contract.ts";
import { CodedError } from "../../base/errors.ts";
import type { Clock } from "../../base/platform/clock.ts";

/** The longest wait for a result. It is well within the timeout of a command that reads the page. */
const WAIT_MS_MAX = 2500;
/** A result is reused for this long, because each check costs several requests to the storage. */
const RESULT_REUSE_MS = 2000;

/** Whether the backup storage has the newest state that this member has uploaded. */
type StorageCheckResult = "yes" | "no" | "unknown";

export class BackupStorageCheck {
  readonly #backup: Pick<BackupService, "isStillStored">;
  readonly #clock: Clock;
  /** The newest check, which may still be running. Callers share it. */
  #newestCheck: Promise<StorageCheckResult> | undefined;
  #isChecking = false;
  #lastCheckEndedAt = 0;

  constructor(backup: Pick<BackupService, "isStillStored">, clock: Clock) {
    this.#backup = backup;
    this.#clock = clock;
  }

  /** Resolves with a fresh result, or with `unknown` if the storage fails or is slow. */
  async result(): Promise<StorageCheckResult> {
    const isOutdated =
      !this.#isChecking && this.#clock.now() - this.#lastCheckEndedAt >= RESULT_REUSE_MS;
    if (this.#newestCheck === undefined || isOutdated) this.#newestCheck = this.#check();

    const timeout = Promise.withResolvers<StorageCheckResult>();
    const timer = this.#clock.after(WAIT_MS_MAX, () => timeout.resolve("unknown"));
    try {
      return await Promise.race([this.#newestCheck, timeout.promise]);
    } finally {
      timer.cancel();
    }
  }

  async #check(): Promise<StorageCheckResult> {
    this.#isChecking = true;
    try {
      const isStored = await this.#backup.isStillStored();
      if (isStored === undefined) return "unknown";
      return isStored ? "yes" : "no";
    } catch (error) {
      if (!(error instanceof CodedError)) throw error;
      // The backup's writer reports a failing storage, so this error can be dropped.
      return "unknown";
    } finally {
      this.#isChecking = false;
      this.#lastCheckEndedAt = this.#clock.now();
    }
  }
}

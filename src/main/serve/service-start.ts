/**
 * Tells systemd how the start of a unit with `Type=notify` goes.
 *
 * systemd ends a process that is not ready within the unit's `TimeoutStartSec`. That would not help
 * a member: a restart begins a restore or a replay again, and does not shorten a wait for other
 * members. So the process extends the timeout for as long as its event loop runs.
 */
import { describeError } from "../../base/errors.ts";
import type { Log } from "../../base/platform/log.ts";
import { clearTimeout, setTimeout } from "../../base/platform/node/real-time.ts";
import { seconds } from "../../base/units.ts";
import { notifyServiceManager } from "./service-manager.ts";

/** The interval is short, because the first extension must arrive within `TimeoutStartSec`. */
const EXTENSION_INTERVAL_MS = seconds(1);

/**
 * How long each extension lasts. This is systemd's default timeout. systemd still ends a process
 * that stops responding for this long.
 */
const EXTENSION_MS = seconds(90);

/** The notifications of one start. Without the variable `NOTIFY_SOCKET`, it sends none. */
export class ServiceStart {
  readonly #socketAddress = process.env["NOTIFY_SOCKET"] ?? "";
  readonly #log: Log;
  #extensionTimer: NodeJS.Timeout | undefined;
  #isReady = false;

  constructor(log: Log) {
    this.#log = log;
  }

  /** Extends the timeout of the start again and again, until `ready` is called. */
  keepExtending(): void {
    if (this.#socketAddress === "" || this.#isReady) return;
    this.#extensionTimer = setTimeout(() => void this.#extend(), EXTENSION_INTERVAL_MS).unref();
  }

  /** Reports that the member serves. A failure is only logged, as in etcd. */
  async ready(): Promise<void> {
    this.#isReady = true;
    clearTimeout(this.#extensionTimer);
    if (this.#socketAddress === "") return;

    this.#log.info("notifying init daemon");
    try {
      await notifyServiceManager(this.#socketAddress, "READY=1");
      this.#log.info("successfully notified init daemon");
    } catch (error) {
      this.#log.error("failed to notify systemd for readiness", { error: describeError(error) });
    }
  }

  async #extend(): Promise<void> {
    try {
      await notifyServiceManager(this.#socketAddress, `EXTEND_TIMEOUT_USEC=${EXTENSION_MS * 1000}`);
    } catch (error) {
      // The next extension may still arrive in time. If the fault lasts, `ready` reports it.
      this.#log.debug("failed to extend systemd's timeout for the start", {
        error: describeError(error),
      });
    }
    this.keepExtending();
  }
}

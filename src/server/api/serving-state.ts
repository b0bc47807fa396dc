/**
 * The status that gRPC's Health service reports to clients and load balancers.
 *
 * It is SERVING as long as the port is open. The only exception needs etcd's flag
 * `--experimental-stop-grpc-service-on-defrag`: the status is then NOT_SERVING during a
 * defragmentation, so that clients which check it move to other members.
 */
import {
  HealthCheckResponse_ServingStatus as ServingStatus,
  healthCheckResponse_ServingStatusToJSON as servingStatusName,
} from "../../base/proto/generated/grpc/health/v1/health.ts";
import { type Log, silentLog } from "../../base/platform/log.ts";

export class ServingState {
  readonly #log: Log;
  readonly #stopsOnDefragmentation: boolean;
  readonly #listeners = new Set<() => void>();
  /** The number of Defragment calls in progress. It stays 0 unless `#stopsOnDefragmentation`. */
  #defragmentationCount = 0;

  constructor(log: Log = silentLog, stopsOnDefragmentation = false) {
    this.#log = log;
    this.#stopsOnDefragmentation = stopsOnDefragmentation;
  }

  get status(): ServingStatus {
    return this.#defragmentationCount > 0 ? ServingStatus.NOT_SERVING : ServingStatus.SERVING;
  }

  /** Calls the listener after each change of the status. Returns a function that removes it. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Runs a defragmentation. If the flag is set, the status is NOT_SERVING until it has ended. */
  async whileDefragmenting(defragment: () => Promise<void>): Promise<void> {
    if (!this.#stopsOnDefragmentation) return defragment();

    this.#defragmentationCount++;
    if (this.#defragmentationCount === 1) this.#announce("warn", { reason: "defrag is active" });
    try {
      await defragment();
    } finally {
      this.#defragmentationCount--;
      if (this.#defragmentationCount === 0) this.#announce("info", {});
    }
  }

  /** Logs the new status, and calls the listeners. */
  #announce(level: "info" | "warn", fields: Readonly<Record<string, string>>): void {
    const status = servingStatusName(this.status);
    this.#log[level]("grpc service status changed", { service: "", status, ...fields });
    for (const listener of this.#listeners) listener();
  }
}

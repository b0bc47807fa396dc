/**
 * The program's side of the lease renewals that `lease-renewer.ts` describes. It tells the worker
 * thread which leases to renew, and reads from the worker's reports how long each lease lasts.
 */
import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { monotonicNow } from "../../base/platform/node/real-time.ts";
import type { CoveredLease, LeaseDeputy } from "../../client/sessions/lease-deputy.ts";
import type { LeaseCommand, RenewalReport } from "./messages.ts";

export class WorkerDeputy implements LeaseDeputy {
  readonly #port: MessagePort;
  /**
   * Has an entry for each session that the worker renews. The value is the `validUntil` of the
   * session's last report, or undefined before its first report.
   */
  readonly #validUntilBySession = new Map<number, number | undefined>();
  #lastSessionId = 0;

  /** @param port the program's end of the channel for leases */
  constructor(port: MessagePort) {
    this.#port = port;
  }

  cover(leaseId: bigint, grantedTtlSeconds: number): CoveredLease {
    this.#lastSessionId++;
    const sessionId = this.#lastSessionId;
    this.#validUntilBySession.set(sessionId, undefined);
    this.#hold(sessionId, leaseId, grantedTtlSeconds);
    return {
      onRenewed: (ttlSeconds) => this.#hold(sessionId, leaseId, ttlSeconds),
      renewedUntil: () => this.#validUntil(sessionId),
      stop: () => this.#drop(sessionId),
    };
  }

  /** Tells the worker that the program still runs, and wants the lease to be renewed. */
  #hold(sessionId: number, leaseId: bigint, ttlSeconds: number): void {
    this.#readReports();
    if (!this.#validUntilBySession.has(sessionId)) return;
    this.#send({ kind: "hold", sessionId, leaseId, ttlSeconds, sentAt: monotonicNow() });
  }

  #validUntil(sessionId: number): number | undefined {
    this.#readReports();
    return this.#validUntilBySession.get(sessionId);
  }

  #drop(sessionId: number): void {
    const wasHeld = this.#validUntilBySession.delete(sessionId);
    if (wasHeld) this.#send({ kind: "drop", sessionId });
  }

  #send(command: LeaseCommand): void {
    this.#port.postMessage(command);
  }

  /**
   * Reads all waiting reports synchronously. A listener would get them too late: after a block, the
   * client's timer for the end of a lease runs before any message is delivered.
   */
  #readReports(): void {
    for (;;) {
      const received = receiveMessageOnPort(this.#port);
      if (received === undefined) return;
      const { sessionId, validUntil } = received.message as RenewalReport;
      if (this.#validUntilBySession.has(sessionId)) {
        this.#validUntilBySession.set(sessionId, validUntil);
      }
    }
  }
}

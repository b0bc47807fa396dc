/**
 * In the program's thread: tells the member's thread which leases to renew (`lease-cover.ts`), and
 * reads how long they last.
 */
import { type MessagePort, receiveMessageOnPort } from "node:worker_threads";
import { monotonicNow } from "../../base/platform/node/real-time.ts";
import type { CoveredLease, LeaseDeputy } from "../../client/sessions/lease-deputy.ts";
import type { LeaseOrder, LeaseReport } from "./messages.ts";

export class WorkerDeputy implements LeaseDeputy {
  readonly #port: MessagePort;
  readonly #until = new Map<number, number | undefined>();
  #holdings = 0;

  constructor(port: MessagePort) {
    this.#port = port;
  }

  cover(id: bigint, grantedSeconds: number): CoveredLease {
    const holding = ++this.#holdings;
    const hold = (ttlSeconds: number): void => {
      this.#readReports();
      if (this.#until.has(holding)) {
        this.#order({ kind: "hold", holding, id, ttlSeconds, at: monotonicNow() });
      }
    };
    this.#until.set(holding, undefined);
    hold(grantedSeconds);
    return {
      onRenewed: hold,
      renewedUntil: () => {
        this.#readReports();
        return this.#until.get(holding);
      },
      stop: () => {
        if (this.#until.delete(holding)) this.#order({ kind: "drop", holding });
      },
    };
  }

  #order(order: LeaseOrder): void {
    this.#port.postMessage(order);
  }

  /**
   * Not by a listener: after a block, the timer of a lease's end runs before any message is
   * delivered.
   */
  #readReports(): void {
    for (;;) {
      const next = receiveMessageOnPort(this.#port);
      if (next === undefined) return;
      const { holding, until } = next.message as LeaseReport;
      if (this.#until.has(holding)) this.#until.set(holding, until);
    }
  }
}

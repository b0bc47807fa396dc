/**
 * Orders the retries of one client's software transactions (`etcd.stm`) after a conflict. If all
 * transactions retried at once, only one would win each round, and n transactions would need n²/2
 * attempts. So each key has a queue, and a transaction waits for the earlier transactions that
 * write its keys.
 *
 * The queues only save work: the conditions of the commit keep the data correct. A transaction's
 * _slot_, during which the transactions behind it wait, can therefore have a time limit. So a
 * transaction that is slow, or that waits for another `stm` call, cannot block the others.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { startTimer, stopTimer } from "../../timers.ts";

/** A slot ends by itself this long after it has begun. */
const SLOT_MS_MAX = 250;

/** The position of one transaction in the queues of its keys. */
export interface RetrySlot {
  /** Resolves when all slots ahead of this slot have ended. */
  readonly begun: Promise<void>;
  /** Ends the slot. If the slot has not begun yet, it ends as soon as it begins. */
  end(): void;
}

export class RetryQueues {
  /** For each key as latin1, a promise that resolves when the last slot that writes it has ended. */
  readonly #tails = new Map<string, Promise<void>>();

  /**
   * Returns a slot behind all slots that write any of these keys. Later slots wait for the new slot
   * only if they use one of its `writtenKeys`.
   */
  enqueue(readKeys: readonly Uint8Array[], writtenKeys: readonly Uint8Array[]): RetrySlot {
    const writtenIds = writtenKeys.map((key) => latin1FromBytes(key));
    const readIds = readKeys.map((key) => latin1FromBytes(key));
    const slotsAhead = [...writtenIds, ...readIds].flatMap((id) => this.#tails.get(id) ?? []);
    const begun = Promise.all(slotsAhead).then(() => undefined);

    const { promise: endRequested, resolve: end } = Promise.withResolvers<void>();
    const ended = begun.then(async () => {
      const timer = startTimer(SLOT_MS_MAX, end);
      await endRequested;
      stopTimer(timer);
      for (const id of writtenIds) {
        const isQueueEmpty = this.#tails.get(id) === ended;
        if (isQueueEmpty) this.#tails.delete(id);
      }
    });

    for (const id of writtenIds) this.#tails.set(id, ended);
    return { begun, end };
  }
}

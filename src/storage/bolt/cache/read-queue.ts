/**
 * Limits how many reads of database pages run in the background at once, and chooses the next read.
 *
 * Urgent reads and ordinary reads wait in separate queues, and are started alternately. Writes and
 * health checks make urgent reads (`urgently` in `../page-miss.ts`). So many concurrent gets do not
 * hold them up, and the gets still make progress.
 */
import { Fifo } from "../../../base/collections/fifo.ts";

/** The WAL and the commits need threads of the same pool, so reads must not take them all. */
const CONCURRENT_READS_MAX = 4;

export class ReadQueue {
  /** Each function in these queues starts one waiting read. */
  readonly #urgentReads = new Fifo<() => void>();
  readonly #ordinaryReads = new Fifo<() => void>();
  #wasLastReadUrgent = false;
  #freeSlots = CONCURRENT_READS_MAX;

  /** Runs `read` when it gets a slot, but never before this method has returned. */
  async run(isUrgent: boolean, read: () => Promise<void>): Promise<void> {
    const slot = Promise.withResolvers<void>();
    const queue = isUrgent ? this.#urgentReads : this.#ordinaryReads;
    queue.push(slot.resolve);
    this.#startNextRead();

    await slot.promise;
    try {
      await read();
    } finally {
      this.#freeSlots++;
      this.#startNextRead();
    }
  }

  /** Starts one waiting read, if there is one and a slot is free. */
  #startNextRead(): void {
    const hasUrgent = this.#urgentReads.size > 0;
    const hasOrdinary = this.#ordinaryReads.size > 0;
    if (this.#freeSlots === 0 || (!hasUrgent && !hasOrdinary)) return;

    const takesUrgent = hasUrgent && hasOrdinary ? !this.#wasLastReadUrgent : hasUrgent;
    const queue = takesUrgent ? this.#urgentReads : this.#ordinaryReads;
    this.#wasLastReadUrgent = takesUrgent;
    this.#freeSlots--;
    const start = queue.shift()!;
    start();
  }
}

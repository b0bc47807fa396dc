/**
 * Divides the writes of `walnut undo` into transactions that a server accepts. When the command
 * only lists its writes, it uses the same class to predict the number of transactions.
 */
import { kibibytes } from "../../base/units.ts";

/** Stays below etcd's default limit of 128 operations, which includes nested operations. */
const KEYS_MAX = 100;
/** Stays below etcd's default limit of 1.5 MiB for a request. A larger value is sent alone. */
const BYTES_MAX = kibibytes(1024);
/** An estimate for the protobuf fields around the key and the value of one write. */
const OVERHEAD_BYTES = 64;

export class TransactionSizes {
  #keysMax = KEYS_MAX;
  /** The number of keys in the current transaction, and their estimated size. */
  #keyCount = 0;
  #byteCount = 0;

  /** Counts a write, and returns whether it is the first of its transaction. */
  addWrite(keyBytes: number, valueBytes: number): boolean {
    // The key is sent twice: in the compare, and in the write.
    const size = 2 * keyBytes + valueBytes + OVERHEAD_BYTES;
    if (this.#keyCount >= this.#keysMax || this.#byteCount + size > BYTES_MAX) this.end();
    this.#keyCount++;
    this.#byteCount += size;
    return this.#keyCount === 1;
  }

  /** Ends the current transaction. */
  end(): void {
    this.#keyCount = 0;
    this.#byteCount = 0;
  }

  /** Lowers the number of keys per transaction, after a server has rejected a larger number. */
  limitKeys(keysMax: number): void {
    this.#keysMax = Math.min(this.#keysMax, keysMax);
  }
}

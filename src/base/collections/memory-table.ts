/** A `BucketTable` in memory, for tables that need not be stored in `db`. */
import type { BucketTable } from "./bucket-table.ts";
import { bytesFromLatin1, latin1FromBytes } from "../binary/text.ts";

export class MemoryTable implements BucketTable {
  /** The buckets by name. Each maps latin1 keys to their values. */
  readonly #buckets = new Map<string, Map<string, Uint8Array>>();

  get(bucket: string, key: Uint8Array): Uint8Array | undefined {
    return this.#bucket(bucket).get(latin1FromBytes(key));
  }

  put(bucket: string, key: Uint8Array, value: Uint8Array): void {
    this.#bucket(bucket).set(latin1FromBytes(key), value);
  }

  delete(bucket: string, key: Uint8Array): void {
    this.#bucket(bucket).delete(latin1FromBytes(key));
  }

  keys(bucket: string): Uint8Array[] {
    return [...this.#bucket(bucket).keys()].sort().map(bytesFromLatin1);
  }

  #bucket(name: string): Map<string, Uint8Array> {
    return this.#buckets.getOrInsertComputed(name, () => new Map());
  }
}

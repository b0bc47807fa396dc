/**
 * What an import will write, in the order of the keys. Each change is one record in a spool:
 *
 *     mod revision, line (float64) | bytes of the key, of the old value, of the new one (int32; -1 for none) | has a lease (1 byte) | the bytes
 */
import { BufferCollector } from "../database-view/buffer-collector.js";
import { Spool, type Temporary } from "./spool.js";

const HEAD_BYTES = 29;
const NONE = -1;
/** The fields around a key's comparison and write, and those around a transaction, with the user's name. */
const CHANGE_OVERHEAD_BYTES = 48;
const REQUEST_OVERHEAD_BYTES = 512;

/** A key that the cluster does not have as the source has it. */
export interface Change {
  /** `leased`: it has a lease in the cluster, so it is not written. */
  readonly kind: "create" | "change" | "delete" | "leased";
  readonly key: Uint8Array;
  readonly before: Uint8Array | undefined;
  readonly after: Uint8Array | undefined;
  /** Of `before`; 0 for a key that does not exist. */
  readonly modRevision: number;
  /** In the source; 0 if that has no lines. */
  readonly line: number;
}

/** The size of a transaction that the server takes. */
export interface Limits {
  readonly operations: number;
  readonly bytes: number;
}

export class ImportPlan {
  /** Keys of each kind. `leased` includes those that are no `Change`. */
  readonly counts = { create: 0, change: 0, delete: 0, equal: 0, leased: 0 };
  limits: Limits;
  readonly #spool: Spool;
  readonly #collector = new BufferCollector();

  constructor(temporary: Temporary, limits: Limits) {
    this.#spool = new Spool(temporary);
    this.limits = limits;
  }

  get writes(): number {
    return this.counts.create + this.counts.change + this.counts.delete;
  }

  async add(changes: readonly Change[]): Promise<void> {
    const size = this.#spool.size;
    for (const { kind, key, before, after, modRevision, line } of changes) {
      this.counts[kind]++;
      const head = Buffer.allocUnsafe(HEAD_BYTES);
      head.writeDoubleLE(modRevision, 0);
      head.writeDoubleLE(line, 8);
      head.writeInt32LE(key.length, 16);
      head.writeInt32LE(before?.length ?? NONE, 20);
      head.writeInt32LE(after?.length ?? NONE, 24);
      head[28] = kind === "leased" ? 1 : 0;
      for (const bytes of [head, key, before, after]) if (bytes !== undefined) this.#spool.append(bytes);
    }
    await this.#spool.relieve();
    this.#collector.note(this.#spool.size - size);
  }

  /** Call it after the last `add`. */
  seal(): Promise<void> {
    return this.#spool.seal();
  }

  *changes(): Generator<Change> {
    let offset = 0;
    const next = (length: number): Buffer => {
      offset += length;
      this.#collector.note(length);
      return this.#spool.read(offset - length, length);
    };
    const maybeNext = (length: number): Buffer | undefined => (length === NONE ? undefined : next(length));
    while (offset < this.#spool.size) {
      const head = next(HEAD_BYTES);
      const key = next(head.readInt32LE(16));
      const before = maybeNext(head.readInt32LE(20));
      const after = maybeNext(head.readInt32LE(24));
      const kind =
        head[28] === 1 ? "leased" : before === undefined ? "create" : after === undefined ? "delete" : "change";
      yield { kind, key, before, after, modRevision: head.readDoubleLE(0), line: head.readDoubleLE(8) };
    }
  }

  /** The writes, in as few transactions as the limits allow. */
  *transactions(): Generator<readonly Change[]> {
    let batch: Change[] = [];
    let bytes = REQUEST_OVERHEAD_BYTES;
    for (const change of this.changes()) {
      if (change.kind === "leased") continue;
      const isFull = batch.length === this.limits.operations || bytes + bytesOf(change) > this.limits.bytes;
      if (isFull && batch.length > 0) {
        yield batch;
        [batch, bytes] = [[], REQUEST_OVERHEAD_BYTES];
      }
      // The old value is left out: a transaction that deletes large values is small, and so must be its memory.
      batch.push({ ...change, key: Uint8Array.from(change.key), before: undefined });
      bytes += bytesOf(change);
    }
    if (batch.length > 0) yield batch;
  }

  close(): Promise<void> {
    return this.#spool.close();
  }
}

/** What a write takes in a request, at most. Its key is sent twice. */
export function bytesOf({ key, after }: Change): number {
  return 2 * key.length + (after?.length ?? 0) + CHANGE_OVERHEAD_BYTES;
}

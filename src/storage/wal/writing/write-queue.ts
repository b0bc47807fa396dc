/**
 * The queue in front of the disk, which gives the WAL its group commit.
 *
 * A sync takes about as long for a hundred entries as for one. So while the disk works on one
 * batch, new saves wait here, and together they become the next batch. No timer is involved: an
 * idle disk starts on a save at once, and batches grow by themselves as the load grows.
 *
 * etcd's WAL has no such queue, because its `Save` blocks the caller until the sync has ended.
 */
import type { Entry, HardState } from "../../../base/proto/raft.ts";
import type { WalSnapshot } from "../../../base/proto/wal.ts";

export interface Save {
  readonly kind: "save";
  readonly hardState: HardState | undefined;
  readonly entries: readonly Entry[];
}

/** A call of the writer's `save`, `saveSnapshot` or `sync`. */
export type Operation =
  | Save
  | { readonly kind: "snapshot"; readonly snapshot: WalSnapshot }
  | { readonly kind: "sync" };

/** The methods of the `WalWriter` that the queue calls. */
export interface WriteQueueOwner {
  /** Writes a batch, which has either consecutive saves or a single operation of another kind. */
  writeBatch(operations: readonly Operation[]): Promise<void>;
  /**
   * Called when a batch has failed. Returns the error for the operations of that batch. The queue
   * stops there, so the owner must also call `rejectWaiting`.
   */
  onFailure(error: unknown): Error;
}

interface QueuedOperation {
  readonly operation: Operation;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/** Runs operations in the order of their arrival, one batch at a time. */
export class WriteQueue {
  readonly #owner: WriteQueueOwner;
  /** The operations that are in no batch yet, oldest first. */
  #waiting: QueuedOperation[] = [];
  /** The running loop of `#drain`. Undefined while the queue is idle. */
  #draining: Promise<void> | undefined;

  constructor(owner: WriteQueueOwner) {
    this.#owner = owner;
  }

  /** Whether a batch is being written. */
  get isBusy(): boolean {
    return this.#draining !== undefined;
  }

  /** Queues an operation, and resolves when its batch has been written. */
  push(operation: Operation): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ operation, resolve, reject });
      if (this.#draining === undefined) this.#draining = this.#drain();
    });
  }

  /** Resolves when the last batch has ended. Returns undefined if the queue is idle already. */
  whenIdle(): Promise<void> | undefined {
    return this.#draining;
  }

  /** Rejects all operations that are in no batch yet. */
  rejectWaiting(makeError: () => Error): void {
    for (const { reject } of this.#waiting.splice(0)) reject(makeError());
  }

  /** Writes batches until no operation waits, or until a batch fails. */
  async #drain(): Promise<void> {
    while (this.#waiting.length > 0) {
      const batch = this.#takeBatch();
      try {
        await this.#owner.writeBatch(batch.map(({ operation }) => operation));
      } catch (error) {
        const batchError = this.#owner.onFailure(error);
        for (const { reject } of batch) reject(batchError);
        break;
      }
      for (const { resolve } of batch) resolve();
    }
    this.#draining = undefined;
  }

  /** Takes the oldest operation and, if that is a save, the saves directly after it. */
  #takeBatch(): QueuedOperation[] {
    const waiting = this.#waiting;
    let count = 1;
    if (waiting[0]!.operation.kind === "save") {
      while (count < waiting.length && waiting[count]!.operation.kind === "save") count++;
    }
    if (count < waiting.length) return waiting.splice(0, count);

    // Usually the batch is the whole queue, which then needs no copy.
    this.#waiting = [];
    return waiting;
  }
}

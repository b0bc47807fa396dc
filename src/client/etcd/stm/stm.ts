/**
 * Software transactional memory for `etcd.stm`: it runs a program's function as if no other client
 * were active. It is the counterpart of `concurrency.NewSTM` in etcd's Go client, always with the
 * isolation level `SerializableSnapshot`.
 *
 * All reads of one attempt see the same revision, and its writes are only collected. One etcd
 * transaction then commits the writes, on the condition that no key that was read or written has
 * changed since that revision. After a conflict, the function is called again:
 *
 * - Before the first retry, it waits for this client's other transactions on the same keys
 *   (`retry-queues.ts`).
 * - Before each later retry, it waits for a random time, to avoid the attempts of other clients.
 */
import { backoffMs } from "../../../base/backoff.ts";
import { RangeRequest, type RangeResponse } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import { Isolation, StmAttempt, type StmStore, type StmWrite } from "../../stm-attempt.ts";
import { monotonicNow, pause, within } from "../../timers.ts";
import type { CallOptions, Connection } from "../connection.ts";
import { type KeyspaceView, RAW_VIEW } from "../entries.ts";
import { EtcdError, hasCode } from "../errors.ts";
import { Transaction } from "../transaction.ts";
import { RetryQueues, type RetrySlot } from "./retry-queues.ts";

/** The object through which the function of `stm` reads and writes keys. */
export interface Stm<Value, Input = Value> {
  /**
   * Returns the value of a key, or undefined if the key does not exist. The result includes the
   * function's own writes.
   */
  get(key: string | Uint8Array): Promise<Value | undefined>;
  /** Stores a value when the function has ended. */
  put(key: string | Uint8Array, value: Input): void;
  /** Deletes a key when the function has ended. */
  delete(key: string | Uint8Array): void;
}

/** The longest random pause before a retry. */
const BACKOFF_MS_MAX = 1_000;

/** The retry queues of each client, which all of its namespaces share. */
const RETRY_QUEUES = new WeakMap<Connection, RetryQueues>();

/** A collected write, with the stored key and the encoded value. */
type Write = StmWrite &
  ({ readonly kind: "put"; readonly value: Uint8Array } | { readonly kind: "delete" });

/**
 * One call of the program's function. `StmAttempt` records the reads and the writes. This class
 * adds the prefix and the format of a keyspace, and sends the requests.
 */
class Attempt<Value, Input> implements Stm<Value, Input> {
  readonly #connection: Connection;
  readonly #view: KeyspaceView<Value, Input>;
  readonly #options: CallOptions;
  readonly #attempt: StmAttempt<RangeResponse, Write>;

  constructor(connection: Connection, view: KeyspaceView<Value, Input>, options: CallOptions) {
    this.#connection = connection;
    this.#view = view;
    this.#options = options;
    this.#attempt = new StmAttempt(storeOf(connection, options), Isolation.SerializableSnapshot);
  }

  get(key: string | Uint8Array): Promise<Value | undefined> {
    const value = this.#get(key);
    // The function may start several reads, and await them one after another. If they all fail, it
    // never awaits the second read, whose error must not become an unhandled rejection.
    value.catch(() => undefined);
    return value;
  }

  async #get(key: string | Uint8Array): Promise<Value | undefined> {
    const storedKey = this.#view.storedKey(key);
    const written = this.#attempt.written(storedKey);
    if (written !== undefined) {
      return written.kind === "put" ? this.#view.decodeValue(written) : undefined;
    }

    const { kvs } = await this.#attempt.read(storedKey).catch((error: unknown) => {
      // The function may catch the error and continue, so the commit must not depend on this read.
      this.#attempt.forget(storedKey);
      throw error;
    });
    return kvs[0] === undefined ? undefined : this.#view.decodeValue(kvs[0]);
  }

  put(key: string | Uint8Array, value: Input): void {
    this.#attempt.write({
      kind: "put",
      key: this.#view.storedKey(key),
      value: this.#view.format.encode(value),
    });
  }

  delete(key: string | Uint8Array): void {
    this.#attempt.write({ kind: "delete", key: this.#view.storedKey(key) });
  }

  /**
   * Commits the writes, and returns false after a conflict. An attempt without writes succeeds
   * without a request, because all of its reads have seen the same revision.
   */
  async commit(): Promise<boolean> {
    if (this.#attempt.writes.length === 0) return true;

    let transaction = new Transaction<Uint8Array, unknown[]>(this.#connection, RAW_VIEW);
    for (const { key, operator, modRevision } of await this.#attempt.conditions()) {
      transaction = transaction.if(key, "modRevision", operator, modRevision);
    }
    for (const write of this.#attempt.writes) {
      if (write.kind === "put") {
        await this.#view.checkBeforeWrite(write);
        transaction = transaction.put(write.key, write.value);
      } else {
        transaction = transaction.delete(write.key);
      }
    }

    const { succeeded } = await transaction.commit(this.#options);
    return succeeded;
  }

  /** Returns a slot behind the client's other transactions that write any key of this attempt. */
  enqueueForRetry(): RetrySlot {
    const queues = RETRY_QUEUES.getOrInsertComputed(this.#connection, () => new RetryQueues());
    const writtenKeys = this.#attempt.writes.map(({ key }) => key);
    return queues.enqueue(this.#attempt.readKeys, writtenKeys);
  }
}

/** Returns the store through which an attempt reads its keys. */
function storeOf(connection: Connection, options: CallOptions): StmStore<RangeResponse> {
  return {
    range: (key, revision = 0) =>
      connection.read(
        (client, attemptOptions) =>
          client.range({ ...RangeRequest.create(), key, revision }, attemptOptions),
        options,
      ),
    revisionOf: ({ header }) => header!.revision,
    modRevisionOf: ({ kvs }) => kvs[0]?.modRevision ?? 0,
  };
}

/**
 * Calls `work` until its writes are committed without a conflict, and returns its last result.
 *
 * @throws EtcdError, with the code `STM_CONFLICT` if no time is left for another attempt; the error
 *   of `work`; the signal's reason
 */
export async function runStm<Value, Input, Result>(
  connection: Connection,
  view: KeyspaceView<Value, Input>,
  work: (stm: Stm<Value, Input>) => Promise<Result> | Result,
  { timeoutMs = connection.timeoutMs, signal }: CallOptions,
): Promise<Result> {
  const deadline = monotonicNow() + timeoutMs;
  let slot: RetrySlot | undefined;
  try {
    for (let attemptCount = 1; ; attemptCount++) {
      // 1. Run the function, and try to commit its writes.
      const startedAt = monotonicNow();
      const attempt = new Attempt(connection, view, {
        timeoutMs: deadline - startedAt,
        ...(signal ? { signal } : {}),
      });
      try {
        const result = await work(attempt);
        if (await attempt.commit()) return result;
      } catch (error) {
        // If the revision of the reads was compacted while the function ran, a retry helps, too.
        if (!hasCode(error, "REVISION_COMPACTED")) throw error;
      }

      // 2. Wait, but leave as much time for the next attempt as this attempt has taken. An attempt
      //    that the deadline interrupts would leave the caller in doubt about its writes.
      const attemptMs = Math.min(monotonicNow() - startedAt, BACKOFF_MS_MAX);
      const spareMs = deadline - monotonicNow() - attemptMs;
      if (slot === undefined) {
        slot = attempt.enqueueForRetry();
        await within(slot.begun, monotonicNow() + spareMs, signal);
      } else if (spareMs > 0) {
        const pauseMsMax = backoffMs(
          { firstMs: attemptMs, maxMs: Math.min(BACKOFF_MS_MAX, spareMs) },
          attemptCount,
        );
        await pause(Math.random() * pauseMsMax, signal);
      }
      signal?.throwIfAborted();

      // 3. Give up if the next attempt would not end in time.
      const hasTimeForAttempt = monotonicNow() + attemptMs < deadline;
      if (!hasTimeForAttempt) {
        throw new EtcdError(
          "STM_CONFLICT",
          `the keys were changed by others in each of ${attemptCount} attempts`,
        );
      }
    }
  } finally {
    slot?.end();
  }
}

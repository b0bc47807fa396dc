/**
 * Functions that read and write as if they were alone: software transactional memory.
 *
 * All reads of an attempt see one revision. The writes are sent in one transaction, on the condition that no key that
 * was read or is written has changed since; if one has, the function is called again.
 */
import { RangeRequest, type RangeResponse } from "../../base/proto/index.js";
import { Isolation, StmAttempt, type StmStore, type StmWrite } from "../stm-attempt.js";
import { monotonicNow } from "../timers.js";
import type { CallOptions, Connection } from "./connection.js";
import { View } from "./entries.js";
import { EtcdError } from "./errors.js";
import { Transaction } from "./transaction.js";

/** What the function of `stm` reads and writes with. */
export interface Stm<Value> {
  /** The value of a key, with the changes of this function; undefined if the key does not exist. */
  get(key: string | Uint8Array): Promise<Value | undefined>;
  /** Stores a value when the function has ended. */
  put(key: string | Uint8Array, value: Value): void;
  /** Deletes a key when the function has ended. */
  delete(key: string | Uint8Array): void;
}

type Write<Value> = StmWrite & ({ readonly kind: "put"; readonly value: Value } | { readonly kind: "delete" });

/** One call of the function, with the keys and values of a namespace. */
class Attempt<Value> implements Stm<Value> {
  readonly #connection: Connection;
  readonly #view: View<Value>;
  readonly #options: CallOptions;
  readonly #attempt: StmAttempt<RangeResponse, Write<Value>>;

  constructor(connection: Connection, view: View<Value>, options: CallOptions) {
    this.#connection = connection;
    this.#view = view;
    this.#options = options;
    this.#attempt = new StmAttempt(storeOf(connection, options), Isolation.SerializableSnapshot);
  }

  async get(key: string | Uint8Array): Promise<Value | undefined> {
    const stored = this.#view.key(key);
    const written = this.#attempt.written(stored);
    if (written !== undefined) return written.kind === "put" ? written.value : undefined;
    const { kvs } = await this.#attempt.read(stored).catch((error: unknown) => {
      this.#attempt.forget(stored); // the function may go on without the key
      throw error;
    });
    return kvs[0] === undefined ? undefined : this.#view.value(kvs[0]);
  }

  put(key: string | Uint8Array, value: Value): void {
    this.#attempt.write({ kind: "put", key: this.#view.key(key), value });
  }

  delete(key: string | Uint8Array): void {
    this.#attempt.write({ kind: "delete", key: this.#view.key(key) });
  }

  /** @returns whether the writes were made; without any, the reads were of one revision and nothing is left to do */
  async commit(): Promise<boolean> {
    if (this.#attempt.writes.length === 0) return true;
    const withoutPrefix = new View(new Uint8Array(0), this.#view.format); // the keys have it already
    let transaction = new Transaction<Value, unknown[]>(this.#connection, withoutPrefix);
    for (const { key, operator, modRevision } of await this.#attempt.conditions()) {
      transaction = transaction.if(key, "modRevision", operator, modRevision);
    }
    for (const write of this.#attempt.writes) {
      transaction = write.kind === "put" ? transaction.put(write.key, write.value) : transaction.delete(write.key);
    }
    return (await transaction.commit(this.#options)).succeeded;
  }
}

function storeOf(connection: Connection, options: CallOptions): StmStore<RangeResponse> {
  return {
    range: (key, revision = 0) =>
      connection.read((client, limits) => client.range({ ...RangeRequest.create(), key, revision }, limits), options),
    revisionOf: ({ header }) => header!.revision,
    modRevisionOf: ({ kvs }) => kvs[0]?.modRevision ?? 0,
  };
}

/** Calls a function until its writes were made without a conflict. @throws EtcdError `STM_CONFLICT` after the timeout */
export async function runStm<Value, Result>(
  connection: Connection,
  view: View<Value>,
  work: (stm: Stm<Value>) => Promise<Result> | Result,
  { timeoutMs = connection.timeoutMs, signal }: CallOptions,
): Promise<Result> {
  const deadline = monotonicNow() + timeoutMs;
  for (let attempts = 1; ; attempts++) {
    const limits = { timeoutMs: deadline - monotonicNow(), ...(signal === undefined ? {} : { signal }) };
    const attempt = new Attempt(connection, view, limits);
    try {
      const result = await work(attempt);
      if (await attempt.commit()) return result;
    } catch (error) {
      // The revision of the reads was compacted while the function was busy.
      if (!(error instanceof EtcdError) || error.code !== "REVISION_COMPACTED") throw error;
    }
    signal?.throwIfAborted();
    if (monotonicNow() < deadline) continue;
    throw new EtcdError("STM_CONFLICT", `the keys were changed by others in each of ${attempts} attempts`);
  }
}

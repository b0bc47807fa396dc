/**
 * The software transactions of npm `etcd3`. A program's function reads and writes keys. Its writes
 * are collected (`stm-requests.ts`), and are applied together if no other client has changed a key
 * that the isolation level protects. Otherwise the function runs again.
 *
 * Invariant: the writes are applied once or not at all. If the response to the commit is lost, the
 * writes may have been applied. So the error is thrown, and the function does not run again.
 */
import type { Isolation } from "../../stm-attempt.ts";
import { SingleRangeBuilder } from "../builders/range-builders.ts";
import { DeleteBuilder, PutBuilder } from "../builders/write-builders.ts";
import { STMConflictError } from "../errors/errors.ts";
import type { NamespacePrefix } from "../keys.ts";
import type { ICallOptions } from "../options.ts";
import type { ICallable } from "../rpc/callable.ts";
import { KVClient } from "../rpc/services.ts";
import { StmRequests } from "./stm-requests.ts";

export { Isolation } from "../../stm-attempt.ts";

/** Options of software transactions. */
export interface ISTMOptions {
  /**
   * How often the function may run again after a conflict. A negative number sets no limit.
   * Default: 3.
   */
  retries: number;
  /** The keys to read concurrently at the start of each attempt. */
  prefetch: string[];
  /** What the transaction is protected from. Default: `SerializableSnapshot`. */
  isolation: Isolation;
  /** Options of the commit. */
  callOptions?: ICallOptions | undefined;
}

/**
 * Runs a function as a transaction. All its reads and writes must go through the object that it is
 * given.
 */
export class SoftwareTransaction {
  readonly #options: ISTMOptions;
  readonly #namespace: NamespacePrefix;
  /** The client whose calls reach the server. */
  readonly #serverKv: KVClient;
  /** The client for the program's builders, whose calls go to the current attempt. */
  readonly #attemptKv: KVClient;
  /** The current attempt. Is undefined outside `transact`. */
  #attempt: StmRequests | undefined;

  constructor(options: ISTMOptions, namespace: NamespacePrefix, store: KVClient) {
    this.#options = options;
    this.#namespace = namespace;
    this.#serverKv = store;
    // The builders of a transaction make only unary calls, so `exec` is all that they need.
    const calls: Pick<ICallable<unknown>, "exec"> = {
      exec: (_service, method, request) => this.#executeInAttempt(method, request as object),
    };
    this.#attemptKv = new KVClient(calls as ICallable<unknown>);
  }

  /**
   * Runs `fn` and commits its writes. After each conflict, `fn` runs again, with all of its other
   * effects.
   *
   * @throws STMConflictError if each attempt had a conflict
   */
  async transact<T>(fn: (tx: this) => T | PromiseLike<T>): Promise<T> {
    if (this.#attempt !== undefined) {
      throw new Error("the transaction is running: call stm() for another one");
    }
    const { retries, prefetch, isolation, callOptions } = this.#options;

    try {
      for (let retryCount = 0; ; retryCount++) {
        this.#attempt = new StmRequests(this.#serverKv, isolation);
        for (const key of prefetch) this.#prefetch(key);
        const result = await fn(this);

        const request = await this.#attempt.commitRequest();
        const { succeeded } = await this.#serverKv.txn(request, callOptions);
        if (succeeded) return result;

        const isOutOfRetries = retries >= 0 && retryCount >= retries;
        if (isOutOfRetries) throw new STMConflictError();
      }
    } finally {
      this.#attempt = undefined;
    }
  }

  /** Reads one key. The result includes the writes of this transaction. */
  get(key: string | Buffer): SingleRangeBuilder {
    return new SingleRangeBuilder(this.#attemptKv, this.#namespace, key);
  }

  put(key: string | Buffer): PutBuilder {
    return new PutBuilder(this.#attemptKv, this.#namespace, key);
  }

  delete(): DeleteBuilder {
    return new DeleteBuilder(this.#attemptKv, this.#namespace);
  }

  /** Starts the read of a key, whose response the attempt keeps for the program's function. */
  #prefetch(key: string): void {
    const read = this.get(key).exec();
    // The attempt also keeps an error, and throws it when the function reads the key.
    read.catch(() => undefined);
  }

  async #executeInAttempt<Response>(method: string, request: object): Promise<Response> {
    if (this.#attempt === undefined) {
      throw new Error("the transaction has ended: read and write within transact()");
    }
    return this.#attempt.execute(method, request) as Promise<Response>;
  }
}

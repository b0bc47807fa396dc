/**
 * The calls of an `Etcd` and of its namespaces: timeouts, retries, errors, and what has to end with
 * the client.
 *
 * Invariants:
 *
 * - A read is repeated until its timeout.
 * - A write is repeated only when the server did not execute it, or when it is idempotent.
 * - A write of which any attempt may have been executed never fails as rejected.
 * - Once `close` has begun, no call starts and no lease is handed out. It waits for the writes and
 *   revocations under way.
 */
import type { CallOptions, Client } from "../client.ts";
import { hadNoEffect, isClosed, RpcError } from "../errors.ts";
import { checkOptions } from "../options.ts";
import { SharedWatches } from "../watches/shared-watches.ts";
import { monotonicNow, pause, within } from "../timers.ts";
import { asEtcdError, EtcdError, isWorthRepeating } from "./errors.ts";

export type { CallOptions } from "../client.ts";

const CALL_OPTIONS = ["timeoutMs", "signal"] as const;

/** Options of a call that changes keys. */
export interface WriteOptions extends CallOptions {
  /**
   * Repeats the call when its answer was lost, so that it may be executed twice. Set it where that
   * has the same effect, as with most puts and deletes. Without it, the call fails with
   * `WRITE_UNCERTAIN`.
   */
  readonly idempotent?: boolean | undefined;
}

export const WRITE_OPTIONS = ["idempotent"] as const;

const RETRY_MS = { first: 20, max: 500 };

/** How long a write or the revocation of a lease may delay the end of a program. */
export const ENDING_MS_MAX = 2_000;

type Call<Result> = (client: Client, options: WriteOptions) => Promise<Result>;

export class Connection {
  readonly client: Client;
  readonly timeoutMs: number;
  /**
   * Mirrors have a stream of their own: a server reports progress only when all watches of a stream
   * have caught up.
   */
  readonly mirrors: SharedWatches;
  /** Called by `close`, before the connection is closed. */
  readonly releases = new Set<() => Promise<void>>();
  readonly #writes = new Set<Promise<unknown>>();
  #isClosed = false;

  constructor(client: Client, timeoutMs: number) {
    this.client = client;
    this.timeoutMs = timeoutMs;
    this.mirrors = new SharedWatches(client.watchStreams(), true);
  }

  /** How long `close` and the release of a lease wait for the server. */
  get endingMs(): number {
    return Math.min(this.timeoutMs, ENDING_MS_MAX);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** @throws EtcdError `CLIENT_CLOSED` */
  assertOpen(): void {
    if (this.#isClosed) throw new EtcdError("CLIENT_CLOSED", "the client is closed");
  }

  /** @throws EtcdError; the signal's reason */
  read<Result>(call: Call<Result>, options?: CallOptions): Promise<Result> {
    return this.#call(call, true, true, options);
  }

  /** @throws EtcdError, `WRITE_UNCERTAIN` when the write may have been executed; the signal's reason */
  async write<Result>(call: Call<Result>, options?: WriteOptions): Promise<Result> {
    const write = this.#call(call, false, options?.idempotent ?? false, options);
    this.#writes.add(write);
    try {
      return await write;
    } finally {
      this.#writes.delete(write);
    }
  }

  async #call<Result>(
    call: Call<Result>,
    isRead: boolean,
    isRepeatable: boolean,
    options: CallOptions = {},
  ): Promise<Result> {
    this.assertOpen();
    const { timeoutMs = this.timeoutMs, signal } = options;
    const deadline = monotonicNow() + timeoutMs;
    let uncertain: RpcError | undefined;
    for (let waitMs = RETRY_MS.first; ; waitMs = Math.min(2 * waitMs, RETRY_MS.max)) {
      try {
        return await call(this.client, {
          timeoutMs: deadline - monotonicNow(),
          idempotent: isRepeatable,
          signal,
        });
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        if (!isRead && !hadNoEffect(error)) uncertain = error;
        if (!isWorthRepeating(error, isRepeatable) || monotonicNow() + waitMs >= deadline) {
          throw asEtcdError(isClosed(error) ? error : (uncertain ?? error), isRead);
        }
      }
      await pause(waitMs, signal);
      signal?.throwIfAborted();
    }
  }

  /** Ends what was started with this connection, and closes it. Waits for `endingMs` at most. */
  async close(): Promise<void> {
    this.#isClosed = true;
    // A write that was cut off could be executed after this has returned. Its caller gets its
    // error.
    const writes = within(Promise.allSettled(this.#writes), monotonicNow() + this.endingMs);
    const releases = [...this.releases].map((release) => release());
    // A release that fails must not keep the others from ending, or the connection open.
    await Promise.allSettled([writes, ...releases]);
    this.client.close();
  }
}

/** Checks the options of a call. @param more the names of those that not every call has */
export function checkCallOptions(
  options: object | undefined,
  where: string,
  more: readonly string[] = [],
): void {
  if (options !== undefined) checkOptions(options, [...more, ...CALL_OPTIONS], where);
}

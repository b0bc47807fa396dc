/**
 * The connection that an `Etcd` shares with its namespaces. It gives each call a timeout, retries
 * the call where that is safe, and converts its errors. It also knows what must end with the
 * client: leases, watches, registrations (keys that exist while the program runs), and mirrors
 * (copies of a range in memory).
 *
 * The danger is a write whose response is lost: the server may have executed it, and a retry could
 * execute it twice. So reads and writes follow different rules.
 *
 * - After a transient failure, a read is retried until its timeout.
 * - A write is retried only if the server has not executed it, or if it is marked as idempotent.
 * - If any attempt of a write may have been executed, the write never fails as rejected, even if
 *   the server has rejected a later attempt.
 * - Once `close` has begun, no call starts and no lease is handed out. `close` waits for the writes
 *   and the revocations in flight.
 */
import { backoffMs } from "../../base/backoff.ts";
import type { CallOptions, Client } from "../client.ts";
import { hadNoEffect, isClosed, RpcError } from "../errors.ts";
import { checkOptions } from "../options.ts";
import { monotonicNow, pause, within } from "../timers.ts";
import { SharedWatches } from "../watches/shared-watches.ts";
import { asEtcdError, EtcdError, shouldRetry } from "./errors.ts";

export type { CallOptions } from "../client.ts";

/** The names of the options that every call takes. */
const CALL_OPTIONS = ["timeoutMs", "signal"] as const;

/** Options of a call that changes keys. */
export interface WriteOptions extends CallOptions {
  /**
   * Retries the call when its response was lost, so that it may be executed twice. Set this option
   * where a second execution has the same effect, as with most puts and deletes. Without it, such a
   * call fails with `WRITE_UNCERTAIN`.
   */
  readonly idempotent?: boolean | undefined;
}

export const WRITE_OPTIONS = ["idempotent"] as const;

/** The pause before a retry doubles with each attempt, between these limits. */
const BACKOFF = { firstMs: 20, maxMs: 500 };

/** How long a write or the revocation of a lease may delay the end of a program. */
export const CLOSE_WAIT_MS_MAX = 2_000;

/** Sends one attempt of a call. `attemptOptions` has the signal, and the time that is left. */
type SendAttempt<Result> = (client: Client, attemptOptions: WriteOptions) => Promise<Result>;

export class Connection {
  readonly client: Client;
  /** The timeout of a call that sets no `timeoutMs` of its own. */
  readonly timeoutMs: number;
  /**
   * The watches of all mirrors. They do not share a stream with other watches, because a mirror
   * depends on progress responses, and a server sends those only when all watches of the stream
   * have caught up.
   */
  readonly mirrorWatches: SharedWatches;
  /**
   * The functions that `close` calls before it closes the client. Each lease, registration, watcher
   * and mirror has a function here until it ends.
   */
  readonly closeHooks = new Set<() => Promise<void>>();

  readonly #writesInFlight = new Set<Promise<unknown>>();
  #isClosed = false;

  constructor(client: Client, timeoutMs: number) {
    this.client = client;
    this.timeoutMs = timeoutMs;
    this.mirrorWatches = new SharedWatches(client.watchStreams(), true);
  }

  /** How long `close` and the release of a lease wait for the server. */
  get closeWaitMs(): number {
    return Math.min(this.timeoutMs, CLOSE_WAIT_MS_MAX);
  }

  /** Whether `close` has begun. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** @throws EtcdError `CLIENT_CLOSED` if `close` has begun */
  assertOpen(): void {
    if (this.#isClosed) throw new EtcdError("CLIENT_CLOSED", "the client is closed");
  }

  /**
   * Makes a call that is always safe to retry.
   *
   * @throws EtcdError; the signal's reason
   */
  read<Result>(send: SendAttempt<Result>, options?: CallOptions): Promise<Result> {
    return this.#callWithRetries(send, "read", options);
  }

  /**
   * Makes a call that changes the store.
   *
   * @throws EtcdError, with the code `WRITE_UNCERTAIN` if the write may have been executed; the
   *   signal's reason
   */
  async write<Result>(send: SendAttempt<Result>, options?: WriteOptions): Promise<Result> {
    const kind = options?.idempotent ? "idempotent-write" : "write";
    const write = this.#callWithRetries(send, kind, options);
    this.#writesInFlight.add(write);
    try {
      return await write;
    } finally {
      this.#writesInFlight.delete(write);
    }
  }

  /**
   * Ends everything that was started with this connection, and closes the client. It waits for
   * `closeWaitMs` at most.
   */
  async close(): Promise<void> {
    this.#isClosed = true;

    // The writes get time to finish, because a write that is cut off could be executed after
    // `close` has returned. The error of a write goes to the caller of that write.
    const writesSettled = Promise.allSettled(this.#writesInFlight);
    const writesEnded = within(writesSettled, monotonicNow() + this.closeWaitMs);
    const hooksEnded = [...this.closeHooks].map((hook) => hook());

    // A hook that fails must neither cut the other hooks short nor keep the client open.
    await Promise.allSettled([writesEnded, ...hooksEnded]);
    this.client.close();
  }

  async #callWithRetries<Result>(
    send: SendAttempt<Result>,
    kind: "read" | "write" | "idempotent-write",
    options: CallOptions = {},
  ): Promise<Result> {
    this.assertOpen();
    const { timeoutMs = this.timeoutMs, signal } = options;
    const deadline = monotonicNow() + timeoutMs;
    const isRead = kind === "read";
    const idempotent = kind !== "write";
    /** The error of the last attempt of a write that the server may have executed. */
    let uncertainError: RpcError | undefined;

    for (let retryCount = 0; ; retryCount++) {
      const pauseMs = backoffMs(BACKOFF, retryCount);
      try {
        const timeLeftMs = deadline - monotonicNow();
        return await send(this.client, { timeoutMs: timeLeftMs, idempotent, signal });
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        if (!isRead && !hadNoEffect(error)) uncertainError = error;

        const isOutOfTime = monotonicNow() + pauseMs >= deadline;
        if (isOutOfTime || !shouldRetry(error, idempotent)) {
          // The last error must not hide that an earlier attempt may have been executed. Only the
          // end of the client takes precedence.
          const reportedError = isClosed(error) ? error : (uncertainError ?? error);
          throw asEtcdError(reportedError, isRead);
        }
      }
      await pause(pauseMs, signal);
      signal?.throwIfAborted();
    }
  }
}

/**
 * Checks the options of a call.
 *
 * @param functionName the function that takes the options, for the text of the error
 * @param extraNames the options that this call takes besides `timeoutMs` and `signal`
 * @throws TypeError
 */
export function checkCallOptions(
  options: object | undefined,
  functionName: string,
  extraNames: readonly string[] = [],
): void {
  if (options !== undefined) checkOptions(options, [...extraNames, ...CALL_OPTIONS], functionName);
}

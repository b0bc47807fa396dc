/**
 * Adds the watchers of a stream to the usage report and to the request log.
 *
 * A watch stream is one call that can last for days, so its `CallAccount` alone would say little.
 * The report therefore counts the stream's open watchers, and the log gets a line with the keys of
 * each watcher that is requested.
 */
import { Fifo } from "../../../base/collections/fifo.ts";
import type { WatchCreateRequest } from "../../../base/proto/generated/etcdserverpb/watch.ts";
import { GrpcStatus } from "../../../net/grpc/status.ts";
import type { WatchStream } from "../../member/watches/watch-contract.ts";
import type { WatchingStream } from "../../usage/recent-usage.ts";
import { keysOfRange, type LoggedKeys } from "../../usage/request-line.ts";
import { toClientError } from "../errors.ts";
import type { CallAccount } from "./call-account.ts";

export class WatchAccount implements WatchingStream {
  readonly #account: CallAccount;
  readonly #watch: WatchStream;
  /**
   * The keys of the create requests that have no response yet. The responses come in the order of
   * the requests. This stays undefined without a request log.
   */
  #pendingCreations: Fifo<LoggedKeys> | undefined;

  /** Registers the stream for usage reports, until `close` is called. */
  constructor(account: CallAccount, watch: WatchStream) {
    this.#account = account;
    this.#watch = watch;
    account.usage.watchStreams.add(this);
  }

  get peer(): string {
    return this.#account.peer;
  }

  get user(): string {
    return this.#account.user;
  }

  get keys(): Iterable<string> {
    return this.#watch.keys();
  }

  /** Remembers the keys of a requested watcher, until its outcome can be logged. */
  onCreateRequest({ key, rangeEnd }: WatchCreateRequest): void {
    if (this.#account.usage.log === undefined) return;
    this.#pendingCreations ??= new Fifo();
    this.#pendingCreations.push(keysOfRange(key, rangeEnd));
  }

  /**
   * Logs the oldest pending create request with its outcome.
   *
   * @param rejection the error, or undefined if the watcher was created
   */
  onCreateResponse(rejection: unknown): void {
    const keys = this.#pendingCreations?.shift();
    if (keys === undefined) return;
    const status = rejection === undefined ? GrpcStatus.ok : toClientError(rejection).status;
    this.#account.log(() => keys, status);
  }

  close(): void {
    this.#account.usage.watchStreams.delete(this);
  }
}

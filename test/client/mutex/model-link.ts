/**
 * A session with its network to a `ModelServer`. A test decides when each message arrives, and
 * whether it does.
 */
import type {
  DeleteRangeRequest,
  RangeRequest,
  TxnRequest,
} from "../../../src/base/proto/generated/etcdserverpb/kv.ts";
import {
  type WatchCreateRequest,
  WatchResponse,
} from "../../../src/base/proto/generated/etcdserverpb/watch.ts";
import type { CallOptions } from "../../../src/client/client-options.ts";
import { RpcError } from "../../../src/client/errors.ts";
import type { Session } from "../../../src/client/sessions/session.ts";
import { sharedAbortController } from "../../../src/client/timers.ts";
import { GrpcStatus } from "../../../src/net/grpc/status.ts";
import type { ModelServer } from "./model-server.ts";
import { startTimer } from "./virtual-time.ts";

const CALL_TIMEOUT_MS = 5_000;

/** A request or a response on its way. */
export interface Message {
  readonly name: string;
  readonly canBeLost: boolean;
  arrive(): void;
  /** Gives the caller an error. A request can still arrive after that. */
  failCall(): void;
}

export class ModelLink {
  readonly session: Session;
  /** While this is true, messages stay in `underWay`. */
  isStalled = false;
  readonly underWay = new Set<Message>();
  /** The names of all requests so far. */
  readonly sent: string[] = [];
  /**
   * By the create revision of each key, how many requests were sent before the join that has
   * created it.
   */
  readonly requestsBeforeKey = new Map<number, number>();
  readonly #server: ModelServer;

  constructor(server: ModelServer, leaseId: bigint) {
    this.#server = server;
    const client = {
      txn: (request: TxnRequest, options?: CallOptions) => {
        const [kind, requestsBefore] = [nameOf(request), this.sent.length];
        const execute = () => {
          const response = server.txn(request);
          if (kind === "join" && response.succeeded) {
            this.requestsBeforeKey.set(server.header.revision, requestsBefore);
          }
          return response;
        };
        return this.#call(kind, execute, options);
      },
      range: (request: RangeRequest, options?: CallOptions) =>
        this.#call("read", () => server.range(request), options),
      deleteRange: ({ key }: DeleteRangeRequest) =>
        this.#call("plain deletion", () => server.delete(key)),
      watch: (request: WatchCreateRequest) => this.#watch(request),
    };
    this.session = {
      client,
      leaseId,
      signal: sharedAbortController().signal,
    } as unknown as Session;
  }

  deliver(message: Message): void {
    this.underWay.delete(message);
    message.arrive();
  }

  /** Ends a stall, and delivers all that is under way. */
  heal(): void {
    this.isStalled = false;
    for (const message of this.underWay) this.deliver(message);
  }

  #send(message: Message): void {
    if (this.isStalled) this.underWay.add(message);
    else queueMicrotask(() => message.arrive());
  }

  #call<Response>(
    kind: string,
    execute: () => Response,
    { timeoutMs, signal }: CallOptions = {},
  ): Promise<Response> {
    const name = `${kind} ${this.sent.push(kind)}`;
    return new Promise((resolve, reject) => {
      const failCall = (): void =>
        reject(new RpcError(GrpcStatus.unavailable, "the connection was lost"));
      const arrive = (): void => {
        const response = new Promise<Response>((respond) => respond(execute()));
        // The caller gets a rejection with the response, if that arrives.
        response.catch(() => undefined);
        this.#send({
          name: `the response to ${name}`,
          canBeLost: true,
          arrive: () => resolve(response),
          failCall,
        });
      };
      if (timeoutMs !== Infinity) startTimer(timeoutMs ?? CALL_TIMEOUT_MS, failCall);
      signal?.addEventListener("abort", () => reject(signal.reason as Error));
      this.#send({ name, canBeLost: true, arrive, failCall });
    });
  }

  /** The client resumes a watch by itself, so its events can be late, but are never lost. */
  #watch({ key, startRevision }: WatchCreateRequest) {
    this.sent.push("watch");
    let next = startRevision ?? 0;
    let isClosed = false;
    let wake = (): void => undefined;
    const onChange = (): void => {
      if (this.#server.eventsOf(key, next).length === 0) return;
      this.#send({
        name: "an event",
        canBeLost: false,
        arrive: () => wake(),
        failCall: () => undefined,
      });
    };
    this.#server.listeners.add(onChange);
    return {
      read: async (): Promise<WatchResponse | undefined> => {
        onChange();
        if (!isClosed) {
          const { promise, resolve } = Promise.withResolvers<void>();
          wake = resolve;
          await promise;
        }
        if (isClosed) return undefined;
        const events = this.#server.eventsOf(key, next);
        next = this.#server.header.revision + 1;
        return { ...WatchResponse.create(), events };
      },
      close: (): void => {
        isClosed = true;
        this.#server.listeners.delete(onChange);
        wake();
      },
    };
  }
}

function nameOf({ success }: TxnRequest): string {
  return success[0]?.request?.$case === "requestPut" ? "join" : "deletion";
}

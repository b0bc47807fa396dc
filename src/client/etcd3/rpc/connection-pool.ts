/**
 * Makes the calls of the `etcd3` interface with the client of `walnut/client`, or with a mock.
 *
 * Invariants:
 *
 * - A write is sent once, unless the program's own fault policy repeats it.
 * - Closing ends all streams, and everything that was registered with `onClose`.
 */
import { Readable } from "node:stream";
import type { Optional } from "../../../base/input/optional.ts";
import { KVDefinition } from "../../../base/proto/generated/etcdserverpb/kv.ts";
import type { Method as Codecs } from "../../calls/wire.ts";
import { type CallOptions, Client } from "../../client.ts";
import type { QueueSession } from "../../sessions/session-key.ts";
import { unlessAborted } from "../../timers.ts";
import { Watch } from "../../watches/watch.ts";
import { type Method, methodOf } from "../../../base/proto/descriptors.ts";
import { ClientClosedError, GRPCUnavailableError } from "../errors/errors.ts";
import { errorOfCall } from "../errors/casts.ts";
import {
  type CallOptionsFactory,
  clientOptionsOf,
  hostsOf,
  type ICallOptions,
  type IOptions,
  resolveCallOptions,
  timeoutOf,
} from "../options.ts";
import type { ISnapshotResponse } from "./admin-messages.ts";
import type { CallContext } from "./call-context.ts";
import type { ICallable, IStreamClient, ServiceName } from "./callable.ts";
import { bufferOf, decodeMessage, encodeMessage, type Message } from "./codec.ts";
import { KeepAliveStream } from "./keep-alive-stream.ts";
import { headerOf, WatchStream } from "./watch-stream.ts";

/** With a mock, no server is asked to watch the key of a lock. */
const NO_STREAMS = { open: () => new Promise<never>(() => undefined), asError: errorOfCall };

interface Stream {
  cancel(): void;
  /** Emitted last, also after an error. */
  on(event: "close", listener: () => void): unknown;
}

export class ConnectionPool implements ICallable<string> {
  readonly callOptionsFactory: CallOptionsFactory | undefined;
  readonly #options: Optional<IOptions>;
  readonly #client: Client;
  readonly #hosts: readonly string[];
  readonly #policy: NonNullable<IOptions["faultHandling"]>["global"];
  readonly #closers = new Set<() => void>();
  #mock: Partial<ICallable<never>> | undefined;
  #closed = false;

  constructor(options: Optional<IOptions>) {
    this.#options = options;
    this.#client = new Client(clientOptionsOf(options));
    this.#hosts = hostsOf(options);
    this.#policy = options.faultHandling?.global ?? undefined;
    this.callOptionsFactory = options.defaultCallOptions;
  }

  /** As the program gave them. */
  get options(): Optional<IOptions> {
    return this.#options;
  }

  /** Sends calls to `callable` instead of a server. */
  mock(callable: Partial<ICallable<never>>): void {
    this.#mock = callable;
  }

  unmock(): void {
    this.#mock = undefined;
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const close of this.#closers) close();
    this.#closers.clear();
    this.#client.close();
  }

  get isClosed(): boolean {
    return this.#closed;
  }

  /** Runs `close` when the client is closed. @returns a function that removes it */
  onClose(close: () => void): () => void {
    this.#closers.add(close);
    return () => void this.#closers.delete(close);
  }

  async exec<R>(
    service: ServiceName,
    method: string,
    params: unknown,
    options?: ICallOptions,
  ): Promise<R> {
    if (this.#mock?.exec !== undefined) return this.#mock.exec(service, method, params);
    if (this.#closed) throw new ClientClosedError(service);
    const call = (): Promise<R> => this.#call(service, method, (params ?? {}) as Message, options);
    return this.#policy === undefined ? call() : this.#policy.execute(call);
  }

  async withConnection<R>(
    service: ServiceName,
    fn: (connection: {
      resource: string;
      client: IStreamClient;
      metadata: unknown;
    }) => Promise<R> | R,
  ): Promise<R> {
    if (this.#mock?.withConnection !== undefined) return this.#mock.withConnection(service, fn);
    if (this.#closed) throw new ClientClosedError(service);
    return fn({ resource: this.#hosts[0]!, client: this.#streams, metadata: {} });
  }

  /**
   * The calls of locks and elections. Like all others, they obey the program's mock, fault policy
   * and call options.
   */
  readonly queueClient: QueueSession["client"] = {
    range: (request, options) =>
      this.#execKv("range", KVDefinition.methods.range, request, options),
    txn: (request, options) => this.#execKv("txn", KVDefinition.methods.txn, request, options),
    deleteRange: (request) =>
      this.#execKv("deleteRange", KVDefinition.methods.deleteRange, request),
    watch: (request) =>
      this.#mock === undefined ? this.#client.watch(request) : new Watch(request, NO_STREAMS),
  };

  async #execKv<Request, Response>(
    name: string,
    { requestType, responseType }: Codecs<Request, Response>,
    request: Request,
    { signal }: CallOptions = {},
  ): Promise<Response> {
    const method = unaryMethod("KV", name);
    const params = method.requestType.decode(requestType.encode(request).finish());
    const response = await unlessAborted(this.exec<Message>("KV", name, params), signal);
    return responseType.decode(method.responseType.encode(response).finish());
  }

  /** Does nothing: the client itself notices which hosts answer. */
  markFailed(_host: string, _error: Error): void {}

  async #call<R>(
    service: ServiceName,
    name: string,
    params: Message,
    options?: ICallOptions,
  ): Promise<R> {
    const context = { service, method: name, params, isStream: false } as unknown as CallContext;
    const call = timeoutOf(resolveCallOptions(options, this.callOptionsFactory, context));
    const method = unaryMethod(service, name);
    try {
      return (await this.#client.call(
        { fullName: `etcdserverpb.${service}` },
        method,
        params,
        call,
      )) as R;
    } catch (error) {
      if (this.#closed) throw new ClientClosedError(service);
      throw errorOfCall(error);
    }
  }

  /** Streams have no deadline: they would end in the middle of their work. */
  readonly #streams: IStreamClient = {
    watch: () => this.#untilClosed(new WatchStream(this.#client)),
    leaseKeepAlive: () => this.#untilClosed(new KeepAliveStream(this.#client)),
    snapshot: () => {
      const stream = Readable.from(this.#snapshot());
      return this.#untilClosed(Object.assign(stream, { cancel: () => void stream.destroy() }));
    },
  };

  #untilClosed<S extends Stream>(stream: S): S {
    const forget = this.onClose(() => stream.cancel());
    stream.on("close", forget);
    return stream;
  }

  /** From the first host that sends one. */
  async *#snapshot(): AsyncGenerator<ISnapshotResponse> {
    let failure: unknown = new GRPCUnavailableError("no host sent a snapshot");
    for (const host of this.#hosts) {
      let begun = false;
      try {
        for await (const { header, remainingBytes, blob } of this.#client.snapshot(host)) {
          begun = true;
          yield {
            header: headerOf(header),
            remaining_bytes: String(remainingBytes),
            blob: bufferOf(blob),
          };
        }
        return;
      } catch (error) {
        failure = error;
        if (begun) break;
      }
    }
    throw errorOfCall(failure);
  }
}

interface Codec {
  encode(message: Message): ReturnType<typeof encodeMessage>;
  decode(bytes: Uint8Array): Message;
}

type UnaryMethod = Readonly<{ name: string; requestType: Codec; responseType: Codec }>;

const codecOf = (type: Method["request"]): Codec => ({
  encode: (message) => encodeMessage(type, message),
  decode: (bytes) => decodeMessage(type, bytes),
});

const methods = new Map<string, UnaryMethod>();

/** @param name as in this interface: `leaseGrant` @throws TypeError if there is no such call */
function unaryMethod(service: ServiceName, name: string): UnaryMethod {
  const path = `/etcdserverpb.${service}/${name.charAt(0).toUpperCase()}${name.slice(1)}`;
  const known = methods.get(path);
  if (known !== undefined) return known;
  const described: Method | undefined = methodOf(path);
  if (described?.kind !== "unary") {
    throw new TypeError(`the service ${service} has no call "${name}"`);
  }
  const { request, response } = described;
  const method = {
    name: path.split("/").at(-1)!,
    requestType: codecOf(request),
    responseType: codecOf(response),
  };
  methods.set(path, method);
  return method;
}

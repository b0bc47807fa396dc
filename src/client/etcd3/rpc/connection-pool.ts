/**
 * Makes all calls of one `Etcd3` and its namespaces. The name is that of npm `etcd3`, but this
 * class pools nothing: `Client` owns the connections, and chooses the member.
 *
 * A unary call goes to the test's mock, if there is a mock. Otherwise the program's fault policy
 * (the option `faultHandling.global`) wraps the call, `codec.ts` encodes its request, and its error
 * gets a class of `etcd3`.
 *
 * Invariants:
 *
 * - A write that may have been executed is not sent again, unless the program's own fault policy
 *   retries it.
 * - `close` ends all streams, and calls every function that was registered with `onClose`.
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
import { asEtcd3Error } from "../errors/casts.ts";
import {
  type CallOptionsFactory,
  clientOptionsOf,
  hostsOf,
  type ICallOptions,
  type IFaultPolicy,
  type IOptions,
  resolveCallOptions,
  clientCallOptionsOf,
} from "../options.ts";
import type { ISnapshotResponse } from "./admin-messages.ts";
import type { CallContext } from "./call-context.ts";
import type { ICallable, IStreamClient, ServiceName } from "./callable.ts";
import { bufferOf, decodeMessage, encodeMessage, type Message } from "./codec.ts";
import { KeepAliveStream } from "./keep-alive-stream.ts";
import { headerOf, WatchStream } from "./watch-stream.ts";

/** Watch streams that never open. With a mock, no server may be asked to watch a lock's key. */
const NO_STREAMS = { open: () => new Promise<never>(() => undefined), asError: asEtcd3Error };

/** A stream that the pool cancels when it is closed. */
interface CancelableStream {
  cancel(): void;
  /** `close` is the last event of a stream, even after an error. */
  on(event: "close", listener: () => void): unknown;
}

/** Encodes and decodes one type of message, in the form of npm `etcd3`. */
interface Codec {
  encode(message: Message): ReturnType<typeof encodeMessage>;
  decode(bytes: Uint8Array): Message;
}

/** A unary method in the form that `Client.call` takes. */
type UnaryMethod = Readonly<{ name: string; requestType: Codec; responseType: Codec }>;

/** The methods that have been called so far, by their gRPC paths. */
const methodsByPath = new Map<string, UnaryMethod>();

export class ConnectionPool implements ICallable<string> {
  readonly callOptionsFactory: CallOptionsFactory | undefined;

  /**
   * The calls of `Client` that the shared code for locks and elections needs. Their requests go
   * through `exec`, so they obey the program's mock, fault policy and call options.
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

  readonly #options: Optional<IOptions>;
  readonly #client: Client;
  readonly #hosts: readonly string[];
  readonly #faultPolicy: IFaultPolicy | undefined;
  readonly #closeHooks = new Set<() => void>();
  #mock: Partial<ICallable<never>> | undefined;
  #isClosed = false;

  /** Opens streams. They ignore the call options, because a deadline would cut their work short. */
  readonly #streamClient: IStreamClient = {
    watch: () => this.#cancelOnClose(new WatchStream(this.#client)),
    leaseKeepAlive: () => this.#cancelOnClose(new KeepAliveStream(this.#client)),
    snapshot: () => {
      const stream = Readable.from(this.#readSnapshot());
      return this.#cancelOnClose(Object.assign(stream, { cancel: () => void stream.destroy() }));
    },
  };

  constructor(options: Optional<IOptions>) {
    this.#options = options;
    this.#client = new Client(clientOptionsOf(options));
    this.#hosts = hostsOf(options);
    this.#faultPolicy = options.faultHandling?.global ?? undefined;
    this.callOptionsFactory = options.defaultCallOptions;
  }

  /** The options of the client, as the program gave them. */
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
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const hook of this.#closeHooks) hook();
    this.#closeHooks.clear();
    this.#client.close();
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Calls `hook` when the client is closed. Returns a function that removes the hook. */
  onClose(hook: () => void): () => void {
    this.#closeHooks.add(hook);
    return () => void this.#closeHooks.delete(hook);
  }

  async exec<R>(
    service: ServiceName,
    method: string,
    params: unknown,
    options?: ICallOptions,
  ): Promise<R> {
    if (this.#mock?.exec !== undefined) return this.#mock.exec(service, method, params);
    if (this.#isClosed) throw new ClientClosedError(service);
    const call = (): Promise<R> => this.#call(service, method, (params ?? {}) as Message, options);
    return this.#faultPolicy === undefined ? call() : this.#faultPolicy.execute(call);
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
    if (this.#isClosed) throw new ClientClosedError(service);
    return fn({ resource: this.#hosts[0]!, client: this.#streamClient, metadata: {} });
  }

  /** Does nothing, because `Client` itself notices which hosts respond. */
  markFailed(_host: string, _error: Error): void {}

  /**
   * Makes a KV call through `exec`, for a caller that uses Walnut's own message types. The request
   * and the response are converted by encoding them in one form, and decoding them in the other.
   */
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

  /** Sends one unary call through `Client`. */
  async #call<R>(
    service: ServiceName,
    name: string,
    params: Message,
    options?: ICallOptions,
  ): Promise<R> {
    const context = { service, method: name, params, isStream: false } as unknown as CallContext;
    const resolvedOptions = resolveCallOptions(options, this.callOptionsFactory, context);
    const callOptions = clientCallOptionsOf(resolvedOptions);
    const method = unaryMethod(service, name);
    const serviceDefinition = { fullName: `etcdserverpb.${service}` };
    try {
      return (await this.#client.call(serviceDefinition, method, params, callOptions)) as R;
    } catch (error) {
      if (this.#isClosed) throw new ClientClosedError(service);
      throw asEtcd3Error(error);
    }
  }

  #cancelOnClose<Stream extends CancelableStream>(stream: Stream): Stream {
    const removeHook = this.onClose(() => stream.cancel());
    stream.on("close", removeHook);
    return stream;
  }

  /** Yields the chunks of a snapshot, from the first host that sends a chunk. */
  async *#readSnapshot(): AsyncGenerator<ISnapshotResponse> {
    let failure: unknown = new GRPCUnavailableError("no host sent a snapshot");
    for (const host of this.#hosts) {
      let hasYielded = false;
      try {
        for await (const { header, remainingBytes, blob } of this.#client.snapshot(host)) {
          hasYielded = true;
          yield {
            header: headerOf(header),
            remaining_bytes: String(remainingBytes),
            blob: bufferOf(blob),
          };
        }
        return;
      } catch (error) {
        failure = error;
        // The chunks of two hosts would not form one file.
        if (hasYielded) break;
      }
    }
    throw asEtcd3Error(failure);
  }
}

/**
 * Returns a unary method with its codecs.
 *
 * @param name the method's name in npm `etcd3`, such as `leaseGrant` for etcd's `LeaseGrant`
 * @throws TypeError if the service has no such unary method
 */
function unaryMethod(service: ServiceName, name: string): UnaryMethod {
  const grpcName = `${name.charAt(0).toUpperCase()}${name.slice(1)}`;
  const path = `/etcdserverpb.${service}/${grpcName}`;
  const cachedMethod = methodsByPath.get(path);
  if (cachedMethod !== undefined) return cachedMethod;

  const descriptor: Method | undefined = methodOf(path);
  if (descriptor?.kind !== "unary") {
    throw new TypeError(`the service ${service} has no call "${name}"`);
  }
  const method = {
    name: grpcName,
    requestType: codecOf(descriptor.request),
    responseType: codecOf(descriptor.response),
  };
  methodsByPath.set(path, method);
  return method;
}

function codecOf(type: Method["request"]): Codec {
  return {
    encode: (message) => encodeMessage(type, message),
    decode: (bytes) => decodeMessage(type, bytes),
  };
}

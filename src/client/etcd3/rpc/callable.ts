/**
 * The interface between the service clients of `walnut/etcd3`, such as `KVClient`, and whatever
 * makes their calls. That is normally the `ConnectionPool`, but can also be a test's mock, or a
 * software transaction that collects writes.
 */
import type { CallOptionsFactory, ICallOptions } from "../options.ts";
import type { ISnapshotResponse } from "./admin-messages.ts";
import type {
  ILeaseKeepAliveRequest,
  ILeaseKeepAliveResponse,
  IWatchRequest,
  IWatchResponse,
} from "./messages.ts";

/** The services of etcd. */
export type ServiceName = "KV" | "Watch" | "Lease" | "Cluster" | "Maintenance" | "Auth";

/** The receiving side of a stream, which emits each response as an event. */
export interface IResponseStream<T> {
  on(event: "data", fn: (item: T) => void): this;
  on(event: "end", fn: () => void): this;
  on(event: "status", fn: (status: { code: number; details: string }) => void): this;
  on(event: "error", fn: (err: Error) => void): this;
}

/** The sending side of a stream. */
export interface IRequestStream<T> {
  write(item: T): void;
  /** Says that no further request follows. The call ends when no response is pending. */
  end(): void;
  /** Ends the call at once. */
  cancel(): void;
}

/** A stream in both directions. */
export interface IDuplexStream<T, R> extends IRequestStream<T>, IResponseStream<R> {}

/** Opens the streams of etcd's streaming calls. */
export interface IStreamClient {
  watch(metadata: unknown, options: ICallOptions): IDuplexStream<IWatchRequest, IWatchResponse>;
  leaseKeepAlive(
    metadata: unknown,
    options: ICallOptions,
  ): IDuplexStream<ILeaseKeepAliveRequest, ILeaseKeepAliveResponse>;
  snapshot(
    metadata: unknown,
    options: ICallOptions,
    request: object,
  ): IResponseStream<ISnapshotResponse>;
}

/** Makes calls. `T` identifies a host. */
export interface ICallable<T> {
  /** Makes a unary call. `method` begins with a small letter, as in `leaseGrant`. */
  exec<R>(
    service: ServiceName,
    method: string,
    params: unknown,
    options?: ICallOptions,
  ): Promise<R>;
  /** Calls `fn` with a client that opens streams, and returns the result of `fn`. */
  withConnection<R>(
    service: ServiceName,
    fn: (connection: { resource: T; client: IStreamClient; metadata: unknown }) => Promise<R> | R,
  ): Promise<R>;
  /** Reports that a host has failed. */
  markFailed(resource: T, error: Error): void;
  /** The client's option `defaultCallOptions`. */
  readonly callOptionsFactory: CallOptionsFactory | undefined;
}

/**
 * An etcd client with the interface of npm `etcd3`, for programs that are written against it. The public exports of
 * `walnut/etcd3`.
 *
 *   const client = new Etcd3({ hosts: "127.0.0.1:2379" });
 *   await client.put("greeting").value("hello");
 *   console.log(await client.get("greeting").string());
 */
export * from "./auth.js";
export * from "./builders/comparator-builder.js";
export * from "./builders/range-builders.js";
export * from "./builders/write-builders.js";
export * from "./client.js";
export * from "./coordination/campaign.js";
export * from "./coordination/election.js";
export * from "./coordination/election-observer.js";
export * from "./coordination/lease.js";
export * from "./coordination/lock.js";
export { Isolation, type ISTMOptions, SoftwareTransaction } from "./coordination/stm.js";
export { castGrpcError, castGrpcErrorMessage } from "./errors/casts.js";
export * from "./errors/errors.js";
export * from "./namespace.js";
export { type CallOptionsFactory, type ICallOptions, type IFaultPolicy, type IOptions } from "./options.js";
export { type Rangable, Range } from "./range.js";
export * from "./rpc/admin-messages.js";
export type { CallContext } from "./rpc/call-context.js";
export type {
  ICallable,
  IDuplexStream,
  IRequestStream,
  IResponseStream,
  IStreamClient,
  ServiceName,
} from "./rpc/callable.js";
export * from "./rpc/enums.js";
export * from "./rpc/messages.js";
export * from "./rpc/services.js";
export { WatchBuilder, Watcher } from "./watch.js";

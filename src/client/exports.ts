/**
 * A client for etcd. `Etcd` has plain calls: strings in, strings out.
 *
 *     const etcd = await Etcd.connect("http://127.0.0.1:2379");
 *     await etcd.put("greeting", "hello");
 *
 * `Client` has every field of etcd's messages; `Session`, `Mutex` and `Election` are built on it,
 * like those of etcd's own client.
 */
export { Etcd, type EtcdOptions, type EtcdTls } from "./etcd.ts";
export type { Entry, KeyRange } from "./etcd/entries.ts";
export { EtcdError, type EtcdErrorCode } from "./etcd/errors.ts";
export { InvalidValueError, type InvalidValueOptions } from "./etcd/invalid-values.ts";
export {
  type DeleteOptions,
  type DeleteResult,
  type JsonKeyspace,
  Keyspace,
  type PutOptions,
  type PutResult,
} from "./etcd/keyspace.ts";
export { Lease, type LeaseLike, type LeaseOptions } from "./etcd/leases/lease.ts";
export {
  type EntriesOptions,
  Listing,
  type ListOptions,
  type ReadOptions,
} from "./etcd/listing.ts";
export { Leadership, Lock } from "./etcd/leases/locks.ts";
export { Registration, type RegistrationEvents } from "./etcd/leases/registration.ts";
export { Mirror, type MirrorEvents, type MirrorOptions } from "./etcd/mirror/mirror.ts";
export type { Schema } from "./etcd/schema.ts";
export type { Stm } from "./etcd/stm/stm.ts";
export {
  type ConditionOperator,
  type ConditionTarget,
  type Holding,
  Transaction,
  type TransactionResult,
} from "./etcd/transaction.ts";
export { type Access, Users } from "./etcd/users.ts";
export type { SchemaIssue } from "./etcd/values.ts";
export {
  type Change,
  type DeleteChange,
  type PutChange,
  type WatchCallbackOptions,
  Watcher,
  type WatchOptions,
} from "./etcd/watcher.ts";

export type { WriteOptions } from "./etcd/connection.ts";
export { type CallOptions, Client, type ClientOptions, type RequestOptions } from "./client.ts";
export type { ErrorReason } from "./calls/error-meanings.ts";
export type { CallTrace, MemberTrace, StreamTrace } from "./calls/tracing.ts";
export { Election } from "./sessions/election.ts";
export { type Endpoint, parseEndpoint } from "./endpoint.ts";
export { LoginError, RpcError, SessionError } from "./errors.ts";
export { EVERYTHING_FROM, prefixEnd, prefixRange } from "../base/key-ranges.ts";
export { Mutex } from "./sessions/mutex.ts";
export type { ClientTls } from "./secure-credentials.ts";
export { Session, type SessionOptions } from "./sessions/session.ts";
export { UnreachableError } from "./unreachable.ts";
export type { Watch, WatchObserver } from "./watches/watch.ts";
export type { WatchAnswer } from "./watches/watch-route.ts";

// The messages of `Client`. `create({ ... })` of each fills in the fields that are left out.
export { AlarmRequest } from "../base/proto/generated/etcdserverpb/maintenance.ts";
export { AuthDefinition } from "../base/proto/generated/etcdserverpb/auth.ts";
export {
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  CompactionRequest,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  TxnRequest,
} from "../base/proto/generated/etcdserverpb/kv.ts";
export { Event_EventType } from "../base/proto/generated/mvccpb/kv.ts";
export {
  LeaseGrantRequest,
  LeaseTimeToLiveRequest,
} from "../base/proto/generated/etcdserverpb/lease.ts";
export {
  MemberAddRequest,
  MemberUpdateRequest,
} from "../base/proto/generated/etcdserverpb/cluster.ts";
export { WatchCreateRequest } from "../base/proto/generated/etcdserverpb/watch.ts";
export type {
  AlarmResponse,
  DefragmentResponse,
  HashKVResponse,
  HashResponse,
  MoveLeaderResponse,
  SnapshotResponse,
  StatusResponse,
} from "../base/proto/generated/etcdserverpb/maintenance.ts";
export type {
  CompactionResponse,
  DeleteRangeResponse,
  PutResponse,
  RangeResponse,
  RequestOp,
  ResponseOp,
  TxnResponse,
} from "../base/proto/generated/etcdserverpb/kv.ts";
export type { Event, KeyValue } from "../base/proto/generated/mvccpb/kv.ts";
export type {
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRevokeResponse,
  LeaseTimeToLiveResponse,
} from "../base/proto/generated/etcdserverpb/lease.ts";
export type {
  Member,
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteResponse,
  MemberRemoveResponse,
  MemberUpdateResponse,
} from "../base/proto/generated/etcdserverpb/cluster.ts";
export type { ResponseHeader } from "../base/proto/generated/etcdserverpb/header.ts";
export type { WatchResponse } from "../base/proto/generated/etcdserverpb/watch.ts";

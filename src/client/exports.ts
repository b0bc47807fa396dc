/**
 * A client for etcd. `Etcd` has plain calls: strings in, strings out.
 *
 *   const etcd = await Etcd.connect("http://127.0.0.1:2379");
 *   await etcd.put("greeting", "hello");
 *
 * `Client` has every field of etcd's messages; `Session`, `Mutex` and `Election` are built on it, like those of etcd's
 * own client.
 */
export { Etcd, type EtcdOptions, type EtcdTls } from "./etcd.js";
export type { Entry, KeyRange } from "./etcd/entries.js";
export { EtcdError, type EtcdErrorCode } from "./etcd/errors.js";
export { InvalidValueError, type InvalidValueOptions } from "./etcd/invalid-values.js";
export {
  type DeleteOptions,
  type DeleteResult,
  type JsonKeyspace,
  Keyspace,
  type PutOptions,
  type PutResult,
} from "./etcd/keyspace.js";
export { Lease, type LeaseLike, type LeaseOptions } from "./etcd/leases/lease.js";
export { type EntriesOptions, Listing, type ListOptions, type ReadOptions } from "./etcd/listing.js";
export { Leadership, Lock } from "./etcd/leases/locks.js";
export { Registration, type RegistrationEvents } from "./etcd/leases/registration.js";
export { Mirror, type MirrorEvents, type MirrorOptions } from "./etcd/mirror/mirror.js";
export type { Schema } from "./etcd/schema.js";
export type { Stm } from "./etcd/stm/stm.js";
export {
  type ConditionOperator,
  type ConditionTarget,
  type Holding,
  Transaction,
  type TransactionResult,
} from "./etcd/transaction.js";
export { type Access, Users } from "./etcd/users.js";
export type { SchemaIssue } from "./etcd/values.js";
export {
  type Change,
  type DeleteChange,
  type PutChange,
  type WatchCallbackOptions,
  Watcher,
  type WatchOptions,
} from "./etcd/watcher.js";

export type { WriteOptions } from "./etcd/connection.js";
export { type CallOptions, Client, type ClientOptions, type RequestOptions } from "./client.js";
export type { ErrorReason } from "./calls/error-meanings.js";
export type { CallTrace, MemberTrace, StreamTrace } from "./calls/tracing.js";
export { Election } from "./election.js";
export { type Endpoint, parseEndpoint } from "./endpoint.js";
export { LoginError, RpcError, SessionError } from "./errors.js";
export { EVERYTHING_FROM, prefixEnd, prefixRange } from "../base/key-ranges.js";
export { Mutex } from "./mutex.js";
export type { ClientTls } from "./secure-credentials.js";
export { Session, type SessionOptions } from "./session.js";
export { UnreachableError } from "./unreachable.js";
export type { Watch, WatchObserver } from "./watch.js";
export type { WatchAnswer } from "./watch-route.js";

// The messages of `Client`. `create({ ... })` of each fills in the fields that are left out.
export {
  AlarmRequest,
  AuthDefinition,
  Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  CompactionRequest,
  DeleteRangeRequest,
  Event_EventType,
  LeaseGrantRequest,
  LeaseTimeToLiveRequest,
  MemberAddRequest,
  MemberUpdateRequest,
  PutRequest,
  RangeRequest,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  TxnRequest,
  WatchCreateRequest,
} from "../base/proto/index.js";
export type {
  AlarmResponse,
  CompactionResponse,
  DefragmentResponse,
  DeleteRangeResponse,
  Event,
  HashKVResponse,
  HashResponse,
  KeyValue,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRevokeResponse,
  LeaseTimeToLiveResponse,
  Member,
  MemberAddResponse,
  MemberListResponse,
  MemberPromoteResponse,
  MemberRemoveResponse,
  MemberUpdateResponse,
  MoveLeaderResponse,
  PutResponse,
  RangeResponse,
  RequestOp,
  ResponseHeader,
  ResponseOp,
  SnapshotResponse,
  StatusResponse,
  TxnResponse,
  WatchResponse,
} from "../base/proto/index.js";

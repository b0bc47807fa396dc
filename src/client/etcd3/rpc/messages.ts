/**
 * Types of the messages of the KV, Watch and Lease services in `walnut/etcd3`, with the names of
 * etcd's definitions. In responses 64-bit integers are decimal strings.
 */
import type {
  CompareResult,
  CompareTarget,
  EventType,
  FilterType,
  SortOrder,
  SortTarget,
} from "./enums.ts";

/** A 64-bit integer in a request. */
export type Int64 = string | number;

export interface IResponseHeader {
  cluster_id: string;
  member_id: string;
  /** Revision of the store when the call was executed. */
  revision: string;
  raft_term: string;
}

/** A response that only has a header. */
interface HeaderOnly {
  header: IResponseHeader;
}

/** A request without fields. */
type Empty = object;

export interface IKeyValue {
  key: Buffer;
  create_revision: string;
  mod_revision: string;
  /** How often the key was put since it was created. */
  version: string;
  value: Buffer;
  /** The ID of the key's lease, or "0" if the key has no lease. */
  lease: string;
}

export interface IEvent {
  type: keyof typeof EventType;
  kv: IKeyValue;
  /** The key-value before the change. Is `null` unless the watch has asked for it. */
  prev_kv: IKeyValue;
}

export interface IRangeRequest {
  key?: Buffer;
  range_end?: Buffer;
  limit?: Int64;
  revision?: Int64;
  sort_order?: SortOrder | keyof typeof SortOrder;
  sort_target?: SortTarget | keyof typeof SortTarget;
  serializable?: boolean;
  keys_only?: boolean;
  count_only?: boolean;
  min_mod_revision?: Int64;
  max_mod_revision?: Int64;
  min_create_revision?: Int64;
  max_create_revision?: Int64;
}

export interface IRangeResponse extends HeaderOnly {
  kvs: IKeyValue[];
  /** Whether `limit` has left keys out. */
  more: boolean;
  count: string;
}

export interface IPutRequest {
  key?: Buffer;
  value?: Buffer;
  lease?: Int64;
  prev_kv?: boolean;
  ignore_value?: boolean;
  ignore_lease?: boolean;
}

export interface IPutResponse extends HeaderOnly {
  prev_kv: IKeyValue;
}

export interface IDeleteRangeRequest {
  key?: Buffer;
  range_end?: Buffer;
  prev_kv?: boolean;
}

export interface IDeleteRangeResponse extends HeaderOnly {
  deleted: string;
  prev_kvs: IKeyValue[];
}

/** One operation of a transaction. Exactly one of the fields is set. */
export interface IRequestOp {
  request_range?: IRangeRequest;
  request_put?: IPutRequest;
  request_delete_range?: IDeleteRangeRequest;
  request_txn?: ITxnRequest;
}

/** The response to one operation. Only the field for that kind of operation is set. */
export interface IResponseOp {
  response_range: IRangeResponse;
  response_put: IPutResponse;
  response_delete_range: IDeleteRangeResponse;
  response_txn: ITxnResponse;
}

export interface ICompare {
  result?: CompareResult | keyof typeof CompareResult;
  target?: CompareTarget | keyof typeof CompareTarget;
  key?: Buffer;
  version?: Int64;
  create_revision?: Int64;
  mod_revision?: Int64;
  value?: Buffer;
  lease?: Int64;
  range_end?: Buffer;
}

export interface ITxnRequest {
  compare?: ICompare[];
  success?: IRequestOp[];
  failure?: IRequestOp[];
}

export interface ITxnResponse extends HeaderOnly {
  succeeded: boolean;
  responses: IResponseOp[];
}

export interface ICompactionRequest {
  revision?: Int64;
  /** Waits until the history was removed from the database. */
  physical?: boolean;
}

export type ICompactionResponse = HeaderOnly;

/** A request on a watch stream. One of the fields is set. */
export interface IWatchRequest {
  create_request?: IWatchCreateRequest;
  cancel_request?: IWatchCancelRequest;
  progress_request?: IWatchProgressRequest;
}

export interface IWatchCreateRequest {
  key?: Buffer;
  range_end?: Buffer;
  start_revision?: Int64;
  progress_notify?: boolean;
  filters?: (FilterType | keyof typeof FilterType)[];
  prev_kv?: boolean;
  watch_id?: Int64;
  fragment?: boolean;
}

export interface IWatchCancelRequest {
  watch_id?: Int64;
}

export type IWatchProgressRequest = Empty;

export interface IWatchResponse extends HeaderOnly {
  watch_id: string;
  created: boolean;
  canceled: boolean;
  compact_revision: string;
  cancel_reason: string;
  fragment: boolean;
  events: IEvent[];
}

export interface ILeaseGrantRequest {
  /** The requested TTL, in seconds. */
  TTL?: Int64;
  /** The ID of the new lease. If it is 0 or missing, the server chooses an ID. */
  ID?: Int64;
}

export interface ILeaseGrantResponse extends HeaderOnly {
  ID: string;
  TTL: string;
  error: string;
}

export interface ILeaseRevokeRequest {
  ID?: Int64;
}

export type ILeaseRevokeResponse = HeaderOnly;

export interface ILeaseCheckpoint {
  ID?: Int64;
  remaining_TTL?: Int64;
}

export interface ILeaseCheckpointRequest {
  checkpoints?: ILeaseCheckpoint[];
}

export interface ILeaseCheckpointResponse {
  header?: IResponseHeader;
}

export interface ILeaseKeepAliveRequest {
  ID?: Int64;
}

export interface ILeaseKeepAliveResponse extends HeaderOnly {
  ID: string;
  /** The new TTL in seconds, or "0" if the lease does not exist any more. */
  TTL: string;
}

export interface ILeaseTimeToLiveRequest {
  ID?: Int64;
  keys?: boolean;
}

export interface ILeaseTimeToLiveResponse extends HeaderOnly {
  ID: string;
  /** The remaining seconds, or "-1" if the lease does not exist. */
  TTL: string;
  grantedTTL: string;
  keys: Buffer[];
}

export type ILeaseLeasesRequest = Empty;

export interface ILeaseStatus {
  ID: string;
}

export interface ILeaseLeasesResponse extends HeaderOnly {
  leases: ILeaseStatus[];
}

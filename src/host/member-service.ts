/** The calls of `Walnut.member`, as the package exports their type. The server itself calls the parts of `MemberServices`. */
import type {
  AlarmMember,
  AlarmRequest,
  AlarmResponse,
  DowngradeRequest,
  DowngradeResponse,
  HashKVRequest,
  HashKVResponse,
  HashResponse,
  StatusResponse,
} from "../base/proto/generated/etcdserverpb/maintenance.js";
import type {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from "../base/proto/generated/etcdserverpb/kv.js";
import type {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "../base/proto/generated/etcdserverpb/lease.js";
import type { StoredPairs } from "../storage/mvcc/index.js";
import type { GetRequest, SimpleRangeRequest } from "../base/proto/fast/get.js";
import type { ResponseHeader } from "../base/proto/generated/etcdserverpb/header.js";
import type { Member } from "../storage/membership/member.js";
import type { DatabaseStream, PeerVersions } from "../storage/membership/peer-transport.js";
import type { EtcdVersion } from "../base/versions/index.js";
import type { WatchStream, WatchStreamOptions, WatchStreamReceiver } from "../server/member/watches/watch-contract.js";

import type {
  AccessChecks,
  AuthCalls,
  CallContext,
  EncodedRangeResponse,
  EncodedTxnResponse,
  LeaseList,
  MembersResponse,
  Receiver,
} from "../server/member/contract.js";

/** The calls that a member serves. Each may reject with a `CodedError`, whose `code` is stable. */
export interface MemberService {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly name: string;
  /** Permission checks for calls without a log entry. */
  readonly access: AccessChecks;
  readonly auth: AuthCalls;
  /** Limits that the API's checks need. */
  readonly limits: { readonly requestBytesMax: number; readonly txnOperationsMax: number };

  range(request: RangeRequest, context?: CallContext): Promise<RangeResponse>;
  /** Like `range`, with the pairs in packed bytes, ready to be sent. There may be millions of them. */
  readRange(request: RangeRequest, context?: CallContext): Promise<EncodedRangeResponse>;
  /**
   * The answer of `range` in pieces that all have the same revision; the last one has the header, `more` and `count`. Not for sorted requests or
   * those with revision filters. Each piece is read on demand.
   */
  rangeStream(request: RangeRequest, context?: CallContext): AsyncIterable<RangeResponse>;
  put(request: PutRequest, context?: CallContext): Promise<PutResponse>;
  /** `put` with a callback; may also throw the errors that `put` rejects with. */
  putWithCallback(request: PutRequest, receiver: Receiver<PutResponse>, context?: CallContext): void;
  /**
   * The newest pair of one key as an encoded `KeyValue`, or undefined. The answer's header is the current one at the time of the callback,
   * which may run before this returns. May also throw the errors that `range` rejects with.
   */
  getWithCallback(request: GetRequest, receiver: Receiver<Uint8Array | undefined>, context?: CallContext): void;
  /**
   * The newest pairs of a key range; undefined when there are too many to read at once (use `range` then). Header and exceptions as
   * with `getWithCallback`.
   */
  rangeWithCallback(
    request: SimpleRangeRequest,
    receiver: Receiver<StoredPairs | undefined>,
    context?: CallContext,
  ): void;
  deleteRange(request: DeleteRangeRequest, context?: CallContext): Promise<DeleteRangeResponse>;
  txn(request: TxnRequest, context?: CallContext): Promise<TxnResponse>;
  /** `txn` for a read-only transaction, with the pairs in packed bytes. */
  readTxn(request: TxnRequest, context?: CallContext): Promise<EncodedTxnResponse>;
  /**
   * `txn` with a callback; may also throw the errors that `txn` rejects with.
   *
   * @param encoded the encoded request, as accepted by `decodeTxn`
   */
  txnWithCallback(
    request: TxnRequest,
    encoded: Uint8Array,
    receiver: Receiver<TxnResponse>,
    context?: CallContext,
  ): void;
  compact(request: CompactionRequest, context?: CallContext): Promise<CompactionResponse>;

  /** Grants a lease; an ID of 0 lets the member choose. */
  leaseGrant(request: LeaseGrantRequest, context?: CallContext): Promise<LeaseGrantResponse>;
  leaseRevoke(request: LeaseRevokeRequest, context?: CallContext): Promise<LeaseRevokeResponse>;
  /** Renews a lease and returns its TTL in seconds. The callback may run before this returns. May also throw the errors it rejects with. */
  leaseKeepAliveWithCallback(id: bigint, receiver: Receiver<number>, context?: CallContext): void;
  /**
   * For streams of renewals, which never end on their own: `end` is called once when this member stops, or, if the client requires a leader,
   * when the member has had none for too long. It may be called before this returns.
   *
   * @returns a function that removes the callback
   */
  registerStream(requiresLeader: boolean, end: (error: unknown) => void): () => void;
  /** The answer's `TTL` is -1 if the lease does not exist. */
  leaseTimeToLive(request: LeaseTimeToLiveRequest, context?: CallContext): Promise<LeaseTimeToLiveResponse>;
  /** The IDs of all leases that this member knows of, ordered by expiry. */
  leaseLeases(context?: CallContext): Promise<LeaseList>;
  /** Opens a stream of watchers. The receiver may be notified of its end before this returns. */
  watch(receiver: WatchStreamReceiver, options: WatchStreamOptions, context?: CallContext): WatchStream;

  alarm(request: AlarmRequest, context?: CallContext): Promise<AlarmResponse>;
  status(): StatusResponse;
  /**
   * Checks, starts or cancels a downgrade of the cluster. The caller sets the header, and has rejected unknown actions.
   */
  downgrade(request: DowngradeRequest, context?: CallContext): Promise<DowngradeResponse>;
  hash(): Promise<HashResponse>;
  hashKv(request: HashKVRequest): Promise<HashKVResponse>;
  defragment(): Promise<void>;
  /**
   * A consistent copy of `db` as stored on disk. The size is known first, so that the receiver can show progress.
   *
   * @param room buffer for all chunks: each is then valid only until the next one is requested
   */
  snapshot(room?: Uint8Array): Promise<DatabaseStream>;

  /** The members in ascending order of ID, as of the applied log. The header has no revision, as in etcd. */
  memberList(linearizable: boolean, context?: CallContext): Promise<MembersResponse>;
  /** Adds a member that has not been started yet. @throws MembershipError, RequestError in the same cases as etcd */
  memberAdd(
    request: { readonly peerUrls: readonly string[]; readonly isLearner: boolean },
    context?: CallContext,
  ): Promise<MembersResponse & { member: Member }>;
  memberRemove(id: bigint, context?: CallContext): Promise<MembersResponse>;
  /** Changes the member's peer URLs. */
  memberUpdate(id: bigint, peerUrls: readonly string[], context?: CallContext): Promise<MembersResponse>;
  /** Promotes a learner that has caught up to a voter. */
  memberPromote(id: bigint, context?: CallContext): Promise<MembersResponse>;
  /** Transfers leadership to another voter; resolves when that member is the leader. Only the leader accepts it. */
  moveLeader(target: bigint, context?: CallContext): Promise<void>;

  /** The response header for an answer sent now. */
  header(): ResponseHeader;
  /** For example `3.5.0`; undefined until the cluster has decided. */
  clusterVersion(): string | undefined;
  /** The version of etcd that this member acts as. Without the option `emulate` it changes with the cluster version. */
  serverVersion(): EtcdVersion;
  /** The versions of this member, its cluster and its `db`, as `/version` reports them. */
  versions(): PeerVersions;
  /** The leader's ID as far as this member knows; 0n when there is none. */
  leader(): bigint;
  isLearner(): boolean;
  alarms(): readonly AlarmMember[];
  /** Runs a read as a client would, without permission checks; for health checks. */
  probe(read: "linearizable" | "serializable"): Promise<void>;
  /** Resolves when this member has applied all that was committed at the time of the call. */
  linearizableRead(context?: CallContext): Promise<void>;

  /** @deprecated Use `getWithCallback`. */
  getFor: MemberService["getWithCallback"];
  /** @deprecated Use `rangeWithCallback`. */
  spanFor: MemberService["rangeWithCallback"];
  /** @deprecated Use `putWithCallback`. */
  putFor: MemberService["putWithCallback"];
  /** @deprecated Use `txnWithCallback`. */
  txnFor: MemberService["txnWithCallback"];
  /** @deprecated Use `leaseKeepAliveWithCallback`. */
  leaseKeepAliveFor: MemberService["leaseKeepAliveWithCallback"];
  /** @deprecated Use `registerStream`. */
  endsStream: MemberService["registerStream"];
}

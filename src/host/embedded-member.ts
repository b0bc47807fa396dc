/**
 * `Walnut.member`: the calls of a member on one object, for the program that embeds it. Each is passed to the part that serves it. Requests from the
 * network do not come this way.
 */
import type { Member as ClusterMember } from "../storage/membership/member.js";
import type { StoredPairs } from "../storage/mvcc/index.js";
import type { GetRequest, SimpleRangeRequest } from "../base/proto/fast/get.js";
import type { ResponseHeader } from "../base/proto/generated/etcdserverpb/header.js";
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
import type { Access } from "../server/member/access/access.js";
import type { LoggedAuthCalls } from "../server/member/access/auth-calls.js";
import type {
  CallContext,
  DatabaseStream,
  LeaseList,
  MembersResponse,
  EncodedRangeResponse,
  EncodedTxnResponse,
  Receiver,
} from "../server/member/contract.js";
import type { PeerVersions } from "../storage/membership/peer-transport.js";
import type { EtcdVersion } from "../base/versions/index.js";
import type { WatchStream, WatchStreamOptions, WatchStreamReceiver } from "../server/member/watches/watch-contract.js";
import type { Member, MemberObservation } from "../server/member/member.js";
import type { MemberService } from "./member-service.js";

/** A running member. `MemberService` describes the calls. */
export class EmbeddedMember implements MemberService {
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly name: string;
  readonly limits: { readonly requestBytesMax: number; readonly txnOperationsMax: number };
  readonly access: Access;
  readonly auth: LoggedAuthCalls;
  #member: Member;

  constructor(member: Member) {
    this.#member = member;
    this.memberId = member.memberId;
    this.clusterId = member.clusterId;
    this.name = member.name;
    this.limits = member.limits;
    this.access = member.access;
    this.auth = member.auth;
  }

  /** Passes all further calls to a member that autopilot has started in place of the former one. */
  static follow(embedded: EmbeddedMember, member: Member): void {
    const { memberId, clusterId, access, auth } = member;
    Object.assign(embedded, { memberId, clusterId, access, auth });
    embedded.#member = member;
  }

  // ---- KV -------------------------------------------------------------------------------------------------------------

  range(request: RangeRequest, context?: CallContext): Promise<RangeResponse> {
    return this.#member.reads.range(request, context);
  }

  readRange(request: RangeRequest, context?: CallContext): Promise<EncodedRangeResponse> {
    return this.#member.reads.readRange(request, context);
  }

  rangeStream(request: RangeRequest, context?: CallContext): AsyncGenerator<RangeResponse> {
    return this.#member.reads.rangeStream(request, context);
  }

  getWithCallback(request: GetRequest, receiver: Receiver<Uint8Array | undefined>, context?: CallContext): void {
    this.#member.reads.getWithCallback(request, receiver, context);
  }

  rangeWithCallback(
    request: SimpleRangeRequest,
    receiver: Receiver<StoredPairs | undefined>,
    context?: CallContext,
  ): void {
    this.#member.reads.rangeWithCallback(request, receiver, context);
  }

  readTxn(request: TxnRequest, context?: CallContext): Promise<EncodedTxnResponse> {
    return this.#member.reads.readTxn(request, context);
  }

  probe(read: "linearizable" | "serializable"): Promise<void> {
    return this.#member.reads.probe(read);
  }

  linearizableRead(): Promise<void> {
    return this.#member.reads.linearizable();
  }

  put(request: PutRequest, context?: CallContext): Promise<PutResponse> {
    return this.#member.writes.put(request, context);
  }

  putWithCallback(request: PutRequest, receiver: Receiver<PutResponse>, context?: CallContext): void {
    this.#member.writes.putWithCallback(request, receiver, context);
  }

  deleteRange(request: DeleteRangeRequest, context?: CallContext): Promise<DeleteRangeResponse> {
    return this.#member.writes.deleteRange(request, context);
  }

  txn(request: TxnRequest, context?: CallContext): Promise<TxnResponse> {
    return this.#member.writes.txn(request, context);
  }

  txnWithCallback(
    request: TxnRequest,
    encoded: Uint8Array,
    receiver: Receiver<TxnResponse>,
    context?: CallContext,
  ): void {
    this.#member.writes.txnWithCallback(request, encoded, receiver, context);
  }

  compact(request: CompactionRequest, context?: CallContext): Promise<CompactionResponse> {
    return this.#member.writes.compact(request, context);
  }

  // ---- leases and watches -----------------------------------------------------------------------------------------------

  leaseGrant(request: LeaseGrantRequest, context?: CallContext): Promise<LeaseGrantResponse> {
    return this.#member.leases.leaseGrant(request, context);
  }

  leaseRevoke(request: LeaseRevokeRequest, context?: CallContext): Promise<LeaseRevokeResponse> {
    return this.#member.leases.leaseRevoke(request, context);
  }

  leaseKeepAliveWithCallback(id: bigint, receiver: Receiver<number>, context?: CallContext): void {
    this.#member.leases.leaseKeepAliveWithCallback(id, receiver, context);
  }

  leaseTimeToLive(request: LeaseTimeToLiveRequest, context?: CallContext): Promise<LeaseTimeToLiveResponse> {
    return this.#member.leases.leaseTimeToLive(request, context);
  }

  leaseLeases(context?: CallContext): Promise<LeaseList> {
    return this.#member.leases.leaseLeases(context);
  }

  registerStream(requiresLeader: boolean, end: (error: unknown) => void): () => void {
    return this.#member.streams.add(requiresLeader, end);
  }

  watch(receiver: WatchStreamReceiver, options: WatchStreamOptions, context?: CallContext): WatchStream {
    return this.#member.watches.open(receiver, options, context);
  }

  // ---- maintenance --------------------------------------------------------------------------------------------------------

  alarm(request: AlarmRequest): Promise<AlarmResponse> {
    return this.#member.maintenance.alarm(request);
  }

  alarms(): readonly AlarmMember[] {
    return this.#member.maintenance.alarms();
  }

  status(): StatusResponse {
    return this.#member.maintenance.status();
  }

  hash(): Promise<HashResponse> {
    return this.#member.maintenance.hash();
  }

  hashKv(request: HashKVRequest): Promise<HashKVResponse> {
    return this.#member.maintenance.hashKv(request);
  }

  defragment(): Promise<void> {
    return this.#member.maintenance.defragment();
  }

  snapshot(room?: Uint8Array): Promise<DatabaseStream> {
    return this.#member.maintenance.snapshot(room);
  }

  // ---- the cluster --------------------------------------------------------------------------------------------------------

  memberList(linearizable: boolean): Promise<MembersResponse> {
    return this.#member.cluster.memberList(linearizable);
  }

  memberAdd(request: {
    readonly peerUrls: readonly string[];
    readonly isLearner: boolean;
  }): Promise<MembersResponse & { member: ClusterMember }> {
    return this.#member.cluster.memberAdd(request);
  }

  memberRemove(id: bigint): Promise<MembersResponse> {
    return this.#member.cluster.memberRemove(id);
  }

  memberUpdate(id: bigint, peerUrls: readonly string[]): Promise<MembersResponse> {
    return this.#member.cluster.memberUpdate(id, peerUrls);
  }

  memberPromote(id: bigint, context?: CallContext): Promise<MembersResponse> {
    return this.#member.cluster.memberPromote(id, context);
  }

  moveLeader(target: bigint): Promise<void> {
    return this.#member.cluster.moveLeader(target);
  }

  downgrade(request: DowngradeRequest): Promise<DowngradeResponse> {
    return this.#member.cluster.downgrade(request);
  }

  // ---- state -------------------------------------------------------------------------------------------------------

  header(): ResponseHeader {
    return this.#member.requests.header();
  }

  serverVersion(): EtcdVersion {
    return this.#member.ownVersion.version;
  }

  versions(): PeerVersions {
    return this.#member.ownVersion.report();
  }

  clusterVersion(): string | undefined {
    return this.#member.cluster.clusterVersion();
  }

  leader(): bigint {
    return this.#member.leadership.leader;
  }

  isLearner(): boolean {
    return this.#member.cluster.isLearner();
  }

  /** The member's state in raft and in its tables. Cheap to create. */
  observe(): MemberObservation {
    return this.#member.observe();
  }

  // ---- shutdown ----------------------------------------------------------------------------------------------------

  /** Transfers leadership to another voter, if this member has it. */
  resign(): Promise<void> {
    return this.#member.resign();
  }

  /** Ends all open streams, which otherwise never end. */
  endStreams(): void {
    this.#member.endStreams();
  }

  /** Stops the member, but not its ports: `Walnut.stop` stops both. */
  stop(): Promise<void> {
    return this.#member.stop();
  }

  // ---- former names, kept for existing programs --------------------------------------------------------------------

  /** @deprecated Use `getWithCallback`. */
  getFor(...given: Parameters<MemberService["getWithCallback"]>): void {
    this.getWithCallback(...given);
  }

  /** @deprecated Use `rangeWithCallback`. */
  spanFor(...given: Parameters<MemberService["rangeWithCallback"]>): void {
    this.rangeWithCallback(...given);
  }

  /** @deprecated Use `putWithCallback`. */
  putFor(...given: Parameters<MemberService["putWithCallback"]>): void {
    this.putWithCallback(...given);
  }

  /** @deprecated Use `txnWithCallback`. */
  txnFor(...given: Parameters<MemberService["txnWithCallback"]>): void {
    this.txnWithCallback(...given);
  }

  /** @deprecated Use `leaseKeepAliveWithCallback`. */
  leaseKeepAliveFor(...given: Parameters<MemberService["leaseKeepAliveWithCallback"]>): void {
    this.leaseKeepAliveWithCallback(...given);
  }

  /** @deprecated Use `registerStream`. */
  endsStream(...given: Parameters<MemberService["registerStream"]>): () => void {
    return this.registerStream(...given);
  }
}

/**
 * An etcd client: a method for each call of etcd's API. `Etcd` and `walnut/etcd3` are built on it.
 *
 * The client assumes that any request can be lost, lose its response, or be executed late. Its
 * parts deal with that:
 *
 * - `members/selection.ts` chooses the member that gets the calls, and moves on when it fails. A
 *   call for one endpoint, such as `status` or `snapshot`, is sent only to that endpoint.
 * - `calls/unary-calls.ts` sends a call, and repeats it only if that is safe.
 * - `watches/watch.ts` resumes a watch on a new stream, without skipping or repeating an event.
 * - `sessions/session.ts` renews a lease, and gives it up before the server can let it expire.
 *   `sessions/mutex.ts` explains what happens then to a lock.
 *
 * A program may pass an ID or a revision as text. Most methods pass that text on with only a type
 * cast. The encoder of the request converts it, or rejects the call with a `TypeError`.
 */
import { AuthDefinition } from "../base/proto/generated/etcdserverpb/auth.ts";
import {
  ClusterDefinition,
  type MemberAddRequest,
  type MemberAddResponse,
  type MemberListResponse,
  type MemberPromoteResponse,
  type MemberRemoveResponse,
  type MemberUpdateRequest,
  type MemberUpdateResponse,
} from "../base/proto/generated/etcdserverpb/cluster.ts";
import {
  type CompactionRequest,
  type CompactionResponse,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  KVDefinition,
  type PutRequest,
  type PutResponse,
  RangeRequest,
  type RangeResponse,
  type RangeStreamResponse,
  type TxnRequest,
  type TxnResponse,
} from "../base/proto/generated/etcdserverpb/kv.ts";
import {
  LeaseDefinition,
  type LeaseGrantRequest,
  type LeaseGrantResponse,
  type LeaseKeepAliveResponse,
  type LeaseLeasesResponse,
  type LeaseRevokeResponse,
  type LeaseTimeToLiveRequest,
  type LeaseTimeToLiveResponse,
} from "../base/proto/generated/etcdserverpb/lease.ts";
import {
  type AlarmRequest,
  type AlarmResponse,
  type DefragmentResponse,
  type HashKVResponse,
  type HashResponse,
  MaintenanceDefinition,
  type MoveLeaderResponse,
  type SnapshotResponse,
  type StatusResponse,
} from "../base/proto/generated/etcdserverpb/maintenance.ts";
import type { WatchCreateRequest } from "../base/proto/generated/etcdserverpb/watch.ts";
import { chunkedMethod, type Chunks } from "./calls/chunks.ts";
import { keepLeaseAlive } from "./calls/lease-keep-alive.ts";
import { Login } from "./calls/login.ts";
import { SharedRenewals } from "./calls/shared-renewals.ts";
import { Streams } from "./calls/streams.ts";
import { UnaryCalls } from "./calls/unary-calls.ts";
import type { Method, Service } from "./calls/wire.ts";
import {
  type CallOptions,
  CLIENT_OPTIONS,
  type ClientOptions,
  type RequestOptions,
} from "./client-options.ts";
import { exactLeaseId } from "./sessions/lease-id.ts";
import { Members } from "./members/members.ts";
import { Selection } from "./members/selection.ts";
import type { MessageLimits } from "./message-limits.ts";
import { checkOptions } from "./options.ts";
import { SharedWatches } from "./watches/shared-watches.ts";
import { Watch, type WatchObserver } from "./watches/watch.ts";
import type { WatchStreams } from "./watches/watch-stream.ts";

export type { CallOptions, ClientOptions, RequestOptions } from "./client-options.ts";

export class Client {
  /** The stream that carries the renewals of all leases of this client. */
  readonly renewals: SharedRenewals;

  readonly #watches: SharedWatches;
  readonly #selection: Selection;
  readonly #calls: UnaryCalls;
  readonly #streams: Streams;
  readonly #limits: MessageLimits;

  /** @throws TypeError for an unknown option */
  constructor(options: ClientOptions) {
    checkOptions(options, CLIENT_OPTIONS, "Client");
    this.#limits = options;

    // Calls need the login for their token, and the login is itself a call.
    const { authenticate } = AuthDefinition.methods;
    const login = new Login(options, ({ name, password, loginOptions }) => {
      return this.#calls.toAny(AuthDefinition, authenticate, { name, password }, loginOptions?.());
    });
    const members = new Members(options);
    this.#selection = new Selection(members, login, options.dialTimeoutMs);

    const parts = { members, selection: this.#selection, login };
    this.#calls = new UnaryCalls(options, parts);
    this.#streams = new Streams(options, parts);
    this.renewals = new SharedRenewals(this.#streams);
    this.#watches = new SharedWatches(this.watchStreams());
  }

  range(request: RangeRequest, options?: CallOptions): Promise<RangeResponse> {
    return this.#calls.toAny(KVDefinition, KVDefinition.methods.range, request, options);
  }

  /**
   * Reads a range, and returns the `RangeResponse` still encoded. Millions of decoded key-values
   * would take many times as much memory.
   *
   * A response that `fits` is received whole, as one chunk. A larger response is received at the
   * pace of its reader, within the call's timeout. If the call then fails, it is not repeated, and
   * the chunks throw an `RpcError`.
   */
  rangeChunks(request: RangeRequest, fits: (bytes: number) => boolean): Promise<Chunks> {
    const method = chunkedMethod(KVDefinition.methods.range, fits, this.#limits);
    return this.#calls.toAny(KVDefinition, method, request);
  }

  /**
   * Yields the parts of a range as they arrive. The last part has the header and the count. The
   * server must run 3.7.
   */
  rangeStream(request: RangeRequest): AsyncGenerator<RangeStreamResponse> {
    return this.#streams.fromAny(KVDefinition, KVDefinition.methods.rangeStream, request);
  }

  put(request: PutRequest, options?: RequestOptions): Promise<PutResponse> {
    return this.#calls.toAny(KVDefinition, KVDefinition.methods.put, request, options);
  }

  deleteRange(request: DeleteRangeRequest, options?: RequestOptions): Promise<DeleteRangeResponse> {
    return this.#calls.toAny(KVDefinition, KVDefinition.methods.deleteRange, request, options);
  }

  txn(request: TxnRequest, options?: RequestOptions): Promise<TxnResponse> {
    return this.#calls.toAny(KVDefinition, KVDefinition.methods.txn, request, options);
  }

  compact(request: CompactionRequest, options?: RequestOptions): Promise<CompactionResponse> {
    return this.#calls.toAny(KVDefinition, KVDefinition.methods.compact, request, options);
  }

  leaseGrant(request: LeaseGrantRequest, options?: RequestOptions): Promise<LeaseGrantResponse> {
    return this.#calls.toAny(LeaseDefinition, LeaseDefinition.methods.leaseGrant, request, options);
  }

  leaseRevoke(id: bigint | string, options?: RequestOptions): Promise<LeaseRevokeResponse> {
    return this.#calls.toAny(
      LeaseDefinition,
      LeaseDefinition.methods.leaseRevoke,
      { ID: id as bigint },
      options,
    );
  }

  leaseTimeToLive(request: LeaseTimeToLiveRequest): Promise<LeaseTimeToLiveResponse> {
    return this.#calls.toAny(LeaseDefinition, LeaseDefinition.methods.leaseTimeToLive, request);
  }

  leaseLeases(): Promise<LeaseLeasesResponse> {
    return this.#calls.toAny(LeaseDefinition, LeaseDefinition.methods.leaseLeases, {});
  }

  /**
   * Renews a lease immediately, and then each time a third of its TTL has passed. The loop ends
   * when the lease has ended. Leaving the loop or aborting the signal ends the renewals. With
   * several endpoints, the renewals move to another member when their member cannot serve.
   *
   * @throws RpcError when no member has renewed the lease for its TTL; with one endpoint, also when
   *   the stream fails
   */
  leaseKeepAlive(
    id: bigint | string,
    signal?: AbortSignal,
  ): AsyncGenerator<LeaseKeepAliveResponse> {
    return keepLeaseAlive(this.#streams, this.renewals, exactLeaseId(id), signal);
  }

  memberList(linearizable: boolean): Promise<MemberListResponse> {
    return this.#calls.toAny(ClusterDefinition, ClusterDefinition.methods.memberList, {
      linearizable,
    });
  }

  memberAdd(request: MemberAddRequest): Promise<MemberAddResponse> {
    return this.#calls.toAny(ClusterDefinition, ClusterDefinition.methods.memberAdd, request);
  }

  memberRemove(id: bigint | string): Promise<MemberRemoveResponse> {
    return this.#calls.toAny(ClusterDefinition, ClusterDefinition.methods.memberRemove, {
      ID: id as bigint,
    });
  }

  memberUpdate(request: MemberUpdateRequest): Promise<MemberUpdateResponse> {
    return this.#calls.toAny(ClusterDefinition, ClusterDefinition.methods.memberUpdate, request);
  }

  memberPromote(id: bigint | string): Promise<MemberPromoteResponse> {
    return this.#calls.toAny(ClusterDefinition, ClusterDefinition.methods.memberPromote, {
      ID: id as bigint,
    });
  }

  /** @param endpoint the endpoint of the current leader, because other members reject the call */
  moveLeader(endpoint: string, target: bigint | string): Promise<MoveLeaderResponse> {
    return this.#calls.toEndpoint(
      endpoint,
      MaintenanceDefinition,
      MaintenanceDefinition.methods.moveLeader,
      { targetID: target as bigint },
    );
  }

  alarm(request: AlarmRequest): Promise<AlarmResponse> {
    return this.#calls.toAny(MaintenanceDefinition, MaintenanceDefinition.methods.alarm, request);
  }

  /**
   * Makes any unary call, with the codec of `method`. A read is repeated on another member when its
   * response was lost. The client knows etcd's own reads, and `isRead` marks another method as a
   * read.
   *
   * @throws RpcError
   */
  call<Request, Response>(
    service: Service,
    method: Method<Request, Response>,
    request: Request,
    { isRead = false, ...options }: RequestOptions & { readonly isRead?: boolean | undefined } = {},
  ): Promise<Response> {
    return this.#calls.toAny(service, method, request, options, isRead);
  }

  /** Calls a method of the Auth service, which must be one of `AuthDefinition.methods`. */
  auth<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options?: RequestOptions,
  ): Promise<Response> {
    return this.#calls.toAny(AuthDefinition, method, request, options);
  }

  status(endpoint: string): Promise<StatusResponse> {
    return this.#calls.toEndpoint(
      endpoint,
      MaintenanceDefinition,
      MaintenanceDefinition.methods.status,
      {},
    );
  }

  hash(endpoint: string): Promise<HashResponse> {
    return this.#calls.toEndpoint(
      endpoint,
      MaintenanceDefinition,
      MaintenanceDefinition.methods.hash,
      {},
    );
  }

  hashKv(endpoint: string, revision: number | string): Promise<HashKVResponse> {
    return this.#calls.toEndpoint(
      endpoint,
      MaintenanceDefinition,
      MaintenanceDefinition.methods.hashKV,
      { revision: revision as number },
    );
  }

  defragment(endpoint: string, options?: CallOptions): Promise<DefragmentResponse> {
    return this.#calls.toEndpoint(
      endpoint,
      MaintenanceDefinition,
      MaintenanceDefinition.methods.defragment,
      {},
      options,
    );
  }

  /**
   * Yields the parts of the member's `db` as they arrive, followed by its SHA-256. A slow reader
   * slows the server down.
   *
   * @param timeoutMs the timeout for the whole snapshot; there is no timeout when it is omitted
   */
  snapshot(
    endpoint: string,
    timeoutMs = Number.POSITIVE_INFINITY,
  ): AsyncGenerator<SnapshotResponse> {
    const { snapshot } = MaintenanceDefinition.methods;
    return this.#streams.fromEndpoint(endpoint, MaintenanceDefinition, snapshot, {}, timeoutMs);
  }

  /**
   * Returns a watch, which sends its request only when it is first read.
   *
   * @param observer is notified each time the watch connects or loses its connection
   */
  watch(request: WatchCreateRequest, observer?: WatchObserver): Watch {
    return new Watch(request, this.#watches, observer);
  }

  /**
   * Returns a source of new watch streams. A `Watch` or a `SharedWatches` that is built on it does
   * not share a stream with the watches of `watch`.
   */
  watchStreams(): WatchStreams {
    const cheapRead = RangeRequest.create({
      key: Uint8Array.of(0),
      serializable: true,
      countOnly: true,
    });
    const readRevision = async (key: Uint8Array): Promise<number> => {
      // A watch treats an empty key as the smallest key, but a read rejects an empty key.
      const readableKey = key.length > 0 ? key : cheapRead.key;
      const { header } = await this.range({ ...cheapRead, key: readableKey, serializable: false });
      return header!.revision;
    };
    return { ...this.#streams.forWatches(() => this.range(cheapRead)), readRevision };
  }

  /** Ends all calls and watches, and closes the connections. */
  close(): void {
    this.#selection.close();
  }
}

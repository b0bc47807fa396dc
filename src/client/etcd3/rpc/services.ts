/**
 * The service clients of `walnut/etcd3`: a client for each gRPC service of etcd, with a method for
 * each call. These are the raw calls: they add no namespace prefix, and return etcd's whole
 * response. The `options` of a call take precedence over the client's `defaultCallOptions`.
 */
import { type ICallOptions, resolveCallOptions } from "../options.ts";
import type * as A from "./admin-messages.ts";
import type { ICallable, IDuplexStream, IResponseStream } from "./callable.ts";
import type * as M from "./messages.ts";

/** The base class of the service clients. `client` makes their calls. */
class ServiceClient {
  protected readonly client: ICallable<unknown>;

  constructor(client: ICallable<unknown>) {
    this.client = client;
  }
}

/** The calls of the KV service: reads, writes, transactions and compaction. */
export class KVClient extends ServiceClient {
  range(req: M.IRangeRequest, options?: ICallOptions): Promise<M.IRangeResponse> {
    return this.client.exec("KV", "range", req, options);
  }

  put(req: M.IPutRequest, options?: ICallOptions): Promise<M.IPutResponse> {
    return this.client.exec("KV", "put", req, options);
  }

  deleteRange(req: M.IDeleteRangeRequest, options?: ICallOptions): Promise<M.IDeleteRangeResponse> {
    return this.client.exec("KV", "deleteRange", req, options);
  }

  txn(req: M.ITxnRequest, options?: ICallOptions): Promise<M.ITxnResponse> {
    return this.client.exec("KV", "txn", req, options);
  }

  compact(req: M.ICompactionRequest, options?: ICallOptions): Promise<M.ICompactionResponse> {
    return this.client.exec("KV", "compact", req, options);
  }
}

/** The call of the Watch service. */
export class WatchClient extends ServiceClient {
  /** Opens a stream for any number of watches. It survives the loss of a connection. */
  watch(options?: ICallOptions): Promise<IDuplexStream<M.IWatchRequest, M.IWatchResponse>> {
    const context = { service: "Watch", method: "watch", isStream: true } as const;
    return this.client.withConnection("Watch", ({ client, metadata }) =>
      client.watch(metadata, resolveCallOptions(options, this.client.callOptionsFactory, context)),
    );
  }
}

/** The calls of the Lease service. */
export class LeaseClient extends ServiceClient {
  leaseGrant(req: M.ILeaseGrantRequest, options?: ICallOptions): Promise<M.ILeaseGrantResponse> {
    return this.client.exec("Lease", "leaseGrant", req, options);
  }

  leaseRevoke(req: M.ILeaseRevokeRequest, options?: ICallOptions): Promise<M.ILeaseRevokeResponse> {
    return this.client.exec("Lease", "leaseRevoke", req, options);
  }

  leaseTimeToLive(
    req: M.ILeaseTimeToLiveRequest,
    options?: ICallOptions,
  ): Promise<M.ILeaseTimeToLiveResponse> {
    return this.client.exec("Lease", "leaseTimeToLive", req, options);
  }

  leaseLeases(options?: ICallOptions): Promise<M.ILeaseLeasesResponse> {
    return this.client.exec("Lease", "leaseLeases", {}, options);
  }

  /** Opens a stream on which each request renews one lease. */
  leaseKeepAlive(
    options?: ICallOptions,
  ): Promise<IDuplexStream<M.ILeaseKeepAliveRequest, M.ILeaseKeepAliveResponse>> {
    const context = { service: "Lease", method: "leaseKeepAlive", isStream: true } as const;
    return this.client.withConnection("Lease", ({ client, metadata }) =>
      client.leaseKeepAlive(
        metadata,
        resolveCallOptions(options, this.client.callOptionsFactory, context),
      ),
    );
  }
}

/** The calls of the Cluster service, which list and change the members. */
export class ClusterClient extends ServiceClient {
  memberAdd(req: A.IMemberAddRequest, options?: ICallOptions): Promise<A.IMemberAddResponse> {
    return this.client.exec("Cluster", "memberAdd", req, options);
  }

  memberRemove(
    req: A.IMemberRemoveRequest,
    options?: ICallOptions,
  ): Promise<A.IMemberRemoveResponse> {
    return this.client.exec("Cluster", "memberRemove", req, options);
  }

  memberUpdate(
    req: A.IMemberUpdateRequest,
    options?: ICallOptions,
  ): Promise<A.IMemberUpdateResponse> {
    return this.client.exec("Cluster", "memberUpdate", req, options);
  }

  memberList(req: A.IMemberListRequest, options?: ICallOptions): Promise<A.IMemberListResponse> {
    return this.client.exec("Cluster", "memberList", req, options);
  }

  memberPromote(
    req: A.IMemberPromoteRequest,
    options?: ICallOptions,
  ): Promise<A.IMemberPromoteResponse> {
    return this.client.exec("Cluster", "memberPromote", req, options);
  }
}

/** The calls of the Maintenance service. They go to the member that the client is connected to. */
export class MaintenanceClient extends ServiceClient {
  alarm(req: A.IAlarmRequest, options?: ICallOptions): Promise<A.IAlarmResponse> {
    return this.client.exec("Maintenance", "alarm", req, options);
  }

  status(options?: ICallOptions): Promise<A.IStatusResponse> {
    return this.client.exec("Maintenance", "status", {}, options);
  }

  defragment(options?: ICallOptions): Promise<A.IDefragmentResponse> {
    return this.client.exec("Maintenance", "defragment", {}, options);
  }

  hash(options?: ICallOptions): Promise<A.IHashResponse> {
    return this.client.exec("Maintenance", "hash", {}, options);
  }

  hashKV(req: A.IHashKVRequest, options?: ICallOptions): Promise<A.IHashKVResponse> {
    return this.client.exec("Maintenance", "hashKV", req, options);
  }

  moveLeader(req: A.IMoveLeaderRequest, options?: ICallOptions): Promise<A.IMoveLeaderResponse> {
    return this.client.exec("Maintenance", "moveLeader", req, options);
  }

  downgrade(req: A.IDowngradeRequest, options?: ICallOptions): Promise<A.IDowngradeResponse> {
    return this.client.exec("Maintenance", "downgrade", req, options);
  }

  /** Opens a stream that emits the chunks of the database file as they arrive. */
  snapshot(options?: ICallOptions): Promise<IResponseStream<A.ISnapshotResponse>> {
    const context = { service: "Maintenance", method: "snapshot", isStream: true } as const;
    return this.client.withConnection("Maintenance", ({ client, metadata }) =>
      client.snapshot(
        metadata,
        resolveCallOptions(options, this.client.callOptionsFactory, context),
        {},
      ),
    );
  }
}

/** The calls of the Auth service: users, roles and authentication. */
export class AuthClient extends ServiceClient {
  authEnable(options?: ICallOptions): Promise<A.IAuthEnableResponse> {
    return this.client.exec("Auth", "authEnable", {}, options);
  }

  authDisable(options?: ICallOptions): Promise<A.IAuthDisableResponse> {
    return this.client.exec("Auth", "authDisable", {}, options);
  }

  authStatus(options?: ICallOptions): Promise<A.IAuthStatusResponse> {
    return this.client.exec("Auth", "authStatus", {}, options);
  }

  authenticate(
    req: A.IAuthenticateRequest,
    options?: ICallOptions,
  ): Promise<A.IAuthenticateResponse> {
    return this.client.exec("Auth", "authenticate", req, options);
  }

  userAdd(req: A.IAuthUserAddRequest, options?: ICallOptions): Promise<A.IAuthUserAddResponse> {
    return this.client.exec("Auth", "userAdd", req, options);
  }

  userGet(req: A.IAuthUserGetRequest, options?: ICallOptions): Promise<A.IAuthUserGetResponse> {
    return this.client.exec("Auth", "userGet", req, options);
  }

  userList(options?: ICallOptions): Promise<A.IAuthUserListResponse> {
    return this.client.exec("Auth", "userList", {}, options);
  }

  userDelete(
    req: A.IAuthUserDeleteRequest,
    options?: ICallOptions,
  ): Promise<A.IAuthUserDeleteResponse> {
    return this.client.exec("Auth", "userDelete", req, options);
  }

  userChangePassword(
    req: A.IAuthUserChangePasswordRequest,
    options?: ICallOptions,
  ): Promise<A.IAuthUserChangePasswordResponse> {
    return this.client.exec("Auth", "userChangePassword", req, options);
  }

  userGrantRole(
    req: A.IAuthUserGrantRoleRequest,
    options?: ICallOptions,
  ): Promise<A.IAuthUserGrantRoleResponse> {
    return this.client.exec("Auth", "userGrantRole", req, options);
  }

  userRevokeRole(
    req: A.IAuthUserRevokeRoleRequest,
    options?: ICallOptions,
  ): Promise<A.IAuthUserRevokeRoleResponse> {
    return this.client.exec("Auth", "userRevokeRole", req, options);
  }

  roleAdd(req: A.IAuthRoleAddRequest, options?: ICallOptions): Promise<A.IAuthRoleAddResponse> {
    return this.client.exec("Auth", "roleAdd", req, options);
  }

  roleGet(req: A.IAuthRoleGetRequest, options?: ICallOptions): Promise<A.IAuthRoleGetResponse> {
    return this.client.exec("Auth", "roleGet", req, options);
  }

  roleList(options?: ICallOptions): Promise<A.IAuthRoleListResponse> {
    return this.client.exec("Auth", "roleList", {}, options);
  }

  roleDelete(
    req: A.IAuthRoleDeleteRequest,
    options?: ICallOptions,
  ): Promise<A.IAuthRoleDeleteResponse> {
    return this.client.exec("Auth", "roleDelete", req, options);
  }

  roleGrantPermission(
    req: A.IAuthRoleGrantPermissionRequest,
    options?: ICallOptions,
  ): Promise<A.IAuthRoleGrantPermissionResponse> {
    return this.client.exec("Auth", "roleGrantPermission", req, options);
  }

  roleRevokePermission(
    req: A.IAuthRoleRevokePermissionRequest,
    options?: ICallOptions,
  ): Promise<A.IAuthRoleRevokePermissionResponse> {
    return this.client.exec("Auth", "roleRevokePermission", req, options);
  }
}

/** The client classes, by the names of their services. */
export const Services = {
  KV: KVClient,
  Watch: WatchClient,
  Lease: LeaseClient,
  Cluster: ClusterClient,
  Maintenance: MaintenanceClient,
  Auth: AuthClient,
};

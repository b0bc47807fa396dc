/**
 * The option `defaultCallOptions` of `walnut/etcd3` may be a function, which receives a description
 * of each call. This file has the type of that description, for each method of each service.
 */
import type {
  IAlarmRequest,
  IAuthenticateRequest,
  IAuthRoleAddRequest,
  IAuthRoleDeleteRequest,
  IAuthRoleGetRequest,
  IAuthRoleGrantPermissionRequest,
  IAuthRoleRevokePermissionRequest,
  IAuthUserAddRequest,
  IAuthUserChangePasswordRequest,
  IAuthUserDeleteRequest,
  IAuthUserGetRequest,
  IAuthUserGrantRoleRequest,
  IAuthUserRevokeRoleRequest,
  IDowngradeRequest,
  IHashKVRequest,
  IMemberAddRequest,
  IMemberListRequest,
  IMemberPromoteRequest,
  IMemberRemoveRequest,
  IMemberUpdateRequest,
  IMoveLeaderRequest,
} from "./admin-messages.ts";
import type {
  ICompactionRequest,
  IDeleteRangeRequest,
  ILeaseGrantRequest,
  ILeaseRevokeRequest,
  ILeaseTimeToLiveRequest,
  IPutRequest,
  IRangeRequest,
  ITxnRequest,
} from "./messages.ts";

/** The request type of each unary call, or `undefined` if the request has no fields. */
interface UnaryRequests {
  KV: {
    range: IRangeRequest;
    put: IPutRequest;
    deleteRange: IDeleteRangeRequest;
    txn: ITxnRequest;
    compact: ICompactionRequest;
  };
  Lease: {
    leaseGrant: ILeaseGrantRequest;
    leaseRevoke: ILeaseRevokeRequest;
    leaseTimeToLive: ILeaseTimeToLiveRequest;
    leaseLeases: undefined;
  };
  Cluster: {
    memberAdd: IMemberAddRequest;
    memberRemove: IMemberRemoveRequest;
    memberUpdate: IMemberUpdateRequest;
    memberList: IMemberListRequest;
    memberPromote: IMemberPromoteRequest;
  };
  Maintenance: {
    alarm: IAlarmRequest;
    status: undefined;
    defragment: undefined;
    hash: undefined;
    hashKV: IHashKVRequest;
    moveLeader: IMoveLeaderRequest;
    downgrade: IDowngradeRequest;
  };
  Auth: {
    authEnable: undefined;
    authDisable: undefined;
    authStatus: undefined;
    authenticate: IAuthenticateRequest;
    userAdd: IAuthUserAddRequest;
    userGet: IAuthUserGetRequest;
    userList: undefined;
    userDelete: IAuthUserDeleteRequest;
    userChangePassword: IAuthUserChangePasswordRequest;
    userGrantRole: IAuthUserGrantRoleRequest;
    userRevokeRole: IAuthUserRevokeRoleRequest;
    roleAdd: IAuthRoleAddRequest;
    roleGet: IAuthRoleGetRequest;
    roleList: undefined;
    roleDelete: IAuthRoleDeleteRequest;
    roleGrantPermission: IAuthRoleGrantPermissionRequest;
    roleRevokePermission: IAuthRoleRevokePermissionRequest;
  };
}

/** A union with one member for each method in `UnaryRequests`. */
type UnaryContext = {
  [Service in keyof UnaryRequests]: {
    [Method in keyof UnaryRequests[Service]]: UnaryRequests[Service][Method] extends undefined
      ? { service: Service; method: Method; isStream: false }
      : {
          service: Service;
          method: Method;
          isStream: false;
          params: UnaryRequests[Service][Method];
        };
  }[keyof UnaryRequests[Service]];
}[keyof UnaryRequests];

/** Describes a call by its service and its method, and by its request if that has fields. */
export type CallContext =
  | UnaryContext
  | { service: "Watch"; method: "watch"; isStream: true }
  | { service: "Lease"; method: "leaseKeepAlive"; isStream: true }
  | { service: "Maintenance"; method: "snapshot"; isStream: true };

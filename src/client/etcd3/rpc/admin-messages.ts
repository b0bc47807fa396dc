/** Types of the messages of the Cluster, Maintenance and Auth services, in the form of npm `etcd3`. */
import type { AlarmAction, AlarmType, DowngradeAction, Permission } from "./enums.ts";
import type { Int64, IResponseHeader } from "./messages.ts";

/** A response that only has a header. */
interface HeaderOnly {
  header: IResponseHeader;
}

/** A request without fields. */
type Empty = object;

export interface IMember {
  ID: string;
  name: string;
  peerURLs: string[];
  clientURLs: string[];
  isLearner: boolean;
}

/** A response that lists the members as they are after the call. */
interface Members extends HeaderOnly {
  members: IMember[];
}

export interface IMemberAddRequest {
  peerURLs?: string[];
  isLearner?: boolean;
}

export interface IMemberAddResponse extends Members {
  member: IMember;
}

export interface IMemberRemoveRequest {
  ID?: Int64;
}

export type IMemberRemoveResponse = Members;

export interface IMemberUpdateRequest {
  ID?: Int64;
  peerURLs?: string[];
}

export type IMemberUpdateResponse = Members;

export interface IMemberListRequest {
  linearizable?: boolean;
}

export type IMemberListResponse = Members;

export interface IMemberPromoteRequest {
  ID?: Int64;
}

export type IMemberPromoteResponse = Members;

export type IHashRequest = Empty;

export interface IHashResponse extends HeaderOnly {
  hash: string;
}

export interface IHashKVRequest {
  revision?: Int64;
}

export interface IHashKVResponse extends HeaderOnly {
  hash: string;
  compact_revision: string;
}

export type ISnapshotRequest = Empty;

export interface ISnapshotResponse extends HeaderOnly {
  remaining_bytes: string;
  /** The next part of the database file. */
  blob: Buffer;
}

export type IDefragmentRequest = Empty;
export type IDefragmentResponse = HeaderOnly;

export interface IMoveLeaderRequest {
  targetID?: Int64;
}

export type IMoveLeaderResponse = HeaderOnly;

export interface IAlarmRequest {
  action?: AlarmAction | keyof typeof AlarmAction;
  /** The ID of the member, or 0 for all members. */
  memberID?: Int64;
  alarm?: AlarmType | keyof typeof AlarmType;
}

export interface IAlarmMember {
  memberID: string;
  alarm: keyof typeof AlarmType;
}

export interface IAlarmResponse extends HeaderOnly {
  alarms: IAlarmMember[];
}

export interface IDowngradeRequest {
  action?: DowngradeAction | keyof typeof DowngradeAction;
  version?: string;
}

export interface IDowngradeResponse extends HeaderOnly {
  version: string;
}

export type IStatusRequest = Empty;

export interface IStatusResponse extends HeaderOnly {
  version: string;
  dbSize: string;
  leader: string;
  raftIndex: string;
  raftTerm: string;
  raftAppliedIndex: string;
  errors: string[];
  dbSizeInUse: string;
  isLearner: boolean;
}

export type IAuthEnableRequest = Empty;
export type IAuthDisableRequest = Empty;
export type IAuthStatusRequest = Empty;
export type IAuthUserListRequest = Empty;
export type IAuthRoleListRequest = Empty;

export interface IAuthenticateRequest {
  name?: string;
  password?: string;
}

export interface IUserAddOptions {
  no_password?: boolean;
}

export interface IAuthUserAddRequest {
  name?: string;
  password?: string;
  options?: IUserAddOptions;
}

export interface IAuthUserGetRequest {
  name?: string;
}

export interface IAuthUserDeleteRequest {
  name?: string;
}

export interface IAuthUserChangePasswordRequest {
  name?: string;
  password?: string;
}

export interface IAuthUserGrantRoleRequest {
  user?: string;
  role?: string;
}

export interface IAuthUserRevokeRoleRequest {
  name?: string;
  role?: string;
}

export interface IAuthRoleAddRequest {
  name?: string;
}

export interface IAuthRoleGetRequest {
  role?: string;
}

export interface IAuthRoleDeleteRequest {
  role?: string;
}

export interface IAuthRoleGrantPermissionRequest {
  name?: string;
  perm?: IPermission;
}

export interface IAuthRoleRevokePermissionRequest {
  role?: string;
  key?: Buffer;
  range_end?: Buffer;
}

export type IAuthEnableResponse = HeaderOnly;
export type IAuthDisableResponse = HeaderOnly;

export interface IAuthStatusResponse extends HeaderOnly {
  enabled: boolean;
  authRevision: string;
}

export interface IAuthenticateResponse extends HeaderOnly {
  token: string;
}

export type IAuthUserAddResponse = HeaderOnly;

export interface IAuthUserGetResponse extends HeaderOnly {
  roles: string[];
}

export type IAuthUserDeleteResponse = HeaderOnly;
export type IAuthUserChangePasswordResponse = HeaderOnly;
export type IAuthUserGrantRoleResponse = HeaderOnly;
export type IAuthUserRevokeRoleResponse = HeaderOnly;
export type IAuthRoleAddResponse = HeaderOnly;

export interface IAuthRoleGetResponse extends HeaderOnly {
  perm: IPermission[];
}

export interface IAuthRoleListResponse extends HeaderOnly {
  roles: string[];
}

export interface IAuthUserListResponse extends HeaderOnly {
  users: string[];
}

export type IAuthRoleDeleteResponse = HeaderOnly;
export type IAuthRoleGrantPermissionResponse = HeaderOnly;
export type IAuthRoleRevokePermissionResponse = HeaderOnly;

export interface IPermission {
  permType: keyof typeof Permission;
  key: Buffer;
  range_end: Buffer;
}

/** A stored user. */
export interface IUser {
  name?: Buffer;
  password?: Buffer;
  roles?: string[];
  options?: IUserAddOptions;
}

/** A stored role. */
export interface IRole {
  name?: Buffer;
  keyPermission?: IPermission[];
}

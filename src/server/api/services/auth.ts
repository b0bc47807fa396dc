/**
 * etcd's Auth service. The member proposes the request of each method as a log entry, even if the
 * method only reads. Authenticate is handled apart, because the member first checks its password.
 */
import {
  AuthDisableRequest,
  AuthDisableResponse,
  AuthEnableRequest,
  AuthEnableResponse,
  AuthenticateRequest,
  AuthenticateResponse,
  AuthRoleAddRequest,
  AuthRoleAddResponse,
  AuthRoleDeleteRequest,
  AuthRoleDeleteResponse,
  AuthRoleGetRequest,
  AuthRoleGetResponse,
  AuthRoleGrantPermissionRequest,
  AuthRoleGrantPermissionResponse,
  AuthRoleListRequest,
  AuthRoleListResponse,
  AuthRoleRevokePermissionRequest,
  AuthRoleRevokePermissionResponse,
  AuthStatusRequest,
  AuthStatusResponse,
  AuthUserAddRequest,
  AuthUserAddResponse,
  AuthUserChangePasswordRequest,
  AuthUserChangePasswordResponse,
  AuthUserDeleteRequest,
  AuthUserDeleteResponse,
  AuthUserGetRequest,
  AuthUserGetResponse,
  AuthUserGrantRoleRequest,
  AuthUserGrantRoleResponse,
  AuthUserListRequest,
  AuthUserListResponse,
  AuthUserRevokeRoleRequest,
  AuthUserRevokeRoleResponse,
} from "../../../base/proto/generated/etcdserverpb/auth.ts";
import type { AuthRequestKind, AuthRequests } from "../../member/contract.ts";
import {
  type Codec,
  type HandlerEntry,
  type ServiceDependencies,
  unary,
} from "../request-handling.ts";

export function authHandlers(dependencies: ServiceDependencies): HandlerEntry[] {
  const { auth } = dependencies.member;

  /** Builds the handler of a method whose request becomes the field `kind` of a log entry. */
  const replicated = <Kind extends AuthRequestKind>(
    method: string,
    kind: Kind,
    requestCodec: Codec<AuthRequests[Kind]["request"]>,
    responseCodec: Pick<Codec<AuthRequests[Kind]["response"]>, "encode">,
  ): HandlerEntry => [
    `/etcdserverpb.Auth/${method}`,
    unary(dependencies, requestCodec, responseCodec, (request, context) =>
      auth.call(kind, request, context),
    ),
  ];

  return [
    [
      "/etcdserverpb.Auth/Authenticate",
      unary(dependencies, AuthenticateRequest, AuthenticateResponse, (request, context) =>
        auth.authenticate(request, context),
      ),
    ],
    replicated("AuthEnable", "authEnable", AuthEnableRequest, AuthEnableResponse),
    replicated("AuthDisable", "authDisable", AuthDisableRequest, AuthDisableResponse),
    replicated("AuthStatus", "authStatus", AuthStatusRequest, AuthStatusResponse),
    replicated("UserAdd", "authUserAdd", AuthUserAddRequest, AuthUserAddResponse),
    replicated("UserGet", "authUserGet", AuthUserGetRequest, AuthUserGetResponse),
    replicated("UserList", "authUserList", AuthUserListRequest, AuthUserListResponse),
    replicated("UserDelete", "authUserDelete", AuthUserDeleteRequest, AuthUserDeleteResponse),
    replicated(
      "UserChangePassword",
      "authUserChangePassword",
      AuthUserChangePasswordRequest,
      AuthUserChangePasswordResponse,
    ),
    replicated(
      "UserGrantRole",
      "authUserGrantRole",
      AuthUserGrantRoleRequest,
      AuthUserGrantRoleResponse,
    ),
    replicated(
      "UserRevokeRole",
      "authUserRevokeRole",
      AuthUserRevokeRoleRequest,
      AuthUserRevokeRoleResponse,
    ),
    replicated("RoleAdd", "authRoleAdd", AuthRoleAddRequest, AuthRoleAddResponse),
    replicated("RoleGet", "authRoleGet", AuthRoleGetRequest, AuthRoleGetResponse),
    replicated("RoleList", "authRoleList", AuthRoleListRequest, AuthRoleListResponse),
    replicated("RoleDelete", "authRoleDelete", AuthRoleDeleteRequest, AuthRoleDeleteResponse),
    replicated(
      "RoleGrantPermission",
      "authRoleGrantPermission",
      AuthRoleGrantPermissionRequest,
      AuthRoleGrantPermissionResponse,
    ),
    replicated(
      "RoleRevokePermission",
      "authRoleRevokePermission",
      AuthRoleRevokePermissionRequest,
      AuthRoleRevokePermissionResponse,
    ),
  ];
}

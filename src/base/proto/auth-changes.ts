/**
 * The fields of `InternalRaftRequest` whose requests change users or roles, or turn authentication
 * on or off.
 */
export const AUTH_CHANGES = [
  "authEnable",
  "authDisable",
  "authUserAdd",
  "authUserDelete",
  "authUserChangePassword",
  "authUserGrantRole",
  "authUserRevokeRole",
  "authRoleAdd",
  "authRoleDelete",
  "authRoleGrantPermission",
  "authRoleRevokePermission",
] as const;

/**
 * Maps the gateway's paths to gRPC methods. All are called with POST. The paths are those of etcd
 * 3.5; `/v3/kv/lease/...` are older aliases, and `/v3beta/` is an alias of `/v3/`.
 */
import { invariant } from "../../base/errors.ts";
import { type Method, methodOf } from "../../base/proto/descriptors.ts";

/** For each gRPC service, the paths below `/v3/` with the names of their methods. */
const SERVICES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "etcdserverpb.KV": {
    "kv/range": "Range",
    "kv/put": "Put",
    "kv/deleterange": "DeleteRange",
    "kv/txn": "Txn",
    "kv/compaction": "Compact",
  },
  "etcdserverpb.Watch": { watch: "Watch" },
  "etcdserverpb.Lease": {
    "lease/grant": "LeaseGrant",
    "lease/revoke": "LeaseRevoke",
    "kv/lease/revoke": "LeaseRevoke",
    "lease/keepalive": "LeaseKeepAlive",
    "lease/timetolive": "LeaseTimeToLive",
    "kv/lease/timetolive": "LeaseTimeToLive",
    "lease/leases": "LeaseLeases",
    "kv/lease/leases": "LeaseLeases",
  },
  "etcdserverpb.Cluster": {
    "cluster/member/add": "MemberAdd",
    "cluster/member/remove": "MemberRemove",
    "cluster/member/update": "MemberUpdate",
    "cluster/member/list": "MemberList",
    "cluster/member/promote": "MemberPromote",
  },
  "etcdserverpb.Maintenance": {
    "maintenance/alarm": "Alarm",
    "maintenance/status": "Status",
    "maintenance/defragment": "Defragment",
    "maintenance/hash": "Hash",
    "maintenance/hashkv": "HashKV",
    "maintenance/snapshot": "Snapshot",
    "maintenance/transfer-leadership": "MoveLeader",
    "maintenance/downgrade": "Downgrade",
  },
  "etcdserverpb.Auth": {
    "auth/enable": "AuthEnable",
    "auth/disable": "AuthDisable",
    "auth/status": "AuthStatus",
    "auth/authenticate": "Authenticate",
    "auth/user/add": "UserAdd",
    "auth/user/get": "UserGet",
    "auth/user/list": "UserList",
    "auth/user/delete": "UserDelete",
    "auth/user/changepw": "UserChangePassword",
    "auth/user/grant": "UserGrantRole",
    "auth/user/revoke": "UserRevokeRole",
    "auth/role/add": "RoleAdd",
    "auth/role/get": "RoleGet",
    "auth/role/list": "RoleList",
    "auth/role/delete": "RoleDelete",
    "auth/role/grant": "RoleGrantPermission",
    "auth/role/revoke": "RoleRevokePermission",
  },
  "v3lockpb.Lock": { "lock/lock": "Lock", "lock/unlock": "Unlock" },
  "v3electionpb.Election": {
    "election/campaign": "Campaign",
    "election/proclaim": "Proclaim",
    "election/leader": "Leader",
    "election/observe": "Observe",
    "election/resign": "Resign",
  },
};

/** A gRPC method, with the types of its request and its response. */
export interface GatewayRoute extends Method {
  /** The path of the gRPC handler, such as `/etcdserverpb.KV/Put`. */
  readonly path: string;
}

const PREFIX = "/v3/";
const OLD_PREFIX = "/v3beta/";

function makeRoutes(): ReadonlyMap<string, GatewayRoute> {
  const routes = new Map<string, GatewayRoute>();
  for (const [service, methodNames] of Object.entries(SERVICES)) {
    for (const [httpPath, methodName] of Object.entries(methodNames)) {
      const path = `/${service}/${methodName}`;
      const method = methodOf(path);
      invariant(method !== undefined, () => `${path} is in the definitions`);
      routes.set(`${PREFIX}${httpPath}`, { path, ...method });
    }
  }
  return routes;
}

let cachedRoutes: ReadonlyMap<string, GatewayRoute> | undefined;

/**
 * Returns the route of each HTTP path, such as `/v3/kv/put`. Building the table takes a few
 * milliseconds, and most members never get a request for the gateway. So the first call builds it,
 * and not the start.
 */
export function gatewayRoutes(): ReadonlyMap<string, GatewayRoute> {
  cachedRoutes ??= makeRoutes();
  return cachedRoutes;
}

/**
 * Returns a path with the prefix `/v3/`, as `gatewayRoutes` has it. Returns undefined if the path
 * has neither prefix of the gateway.
 */
export function gatewayPath(path: string): string | undefined {
  if (path.startsWith(PREFIX)) return path;
  return path.startsWith(OLD_PREFIX) ? `${PREFIX}${path.slice(OLD_PREFIX.length)}` : undefined;
}

/**
 * Reads the users and roles of a running cluster through etcd's Auth service, for `walnut auth
 * import` and `walnut auth export`.
 */
import { AuthDefinition } from "../../../base/proto/generated/etcdserverpb/auth.ts";
import type { Client } from "../../../client/client.ts";
import { RpcError } from "../../../client/errors.ts";
import { ImportError } from "../errors.ts";
import {
  type Access,
  ACCESS_TYPES,
  hasAnyKey,
  type Permissions,
  permissionsOf,
  ROOT,
} from "./access.ts";

const { methods } = AuthDefinition;

/** Each of these reads goes through the raft log, so concurrent reads share one disk sync. */
const CONCURRENT_READS = 32;

/** The users and roles of a cluster at one auth revision, and the facts that `checkSteps` needs. */
export interface ClusterAccess {
  readonly access: Access;
  readonly clusterId: bigint;
  /** The revision of the auth store. Each change of a user or a role increments it. */
  readonly authRevision: number;
  readonly isAuthEnabled: boolean;
  readonly hasRootUser: boolean;
}

/**
 * Reads all users and roles. The service has no transactions, so the auth revision is read before
 * and after, to show that all reads saw the same state.
 *
 * @throws ImportError if the state has changed or the caller is no administrator, or RpcError
 */
export async function readCluster(client: Client): Promise<ClusterAccess> {
  try {
    const { header, enabled, authRevision } = await client.auth(methods.authStatus, {});
    const { users: userNames } = await client.auth(methods.userList, {});
    const { roles: roleNames } = await client.auth(methods.roleList, {});
    const users = await readEachExceptRoot(userNames, (name) => readRolesOfUser(client, name));
    const roles = await readEachExceptRoot(roleNames, (name) => readPermissions(client, name));
    if ((await readAuthRevision(client)) !== authRevision) throw changedWhileReadingError();

    return {
      access: { users, roles },
      clusterId: BigInt.asUintN(64, header!.clusterId),
      authRevision,
      isAuthEnabled: enabled,
      hasRootUser: userNames.includes(ROOT),
    };
  } catch (cause) {
    if (!(cause instanceof RpcError) || !cause.text.endsWith("permission denied")) throw cause;
    const finding = "only a user with the role root may read the users and roles";
    const advice = "connect as such a user; `walnut certificate NAME --role root` adds one";
    throw new ImportError("IMPORT_REFUSED", { finding, advice }, { cause });
  }
}

export async function readAuthRevision(client: Client): Promise<number> {
  const { authRevision } = await client.auth(methods.authStatus, {});
  return authRevision;
}

/** Reads the permissions of a role, without the permissions that allow nothing. */
export async function readPermissions(client: Client, role: string): Promise<Permissions> {
  const { perm } = await client.auth(methods.roleGet, { role });
  // The protocol can carry other numbers than the three types, and such a type allows nothing.
  const effective = perm.filter(
    (permission) => permission.permType in ACCESS_TYPES && hasAnyKey(permission),
  );
  return permissionsOf(
    effective.map(({ permType, key, rangeEnd }) => ({
      type: ACCESS_TYPES[permType],
      key,
      rangeEnd,
    })),
  );
}

async function readRolesOfUser(client: Client, name: string): Promise<Set<string>> {
  const { roles } = await client.auth(methods.userGet, { name });
  return new Set(roles);
}

/** Calls `read` for each name except root, several at a time, and returns the results by name. */
async function readEachExceptRoot<Value>(
  names: readonly string[],
  read: (name: string) => Promise<Value>,
): Promise<Map<string, Value>> {
  const values = new Map<string, Value>();
  const wanted = names.filter((name) => name !== ROOT);
  for (let start = 0; start < wanted.length; start += CONCURRENT_READS) {
    const batch = wanted.slice(start, start + CONCURRENT_READS);
    await Promise.all(batch.map(async (name) => values.set(name, await read(name))));
  }
  return values;
}

function changedWhileReadingError(): ImportError {
  const finding = "somebody has changed the users or roles while they were read";
  return new ImportError("IMPORT_CONFLICT", { finding, advice: "run the command again" });
}

/**
 * Reads all users of a running cluster, with their roles, permissions and certificates. The web
 * page of `walnut open` requests this as the view `users`.
 */
import { escapeLine } from "../../../../base/display/control-characters.ts";
import { wallNow } from "../../../../base/platform/node/real-time.ts";
import { AuthDefinition } from "../../../../base/proto/generated/etcdserverpb/auth.ts";
import type { Client } from "../../../../client/client.ts";
import type { KeyWording } from "../../dependencies.ts";
import type { CertificateView, UsersView } from "../views.ts";
import { callInBatches, readPermissionsOfRoles, readRolesOfUser } from "./roles.ts";

const { userList, authStatus } = AuthDefinition.methods;

/**
 * A certificate and its user. It was issued by the certificate authority in the cluster directory,
 * which is the directory that `--cluster-dir` names.
 */
export interface IssuedCertificate extends CertificateView {
  readonly user: string;
}

/**
 * @param certificates the issued certificates, the oldest first; undefined without a cluster
 *   directory
 * @throws RpcError, also if the client's user may not list the users
 */
export async function readUsersView(
  wording: KeyWording,
  client: Client,
  certificates: readonly IssuedCertificate[] | undefined,
): Promise<UsersView> {
  const time = wallNow();

  // 1. Read the users and their roles.
  const [{ users }, { enabled }] = await Promise.all([
    client.auth(userList, {}),
    client.auth(authStatus, {}),
  ]);
  const roleLists = await callInBatches(users, (name) => readRolesOfUser(client, name));
  const rolesByUser = new Map(users.map((name, i) => [name, roleLists[i]]));

  // 2. Read each role once. The role root allows everything, whatever permissions it lists.
  const grantedRoles = new Set(roleLists.flatMap((roleList) => roleList ?? []));
  const roles = [...grantedRoles].filter((role) => role !== "root");
  const permissionLists = await readPermissionsOfRoles(wording, client, roles);
  const permissionsByRole = new Map(roles.map((role, i) => [role, permissionLists[i]]));

  // 3. List the users, and then the names that only certificates have.
  const allCertificates = certificates ?? [];
  const names = new Set([...users, ...allCertificates.map(({ user }) => user)]);
  return {
    time,
    isAuthEnabled: enabled,
    hasRecord: certificates !== undefined,
    users: [...names].map((name) => {
      const userRoles = rolesByUser.get(name);
      return {
        name: escapeLine(name),
        exists: userRoles !== undefined,
        roles: (userRoles ?? []).map(escapeLine),
        permissions: (userRoles ?? []).flatMap((role) => permissionsByRole.get(role) ?? []),
        certificates: allCertificates.filter(({ user }) => user === name).toReversed(),
      };
    }),
  };
}

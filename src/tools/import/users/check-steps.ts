/**
 * Checks the steps that `walnut auth import` has planned, each of which changes a user or a role.
 * It rejects them if they would lock out the user who runs the command (the caller), or would
 * restore access that an administrator has withdrawn. It does no I/O.
 */
import { shellWord } from "../../../base/display/shell-word.ts";
import { ImportError } from "../errors.ts";
import { ROOT } from "./access.ts";
import type { Step } from "./plan-steps.ts";
import type { ClusterAccess } from "./read-cluster.ts";
import type { UsersFile } from "./read-file.ts";

/**
 * Returns if the steps are safe to apply.
 *
 * @param caller the user of the command's password or certificate, if it has either
 * @throws ImportError `IMPORT_REFUSED`
 */
export function checkSteps(
  steps: readonly Step[],
  cluster: ClusterAccess,
  file: UsersFile,
  caller: string | undefined,
): void {
  if (file.listsRootUser && !cluster.hasRootUser) {
    reject(
      "the cluster has no user root, which needs a password",
      "add it with `walnut user add root`",
    );
  }

  for (const step of steps) {
    if (step.kind === "create user") checkNewUser(step.user, cluster);
    const dropsRootRole =
      step.kind === "delete user" || (step.kind === "revoke role" && step.role === ROOT);
    if (dropsRootRole && isAdministrator(step.user, cluster)) {
      checkRemovedAdministrator(step.user, cluster, caller);
    }
  }
}

/**
 * Rejects the creation of a user that may have been deleted on purpose. After `walnut user delete`,
 * the user's certificates no longer work, and the role with the user's name remains. So a role
 * without its user is a sign of such a deletion. A job that imports the unchanged file afterwards
 * must not make those certificates work again.
 */
function checkNewUser(user: string, { access }: ClusterAccess): void {
  if (!access.roles.has(user)) return;
  reject(
    `the cluster has a role ${user} but no such user. If the user was deleted, creating it again would make its old certificates work again`,
    `remove the user from the file, or add it yourself with \`walnut user add ${shellWord(user)} --no-password\``,
  );
}

/** Rejects taking the role root from a user who is, or may be, the caller. */
function checkRemovedAdministrator(
  user: string,
  cluster: ClusterAccess,
  caller: string | undefined,
): void {
  if (user === caller) {
    reject(
      `the plan takes the role root away from ${user}, who runs this command`,
      `list ${user} with that role in the file, or connect as another administrator`,
    );
  }

  // The server may see another user than `caller`: a token does not show its user, and a proxy may
  // connect with another certificate.
  const isCallerKnown = caller !== undefined && isAdministrator(caller, cluster);
  if (cluster.isAuthEnabled && !isCallerKnown) {
    reject(
      `the plan takes the role root away from ${user}, who may be the user of this connection`,
      "connect with --user, or with the certificate of another administrator",
    );
  }
}

function isAdministrator(user: string, { access }: ClusterAccess): boolean {
  return user === ROOT || access.users.get(user)?.has(ROOT) === true;
}

function reject(finding: string, advice: string): never {
  throw new ImportError("IMPORT_REFUSED", {
    finding: `nothing was written, because ${finding}`,
    advice,
  });
}

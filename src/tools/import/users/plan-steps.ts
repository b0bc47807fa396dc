/**
 * Plans the steps that make the users and roles of a cluster equal to those of a file
 * (docs/operate/import.md#users-and-roles). `walnut auth import` calls `readUsersFile` and
 * `readCluster` first, and then `planSteps`, `orderSteps`, `checkSteps` and `applySteps`. Planning
 * does no I/O.
 */
import { type Access, type Permission, type Permissions, sortedByName, unionOf } from "./access.ts";

/** One change of a user or a role. */
export type Step =
  | { readonly kind: "create user" | "delete user"; readonly user: string }
  | { readonly kind: "create role" | "delete role"; readonly role: string }
  | { readonly kind: "grant role" | "revoke role"; readonly user: string; readonly role: string }
  /**
   * `reduce permission` narrows a `readwrite` permission to `permission.type`, which is `read` or
   * `write`.
   */
  | {
      readonly kind: "grant permission" | "revoke permission" | "reduce permission";
      readonly role: string;
      readonly permission: Permission;
    };

/** What happens to the cluster's users and roles that the file does not list. */
export type UnlistedPolicy = "keep" | "prune";

/**
 * The order of the kinds of steps, as far as `order-steps.ts` lets no step wait. Users lose their
 * roles first, so that even an interrupted import has locked the leavers out.
 *
 * A user is created before the role of the same name, and deleted before that role. If only the
 * role exists, `check-steps.ts` assumes that the user was deleted on purpose, and does not create
 * it again. So an interrupted import must not leave only the role of a listed user.
 */
const STEP_ORDER: readonly Step["kind"][] = [
  "delete user",
  "revoke role",
  "delete role",
  "create user",
  "create role",
  "grant permission",
  "grant role",
  "revoke permission",
  "reduce permission",
];

/**
 * Returns the steps from the cluster's access (`present`) to the file's (`listed`). Only
 * `orderSteps` makes them safe to apply.
 */
export function planSteps(present: Access, listed: Access, unlisted: UnlistedPolicy): Step[] {
  const wanted = unlisted === "prune" ? withRolesNamedAfterUsers(listed, present) : listed;
  const steps = [
    ...sortedByName(wanted.users).flatMap(([user, roles]) =>
      userSteps(user, present.users.get(user), roles),
    ),
    ...sortedByName(wanted.roles).flatMap(([role, permissions]) =>
      roleSteps(role, present.roles.get(role), permissions),
    ),
    ...(unlisted === "prune" ? deletionSteps(present, wanted) : []),
  ];
  // The sort is stable, so the steps of each kind stay sorted by name.
  return steps.sort((a, b) => STEP_ORDER.indexOf(a.kind) - STEP_ORDER.indexOf(b.kind));
}

/**
 * Adds each unlisted role of the cluster that has the name of a listed user, without permissions.
 * Pruning then empties such a role, and does not delete it. `walnut certificate` adds such a role
 * so that, if the user is deleted, the remaining role shows that the name must not be used again.
 */
function withRolesNamedAfterUsers(listed: Access, present: Access): Access {
  const roles = new Map(listed.roles);
  for (const user of listed.users.keys()) {
    if (present.roles.has(user) && !roles.has(user)) roles.set(user, new Map());
  }
  return { users: listed.users, roles };
}

/** Returns the steps that give a user exactly the wanted roles. A new user has no `present`. */
function userSteps(
  user: string,
  present: ReadonlySet<string> | undefined,
  wanted: ReadonlySet<string>,
): Step[] {
  const steps: Step[] = present === undefined ? [{ kind: "create user", user }] : [];
  const presentRoles = present ?? new Set<string>();
  for (const role of [...wanted.difference(presentRoles)].sort()) {
    steps.push({ kind: "grant role", user, role });
  }
  for (const role of [...presentRoles.difference(wanted)].sort()) {
    steps.push({ kind: "revoke role", user, role });
  }
  return steps;
}

/** Returns the steps that give a role exactly the wanted permissions. A new role has no `present`. */
function roleSteps(role: string, present: Permissions | undefined, wanted: Permissions): Step[] {
  const steps: Step[] = present === undefined ? [{ kind: "create role", role }] : [];

  for (const [id, permission] of sortedByName(wanted)) {
    // A grant replaces the type of its range, and must take nothing away. So `read` becomes `write`
    // by way of `readwrite`, which is reduced later.
    const presentType = present?.get(id)?.type;
    const type = unionOf(presentType ?? permission.type, permission.type);
    if (type !== presentType) {
      steps.push({ kind: "grant permission", role, permission: { ...permission, type } });
    }
    if (type !== permission.type) steps.push({ kind: "reduce permission", role, permission });
  }

  for (const [id, permission] of sortedByName(present ?? new Map<string, Permission>())) {
    if (!wanted.has(id)) steps.push({ kind: "revoke permission", role, permission });
  }
  return steps;
}

/** Returns the steps that delete the users and roles that are not wanted. */
function deletionSteps(present: Access, wanted: Access): Step[] {
  const users = [...present.users.keys()].filter((user) => !wanted.users.has(user)).sort();
  const roles = [...present.roles.keys()].filter((role) => !wanted.roles.has(role)).sort();
  return [
    ...users.map((user): Step => ({ kind: "delete user", user })),
    ...roles.map((role): Step => ({ kind: "delete role", role })),
  ];
}

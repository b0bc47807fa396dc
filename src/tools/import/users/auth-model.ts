/**
 * A copy of a cluster's users and roles in memory. `order-steps.ts` applies the steps of `walnut
 * auth import` to it, to see what each user may do in between.
 */
import { EVERYTHING_FROM } from "../../../base/key-ranges.ts";
import { type Access, type Permission, rangeIdOf, ROOT } from "./access.ts";
import { KeyAccess } from "./key-access.ts";
import type { Step } from "./plan-steps.ts";

const ROOT_PERMISSION: Permission = {
  type: "readwrite",
  key: EVERYTHING_FROM,
  rangeEnd: EVERYTHING_FROM,
};

export class AuthModel {
  readonly #rolesByUser = new Map<string, Set<string>>();
  readonly #usersByRole = new Map<string, Set<string>>();
  readonly #permissionsByRole = new Map<string, Map<string, Permission>>();
  // These two cache the results of `accessOfUser` and `accessOfRole`.
  readonly #accessByUser = new Map<string, KeyAccess>();
  readonly #accessByRole = new Map<string, KeyAccess>();

  constructor({ users, roles }: Access) {
    this.apply({ kind: "grant permission", role: ROOT, permission: ROOT_PERMISSION });
    for (const [role, permissions] of roles) {
      this.#permissionsByRole.set(role, new Map(permissions));
    }
    for (const [user, roleNames] of users) {
      for (const role of roleNames) this.apply({ kind: "grant role", user, role });
    }
  }

  rolesOf(user: string): Set<string> {
    return this.#rolesByUser.getOrInsert(user, new Set());
  }

  usersOf(role: string): Set<string> {
    return this.#usersByRole.getOrInsert(role, new Set());
  }

  permissionsOf(role: string): Permission[] {
    return [...this.#permissionMapOf(role).values()];
  }

  /** Returns the type with which the role has exactly the range of this permission, if it has it. */
  maybeTypeOf(role: string, permission: Permission): Permission["type"] | undefined {
    return this.#permissionMapOf(role).get(rangeIdOf(permission))?.type;
  }

  accessOfRole(role: string): KeyAccess {
    return this.#accessByRole.getOrInsertComputed(role, () =>
      KeyAccess.of(this.permissionsOf(role)),
    );
  }

  accessOfUser(user: string): KeyAccess {
    return this.#accessByUser.getOrInsertComputed(user, () =>
      KeyAccess.of([...this.rolesOf(user)].flatMap((role) => this.permissionsOf(role))),
    );
  }

  /** Applies a step. A user or a role that has nothing is the same here as a missing one. */
  apply(step: Step): void {
    this.#accessByUser.clear();
    if ("permission" in step) this.#accessByRole.delete(step.role);

    switch (step.kind) {
      case "create user":
      case "create role":
      case "delete role":
        return;
      case "delete user":
        for (const role of this.rolesOf(step.user)) this.usersOf(role).delete(step.user);
        this.#rolesByUser.delete(step.user);
        return;
      case "grant role":
        this.rolesOf(step.user).add(step.role);
        this.usersOf(step.role).add(step.user);
        return;
      case "revoke role":
        this.rolesOf(step.user).delete(step.role);
        this.usersOf(step.role).delete(step.user);
        return;
      case "grant permission":
      case "reduce permission":
        this.#permissionMapOf(step.role).set(rangeIdOf(step.permission), step.permission);
        return;
      case "revoke permission":
        this.#permissionMapOf(step.role).delete(rangeIdOf(step.permission));
    }
  }

  #permissionMapOf(role: string): Map<string, Permission> {
    return this.#permissionsByRole.getOrInsert(role, new Map());
  }
}

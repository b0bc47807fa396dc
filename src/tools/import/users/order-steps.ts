/**
 * Puts the steps of `walnut auth import` into an order in which each state is safe. It does no I/O.
 *
 * The Auth service changes one thing at a time. So clients see each state in between, and an
 * interrupted import leaves such a state for good. No fixed order is safe. If grants came first, a
 * user who leaves a role would get what that role gains. If revocations came first, an application
 * would be denied while its prefix is widened. So a step waits until these rules allow it:
 *
 * - A role gains access only after the users who leave it have left.
 * - A user joins a role only after that role has lost the access that it loses.
 * - A revocation takes from a user only what the user lacks at the end, or already has through the
 *   roles and permissions that stay.
 *
 * No step makes another step wait longer. So if the plan has such an order, then so has the plan
 * that a second import makes after an interruption.
 */
import { ImportError } from "../errors.ts";
import type { Access, Permission } from "./access.ts";
import { AuthModel } from "./auth-model.ts";
import { KeyAccess } from "./key-access.ts";
import type { Step } from "./plan-steps.ts";
import { scalarText } from "./write-file.ts";

/** The most roles that an error names. */
const NAMED_ROLES_MAX = 10;

/**
 * Returns the steps of `planSteps` in a safe order. Steps that need not wait keep their order.
 *
 * @throws ImportError `IMPORT_REFUSED` if some steps wait for each other
 */
export function orderSteps(steps: readonly Step[], present: Access): Step[] {
  const transition = new Transition(present, steps);
  const ordered: Step[] = [];
  let remaining = steps;
  while (remaining.length > 0) {
    const waiting: Step[] = [];
    for (const step of remaining) {
      if (transition.isSafe(step)) {
        transition.apply(step);
        ordered.push(step);
      } else {
        waiting.push(step);
      }
    }
    if (waiting.length === remaining.length) throw noSafeOrderError(waiting);
    remaining = waiting;
  }
  return ordered;
}

/** The users and roles at the start of an import, after the steps so far, and at its end. */
class Transition {
  readonly #start: AuthModel;
  readonly #now: AuthModel;
  readonly #end: AuthModel;
  /** Caches `#lastingAccessOf` until a grant concerns the user. Revocations do not change it. */
  readonly #lastingAccess = new Map<string, KeyAccess>();

  constructor(present: Access, steps: readonly Step[]) {
    this.#start = new AuthModel(present);
    this.#now = new AuthModel(present);
    this.#end = new AuthModel(present);
    for (const step of steps) this.#end.apply(step);
  }

  isSafe(step: Step): boolean {
    switch (step.kind) {
      case "create user":
      case "create role":
      case "delete user":
        return true;
      case "delete role":
        return this.#now.usersOf(step.role).size === 0;
      case "grant role":
        // A new role has nothing to lose.
        if (this.#start.permissionsOf(step.role).length === 0) return true;
        return this.#end.accessOfRole(step.role).covers(this.#now.accessOfRole(step.role));
      case "revoke role":
        return this.#mayTake([step.user], this.#now.accessOfRole(step.role));
      case "grant permission": {
        const hasLeavers = !this.#now.usersOf(step.role).isSubsetOf(this.#end.usersOf(step.role));
        if (!hasLeavers) return true;
        // A permission that only narrows what the role had gives its leavers nothing.
        return this.#start.accessOfRole(step.role).covers(KeyAccess.of([step.permission]));
      }
      case "revoke permission":
        return this.#mayTake(this.#now.usersOf(step.role), KeyAccess.of([step.permission]));
      case "reduce permission": {
        // If `read` becomes `write`, the grant of `readwrite` has to come first.
        if (this.#now.maybeTypeOf(step.role, step.permission) !== "readwrite") return false;
        const lostType = step.permission.type === "read" ? "write" : "read";
        const lost = KeyAccess.of([{ ...step.permission, type: lostType }]);
        return this.#mayTake(this.#now.usersOf(step.role), lost);
      }
    }
  }

  apply(step: Step): void {
    this.#now.apply(step);
    if (step.kind === "grant role") this.#lastingAccess.delete(step.user);
    if (step.kind === "grant permission") {
      for (const user of this.#now.usersOf(step.role)) this.#lastingAccess.delete(user);
    }
  }

  #mayTake(users: Iterable<string>, lost: KeyAccess): boolean {
    return Iterator.from(users).every((user) => {
      const needed = this.#end.accessOfUser(user).intersection(lost);
      return this.#lastingAccessOf(user).covers(needed);
    });
  }

  /** Returns what a user may do now through the roles and permissions that it keeps to the end. */
  #lastingAccessOf(user: string): KeyAccess {
    return this.#lastingAccess.getOrInsertComputed(user, () => {
      const roles = this.#end.rolesOf(user).intersection(this.#now.rolesOf(user));
      return KeyAccess.of([...roles].flatMap((role) => this.#lastingPermissionsOf(role)));
    });
  }

  #lastingPermissionsOf(role: string): Permission[] {
    return this.#end.permissionsOf(role).flatMap((permission) => {
      const type = this.#now.maybeTypeOf(role, permission);
      if (type === "readwrite" || type === permission.type) return [permission];
      const hasOneOfBothTypes = type !== undefined && permission.type === "readwrite";
      return hasOneOfBothTypes ? [{ ...permission, type }] : [];
    });
  }
}

/** A role with a new name has no old users and no old permissions, so none of its grants waits. */
function noSafeOrderError(waiting: readonly Step[]): ImportError {
  const roles = new Set(
    waiting.flatMap((step) =>
      step.kind === "grant role" || step.kind === "grant permission" ? [step.role] : [],
    ),
  );
  const names = [...roles].sort().slice(0, NAMED_ROLES_MAX).map(scalarText);
  if (roles.size > names.length) names.push(`${roles.size - names.length} more`);
  return new ImportError("IMPORT_REFUSED", {
    finding:
      `nothing was written, because users and permissions move between roles at once (${names.join(", ")}). ` +
      "In between, a user could get access that it must not have, or lose access that it keeps",
    advice:
      "give these roles new names in the file, or change their users and their permissions in two imports",
  });
}

/**
 * Caches what each user may do, so that a permission check decodes no user and no role.
 *
 * It is the counterpart of etcd's `rangePermCache`. etcd rebuilds that cache for all users after a
 * change. Here, a user's permissions are collected when they are first needed, and are kept until
 * that user or one of its roles changes.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { textFromUtf8 } from "../../base/binary/text.ts";
import {
  Permission_Type as PermissionType,
  type Permission,
  type Role,
  type User,
} from "../../base/proto/generated/authpb/auth.ts";
import { ROOT } from "./caller.ts";
import { PermittedRanges } from "./permitted-ranges.ts";

/** The permissions of all roles of one user. */
export interface UserPermissions {
  readonly user: User;
  /** Whether the user has the role `root`, which permits everything. */
  readonly isRoot: boolean;
  readonly read: PermittedRanges;
  readonly write: PermittedRanges;
}

/** Reads users and roles from `db`, by name. */
interface UsersAndRoles {
  user(name: string): User | undefined;
  role(name: string): Role | undefined;
}

export class PermissionCache {
  readonly #stored: UsersAndRoles;
  readonly #byUsername = new Map<string, UserPermissions>();

  constructor(stored: UsersAndRoles) {
    this.#stored = stored;
  }

  /** Returns the permissions of a user, or undefined if there is no such user. */
  get(username: string): UserPermissions | undefined {
    const cached = this.#byUsername.get(username);
    if (cached !== undefined) return cached;
    const permissions = this.#collect(username);
    if (permissions !== undefined) this.#byUsername.set(username, permissions);
    return permissions;
  }

  /** Call this when a user is changed or deleted. */
  forgetUser({ name }: User): void {
    for (const [username, { user }] of this.#byUsername) {
      if (equalBytes(user.name, name)) this.#byUsername.delete(username);
    }
  }

  /** Call this when a role is changed. */
  forgetUsersWith(role: Role): void {
    const name = textFromUtf8(role.name);
    for (const [username, { user }] of this.#byUsername) {
      if (user.roles.includes(name)) this.#byUsername.delete(username);
    }
  }

  clear(): void {
    this.#byUsername.clear();
  }

  #collect(username: string): UserPermissions | undefined {
    const user = this.#stored.user(username);
    if (user === undefined) return undefined;
    const permissions = user.roles.flatMap((name) => this.#stored.role(name)?.keyPermission ?? []);
    return {
      user,
      isRoot: user.roles.includes(ROOT),
      read: rangesWithAccess(permissions, PermissionType.READ),
      write: rangesWithAccess(permissions, PermissionType.WRITE),
    };
  }
}

function rangesWithAccess(
  permissions: readonly Permission[],
  type: PermissionType,
): PermittedRanges {
  return new PermittedRanges(
    permissions.filter(
      ({ permType }) => permType === type || permType === PermissionType.READWRITE,
    ),
  );
}

/**
 * The form in which `walnut auth import` and `walnut auth export` hold the users and roles of a
 * cluster or of a file. It has no passwords.
 *
 * The user `root` and the role `root` are left out, so no import can change them. A cluster with
 * authentication must have that user, and that role allows everything whatever is granted to it.
 * Other users may still have the role.
 */
import { latin1FromBytes } from "../../../base/binary/text.ts";
import { hasKey, type KeyRange } from "../../../base/key-ranges.ts";

export const ROOT = "root";

/** The index of each type is its number in etcd's `authpb.Permission.Type`. */
export const ACCESS_TYPES = ["read", "write", "readwrite"] as const;
export type AccessType = (typeof ACCESS_TYPES)[number];

export interface Permission extends KeyRange {
  readonly type: AccessType;
}

/** The permissions of a role, indexed by key range (`rangeIdOf`). */
export type Permissions = ReadonlyMap<string, Permission>;

export interface Access {
  /** The names of each user's roles, by the user's name. */
  readonly users: ReadonlyMap<string, ReadonlySet<string>>;
  /** The permissions of each role, by the role's name. */
  readonly roles: ReadonlyMap<string, Permissions>;
}

/**
 * Indexes permissions by their range. A file and a server may both list a range twice, and such
 * permissions are merged.
 */
export function permissionsOf(listed: readonly Permission[]): Permissions {
  const permissions = new Map<string, Permission>();
  for (const permission of listed) {
    const id = rangeIdOf(permission);
    const earlierType = permissions.get(id)?.type ?? permission.type;
    permissions.set(id, { ...permission, type: unionOf(earlierType, permission.type) });
  }
  return permissions;
}

/** Returns a string that identifies a key range, for use as the key of a map. */
export function rangeIdOf({ key, rangeEnd }: KeyRange): string {
  return JSON.stringify([latin1FromBytes(key), latin1FromBytes(rangeEnd)]);
}

/** Returns the type that allows everything that `a` or `b` allows. */
export function unionOf(a: AccessType, b: AccessType): AccessType {
  return a === b ? a : "readwrite";
}

/**
 * Whether a range contains at least one key. Servers reject a permission for an empty range. Old
 * versions of etcd have stored such permissions, and they allow nothing.
 */
export function hasAnyKey(range: KeyRange): boolean {
  return range.key.length > 0 && hasKey(range, range.key);
}

/** Orders the entries by name, so that neither a file's order nor a locale changes an output. */
export function sortedByName<Value>(entries: ReadonlyMap<string, Value>): [string, Value][] {
  return [...entries].sort(([a], [b]) => (a < b ? -1 : 1));
}

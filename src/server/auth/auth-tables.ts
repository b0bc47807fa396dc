/**
 * The users, the roles and the setting whether authentication is enabled, and the permission checks
 * that follow from them. This is the counterpart of etcd's `authStore`, without passwords and
 * tokens, which are behind the interfaces of `credentials.ts`.
 *
 * The tables change only when a log entry is applied. Nothing here depends on the clock or on
 * randomness, so every member accepts or rejects a request alike.
 *
 * They are stored in `db` in etcd's format. The bucket `auth` has `authEnabled` (one byte, 0 or 1)
 * and `authRevision` (8 bytes, big-endian). The buckets `authUsers` and `authRoles` have an
 * `authpb.User` or an `authpb.Role` under each name.
 *
 * Invariants:
 *
 * - Each change increments the auth revision by one, except for enabling authentication. The checks
 *   of keys reject a caller that was identified at an older revision.
 * - A snapshot from the leader gets a new `AuthTables`, so no cached permission survives it. A
 *   stale cache would make this member decide differently from the others.
 * - Every user with the role `root` is an administrator, whatever the user's name is.
 */
import type { BucketTable } from "../../base/collections/bucket-table.ts";
import { compareBytes, equalBytes, readUint64BE, uint64Bytes } from "../../base/binary/bytes.ts";
import { goSort } from "../../base/go/go-sort.ts";
import { latin1FromBytes, textFromUtf8, utf8FromText } from "../../base/binary/text.ts";
import type { Log } from "../../base/platform/log.ts";
import { bytesFromBase64 } from "../../base/proto/base64.ts";
import { Role, User, type Permission } from "../../base/proto/generated/authpb/auth.ts";
import type {
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
} from "../../base/proto/generated/etcdserverpb/auth.ts";
import { type Caller, ROOT } from "./caller.ts";
import type { Tokens } from "./credentials.ts";
import { AuthError, DeniedError, type Access, type RequiredPermission } from "./errors.ts";
import { PermissionCache, type UserPermissions } from "./permission-cache.ts";
import { isValidPermissionRange, PermittedRanges } from "./permitted-ranges.ts";

export const AUTH_BUCKET = "auth";
export const AUTH_USERS_BUCKET = "authUsers";
export const AUTH_ROLES_BUCKET = "authRoles";

const ENABLED_KEY = utf8FromText("authEnabled");
const REVISION_KEY = utf8FromText("authRevision");

/**
 * The longest name of a user or role. Names are keys in `db`, so this is bbolt's limit for a key.
 * etcd does not check it, and panics for a longer name.
 */
const NAME_BYTES_MAX = 32_768;

export class AuthTables {
  readonly #table: BucketTable;
  readonly #tokens: Pick<Tokens, "enable" | "disable" | "invalidate">;
  readonly #log: Log;
  #isEnabled: boolean;
  #revision: number;
  readonly #permissions = new PermissionCache(this);
  /** The number of users that have each role. It is filled on demand, and cleared by each change. */
  readonly #userCountsByRole = new Map<string, number>();

  /** Reads the tables from `db`, whose three buckets must exist. A new `db` gets the auth revision 1. */
  constructor(
    table: BucketTable,
    tokens: Pick<Tokens, "enable" | "disable" | "invalidate">,
    log: Log,
  ) {
    this.#table = table;
    this.#tokens = tokens;
    this.#log = log;
    this.#isEnabled = isAuthEnabledIn(table);
    this.#revision = this.#readRevision();

    // Forget all tokens. These tables may be from a leader's snapshot, in which a name belongs to
    // another user, or has another password, than when its token was issued.
    tokens.disable();
    if (this.#isEnabled) tokens.enable();

    if (this.#revision === 0) this.#incrementRevision();
  }

  get isEnabled(): boolean {
    return this.#isEnabled;
  }

  /** The auth revision, which counts the changes of these tables. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Raises the auth revision to `revision`, if it is lower. A recovery to an earlier state calls
   * this, so that tokens from before that revision are not accepted again.
   */
  rejectCallersBefore(revision: number): void {
    if (this.#revision >= revision) return;
    this.#revision = revision - 1;
    this.#incrementRevision();
  }

  // ---- enabling and disabling ----

  /**
   * Enables authentication.
   *
   * @throws AuthError unless the user `root` exists and has the role `root`, because nobody could
   *   disable it again
   */
  enable(): void {
    if (this.#isEnabled) {
      this.#log.info("authentication is already enabled; ignored auth enable request");
      return;
    }
    const root = this.user(ROOT);
    if (root === undefined) {
      throw new AuthError("AUTH_ROOT_USER_MISSING", `add a user ${ROOT} first`);
    }
    if (!root.roles.includes(ROOT)) {
      throw new AuthError("AUTH_ROOT_ROLE_MISSING", `grant the role ${ROOT} to ${ROOT}`);
    }
    this.#table.put(AUTH_BUCKET, ENABLED_KEY, Uint8Array.of(1));
    this.#isEnabled = true;
    this.#tokens.enable();
    this.#log.info("enabled authentication");
  }

  disable(): void {
    if (!this.#isEnabled) return;
    this.#table.put(AUTH_BUCKET, ENABLED_KEY, Uint8Array.of(0));
    this.#incrementRevision();
    this.#isEnabled = false;
    this.#tokens.disable();
    this.#log.info("disabled authentication");
  }

  // ---- users ----

  user(name: string): User | undefined {
    if (name === "") return undefined;
    const bytes = this.#table.get(AUTH_USERS_BUCKET, utf8FromText(name));
    return bytes === undefined ? undefined : User.decode(bytes);
  }

  /** Returns the hash of a user's password. It is the same object until the user's access changes. */
  passwordHashOf(name: string): Uint8Array | undefined {
    return this.#permissions.get(name)?.user.password;
  }

  /** @throws AuthError `AUTH_USER_NOT_FOUND` */
  mustUser(name: string): User {
    const user = this.user(name);
    if (user === undefined) {
      throw new AuthError("AUTH_USER_NOT_FOUND", `no user ${JSON.stringify(name)}`);
    }
    return user;
  }

  userNames(): string[] {
    return this.#table.keys(AUTH_USERS_BUCKET).map(textFromUtf8);
  }

  /** Adds a user without roles. The member that proposed the request has hashed the password. */
  addUser({ name, options, hashedPassword }: AuthUserAddRequest): void {
    if (name === "") throw new AuthError("AUTH_USER_EMPTY", "the user name is empty");
    assertNameFits(name);
    if (this.user(name) !== undefined) {
      throw new AuthError("AUTH_USER_EXISTS", `user ${JSON.stringify(name)} already exists`);
    }
    const noPassword = options?.noPassword ?? false;
    const password = noPassword ? new Uint8Array(0) : decodeHash(hashedPassword);
    this.#putUser({ name: utf8FromText(name), password, roles: [], options: { noPassword } });
    this.#incrementRevision();
    this.#log.info("added a user", { "user-name": name });
  }

  /** Deletes a user, and ends the user's tokens. */
  deleteUser(name: string): void {
    if (this.#isEnabled && name === ROOT) {
      throw rootProtectedError("the user root cannot be deleted");
    }
    const user = this.mustUser(name);
    this.#table.delete(AUTH_USERS_BUCKET, user.name);
    this.#permissions.forgetUser(user);
    this.#incrementRevision();
    this.#tokens.invalidate(name);
    this.#log.info("deleted a user", { "user-name": name, "user-roles": user.roles });
  }

  /**
   * Sets a password, and ends the user's tokens. A user with the option `noPassword` still has
   * none.
   */
  changePassword({ name, hashedPassword }: AuthUserChangePasswordRequest): void {
    const user = this.mustUser(name);
    const password =
      user.options?.noPassword === true ? new Uint8Array(0) : decodeHash(hashedPassword);
    this.#putUser({ ...user, password });
    this.#incrementRevision();
    this.#tokens.invalidate(name);
    this.#log.info("changed a password of a user", { "user-name": name, "user-roles": user.roles });
  }

  /** Grants a role to a user. If the user already has it, nothing changes. */
  grantRole({ user: name, role }: AuthUserGrantRoleRequest): void {
    const user = this.mustUser(name);
    // The role root does not need to exist in the table.
    if (role !== ROOT) this.mustRole(role);
    if (user.roles.includes(role)) {
      this.#log.warn("ignored grant role request to a user", {
        "user-name": name,
        "duplicate-role-name": role,
      });
      return;
    }
    const roles = [...user.roles, role].sort((a, b) =>
      compareBytes(utf8FromText(a), utf8FromText(b)),
    );
    this.#putUser({ ...user, roles });
    this.#incrementRevision();
    this.#log.info("granted a role to a user", {
      "user-name": name,
      "user-roles": roles,
      "added-role-name": role,
    });
  }

  revokeRole({ name, role }: AuthUserRevokeRoleRequest): void {
    if (this.#isEnabled && name === ROOT && role === ROOT) {
      throw rootProtectedError("root's role root cannot be revoked");
    }
    const user = this.mustUser(name);
    const roles = user.roles.filter((granted) => granted !== role);
    if (roles.length === user.roles.length) {
      throw new AuthError(
        "AUTH_ROLE_NOT_GRANTED",
        `${JSON.stringify(name)} does not have ${JSON.stringify(role)}`,
      );
    }
    this.#putUser({ ...user, roles });
    this.#incrementRevision();
    this.#log.info("revoked a role from a user", { "user-name": name, "revoked-role-name": role });
  }

  // ---- roles ----

  role(name: string): Role | undefined {
    if (name === "") return undefined;
    const bytes = this.#table.get(AUTH_ROLES_BUCKET, utf8FromText(name));
    return bytes === undefined ? undefined : Role.decode(bytes);
  }

  /** @throws AuthError `AUTH_ROLE_NOT_FOUND` */
  mustRole(name: string): Role {
    const role = this.role(name);
    if (role === undefined) {
      throw new AuthError("AUTH_ROLE_NOT_FOUND", `no role ${JSON.stringify(name)}`);
    }
    return role;
  }

  roleNames(): string[] {
    return this.#table.keys(AUTH_ROLES_BUCKET).map(textFromUtf8);
  }

  addRole(name: string): void {
    if (name === "") throw new AuthError("AUTH_ROLE_EMPTY", "the role name is empty");
    assertNameFits(name);
    if (this.role(name) !== undefined) {
      throw new AuthError("AUTH_ROLE_EXISTS", `role ${JSON.stringify(name)} already exists`);
    }
    this.#putRole({ name: utf8FromText(name), keyPermission: [] });
    this.#incrementRevision();
    this.#log.info("created a role", { "role-name": name });
  }

  /** Deletes a role, and revokes it from all users. */
  deleteRole(name: string): void {
    if (this.#isEnabled && name === ROOT) {
      throw rootProtectedError("the role root cannot be deleted");
    }
    const { name: key } = this.mustRole(name);
    this.#table.delete(AUTH_ROLES_BUCKET, key);

    // Empty the cache first, or `#putUser` would search it for each user with this role.
    this.#permissions.clear();
    for (const userKey of this.#table.keys(AUTH_USERS_BUCKET)) {
      const user = User.decode(this.#table.get(AUTH_USERS_BUCKET, userKey)!);
      if (!user.roles.includes(name)) continue;
      this.#putUser({ ...user, roles: user.roles.filter((granted) => granted !== name) });
    }
    this.#incrementRevision();
    this.#log.info("deleted a role", { "role-name": name });
  }

  grantPermission({ name, perm }: AuthRoleGrantPermissionRequest): void {
    assertGrantable(perm);
    const role = this.mustRole(name);
    const keyPermission = withPermission(role.keyPermission, perm);
    this.#putRole({ ...role, keyPermission });
    this.#incrementRevision();
    this.#log.info("granted/updated a permission to a user", { "user-name": name });
  }

  /** Removes each permission of a role that has exactly this key and range end. */
  revokePermission({ role: name, key, rangeEnd }: AuthRoleRevokePermissionRequest): void {
    const role = this.mustRole(name);
    const keyPermission = role.keyPermission.filter(
      (perm) => !equalBytes(perm.key, key) || !equalBytes(perm.rangeEnd, rangeEnd),
    );
    if (keyPermission.length === role.keyPermission.length) {
      throw new AuthError(
        "AUTH_PERMISSION_NOT_GRANTED",
        `${JSON.stringify(name)} has no permission for this range`,
      );
    }
    this.#putRole({ ...role, keyPermission });
    this.#incrementRevision();
    this.#log.info("revoked a permission on range", { "role-name": name });
  }

  // ---- permission checks ----

  /**
   * Checks that the caller has the role `root`, like etcd's `IsAdminPermitted`. It does not look at
   * the caller's revision. Like all checks here, it passes while authentication is disabled.
   *
   * @throws AuthError
   */
  assertAdmin({ username }: Caller): void {
    if (!this.#isEnabled) return;
    if (username === "") throw missingUserError();
    const permissions = this.#permissions.get(username);
    if (permissions === undefined) {
      throw new AuthError("AUTH_USER_NOT_FOUND", `no user ${JSON.stringify(username)}`);
    }
    if (!permissions.isRoot) throw new DeniedError(username, []);
  }

  /** Whether `assertAdmin` would pass. */
  isAdmin({ username }: Caller): boolean {
    return !this.#isEnabled || this.#permissions.get(username)?.isRoot === true;
  }

  /**
   * Checks that the caller may read, or write, every key of a range, like etcd's `isOpPermitted`.
   *
   * @throws AuthError
   */
  assertPermission(access: Access, caller: Caller, key: Uint8Array, rangeEnd: Uint8Array): void {
    if (!this.#isEnabled) return;
    this.#assertRange(access, caller, latin1FromBytes(key), latin1FromBytes(rangeEnd));
  }

  /** Like `assertPermission`, for a read of the single key `bytes[start, end)`. It copies no key. */
  assertKeyReadPermission(caller: Caller, bytes: Uint8Array, start: number, end: number): void {
    if (!this.#isEnabled) return;
    const permissions = this.#permissionsOfCaller(caller);
    if (permissions?.isRoot === true) return;
    if (permissions?.read.hasKeyIn(bytes, start, end) === true) return;
    throw new DeniedError(caller.username, [
      { access: "read", key: latin1FromBytes(bytes, start, end), rangeEnd: "" },
    ]);
  }

  /** Like `assertPermission`, for a read of a range that is given as latin1 text. */
  assertRangeReadPermission(caller: Caller, key: string, rangeEnd: string): void {
    if (this.#isEnabled) this.#assertRange("read", caller, key, rangeEnd);
  }

  /**
   * Returns the keys for which `assertPermission` accepts a caller that is not an administrator.
   * For a valid caller, the result is the same object until those keys may have changed, so it can
   * be the key of a cache.
   */
  permittedKeys(access: Access, { username, revision }: Caller): PermittedRanges {
    const permissions = revision < this.#revision ? undefined : this.#permissions.get(username);
    return permissions?.[access] ?? new PermittedRanges([]);
  }

  #assertRange(access: Access, caller: Caller, key: string, rangeEnd: string): void {
    const permissions = this.#permissionsOfCaller(caller);
    if (permissions?.isRoot === true) return;
    if (permissions?.[access].covers(key, rangeEnd) === true) return;
    throw new DeniedError(caller.username, [{ access, key, rangeEnd }]);
  }

  /**
   * Returns the permissions of a caller, or undefined if its user does not exist.
   *
   * @throws AuthError if the request has no user, or the tables have changed since the user was
   *   identified
   */
  #permissionsOfCaller({ username, revision }: Caller): UserPermissions | undefined {
    if (revision === 0) throw missingUserError();
    if (revision < this.#revision) {
      throw new AuthError(
        "AUTH_OLD_REVISION",
        `the caller was authenticated at revision ${revision}, the current one is ${this.#revision}`,
      );
    }
    return this.#permissions.get(username);
  }

  // ---- for reports about denied calls ----

  /** Whether a user has a permission now. This is no check of a call, since it takes no revision. */
  permits(username: string, { access, key, rangeEnd }: RequiredPermission): boolean {
    const permissions = this.#permissions.get(username);
    if (permissions === undefined) return false;
    return permissions.isRoot || permissions[access].covers(key, rangeEnd);
  }

  /** Returns another user, without the role `root`, that may write some key of a range. */
  maybeOtherWriter(username: string, { key, rangeEnd }: RequiredPermission): string | undefined {
    return this.userNames().find((otherName) => {
      const permissions = this.#permissions.get(otherName);
      if (otherName === username || permissions === undefined || permissions.isRoot) return false;
      return permissions.write.overlaps(key, rangeEnd);
    });
  }

  /**
   * Returns a role to which a permission can be added for this user alone. It is a role of the user
   * that no other user has, preferably the role with the user's name. Without such a role, it
   * returns an unused name for a new role.
   */
  exclusiveRoleOf(username: string): string {
    const userCounts = this.#countUsersByRole();
    const ownRoles = this.mustUser(username).roles.filter((role) => userCounts.get(role) === 1);
    if (ownRoles.includes(username)) return username;
    if (ownRoles.length > 0) return ownRoles[0]!;

    let name = username;
    for (let number = 2; this.role(name) !== undefined; number++) name = `${username}-${number}`;
    return name;
  }

  #countUsersByRole(): ReadonlyMap<string, number> {
    const counts = this.#userCountsByRole;
    if (counts.size > 0) return counts;
    for (const role of this.userNames().flatMap((name) => this.user(name)?.roles ?? [])) {
      counts.set(role, (counts.get(role) ?? 0) + 1);
    }
    return counts;
  }

  // ---- storage ----

  #putUser(user: User): void {
    this.#table.put(AUTH_USERS_BUCKET, user.name, User.encode(user).finish());
    this.#permissions.forgetUser(user);
  }

  #putRole(role: Role): void {
    this.#table.put(AUTH_ROLES_BUCKET, role.name, Role.encode(role).finish());
    this.#permissions.forgetUsersWith(role);
  }

  #readRevision(): number {
    const bytes = this.#table.get(AUTH_BUCKET, REVISION_KEY);
    return bytes === undefined ? 0 : readUint64BE(bytes, 0);
  }

  #incrementRevision(): void {
    this.#revision++;
    this.#userCountsByRole.clear();
    this.#table.put(AUTH_BUCKET, REVISION_KEY, uint64Bytes(this.#revision));
  }
}

/**
 * Returns the permissions of a role after a grant. If the first permission with the same key also
 * has the same range end, it gets the new type. Otherwise a permission is added, so a range may
 * occur twice.
 *
 * This is what etcd's `RoleGrantPermission` does. The stored bytes must be the same on all members,
 * so permissions with equal keys must also end up in the order that Go's unstable sort gives them.
 */
function withPermission(
  permissions: readonly Permission[],
  { key, rangeEnd, permType }: Permission,
): Permission[] {
  const position = permissions.findIndex((permission) => compareBytes(permission.key, key) >= 0);
  const first = permissions[position];
  const hasSameRange =
    first !== undefined && equalBytes(first.key, key) && equalBytes(first.rangeEnd, rangeEnd);
  if (hasSameRange) return permissions.with(position, { ...first, permType });

  return goSort(
    [...permissions, { permType, key, rangeEnd }],
    (a, b) => compareBytes(a.key, b.key) < 0,
  );
}

function assertNameFits(name: string): void {
  const { length } = utf8FromText(name);
  if (length <= NAME_BYTES_MAX) return;
  throw new AuthError(
    "AUTH_NAME_TOO_LONG",
    `a name of ${length} bytes exceeds the maximum of ${NAME_BYTES_MAX}`,
  );
}

/** The characters of padded base64. */
const BASE64_PATTERN = /^[A-Za-z0-9+/]*={0,2}$/;

/**
 * Decodes the password hash of a request. Like Go's decoder, it requires padding, and ignores line
 * breaks.
 *
 * @throws AuthError `AUTH_NO_PASSWORD_USER`, which is the error that etcd returns for invalid
 *   base64
 */
function decodeHash(text: string): Uint8Array {
  const digits = text.replaceAll(/[\r\n]/g, "");
  if (digits.length % 4 === 0 && BASE64_PATTERN.test(digits)) return bytesFromBase64(digits);
  throw new AuthError("AUTH_NO_PASSWORD_USER", "the hash of the password is not base64");
}

function missingUserError(): AuthError {
  return new AuthError("AUTH_USER_EMPTY", "authentication is enabled, but the request has no user");
}

function rootProtectedError(detail: string): AuthError {
  return new AuthError("AUTH_MANAGEMENT_INVALID", `${detail} while authentication is enabled`);
}

/** Whether a database has authentication enabled. */
export function isAuthEnabledIn(table: Pick<BucketTable, "get">): boolean {
  return table.get(AUTH_BUCKET, ENABLED_KEY)?.[0] === 1;
}

/**
 * Checks the permission of a grant request.
 *
 * @throws AuthError if the permission is missing, or covers no key
 */
export function assertGrantable(
  perm: AuthRoleGrantPermissionRequest["perm"],
): asserts perm is NonNullable<typeof perm> {
  if (perm === undefined) {
    throw new AuthError("AUTH_PERMISSION_NOT_GIVEN", "the request has no permission");
  }
  if (!isValidPermissionRange(perm)) {
    throw new AuthError("AUTH_MANAGEMENT_INVALID", "the range of the permission contains no key");
  }
}

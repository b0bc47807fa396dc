/**
 * Adds or extends the user that a client certificate names, and the role of the same name that has
 * the user's permissions.
 *
 * A valid certificate has the rights of whichever user has its name. If the user were deleted and
 * added again, its old certificates would work again. `walnut user delete` leaves the role behind,
 * so a role without its user marks a name whose access was withdrawn.
 *
 * Each request is skipped or harmless if its effect exists already. So repeating a command that has
 * failed completes it.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { quoteBytes } from "../../base/go/go-quote.ts";
import { prefixEnd, overlaps, intervalOfRange, intervalOfPrefix } from "../../base/key-ranges.ts";
import * as authpb from "../../base/proto/generated/authpb/auth.ts";
import { AuthDefinition } from "../../base/proto/generated/etcdserverpb/auth.ts";
import type { Client } from "../../client/client.ts";
import { RpcError } from "../../client/errors.ts";
import { rejectCommand } from "../../config/cluster-dir/layout.ts";

const { methods } = AuthDefinition;

/** The most permissions of other users that one sentence about an overlap names. */
const NAMED_OVERLAPS_MAX = 5;

/** The words for the values of `Permission.permType`. */
const ACCESS_WORDS = ["read", "write", "read and write"];

/** What a user gets in addition to what it has. */
export interface Rights {
  /** The prefixes of the keys that the user may read. */
  readonly read?: readonly string[];
  /** The prefixes of the keys that the user may read and write. */
  readonly readwrite?: readonly string[];
  /** The existing roles that the user is granted. */
  readonly role?: readonly string[];
}

/** The state of the cluster before the command changes it. */
interface UserState {
  readonly isNew: boolean;
  readonly hasOwnRole: boolean;
  readonly isAuthEnabled: boolean;
}

/** A permission that a user has through one of its roles. */
interface UserPermission {
  readonly user: string;
  readonly permission: authpb.Permission;
}

/** A user that has been checked, and can be saved. `ClientUser.check` creates it. */
export class ClientUser {
  /** Whether the cluster had no user of this name at the check. */
  readonly isNew: boolean;
  readonly isAuthEnabled: boolean;

  readonly #client: Client;
  readonly #name: string;
  readonly #rights: Rights;
  /** Whether a role with the user's name existed at the check. */
  readonly #hasOwnRole: boolean;

  private constructor(client: Client, name: string, rights: Rights, state: UserState) {
    this.#client = client;
    this.#name = name;
    this.#rights = rights;
    this.#hasOwnRole = state.hasOwnRole;
    this.isNew = state.isNew;
    this.isAuthEnabled = state.isAuthEnabled;
  }

  /**
   * Finds every reason to reject the user or its rights. It changes nothing.
   *
   * @param needsPassword whether the user must be able to log in with a password
   * @throws ClusterDirError, or an error of the client
   */
  static async check(
    client: Client,
    name: string,
    rights: Rights,
    needsPassword: boolean,
  ): Promise<ClientUser> {
    const { users } = await client.auth(methods.userList, {});
    const { roles } = await client.auth(methods.roleList, {});
    const { enabled: isAuthEnabled } = await client.auth(methods.authStatus, {});
    const isNew = !users.includes(name);
    const hasOwnRole = roles.includes(name);
    const wantedRoles = rights.role ?? [];
    const hasPrefixes = prefixesOf(rights).length > 0;

    const unknownRole = wantedRoles.find((role) => role !== "root" && !roles.includes(role));
    if (unknownRole !== undefined) {
      rejectCommand(`there is no role ${unknownRole}: \`walnut role list\` shows the roles`);
    }
    if (name === "root" && hasPrefixes) {
      rejectCommand("root cannot be limited to a prefix: choose another name");
    }

    const mayBeWithdrawn = isNew && hasOwnRole;
    if (mayBeWithdrawn && !wantedRoles.includes(name)) {
      rejectCommand(
        `there is a role ${name}, but no such user. If the user was deleted, adding it again would make its old certificates work again, ` +
          `so choose another name. Otherwise add --role ${name}`,
      );
    }
    if (isNew && !hasPrefixes && wantedRoles.length === 0) {
      rejectCommand(
        `there is no user ${name}. To add it, say what it may do: --readwrite PREFIX, --read PREFIX or --role NAME`,
      );
    }

    // The test for a password is a login, which works only while authentication is enabled.
    const mustHavePassword = !isNew && needsPassword && isAuthEnabled;
    if (mustHavePassword && !(await hasPassword(client, name))) {
      rejectCommand(
        `the user ${name} was added without a password, which the gateway needs: choose another name, and add --role ${name}`,
      );
    }
    return new ClientUser(client, name, rights, { isNew, hasOwnRole, isAuthEnabled });
  }

  /**
   * Adds the user, its role and its permissions to the cluster, as far as they are missing.
   *
   * @param password the password of a new user. Without one, it can log in only by certificate.
   */
  async save(password: string | undefined): Promise<void> {
    const client = this.#client;
    const name = this.#name;
    const { readwrite = [], role: wantedRoles = [] } = this.#rights;
    const prefixes = prefixesOf(this.#rights);

    // 1. Add the user before its role. After a failure, a role alone would mark the name as
    //    withdrawn.
    if (this.isNew) {
      const options = { noPassword: password === undefined };
      await client.auth(methods.userAdd, {
        name,
        password: password ?? "",
        hashedPassword: "",
        options,
      });
    }

    // 2. Add the role, and give it the permissions for the prefixes.
    if (!this.#hasOwnRole) await client.auth(methods.roleAdd, { name });
    for (const prefix of prefixes) {
      const key = Buffer.from(prefix);
      const permType = authpb.Permission_Type[readwrite.includes(prefix) ? "READWRITE" : "READ"];
      const perm = { permType, key, rangeEnd: prefixEnd(key) };
      await client.auth(methods.roleGrantPermission, { name, perm });
    }

    // 3. Grant the roles. An existing user that gets no prefix is not granted its own role, which
    //    then only serves to mark a later deletion.
    const needsOwnRole = this.isNew || prefixes.length > 0;
    const neededRoles = new Set(needsOwnRole ? [name, ...wantedRoles] : wantedRoles);
    const { roles: grantedRoles } = await client.auth(methods.userGet, { name });
    for (const role of neededRoles) {
      if (grantedRoles.includes(role)) continue;
      await client.auth(methods.userGrantRole, { user: name, role });
    }
  }

  /** Describes all permissions of the user, including earlier ones. Each completes "it may …". */
  async describeRights(): Promise<string[]> {
    const { roles } = await this.#client.auth(methods.userGet, { name: this.#name });
    if (roles.includes("root")) return ["do everything"];
    const responses = await Promise.all(
      roles.map((role) => this.#client.auth(methods.roleGet, { role })),
    );
    return responses.flatMap(({ perm }) => perm).map(describePermission);
  }

  /**
   * Returns a sentence for each wanted prefix that has keys in common with the permissions of other
   * users. The role root, and the roles that this user shares on purpose, do not count.
   */
  async describeOverlaps(): Promise<string[]> {
    const prefixes = prefixesOf(this.#rights);
    if (prefixes.length === 0) return [];
    const otherPermissions = await this.#readOtherPermissions();

    const sentences: string[] = [];
    for (const prefix of prefixes) {
      const key = Buffer.from(prefix);
      const overlapping = otherPermissions.filter(({ permission }) =>
        overlaps(intervalOfRange(permission), intervalOfPrefix(key)),
      );
      if (overlapping.length === 0) continue;

      const clauses = overlapping
        .slice(0, NAMED_OVERLAPS_MAX)
        .map(({ user, permission }) => `${user} may ${describePermission(permission)}`);
      const unnamedCount = overlapping.length - clauses.length;
      if (unnamedCount > 0) clauses.push(`and ${unnamedCount} more`);
      sentences.push(
        `the prefix ${quoteBytes(key)} overlaps the permissions of other users: ${clauses.join("; ")}`,
      );
    }
    return sentences;
  }

  async #readOtherPermissions(): Promise<UserPermission[]> {
    const client = this.#client;
    const ignoredRoles = new Set(["root", this.#name, ...(this.#rights.role ?? [])]);
    const permissions: UserPermission[] = [];

    const { users } = await client.auth(methods.userList, {});
    for (const user of users) {
      if (user === this.#name) continue;
      const { roles } = await client.auth(methods.userGet, { name: user });
      for (const role of roles) {
        if (ignoredRoles.has(role)) continue;
        const { perm } = await client.auth(methods.roleGet, { role });
        for (const permission of perm) permissions.push({ user, permission });
      }
    }
    return permissions;
  }
}

/** Returns each prefix of the rights once. */
function prefixesOf({ read = [], readwrite = [] }: Rights): string[] {
  return [...new Set([...read, ...readwrite])];
}

/** Describes a permission, as in `read the prefix "/shop/"`. */
function describePermission({ permType, key, rangeEnd }: authpb.Permission): string {
  const access = ACCESS_WORDS[permType];
  if (rangeEnd.length === 0) return `${access} the key ${quoteBytes(key)}`;
  if (equalBytes(rangeEnd, prefixEnd(key))) return `${access} the prefix ${quoteBytes(key)}`;
  return `${access} a range from ${quoteBytes(key)}`;
}

/**
 * Whether a user has a password. The API has no request for that, so this function logs in with an
 * empty password, and reads the error.
 */
async function hasPassword(client: Client, name: string): Promise<boolean> {
  try {
    await client.auth(methods.authenticate, { name, password: "" });
    return true;
  } catch (error) {
    if (!(error instanceof RpcError) || !error.text.includes("authentication failed")) throw error;
    return !error.text.endsWith("no password user");
  }
}

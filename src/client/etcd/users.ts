/** Manages users, roles and permissions through etcd's Auth service, as `etcd.users`. */
import {
  AuthDefinition,
  AuthRoleAddRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
} from "../../base/proto/generated/etcdserverpb/auth.ts";
import * as authpb from "../../base/proto/generated/authpb/auth.ts";
import type { Method } from "../calls/wire.ts";
import { type CallOptions, checkCallOptions, type Connection } from "./connection.ts";
import { type KeyRange, RAW_VIEW } from "./entries.ts";
import { describeValue } from "./values.ts";

/** What a role may do with keys. */
export type Access = "read" | "write" | "readwrite";

const PERMISSION_TYPES = {
  read: authpb.Permission_Type.READ,
  write: authpb.Permission_Type.WRITE,
  readwrite: authpb.Permission_Type.READWRITE,
} as const;

const { methods } = AuthDefinition;

/**
 * Manages users, roles and permissions. Users have roles, and roles have permissions for keys. The
 * server enforces them after `enable`, which requires a user `root` with the role `root`.
 */
export class Users {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Enables authentication: from now on, every client needs a user and a password. */
  async enable(options?: CallOptions): Promise<void> {
    await this.#write(methods.authEnable, {}, options);
  }

  /** Disables authentication, so that every client may do everything again. */
  async disable(options?: CallOptions): Promise<void> {
    await this.#write(methods.authDisable, {}, options);
  }

  /** Returns the names of all users. */
  async list(options?: CallOptions): Promise<string[]> {
    return (await this.#read(methods.userList, {}, options)).users;
  }

  /** Adds a user, and then grants it each of the roles in a separate request. */
  async add(
    name: string,
    password: string,
    roles: readonly string[] = [],
    options?: CallOptions,
  ): Promise<void> {
    await this.#write(methods.userAdd, AuthUserAddRequest.fromPartial({ name, password }), options);
    for (const role of roles) await this.grant(name, role, options);
  }

  /** Deletes a user. */
  async delete(name: string, options?: CallOptions): Promise<void> {
    await this.#write(methods.userDelete, { name }, options);
  }

  /** Changes a user's password. */
  async setPassword(name: string, password: string, options?: CallOptions): Promise<void> {
    const request = AuthUserChangePasswordRequest.fromPartial({ name, password });
    await this.#write(methods.userChangePassword, request, options);
  }

  /** Returns the roles of a user. */
  async rolesOf(name: string, options?: CallOptions): Promise<string[]> {
    return (await this.#read(methods.userGet, { name }, options)).roles;
  }

  /** Gives a role to a user. */
  async grant(user: string, role: string, options?: CallOptions): Promise<void> {
    await this.#write(methods.userGrantRole, { user, role }, options);
  }

  /** Takes a role from a user. */
  async revoke(user: string, role: string, options?: CallOptions): Promise<void> {
    await this.#write(methods.userRevokeRole, { name: user, role }, options);
  }

  /** Returns the names of all roles. */
  async roles(options?: CallOptions): Promise<string[]> {
    return (await this.#read(methods.roleList, {}, options)).roles;
  }

  /** Adds a role without permissions. */
  async addRole(name: string, options?: CallOptions): Promise<void> {
    await this.#write(methods.roleAdd, AuthRoleAddRequest.fromPartial({ name }), options);
  }

  async deleteRole(role: string, options?: CallOptions): Promise<void> {
    await this.#write(methods.roleDelete, { role }, options);
  }

  /** Permits a role to read or write a key or a range. */
  async allow(
    role: string,
    access: Access,
    keys: string | Uint8Array | KeyRange,
    options?: CallOptions,
  ): Promise<void> {
    const permType = PERMISSION_TYPES[access] as authpb.Permission_Type | undefined;
    if (permType === undefined) {
      throw new TypeError(
        `access is "read", "write" or "readwrite", found ${describeValue(access)}`,
      );
    }
    const request = { name: role, perm: { permType, ...RAW_VIEW.storedRange(keys, true) } };
    await this.#write(methods.roleGrantPermission, request, options);
  }

  /** Removes the permission of a role for exactly these keys. */
  async disallow(
    role: string,
    keys: string | Uint8Array | KeyRange,
    options?: CallOptions,
  ): Promise<void> {
    await this.#write(
      methods.roleRevokePermission,
      { role, ...RAW_VIEW.storedRange(keys, true) },
      options,
    );
  }

  #write<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options: CallOptions | undefined,
  ): Promise<Response> {
    checkCallOptions(options, method.name);
    return this.#connection.write(
      (client, attemptOptions) => client.auth(method, request, attemptOptions),
      options,
    );
  }

  #read<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options: CallOptions | undefined,
  ): Promise<Response> {
    checkCallOptions(options, method.name);
    return this.#connection.read(
      (client, attemptOptions) => client.auth(method, request, attemptOptions),
      options,
    );
  }
}

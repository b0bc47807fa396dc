/**
 * The users and roles of `walnut/etcd3`, the client with the interface of npm `etcd3`. A `User` or
 * a `Role` has only a name, and each of its methods calls the Auth service. So the user or the role
 * need not exist at the server until `create` is called.
 */
import { toBuffer } from "./keys.ts";
import type { ICallOptions } from "./options.ts";
import { Range, strictRange } from "./range.ts";
import type { Permission } from "./rpc/enums.ts";
import type { AuthClient } from "./rpc/services.ts";

/** A permission on a key or on a range of keys. */
export type IPermissionRequest =
  | { permission: keyof typeof Permission; range: Range }
  | { permission: keyof typeof Permission; key: Buffer | string };

/** A permission of a role. */
export interface IPermissionResult {
  permission: keyof typeof Permission;
  range: Range;
}

/** A user or a role. */
interface Named {
  readonly name: string;
}

/** A role, which gives its permissions to the users that have it. */
export class Role {
  readonly name: string;
  readonly #client: AuthClient;

  constructor(client: AuthClient, name: string) {
    this.#client = client;
    this.name = name;
  }

  async create(options?: ICallOptions): Promise<this> {
    await this.#client.roleAdd({ name: this.name }, options);
    return this;
  }

  async delete(options?: ICallOptions): Promise<this> {
    await this.#client.roleDelete({ role: this.name }, options);
    return this;
  }

  /** Removes permissions, one at a time. Each range must equal a range that was granted. */
  async revoke(
    req: IPermissionRequest | IPermissionRequest[],
    options?: ICallOptions,
  ): Promise<this> {
    for (const request of [req].flat()) {
      const { start, end } = rangeOf(request);
      await this.#client.roleRevokePermission(
        { role: this.name, key: start, range_end: end },
        options,
      );
    }
    return this;
  }

  /** Adds permissions, one at a time. */
  async grant(
    req: IPermissionRequest | IPermissionRequest[],
    options?: ICallOptions,
  ): Promise<this> {
    for (const request of [req].flat()) {
      const { start, end } = rangeOf(request);
      const perm = { permType: request.permission, key: start, range_end: end };
      await this.#client.roleGrantPermission({ name: this.name, perm }, options);
    }
    return this;
  }

  async permissions(options?: ICallOptions): Promise<IPermissionResult[]> {
    const { perm } = await this.#client.roleGet({ role: this.name }, options);
    return perm.map(({ permType, key, range_end: end }) => ({
      permission: permType,
      range: new Range(key, end),
    }));
  }

  /** Gives the role to a user. */
  async addUser(user: string | Named, options?: ICallOptions): Promise<this> {
    await this.#client.userGrantRole({ user: nameOf(user), role: this.name }, options);
    return this;
  }

  async removeUser(user: string | Named, options?: ICallOptions): Promise<this> {
    await this.#client.userRevokeRole({ name: nameOf(user), role: this.name }, options);
    return this;
  }
}

/** A user, with a password and roles. */
export class User {
  readonly name: string;
  readonly #client: AuthClient;

  constructor(client: AuthClient, name: string) {
    this.#client = client;
    this.name = name;
  }

  async create(password: string, options?: ICallOptions): Promise<this> {
    await this.#client.userAdd({ name: this.name, password }, options);
    return this;
  }

  async setPassword(password: string, options?: ICallOptions): Promise<this> {
    await this.#client.userChangePassword({ name: this.name, password }, options);
    return this;
  }

  async delete(options?: ICallOptions): Promise<this> {
    await this.#client.userDelete({ name: this.name }, options);
    return this;
  }

  async roles(options?: ICallOptions): Promise<Role[]> {
    const { roles } = await this.#client.userGet({ name: this.name }, options);
    return roles.map((role) => new Role(this.#client, role));
  }

  async addRole(role: string | Named, options?: ICallOptions): Promise<this> {
    await this.#client.userGrantRole({ user: this.name, role: nameOf(role) }, options);
    return this;
  }

  async removeRole(role: string | Named, options?: ICallOptions): Promise<this> {
    await this.#client.userRevokeRole({ name: this.name, role: nameOf(role) }, options);
    return this;
  }
}

/** Returns the keys that a permission is for: its range, or else its single key. */
function rangeOf(request: IPermissionRequest): Range {
  const { range, key } = request as { readonly range?: Range; readonly key: Buffer | string };
  return strictRange(range ?? toBuffer(key));
}

function nameOf(userOrRole: string | Named): string {
  return typeof userOrRole === "object" ? userOrRole.name : userOrRole;
}

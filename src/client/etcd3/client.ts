/**
 * The entry point of `walnut/etcd3`, an adapter that gives Walnut's client the interface of the npm
 * package `etcd3`. A program that was written for that package only has to change its import.
 *
 * The published names and the form of the messages are therefore those of `etcd3`, even where they
 * are misspelt or misleading. `docs/develop/etcd3.md` lists where the behaviour differs on
 * purpose.
 *
 * A call passes through three layers:
 *
 * 1. `Namespace` returns a builder (`builders/`), which collects a request and adds the prefix.
 * 2. A service client (`rpc/services.ts`) names the gRPC method.
 * 3. The `ConnectionPool` encodes the request and sends it through `Client`, or hands it to a
 *    test's mock.
 *
 * Leases, locks, elections and software transactions (`coordination/`) use the same layers.
 */
import type { Optional } from "../../base/input/optional.ts";
import { Role, User } from "./auth.ts";
import { Namespace } from "./namespace.ts";
import { DEFAULT_HOST, type IOptions } from "./options.ts";
import type { ICallable } from "./rpc/callable.ts";
import { ConnectionPool } from "./rpc/connection-pool.ts";
import { AuthClient, ClusterClient, MaintenanceClient } from "./rpc/services.ts";

/** An etcd client with the interface of npm `etcd3`. */
export class Etcd3 extends Namespace {
  readonly auth: AuthClient;
  readonly maintenance: MaintenanceClient;
  readonly cluster: ClusterClient;

  /** Creates a client. Without options, it uses the host `127.0.0.1:2379`. */
  constructor(options?: Optional<IOptions>) {
    const pool = new ConnectionPool(options ?? { hosts: DEFAULT_HOST });
    super(Buffer.alloc(0), pool);
    this.auth = new AuthClient(pool);
    this.maintenance = new MaintenanceClient(pool);
    this.cluster = new ClusterClient(pool);
  }

  async getRoles(): Promise<Role[]> {
    return (await this.auth.roleList()).roles.map((name) => this.role(name));
  }

  /** Returns an object for the role of this name, without a call to the server. */
  role(name: string): Role {
    return new Role(this.auth, name);
  }

  async getUsers(): Promise<User[]> {
    return (await this.auth.userList()).users.map((name) => this.user(name));
  }

  /** Returns an object for the user of this name, without a call to the server. */
  user(name: string): User {
    return new User(this.auth, name);
  }

  /** Sends all calls to `callable` instead of a server, until `unmock`. This is meant for tests. */
  mock<T extends Partial<ICallable<never>>>(callable: T): T {
    this.pool.mock(callable);
    return callable;
  }

  unmock(): void {
    this.pool.unmock();
  }

  /**
   * Closes the connections, and ends the watches, leases, locks and campaigns of this client. The
   * leases are not revoked, so their keys remain until the TTL has passed.
   */
  close(): void {
    this.pool.close();
  }
}

/**
 * `Etcd`, the high-level client of `walnut/client`, whose calls take and return strings. This file
 * opens and closes the connection, and `etcd/` has the calls. They are built on `Client`, which has
 * every field of etcd's messages.
 */
import { Client } from "./client.ts";
import { checkCallOptions, Connection } from "./etcd/connection.ts";
import { KeyspaceView } from "./etcd/entries.ts";
import { Keyspace } from "./etcd/keyspace.ts";
import { Lease, LEASE_OPTIONS, type LeaseOptions } from "./etcd/leases/lease.ts";
import { Users } from "./etcd/users.ts";
import { bytesOf, TEXT } from "./etcd/values.ts";
import { checkOptions } from "./options.ts";
import type { ClientTls } from "./secure-credentials.ts";

/** Certificates and keys in PEM format, as text or bytes. */
export interface EtcdTls {
  /** Certificate authorities that may sign the server's certificate; default: the system's. */
  readonly ca?: string | Uint8Array | undefined;
  /** Certificate of this client, for servers that require one. */
  readonly cert?: string | Uint8Array | undefined;
  /** Private key of `cert`. */
  readonly key?: string | Uint8Array | undefined;
  /** The name that the server's certificate must have; default: the host of the URL. */
  readonly serverName?: string | undefined;
  /** Accepts any certificate. The connection is encrypted, but may be to anybody. */
  readonly anyServer?: boolean | undefined;
}

/** Options of `Etcd`. */
export interface EtcdOptions {
  /** User and password, if authentication is enabled. */
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  /** The TLS settings for URLs with `https:`. */
  readonly tls?: EtcdTls | undefined;
  /** Milliseconds until a call fails, if it has no `timeoutMs` of its own; default 5,000. */
  readonly timeoutMs?: number | undefined;
  /**
   * The variables that select a proxy, such as `HTTPS_PROXY`; default: the environment of the
   * process. Pass `{}` to use no proxy.
   */
  readonly proxyVariables?: Readonly<Record<string, string | undefined>> | undefined;
}

const OPTIONS = [
  "user",
  "password",
  "tls",
  "timeoutMs",
  "proxyVariables",
] as const satisfies readonly (keyof EtcdOptions)[];

const TLS_OPTIONS = [
  "ca",
  "cert",
  "key",
  "serverName",
  "anyServer",
] as const satisfies readonly (keyof EtcdTls)[];

const TIMEOUT_MS_DEFAULT = 5_000;

/**
 * The `dialTimeoutMs` of the `Client`. It has no effect at this value, because the client gives a
 * member at most 500 ms before it tries other members too (`members/search.ts`).
 */
const DIAL_TIMEOUT_MS = 2_000;

/** Servers disconnect clients that ping more often than every 5 seconds. */
const KEEP_ALIVE = { keepAliveMs: 10_000, keepAliveTimeoutMs: 5_000 };

/**
 * A client of an etcd cluster.
 *
 *     const etcd = await Etcd.connect("http://127.0.0.1:2379");
 *     await etcd.put("greeting", "hello");
 *     await etcd.get("greeting"); // "hello"
 *     await etcd.close();
 */
export class Etcd extends Keyspace<string> {
  /** Users, roles and permissions. */
  readonly users: Users;

  /**
   * Creates a client that connects at its first call. Use `Etcd.connect` to learn of a wrong
   * address or password at once.
   *
   * @param urls the URLs of one or more members of the cluster, such as `http://127.0.0.1:2379`
   * @throws TypeError for an unknown option
   */
  constructor(urls: string | readonly string[], options: EtcdOptions = {}) {
    checkOptions(options, OPTIONS, "Etcd");
    const { user, password, tls, timeoutMs = TIMEOUT_MS_DEFAULT } = options;
    const hasHalfOfLogin = (user === undefined) !== (password === undefined);
    if (hasHalfOfLogin) throw new TypeError("Etcd: set both user and password");

    const endpoints = typeof urls === "string" ? [urls] : urls;
    if (endpoints.length === 0) {
      throw new TypeError("Etcd: expected the URL of at least one member");
    }

    const client = new Client({
      endpoints,
      dialTimeoutMs: DIAL_TIMEOUT_MS,
      callTimeoutMs: timeoutMs,
      ...KEEP_ALIVE,
      ...(options.proxyVariables === undefined ? {} : { proxyVariables: options.proxyVariables }),
      ...(tls === undefined ? {} : { tls: clientTls(tls) }),
      ...(user === undefined ? {} : { user: { name: user, password: password! } }),
    });
    super(new Connection(client, timeoutMs), new KeyspaceView(new Uint8Array(0), TEXT));
    this.users = new Users(this.connection);
  }

  /**
   * Connects to a cluster, and logs in if there is a user. The parameters are the constructor's.
   *
   * @throws EtcdError `NOT_CONNECTED` with the reason for each URL, `LOGIN_FAILED`; TypeError
   */
  static async connect(urls: string | readonly string[], options?: EtcdOptions): Promise<Etcd> {
    const etcd = new Etcd(urls, options);
    try {
      await etcd.connection.read((client) => client.memberList(false));
      return etcd;
    } catch (error) {
      await etcd.close();
      throw error;
    }
  }

  /** The client with etcd's own messages, on the same connection. */
  get client(): Client {
    return this.connection.client;
  }

  /**
   * Grants a lease and renews it until it is released. The keys that are put with the lease are
   * deleted when it ends.
   */
  async lease(options: LeaseOptions = {}): Promise<Lease> {
    checkCallOptions(options, "lease", LEASE_OPTIONS);
    return Lease.grant(this.connection, options);
  }

  /**
   * Releases all locks and leases, ends all watches, lets the writes in flight finish, and closes
   * the connection. It waits for two seconds at most. After that, a lease lasts until its TTL has
   * passed, and a write may still be executed.
   */
  close(): Promise<void> {
    return this.connection.close();
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Checks the TLS options, and converts their texts to the bytes that `Client` takes. */
function clientTls(tls: EtcdTls): ClientTls {
  checkOptions(tls, TLS_OPTIONS, "Etcd: tls");
  const { ca, cert, key, serverName, anyServer } = tls;
  return {
    ...(ca === undefined ? {} : { ca: bytesOf(ca, "tls.ca") }),
    ...(cert === undefined ? {} : { cert: bytesOf(cert, "tls.cert") }),
    ...(key === undefined ? {} : { key: bytesOf(key, "tls.key") }),
    ...(serverName === undefined ? {} : { serverName }),
    ...(anyServer === undefined ? {} : { anyServer }),
  };
}

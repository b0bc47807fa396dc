/** The options of `Walnut.start`, in all the forms that programs may write. */
import type { LogLevel } from "../../base/platform/log.ts";
import type { EtcdOptions } from "../../client/etcd.ts";
import type {
  AutopilotOptions,
  AutopilotPart,
  BackupOptions,
  ServerOptions,
} from "../../host/options.ts";
import type { MemberOptions } from "../../server/member/options.ts";

/** One URL, several with commas between them, or a list. */
export type Urls = string | URL | readonly (string | URL)[];

/**
 * The name and the peer URLs of each member of a new cluster: an object, a map, or
 * `name=URL,name=URL` as for etcd.
 */
export type InitialCluster =
  | string
  | readonly string[]
  | Readonly<Record<string, Urls>>
  | ReadonlyMap<string, Urls>;

/** The options that name a member and its cluster. They may stand at the top level or in `member`. */
export interface ClusterOptions {
  /** The member's name, as in `initialCluster`; `default` by default. */
  readonly name?: string | undefined;
  /**
   * All members of a new cluster, including this member; by default this member alone. It is
   * ignored once the data directory has a cluster.
   */
  readonly initialCluster?: InitialCluster | undefined;
  /**
   * `new` (the default) bootstraps a cluster. `existing` joins a cluster to which this member was
   * added.
   */
  readonly initialClusterState?: MemberOptions["initialClusterState"] | undefined;
  /** Distinguishes clusters with the same members. */
  readonly initialClusterToken?: string | undefined;
  /**
   * Peer URLs to advertise; by default this member's URLs in `initialCluster`, or else the URLs
   * that it listens on.
   */
  readonly initialAdvertisePeerUrls?: Urls | undefined;
}

/** Options of the thread that runs a member. */
export interface WorkerOptions {
  /**
   * Milliseconds for which the worker thread renews the leases of `walnut.client` while the
   * program's thread is blocked; 30,000 by default, 0 for never. A program that hangs keeps its
   * locks for this time plus their TTL.
   */
  readonly blockedMsMax?: number | undefined;
}

/** The options of the server for which `WalnutOptions` accepts further forms. */
type RedeclaredOptionName = "dataDir" | "member" | "autopilot" | "backup" | "log" | `${string}Urls`;

/** The options of a member in this process. Only `dataDir` is required. */
export interface WalnutOptions extends Omit<ServerOptions, RedeclaredOptionName>, ClusterOptions {
  /**
   * Path or `file:` URL of the data directory, which is created if it is missing. Every member
   * needs its own.
   */
  readonly dataDir: string | URL;
  /**
   * URLs to listen on for clients: `http://HOST:PORT` or `unix://PATH`, with TLS `https` or
   * `unixs`. Port 0 selects a free port. By default, a Unix socket that only this user can reach.
   */
  readonly listenClientUrls?: Urls | undefined;
  /** URLs to listen on for HTTP only. `listenClientUrls` then serve only gRPC. */
  readonly listenClientHttpUrls?: Urls | undefined;
  /** Additional URLs to listen on for metrics and health. */
  readonly listenMetricsUrls?: Urls | undefined;
  /** Client URLs to advertise; by default the URLs that the member listens on. */
  readonly advertiseClientUrls?: Urls | undefined;
  /**
   * URLs to listen on for other members. If `initialCluster` lists several members, the default is
   * this member's URLs in that list. Otherwise the member has no peer port by default.
   */
  readonly listenPeerUrls?: Urls | undefined;
  /** All other options of the member, as in etcd's flags. */
  readonly member?:
    | (Omit<NonNullable<ServerOptions["member"]>, keyof ClusterOptions> & ClusterOptions)
    | undefined;
  /**
   * Lets the cluster look after itself: `true` for all parts, a list of parts, or options. Off by
   * default.
   */
  readonly autopilot?: boolean | readonly AutopilotPart[] | AutopilotOptions | undefined;
  /**
   * Backs the cluster up continuously. It needs a key in `identityFile` or `recipients`. Off by
   * default.
   */
  readonly backup?: (Omit<BackupOptions, "url"> & { readonly url: string | URL }) | undefined;
  /**
   * `"silent"` (the default), the lowest level to write to standard error, the format and outputs
   * of the log, or a custom logger. While it is silent, problems of the backup are warnings of the
   * process.
   */
  readonly log?: LogLevel | NonNullable<ServerOptions["log"]> | undefined;
  /**
   * Runs the member in a worker thread, where a blocked event loop of the program does not stop it.
   * Recommended in a cluster. The option `platform` is not available then.
   */
  readonly worker?: boolean | WorkerOptions | undefined;
  /**
   * Cancels the start, which then rejects with the signal's reason. It has no effect on a member
   * that has started.
   */
  readonly signal?: AbortSignal | undefined;
  /** Options of `walnut.client`, such as `user` and `password`. */
  readonly client?: EtcdOptions | undefined;
}

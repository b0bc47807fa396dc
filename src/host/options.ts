/**
 * The options of `MemberServer.start`, the counterpart of etcd's `embed.Config`. The `walnut`
 * command builds them from its flags, and `Walnut.start` from the options that a program has
 * written.
 */
import type { Optional } from "../base/input/optional.ts";
import type { ClientHttpOptions } from "../server/api/client-port.ts";
import type { AutopilotPart } from "../autopilot/settings.ts";
import type { BackupOptions } from "../backup/service/contract.ts";
import type { CredentialsOptions } from "../server/credentials/credentials.ts";
import type { Log } from "../base/platform/log.ts";
import type { Platform } from "../base/platform/platform.ts";
import type { NodePlatformOptions } from "../base/platform/node/node-platform.ts";
import type { MemberOptions } from "../server/member/options.ts";
import type { BootProgress } from "../server/member/start/booted.ts";
import type { ClientLimits } from "./ports/client-limits.ts";
import type { PeerTimeouts } from "./ports/peer-port.ts";
import type { ClientTls, PeerTls } from "./ports/tls.ts";

// The options of an embedded member name these types, and `embedding` may not import their areas.
export type { AutopilotPart } from "../autopilot/settings.ts";
export type { BackupOptions } from "../backup/service/contract.ts";

/** What autopilot looks after, and how (docs/operate/autopilot.md). */
export interface AutopilotOptions {
  /** The parts of autopilot to turn on; all parts by default. */
  readonly parts?: readonly AutopilotPart[] | undefined;
  /**
   * A leader transfers its leadership to a working voter with a higher priority. It is a whole
   * number, 0 or more; 1 by default.
   */
  readonly leaderPriority?: number | undefined;
  /**
   * Path of a file with one `name=URL` for each member. It replaces `initialCluster`, and is read
   * again while the member runs.
   */
  readonly membersFile?: string | undefined;
  /**
   * Path of a file with the password of root. A member needs it to join a cluster in which
   * authentication is enabled and members have no certificates.
   */
  readonly rootPasswordFile?: string | undefined;
}

/** The options of a member in this process. Only `dataDir` is required. */
export interface ServerOptions {
  /** Path of the data directory, which is created if it is missing. Every member needs its own. */
  readonly dataDir: string;
  /**
   * URLs to listen on for clients: `http://HOST:PORT` or `unix://PATH`, with TLS `https` or
   * `unixs`. Port 0 selects a free port. `http://127.0.0.1:0` by default.
   */
  readonly listenClientUrls?: readonly string[] | undefined;
  /** URLs to listen on for HTTP only. `listenClientUrls` then serve only gRPC. */
  readonly listenClientHttpUrls?: readonly string[];
  /** Additional URLs to listen on for metrics and health. */
  readonly listenMetricsUrls?: readonly string[];
  /** TLS options for the client URLs with the scheme https or unixs. */
  readonly clientTls?: ClientTls | undefined;
  /** Limits of client connections. */
  readonly clientLimits?: ClientLimits | undefined;
  /** Client URLs to advertise; by default the URLs that the member listens on. */
  readonly advertiseClientUrls?: readonly string[];
  /**
   * URLs to listen on for other members, `http://HOST:PORT` or `https://HOST:PORT`. By default the
   * member has no peer port.
   */
  readonly listenPeerUrls?: readonly string[];
  /** TLS options for connections between members, for peer URLs with the scheme https. */
  readonly peerTls?: PeerTls | undefined;
  /** Timeouts of connections between members. */
  readonly peerTimeouts?: PeerTimeouts | undefined;
  /**
   * Connect to other members from the first advertised IP address that is not a loopback address
   * (etcd's feature gate `SetMemberLocalAddr`).
   */
  readonly dialFromAdvertisedAddress?: boolean | undefined;
  /**
   * Tokens and password hashes: etcd's `--auth-token`, `--auth-token-ttl` and `--bcrypt-cost`, with
   * its defaults.
   */
  readonly auth?: Optional<CredentialsOptions> | undefined;
  /**
   * The JSON gateway and the access rules for HTTP: etcd's `--enable-grpc-gateway`, `--cors` and
   * `--host-whitelist`. By default, no web page may call the member.
   */
  readonly http?: Optional<ClientHttpOptions> | undefined;
  /** All other options of the member, as in etcd's flags. */
  readonly member?:
    | Optional<Omit<MemberOptions, "dataDir" | "advertiseClientUrls" | "hasBackup">>
    | undefined;
  /** Turns autopilot on. */
  readonly autopilot?: AutopilotOptions | undefined;
  /** Backs the cluster up continuously to a URL. */
  readonly backup?: BackupOptions | undefined;
  /** `"silent"` (the default), the format and outputs of the log, or a custom logger. */
  readonly log?:
    | "silent"
    | NonNullable<NodePlatformOptions["log"]>
    | { readonly custom: Log }
    | undefined;
  /**
   * Do not sync files to the disk: acknowledged writes are lost in a power failure (etcd's
   * `--unsafe-no-fsync`). It is meant for tests.
   */
  readonly unsafeNoFsync?: boolean | undefined;
  /**
   * Path of a file or named pipe that gets a JSON line for each request
   * (docs/reference/diagnosis.md#the-request-log).
   */
  readonly requestLog?: string | undefined;
  /**
   * Serve profiles of this process below `/debug/pprof/` on the client URLs (etcd's
   * `--enable-pprof`).
   */
  readonly enablePprof?: boolean | undefined;
  /**
   * Report NOT_SERVING in the health service while the member defragments (etcd's feature gate
   * `StopGRPCServiceOnDefrag`).
   */
  readonly stopServiceOnDefragmentation?: boolean | undefined;
  /**
   * Milliseconds after which a unary call is logged as slow (etcd's
   * `--warning-unary-request-duration`); 300 by default.
   */
  readonly slowCallMs?: number | undefined;
  /** Replaces Node's disk, clock, network and random numbers. It is meant for tests. */
  readonly platform?: Platform | undefined;
  /**
   * Include metrics of the whole process, such as its memory. It is meant for a process that runs
   * nothing but the member.
   */
  readonly processMetrics?: boolean | undefined;
  /** Include the duration of every call in the metrics (etcd's `--metrics extensive`). */
  readonly extensiveMetrics?: boolean | undefined;
  /** Called with the progress of a long start. */
  readonly onBootProgress?: ((progress: BootProgress) => void) | undefined;
  /**
   * Called when the member has failed, because of a disk error or a bug. It acknowledges no further
   * writes: stop it, and end the process.
   */
  readonly onFailure?: ((error: unknown) => void) | undefined;
}

/**
 * The server flags of etcd 3.5, 3.6 and 3.7 by subject: their defaults, the values that they
 * accept, and what they do. All are accepted whichever version the member acts as. The help, the
 * shell's completion and `docs/reference/flags.md` are made from this table.
 *
 * `flag-description.ts` explains the fields of a row. Each row names the option that it sets, or
 * says that code in `settings/` converts its value.
 */
import type { GateName } from "../../base/versions/gates.ts";
import { describeGates } from "./feature-gates.ts";
import { formerNamesOf, type Flags, type ServerFlags } from "./flag-description.ts";
import { WITHOUT_EFFECT } from "./flags-without-effect.ts";

/** The fields of a flag that only Walnut has, and whose variable begins with `WALNUT_`. */
const OWN = { isOwn: true, hasOwnVariable: true } as const;

// These are the templates for the rows of flags whose values code converts. A row overrides the
// fields in which it differs.
const TEXT = { kind: "text", default: "", option: "converted" } as const;
const LIST = { ...TEXT, kind: "list" } as const;
const URLS = { ...TEXT, kind: "urls" } as const;
const DURATION = { ...TEXT, kind: "duration" } as const;
const OFF = { ...TEXT, kind: "boolean", default: "false" } as const;

const MEMBER = {
  name: { kind: "text", default: "default", option: "member.name", help: "Name of this member." },
  "data-dir": { ...TEXT, default: "${name}.etcd", help: "Path of the data directory." },
  emulate: {
    isOwn: true,
    ...TEXT,
    help: "Version of etcd to act as: 3.5, 3.6 or 3.7. Without this flag, a new cluster starts as 3.6, and an existing or restored cluster keeps its version. The version can also be set with ETCD_EMULATE or WALNUT_EMULATE.",
  },
  "allow-etcd-differences": {
    ...OFF,
    ...OWN,
    option: "member.allowEtcdDifferences",
    help: "Start for the first time beside a release of etcd that `walnut check switch` rejects for this cluster, although the members' data can then diverge. The variable is WALNUT_ALLOW_ETCD_DIFFERENCES.",
  },
  "wal-dir": {
    ...TEXT,
    help: "Path of a separate directory for the write-ahead log; inside the data directory if empty.",
  },
  "cluster-dir": {
    ...OWN,
    ...TEXT,
    help: "Path of the directory that `walnut init` wrote. With --name, it configures this member's URLs, mutual TLS, authentication, autopilot and the backup. Other flags and variables override it. The variable is WALNUT_CLUSTER_DIR.",
  },
  "config-file": {
    ...TEXT,
    help: "Path of a configuration file in etcd's YAML format. If set, the other flags of etcd and their ETCD_* variables are ignored. Flags that only Walnut has, such as --emulate, apply unless the file sets them.",
  },
  "listen-peer-urls": {
    ...URLS,
    default: "http://localhost:2380",
    help: "URLs to listen on for other members (http, https, unix or unixs).",
  },
  "listen-client-urls": {
    ...URLS,
    default: "http://localhost:2379",
    help: "URLs to listen on for clients (http, https, unix or unixs).",
  },
  "listen-client-http-urls": {
    ...URLS,
    help: "URLs to listen on for HTTP requests only. --listen-client-urls then serves gRPC only.",
  },
  "snapshot-count": {
    kind: "number",
    default: "0",
    unit: "entries",
    option: "converted",
    help: "Number of applied log entries after which a snapshot is written, unless they reach 128 MB first. 0 selects 10000, or 100000 when Walnut acts as etcd 3.5.",
  },
  "heartbeat-interval": {
    kind: "number",
    default: "100",
    unit: "ms",
    option: "member.heartbeatMs",
    help: "Interval between the heartbeats of the leader.",
  },
  "election-timeout": {
    kind: "number",
    default: "1000",
    unit: "ms",
    option: "member.electionMs",
    help: "Time without a heartbeat after which a follower starts an election.",
  },
  "initial-election-tick-advance": {
    kind: "boolean",
    default: "true",
    option: "member.initialElectionTickAdvance",
    help: "Shorten the first election timeout after a start.",
  },
  "max-snapshots": {
    kind: "number",
    default: "5",
    unit: "files",
    option: "member.snapshotsKept",
    help: "Number of snapshot files to keep; 0 keeps all.",
  },
  "max-wals": {
    kind: "number",
    default: "5",
    unit: "files",
    option: "member.segmentsKept",
    help: "Number of write-ahead log files to keep; 0 keeps all.",
  },
  "memory-limit": {
    ...OWN,
    ...TEXT,
    help: "Size the caches and the heap for this much memory, such as 512MiB or 2GiB; off disables that. The default is the memory limit of the container or service, if it has one. The variable is WALNUT_MEMORY_LIMIT.",
  },
  "quota-backend-bytes": {
    kind: "integer",
    default: "0",
    unit: "bytes",
    option: "member.quotaBytes",
    help: "Size limit of the database file, in bytes. 0 selects 2 GiB; a negative value disables the limit.",
  },
  "prefix-quota-file": {
    ...OWN,
    ...TEXT,
    help: "Path of a file with one PREFIX=SIZE in each line, such as /shop/=100MiB, or /registry/*/=500MiB for each child of a prefix. A key counts with its name, its value and 64 bytes. A write that would grow a prefix beyond its size is rejected. The file is read again while the member runs; while it does not exist, there are no quotas.",
  },
  "backend-batch-interval": {
    ...DURATION,
    help: "Maximum time between two commits to the database file. The default is 100ms, which grows to 1s under steady writes.",
  },
  "backend-batch-limit": {
    kind: "integer",
    default: "0",
    unit: "writes",
    option: "converted",
    help: "Maximum number of writes between two commits to the database file; 0 selects 10000.",
  },
  "max-txn-ops": {
    kind: "number",
    default: "128",
    unit: "operations",
    option: "member.txnOperationsMax",
    help: "Maximum number of operations in a transaction.",
  },
  "max-request-bytes": {
    kind: "number",
    default: "1572864",
    unit: "bytes",
    option: "member.requestBytesMax",
    help: "Maximum size of a request. Use the same value on all members, and an --election-timeout of at least 30 ms for each MiB.",
  },
  "max-concurrent-streams": {
    kind: "number",
    max: 4_294_967_295,
    default: "100000",
    unit: "calls",
    option: "converted",
    help: "Maximum number of concurrent calls on a connection. Further calls wait, and a warning is logged. 0 means no limit.",
  },
  "enable-grpc-gateway": {
    kind: "boolean",
    default: "true",
    option: "http.gateway",
    help: "Serve the JSON gateway under /v3/.",
  },
  "watch-progress-on-compaction": {
    ...OFF,
    ...OWN,
    option: "member.watchProgressOnCompaction",
    help: "At each compaction, send a progress notification to every quiet watcher, so that it can resume later. Some clients fail at a response without events. The variable is WALNUT_WATCH_PROGRESS_ON_COMPACTION.",
  },
  "gateway-cert-auth": {
    ...OFF,
    ...OWN,
    option: "http.gatewayCertAuth",
    help: "Use the common name of a client certificate as the user name at the JSON gateway too, except for web pages. --cluster-dir sets it. The variable is WALNUT_GATEWAY_CERT_AUTH.",
  },
  "grpc-keepalive-min-time": {
    kind: "duration",
    default: "5s",
    option: "clientLimits.keepAliveMinMs",
    help: "Minimum interval between the keepalive pings of a client, except on a TLS port that also serves HTTP.",
  },
  "grpc-keepalive-interval": {
    kind: "duration",
    default: "2h",
    option: "clientLimits.keepAliveIntervalMs",
    help: "Idle time before a keepalive ping is sent to a client; 0s selects the default.",
  },
  "grpc-keepalive-timeout": {
    kind: "duration",
    default: "20s",
    option: "clientLimits.keepAliveTimeoutMs",
    help: "Time to wait for the response to a keepalive ping before the connection is closed.",
  },
  "socket-reuse-address": {
    kind: "boolean",
    default: "false",
    option: "none",
    help: "No effect: Walnut always allows address reuse.",
  },
  "raft-read-timeout": {
    ...DURATION,
    default: "5s",
    help: "Idle time after which a connection to another member is closed; at least 5s.",
  },
  "raft-write-timeout": {
    ...DURATION,
    option: "none",
    default: "5s",
    help: "No effect: --raft-read-timeout applies to both directions of a connection to another member.",
  },
} as const satisfies ServerFlags;

const CLUSTERING = {
  "initial-advertise-peer-urls": {
    ...URLS,
    default: "http://localhost:2380",
    help: "Peer URLs of this member to advertise to the other members.",
  },
  "initial-cluster": {
    ...TEXT,
    help: "All members of a new cluster with their peer URLs, as NAME=URL,NAME=URL; this member alone if empty.",
  },
  "initial-cluster-state": {
    kind: "text",
    default: "new",
    choices: ["new", "existing"],
    option: "converted",
    help: "Whether to create a new cluster or to join an existing one: new or existing.",
  },
  "initial-cluster-token": {
    ...TEXT,
    default: "etcd-cluster",
    help: "Token of a new cluster. Different tokens keep clusters with the same member URLs apart.",
  },
  "advertise-client-urls": {
    ...URLS,
    default: "http://localhost:2379",
    help: "Client URLs of this member to advertise to clients and members.",
  },
  "discovery-srv": {
    ...TEXT,
    help: "DNS domain whose SRV records list the members of a new cluster. Use this flag instead of --initial-cluster.",
  },
  "discovery-srv-name": {
    ...TEXT,
    help: "Suffix for the SRV service name. With the suffix foo, --discovery-srv looks up etcd-server-foo.",
  },
  "strict-reconfig-check": {
    kind: "boolean",
    default: "true",
    option: "member.strictReconfigCheck",
    help: "Reject membership changes that would cause a loss of quorum.",
  },
  "max-learners": {
    kind: "integer",
    default: "1",
    unit: "learners",
    option: "member.learnersMax",
    help: "Maximum number of learners in the cluster. Use the same value on all members.",
  },
  "pre-vote": {
    kind: "boolean",
    default: "true",
    option: "member.preVote",
    help: "Run a pre-vote before an election.",
  },
  "auto-compaction-mode": {
    ...TEXT,
    default: "periodic",
    help: "Meaning of --auto-compaction-retention: periodic (a time) or revision (a number of revisions).",
  },
  "auto-compaction-retention": {
    ...TEXT,
    default: "0",
    help: "History that automatic compaction keeps. In periodic mode, a duration such as 30m; a number without a unit means hours. In revision mode, a number of revisions. 0 disables automatic compaction.",
  },
} as const satisfies ServerFlags;

const DISCOVERY = {
  "discovery-endpoints": {
    ...LIST,
    help: "Client URLs of the discovery service: an etcd or Walnut server where the members of a new cluster register. Use this flag instead of --initial-cluster.",
  },
  "discovery-token": {
    ...TEXT,
    help: "Name of the new cluster in the discovery service. It replaces --initial-cluster-token.",
  },
  "discovery-dial-timeout": {
    ...DURATION,
    default: "2s",
    help: "Time to wait for an endpoint of the discovery service before the others are tried.",
  },
  "discovery-request-timeout": {
    ...DURATION,
    default: "5s",
    help: "Timeout of a request to the discovery service.",
  },
  "discovery-keepalive-time": {
    ...DURATION,
    default: "2s",
    help: "Idle time before a keepalive ping is sent to the discovery service; 0s disables the pings.",
  },
  "discovery-keepalive-timeout": {
    ...DURATION,
    default: "6s",
    help: "Time to wait for the response to such a ping before the connection is closed.",
  },
  "discovery-insecure-transport": {
    kind: "boolean",
    default: "true",
    option: "converted",
    help: "Connect without TLS to endpoints that are written as HOST:PORT. If a TLS flag such as --discovery-cacert is set, TLS is used anyway.",
  },
  "discovery-insecure-skip-tls-verify": {
    ...OFF,
    help: "Accept any certificate of the discovery service. For tests.",
  },
  "discovery-cert": {
    ...TEXT,
    help: "Path of the client certificate for the discovery service (PEM).",
  },
  "discovery-key": { ...TEXT, help: "Path of the private key of --discovery-cert." },
  "discovery-cacert": {
    ...TEXT,
    help: "Path of the CA certificates that the discovery service is verified against. If empty, the system's CA certificates are used.",
  },
  "discovery-server-name": {
    isOwn: true,
    ...TEXT,
    help: "Name that the certificate of the discovery service must be valid for; the host of the endpoint if empty. In etcd, this can be set only in the configuration file.",
  },
  "discovery-user": { ...TEXT, help: "User of the discovery service, as NAME or NAME:PASSWORD." },
  "discovery-password": { ...TEXT, help: "Password of --discovery-user." },
} as const satisfies ServerFlags;

const SECURITY = {
  "cert-file": {
    ...TEXT,
    help: "Path of the certificate (PEM) that this member presents to clients on https and unixs URLs.",
  },
  "key-file": { ...TEXT, help: "Path of the private key of --cert-file." },
  "client-cert-auth": {
    ...OFF,
    help: "Require a certificate from every client; its common name is the user name.",
  },
  "trusted-ca-file": {
    ...TEXT,
    help: "Path of the CA certificates that client certificates are verified against.",
  },
  "client-cert-file": {
    ...TEXT,
    help: "Not used by Walnut, but must be a valid certificate file if set. etcd uses it to connect to its own client port.",
  },
  "client-key-file": { ...TEXT, help: "Path of the private key of --client-cert-file." },
  "client-crl-file": { ...TEXT, help: "Path of the revocation list for client certificates." },
  "client-cert-allowed-cn": {
    isOwn: true,
    ...LIST,
    help: "Common names allowed in client certificates; any if empty. In etcd, this can be set only in the configuration file.",
  },
  "client-cert-allowed-hostname": {
    ...LIST,
    help: "Host names allowed in client certificates; any if empty.",
  },
  "auto-tls": {
    ...OFF,
    help: "Serve clients with a self-signed certificate, generated at startup.",
  },
  "peer-cert-file": {
    ...TEXT,
    help: "Path of the certificate (PEM) that this member presents to other members.",
  },
  "peer-key-file": { ...TEXT, help: "Path of the private key of --peer-cert-file." },
  "peer-client-cert-auth": { ...OFF, help: "Require a certificate from every other member." },
  "peer-trusted-ca-file": {
    ...TEXT,
    help: "Path of the CA certificates that the certificates of members are verified against.",
  },
  "peer-client-cert-file": {
    ...TEXT,
    help: "Path of the client certificate for connections to other members; --peer-cert-file if empty.",
  },
  "peer-client-key-file": { ...TEXT, help: "Path of the private key of --peer-client-cert-file." },
  "peer-crl-file": {
    ...TEXT,
    help: "Path of the revocation list for the certificates of members.",
  },
  "peer-cert-allowed-cn": {
    ...LIST,
    help: "Common names allowed in the certificates of members; any if empty.",
  },
  "peer-cert-allowed-hostname": {
    ...LIST,
    help: "Host names allowed in the certificates of members; any if empty.",
  },
  "peer-auto-tls": {
    ...OFF,
    help: "Serve other members with a self-signed certificate, generated at startup.",
  },
  "ca-key-file": {
    ...OWN,
    ...TEXT,
    help: "Path of the private key of a CA in --trusted-ca-file, instead of --cert-file and --key-file. The member issues its own certificate with it, at each start and daily. The variable is WALNUT_CA_KEY_FILE.",
  },
  "peer-ca-key-file": {
    ...OWN,
    ...TEXT,
    help: "Path of the private key of a CA in --peer-trusted-ca-file, instead of --peer-cert-file and --peer-key-file. The member issues its own peer certificate with it. The variable is WALNUT_PEER_CA_KEY_FILE.",
  },
  "certificate-hosts": {
    ...OWN,
    kind: "list",
    isRepeatable: true,
    default: "",
    option: "converted",
    help: "Host names and addresses for the certificates that the member issues, in addition to those of its URLs and localhost. The variable is WALNUT_CERTIFICATE_HOSTS.",
  },
  "allow-http": {
    ...OWN,
    kind: "text",
    choices: ["all", "clients"],
    default: "",
    option: "converted",
    help: "Allow plain HTTP while an existing cluster moves to --cluster-dir: all or clients. With the value all, the peer port still uses http. With either value, the client port accepts both http and TLS, and authentication is not turned on. The variable is WALNUT_ALLOW_HTTP.",
  },
  "self-signed-cert-validity": {
    kind: "number",
    default: "1",
    unit: "years",
    option: "converted",
    help: "Validity period of the generated self-signed certificates.",
  },
  "cipher-suites": {
    ...LIST,
    help: "Allowed cipher suites for TLS 1.2, named as in Go. If empty, Go's default set is used.",
  },
  "tls-min-version": { ...TEXT, default: "TLS1.2", help: "Minimum TLS version: TLS1.2 or TLS1.3." },
  "tls-max-version": {
    ...TEXT,
    help: "Maximum TLS version: TLS1.2 or TLS1.3; the newest supported version if empty.",
  },
  cors: {
    kind: "origins",
    default: "",
    option: "converted",
    help: "Origins whose web pages may call the server, as https://HOST:PORT; * allows all. If empty, the requests of all web pages are rejected.",
  },
  "host-whitelist": {
    ...TEXT,
    default: "*",
    help: "Host names accepted in HTTP requests without TLS; * accepts all from programs, and only localhost and IP addresses from browsers.",
  },
} as const satisfies ServerFlags;

const AUTHENTICATION = {
  "auth-token": {
    kind: "text",
    default: "simple",
    option: "auth.authToken",
    help: "Type of authentication tokens: simple, or jwt with its options (pub-key, priv-key, sign-method, ttl). An empty value disables tokens.",
  },
  "auth-token-ttl": {
    kind: "number",
    default: "300",
    unit: "s",
    option: "auth.authTokenTtlSeconds",
    help: "Idle time after which a simple token expires.",
  },
  "bcrypt-cost": {
    kind: "number",
    default: "10",
    option: "auth.bcryptCost",
    help: "Cost of hashing a password with bcrypt, from 4 to 31. Each step doubles the time.",
  },
  "initial-root-password-file": {
    ...OWN,
    ...TEXT,
    help: "Path of a file with a password for root. If the cluster has never had authentication, the member adds the user root and enables authentication before it serves clients. An existing password is never changed. If authentication stays disabled, the start fails. The value none starts without a password, also with --cluster-dir. The variable is WALNUT_INITIAL_ROOT_PASSWORD_FILE.",
  },
} as const satisfies ServerFlags;

const LOGGING = {
  "log-level": {
    ...TEXT,
    default: "info",
    help: "Minimum level of logged messages: debug, info, warn, error, panic or fatal.",
  },
  "log-outputs": {
    kind: "list",
    default: "default",
    option: "converted",
    help: 'Where the log is written: stderr, stdout, systemd/journal, or paths of files. The value "default" means stderr. systemd/journal writes to stderr too, with the priority of each line if stderr leads to the journal.',
  },
  "log-format": {
    ...TEXT,
    default: "json",
    help: "Format of log lines: json or console. If you start `walnut` at a terminal without this flag and --log-outputs, it logs short lines of text instead, and omits routine steps unless --log-level is set.",
  },
  logger: {
    ...TEXT,
    default: "zap",
    help: "Logger, which determines the field names in the log. Only zap is supported.",
  },
  "enable-log-rotation": {
    ...OFF,
    help: "Start a new log file when the current one is full. Needs exactly one file in --log-outputs.",
  },
  "log-rotation-config-json": {
    ...TEXT,
    default:
      '{"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}',
    help: "Log rotation, as JSON. maxsize: size of a file in MiB; maxage: days to keep old files (0: forever); maxbackups: number of old files to keep (0: all); localtime: local time in file names; compress: gzip old files.",
  },
} as const satisfies ServerFlags;

const MONITORING = {
  "request-log": {
    ...OWN,
    kind: "text",
    default: "",
    option: "requestLog",
    help: "Path of a file or named pipe that gets a JSON line for each request: the user, the client's address, the method, the key and the outcome. The variable is WALNUT_REQUEST_LOG.",
  },
  "enable-pprof": {
    kind: "boolean",
    default: "false",
    option: "enablePprof",
    help: "Serve CPU and heap profiles of this process under /debug/pprof/ on the client URLs. The profiles are for Chrome DevTools, not for Go's pprof.",
  },
  metrics: {
    ...TEXT,
    default: "basic",
    help: "Level of detail of the metrics: basic, or extensive to include the duration of every call.",
  },
  "listen-metrics-urls": {
    ...URLS,
    help: "Additional URLs to listen on for /metrics and the health endpoints.",
  },
  "lease-revoke-rate": {
    isOwn: true,
    kind: "number",
    default: "0",
    unit: "leases per second",
    option: "member.leaseRevocationsPerSecond",
    help: "Maximum number of expired leases that are revoked per second; 0 means no limit. etcd has a fixed limit of 1000.",
  },
} as const satisfies ServerFlags;

/** The flags whose names begin with `experimental-` in etcd 3.5, under their current names. */
const RENAMED = {
  "snapshot-catchup-entries": {
    kind: "number",
    default: "5000",
    unit: "entries",
    option: "converted",
    help: "Number of log entries kept after a snapshot, for slow followers. By default, large ones are dropped earlier.",
  },
  "corrupt-check-time": {
    ...DURATION,
    default: "0s",
    help: "Interval between cluster corruption checks; 0s disables them.",
  },
  "compact-hash-check-time": {
    ...DURATION,
    default: "1m",
    help: "Interval between comparisons of the compaction hashes.",
  },
  "compaction-batch-limit": {
    kind: "integer",
    default: "1000",
    unit: "revisions",
    option: "converted",
    help: "Number of revisions that a compaction processes in one batch.",
  },
  "compaction-sleep-interval": {
    ...DURATION,
    default: "10ms",
    help: "Pause between compaction batches. The pause grows under a heavy write load, unless it is set below the default.",
  },
  "peer-skip-client-san-verification": {
    ...OFF,
    help: "Accept a member's certificate even if it does not contain the address that the member connects from.",
  },
  "watch-progress-notify-interval": {
    ...DURATION,
    default: "10m",
    help: "Interval between progress notifications; at least 100ms.",
  },
  "downgrade-check-time": {
    ...DURATION,
    default: "5s",
    help: "Interval at which the leader checks whether a downgrade has finished; 0s disables the checks.",
  },
  "warning-apply-duration": {
    kind: "duration",
    default: "100ms",
    option: "member.slowApplyMs",
    help: "Log a request that takes longer than this to apply.",
  },
  "warning-unary-request-duration": {
    kind: "duration",
    default: "300ms",
    option: "slowCallMs",
    help: "Log a call that takes longer than this in total, with its method and client. Streams are not logged. 0s selects the default.",
  },
  "bootstrap-defrag-threshold-megabytes": {
    kind: "number",
    default: "0",
    unit: "MiB",
    option: "converted",
    help: "Defragment the database file at startup if that frees at least this many MiB; 0 means never.",
  },
} as const satisfies ServerFlags;

const FEATURES = {
  "feature-gates": {
    kind: "gates",
    default: "",
    option: "converted",
    help: `Features to enable or disable, as NAME=true,NAME=false. ${describeGates()}`,
  },
  ...RENAMED,
} as const satisfies ServerFlags;

/** Returns the row of a former flag that a feature gate has replaced. */
function flagOfGate(gate: GateName): ServerFlags[string] {
  return { ...OFF, help: `Same as --feature-gates=${gate}=true.`, gate };
}

/** The names from etcd 3.5 of the settings in `FEATURES`. */
const FORMER_NAMES = {
  "experimental-initial-corrupt-check": flagOfGate("InitialCorruptCheck"),
  "experimental-compact-hash-check-enabled": flagOfGate("CompactHashCheck"),
  "experimental-enable-lease-checkpoint": flagOfGate("LeaseCheckpoint"),
  "experimental-enable-lease-checkpoint-persist": flagOfGate("LeaseCheckpointPersist"),
  "experimental-stop-grpc-service-on-defrag": flagOfGate("StopGRPCServiceOnDefrag"),
  ...formerNamesOf(RENAMED),
} as const satisfies Flags;

const AUTOPILOT = {
  autopilot: {
    ...OWN,
    kind: "parts",
    choices: ["space", "members", "repair"],
    isSeveral: true,
    default: "false",
    option: "converted",
    help: "Automate the maintenance of the cluster, in three parts: space compacts and defragments the database, members adds and replaces members, and repair rebuilds damaged files. --autopilot enables all parts; a list such as --autopilot=space,repair enables only those parts. The variables of these flags begin with WALNUT_, such as WALNUT_AUTOPILOT.",
  },
  "autopilot-leader-priority": {
    ...OWN,
    kind: "number",
    max: 1_000_000,
    default: "1",
    option: "converted",
    help: "Priority of this member as the leader. The leader transfers its leadership to a healthy voting member with a higher priority.",
  },
  "autopilot-members-file": {
    ...OWN,
    ...TEXT,
    help: "Path of a file with one name=URL for each member, instead of --initial-cluster. It is read again while the member runs, so the cluster grows and shrinks with it.",
  },
  "autopilot-root-password-file": {
    ...OWN,
    ...TEXT,
    help: "Path of a file with the password of root. A member without data needs the password to join if authentication is enabled and the members do not check each other's certificates.",
  },
} as const satisfies ServerFlags;

const BACKUP = {
  "backup-url": {
    ...OWN,
    ...TEXT,
    help: "Back the cluster up continuously to s3://bucket/prefix or file:///path. Give all members the same URL, and never share a URL between clusters. The backup needs --backup-identity-file or --backup-recipient, and an automatic restore needs --autopilot. The variables of these flags begin with WALNUT_, such as WALNUT_BACKUP_URL.",
  },
  "backup-recipient": {
    ...OWN,
    kind: "list",
    isRepeatable: true,
    default: "",
    option: "converted",
    help: "Encrypt the backup for this age public key (age1...); can be repeated. The value none chooses a backup without encryption.",
  },
  "backup-identity-file": {
    ...OWN,
    ...TEXT,
    help: "Path of a file with the backup's private keys, as age-keygen writes it. Restores and rehearsals need it. Without --backup-recipient, the backup is encrypted for these keys.",
  },
  "backup-retention": {
    ...OWN,
    ...TEXT,
    default: "7d",
    help: "How long the backup keeps history: a duration such as 12h or 30d, or forever. Any point in time in that period can be restored.",
  },
  "backup-rehearsal-interval": {
    ...OWN,
    ...TEXT,
    default: "24h",
    help: "Interval between rehearsals, such as 6h or 7d; 0 disables them. A rehearsal is a test restore of the backup.",
  },
  "backup-scratch-dir": {
    ...OWN,
    ...TEXT,
    help: "Path of a directory for the backup's temporary files, with free space for one copy of the database. Walnut uses only a subdirectory of it. The default is the data directory.",
  },
} as const satisfies ServerFlags;

const UNSAFE = {
  "force-new-cluster": {
    kind: "boolean",
    default: "false",
    option: "member.forceNewCluster",
    help: "Start as a cluster of one: keep the data of this member, promote it if it is a learner, and remove all other members. If that removes other voters, the revision is bumped and the history is marked as compacted.",
  },
  "force-keeps-revision": {
    kind: "boolean",
    default: "false",
    ...OWN,
    option: "member.forceKeepsRevision",
    help: "Keep the revision and the history with --force-new-cluster, as etcd does. The revisions of lost writes are then used again, so restart all clients that remember revisions. The variable is WALNUT_FORCE_KEEPS_REVISION.",
  },
  "accept-lost-auth": {
    kind: "boolean",
    default: "false",
    ...OWN,
    option: "member.acceptLostAuth",
    help: "Serve without authentication although a salvage (the rebuilding of a damaged database file) may have lost the effect of `auth enable`. One start with this flag is enough. The variable is WALNUT_ACCEPT_LOST_AUTH.",
  },
  "unsafe-no-fsync": {
    kind: "boolean",
    default: "false",
    option: "unsafeNoFsync",
    help: "Do not sync files to the disk. A power failure can lose acknowledged writes. For tests.",
  },
} as const satisfies ServerFlags;

/** All flags by name. */
export const SERVER_FLAGS = {
  ...MEMBER,
  ...CLUSTERING,
  ...AUTOPILOT,
  ...BACKUP,
  ...DISCOVERY,
  ...SECURITY,
  ...AUTHENTICATION,
  ...LOGGING,
  ...MONITORING,
  ...FEATURES,
  ...FORMER_NAMES,
  ...UNSAFE,
  ...WITHOUT_EFFECT,
};

/** The flags that have an effect, under the titles of etcd's help. */
export const FLAG_GROUPS: Readonly<Record<string, Flags>> = {
  Member: MEMBER,
  Clustering: CLUSTERING,
  Autopilot: AUTOPILOT,
  Backup: BACKUP,
  "Discovery service": DISCOVERY,
  Security: SECURITY,
  Authentication: AUTHENTICATION,
  Logging: LOGGING,
  "Profiling, monitoring and tuning": MONITORING,
  Features: FEATURES,
  "Unsafe features": UNSAFE,
  "Old flag names, removed in etcd 3.7 but still accepted by Walnut": FORMER_NAMES,
};

/**
 * The flags that only a member with data ignores. A new member rejects them, because it would
 * bootstrap a cluster of its own.
 */
export const UNSUPPORTED_FLAGS: Flags = {
  discovery: WITHOUT_EFFECT.discovery,
  proxy: WITHOUT_EFFECT.proxy,
};

/** What the help, the manual page and the reference say about `UNSUPPORTED_FLAGS`. */
export const UNSUPPORTED_FLAGS_TEXT =
  "A new member refuses to start with --discovery, --proxy=on or --proxy=readonly. A member that already has data ignores these flags.";

/** The flags that every member accepts and ignores. */
export const IGNORED_FLAGS: Flags = Object.fromEntries(
  Object.entries(WITHOUT_EFFECT).filter(([name]) => !(name in UNSUPPORTED_FLAGS)),
);

/** Converts the server's flags to the options of the member, of its ports and of its log. */
import { resolve } from "node:path";
import { formatDuration, parseDuration } from "../../base/go-values.js";
import { parseInitialCluster, type ClusterPair } from "../../base/initial-cluster.js";
import type { ServerOptions } from "../../host/options.js";
import type { ClientLimits } from "../../host/client-ports.js";
import type { ClientTls, PeerTls, PortTlsOptions } from "../../host/tls.js";
import type { LogRotation } from "../../base/platform/node/index.js";
import { defaultOptions, type MemberOptions } from "../../server/member/options.js";
import { type TlsVersion, versionsProblem } from "../../net/tls/index.js";
import { emulatedVersion } from "../emulated-version.js";
import { ArgumentError, localPath, type GivenFlags } from "./arguments.js";
import { autopilotOf } from "./autopilot-settings.js";
import { backupOf } from "./backup-settings.js";
import { autoCompactionOf } from "./compaction-settings.js";
import { flagDescription, SERVER_FLAGS, type FlagName } from "./flags.js";
import type { SrvDiscovery } from "./discover-srv.js";
import { discoveryServiceOf, srvDiscoveryOf, type DiscoveryService } from "./discovery/settings.js";
import { featureGatesOf, nameAsGiven, withCurrentNames } from "./former-names.js";
import { logOutputsOf, logRotationOf } from "./log-settings.js";
import { faultInBinding, faultInAdvertising, faultInUrl, splitUrls } from "./urls.js";

/** Everything that the flags set: the options that the server is started with, and what the command needs before that. */
export interface ServerSettings extends Omit<ServerOptions, "dataDir" | "advertiseClientUrls"> {
  readonly member: MemberOptions;
  readonly listenClientUrls: readonly string[];
  readonly listenClientHttpUrls: readonly string[];
  readonly listenMetricsUrls: readonly string[];
  readonly listenPeerUrls: readonly string[];
  readonly clientLimits: ClientLimits;
  readonly http: ServerOptions["http"];
  /** Undefined where no flag of it is set. */
  readonly clientTls: ClientTls | undefined;
  /** How the members of a new cluster are found by DNS; undefined where the flags list them. */
  readonly discovery: SrvDiscovery | undefined;
  /** Where the members of a new cluster register; undefined without a discovery service. */
  readonly discoveryService: DiscoveryService | undefined;
  readonly log: {
    readonly level: "debug" | "info" | "warn" | "error";
    readonly format: "json" | "console";
    readonly outputs: readonly string[];
    readonly rotation: LogRotation | undefined;
  };
}

/** @throws ArgumentError that names the flag and the values that it accepts */
export function settingsOf(asGiven: GivenFlags): ServerSettings {
  const given = withCurrentNames(asGiven);
  const gates = featureGatesOf(given);
  const text = (name: FlagName): string => given.get(name) ?? flagDescription(name).default;
  // Larger limits are reduced to the largest exact whole number.
  const number = (name: FlagName): number =>
    Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number(text(name)), Number.MAX_SAFE_INTEGER));
  const toggle = (name: FlagName): boolean => text(name) === "true";
  const duration = (name: FlagName): number => parseDuration(text(name)) ?? 0;
  // An empty list selects the default, as in etcd.
  const urls = (name: FlagName, use: UrlUse): string[] =>
    text(name) === "" && flagDescription(name).default === ""
      ? []
      : parseUrls(text(name) === "" ? flagDescription(name).default : text(name), name, use);
  const name = text("name");
  const dataDir = resolve(
    given.get("data-dir") || localPath(`${name}.etcd`, { where: "--data-dir, by default NAME.etcd" }),
  );
  const peerUrls = urls("initial-advertise-peer-urls", "advertise");
  if (given.has("listen-client-urls") && !given.has("advertise-client-urls")) {
    throw new ArgumentError(
      "FLAG_INVALID",
      "--advertise-client-urls is required when --listen-client-urls is set explicitly: set it to the URLs at which clients reach this member",
    );
  }
  if (text("logger") !== "zap")
    throw new ArgumentError("FLAG_INVALID", `--logger: "${text("logger")}" is not supported, only "zap" is`);
  const samples = number("distributed-tracing-sampling-rate");
  if (toggle("enable-distributed-tracing") && (samples < 0 || samples > SAMPLES_MAX)) {
    const detail = `--${nameAsGiven(asGiven, "distributed-tracing-sampling-rate")}: ${samples} is not between 0 and ${SAMPLES_MAX}`;
    throw new ArgumentError("FLAG_INVALID", detail);
  }
  if (given.has("allow-http") && !given.has("cluster-dir"))
    throw new ArgumentError("FLAG_INVALID", "--allow-http needs --cluster-dir: add it, or remove this flag");
  if (text("certificate-hosts") !== "" && text("ca-key-file") + text("peer-ca-key-file") === "") {
    const detail =
      "--certificate-hosts needs --cluster-dir, --ca-key-file or --peer-ca-key-file: add one, or remove this flag";
    throw new ArgumentError("FLAG_INVALID", detail);
  }
  const autopilot = autopilotOf(given);
  const discoveryService = discoveryServiceOf(given);
  const defaults = defaultOptions(dataDir);
  const settings: ServerSettings = {
    member: {
      ...defaults,
      emulate: emulatedVersion(text("emulate")),
      walDir: text("wal-dir") === "" ? undefined : resolve(text("wal-dir")),
      initialAdvertisePeerUrls: peerUrls,
      advertiseClientUrls: urls("advertise-client-urls", "advertise"),
      initialCluster:
        discoveryService === undefined ? listedCluster(given, name, peerUrls) : new Map([[name, peerUrls]]),
      initialClusterState: text("initial-cluster-state") === "existing" ? "existing" : "new",
      initialClusterToken: discoveryService?.token ?? text("initial-cluster-token"),
      snapshotCount: number("snapshot-count") === 0 ? defaults.snapshotCount : number("snapshot-count"),
      catchUpEntries: positive(number("snapshot-catchup-entries")) ?? defaults.catchUpEntries,
      batchIntervalMs: positive(parseDuration(text("backend-batch-interval"))) ?? defaults.batchIntervalMs,
      batchWritesMax: positive(number("backend-batch-limit")) ?? defaults.batchWritesMax,
      autoCompaction: autoCompactionOf(text("auto-compaction-mode"), text("auto-compaction-retention")),
      compactionBatchMax: positive(number("compaction-batch-limit")) ?? defaults.compactionBatchMax,
      compactionPauseMs: Math.max(0, duration("compaction-sleep-interval")) || defaults.compactionPauseMs,
      initialCorruptCheck: gates.InitialCorruptCheck,
      leaseCheckpoint: gates.LeaseCheckpoint,
      leaseCheckpointPersist: gates.LeaseCheckpointPersist,
      prioritizeRevocations: gates.PriorityRequest,
      corruptCheckMs: Math.max(0, duration("corrupt-check-time")),
      bootDefragmentBytes: number("bootstrap-defrag-threshold-megabytes") * 1024 * 1024,
      compactHashCheckMs: compactHashCheckOf(
        gates.CompactHashCheck,
        duration("compact-hash-check-time"),
        nameAsGiven(asGiven, "compact-hash-check-time"),
      ),
      downgradeCheckMs: Math.max(0, duration("downgrade-check-time")),
      watchProgressMs: positive(duration("watch-progress-notify-interval")) ?? defaults.watchProgressMs,
    },
    listenClientUrls: urls("listen-client-urls", "listen"),
    listenClientHttpUrls: urls("listen-client-http-urls", "listen"),
    listenMetricsUrls: urls("listen-metrics-urls", "listen"),
    clientTls: clientTlsOf(text, given),
    clientLimits: { maxConcurrentStreams: streamsOf(text("max-concurrent-streams")) },
    listenPeerUrls: urls("listen-peer-urls", "listen"),
    peerTls: peerTlsOf(text, given),
    peerTimeouts: {
      readMs: Math.max(PEER_TIMEOUT_MS_MIN, duration("raft-read-timeout")),
      writeMs: Math.max(PEER_TIMEOUT_MS_MIN, duration("raft-write-timeout")),
    },
    dialFromAdvertisedAddress: gates.SetMemberLocalAddr,
    discovery: srvDiscoveryOf(given),
    discoveryService,
    autopilot,
    backup: backupOf(given),
    stopServiceOnDefragmentation: gates.StopGRPCServiceOnDefrag,
    extensiveMetrics: text("metrics") === "extensive",
    http: {
      cors: originsOf(text("cors")),
      // With an empty value only requests without a host are served, as in etcd.
      hostWhitelist: text("host-whitelist").split(","),
    },
    log: {
      level: levelOf(text("log-level")),
      format: formatOf(text("log-format")),
      outputs: logOutputsOf(text("log-outputs")),
      rotation: toggle("enable-log-rotation")
        ? logRotationOf(logOutputsOf(text("log-outputs")), text("log-rotation-config-json"))
        : undefined,
    },
  };
  for (const flag of Object.keys(SERVER_FLAGS) as FlagName[]) {
    const { kind, option = "none", renamedTo, default: usual } = flagDescription(flag);
    if (option === "none" || option === "converted" || renamedTo !== undefined) continue;
    if (kind === "text") setOption(settings, option, usual === "" ? text(flag) || undefined : text(flag));
    else setOption(settings, option, (kind === "boolean" ? toggle : kind === "duration" ? duration : number)(flag));
  }
  return settings;
}

/** @param option a name, or `GROUP.NAME`. `ServerFlags` has checked it against the type of the value */
function setOption(options: object, option: string, value: unknown): void {
  const [first, name] = option.split(".") as [string, string?];
  const group = Reflect.get(options, first) as object | undefined;
  Reflect.set(options, first, name === undefined ? value : { ...group, [name]: value });
}

/** etcd rejects an interval of 0 even where the check is disabled. */
function compactHashCheckOf(enabled: boolean, intervalMs: number, flag: FlagName): number {
  if (intervalMs <= 0) {
    const detail = `--${flag} must be >0 (set to ${formatDuration(intervalMs)})`;
    throw new ArgumentError("FLAG_INVALID", detail);
  }
  return enabled ? intervalMs : 0;
}

/** Samples per million spans. */
const SAMPLES_MAX = 1_000_000;

/** etcd uses its default instead of a shorter timeout. */
const PEER_TIMEOUT_MS_MIN = 5_000;

/** 0 means no limit, as in etcd. */
function streamsOf(limit: string): number | undefined {
  if (limit === flagDescription("max-concurrent-streams").default) return undefined;
  return Number(limit) || 0xffff_ffff;
}

type Text = (name: FlagName) => string;

const fileOf = (text: Text, name: FlagName): string | undefined =>
  text(name) === "" ? undefined : resolve(text(name));

/** An empty value is a list with one empty element, as in etcd: no certificate with a name matches it, and it is no cipher suite. */
const listOf = (given: GivenFlags, name: FlagName): string[] => given.get(name)?.split(",") ?? [];

/** Whether any flag is set that configures TLS on its own. */
function configuresTls(tls: PeerTls): boolean {
  const { certFile, keyFile, clientCertFile, clientKeyFile, trustedCaFile, clientCertAuth, crlFile, auto } = tls;
  const files = [certFile, keyFile, clientCertFile, clientKeyFile, trustedCaFile, tls.caKeyFile, crlFile];
  const rules = [...(tls.allowedCommonNames ?? []), ...(tls.allowedHostnames ?? []), ...(tls.cipherSuites ?? [])];
  const { minVersion, maxVersion, anyClientAddress } = tls;
  const { default: usual } = flagDescription("tls-min-version");
  return (
    [...files, ...rules, maxVersion].some((value) => value !== undefined) ||
    minVersion !== usual ||
    [clientCertAuth, auto, anyClientAddress].includes(true)
  );
}

/** The settings that both ports share. @throws ArgumentError for a version that etcd does not accept */
function commonTlsOf(text: Text, given: GivenFlags): PortTlsOptions {
  const minVersion = text("tls-min-version");
  const maxVersion = text("tls-max-version");
  const cipherSuites = listOf(given, "cipher-suites");
  const why = versionsProblem({ minVersion, maxVersion, cipherSuites });
  if (why !== undefined) {
    throw new ArgumentError("FLAG_INVALID", `${why}: check --tls-min-version, --tls-max-version and --cipher-suites`);
  }
  const version = (name: string): TlsVersion | undefined => (name === "" ? undefined : (name as TlsVersion));
  return {
    selfSignedValidityYears: Number(text("self-signed-cert-validity")),
    cipherSuites,
    minVersion: version(minVersion),
    maxVersion: version(maxVersion),
  };
}

function issuingOf(text: Text, flag: FlagName): PortTlsOptions {
  const caKeyFile = fileOf(text, flag);
  const certificateHosts = text("certificate-hosts")
    .split(",")
    .flatMap((host) => host.trim() || []);
  return caKeyFile === undefined ? {} : { caKeyFile, certificateHosts };
}

/** TLS for clients; undefined where no flag configures it. */
function clientTlsOf(text: Text, given: GivenFlags): ClientTls | undefined {
  const tls: ClientTls = {
    certFile: fileOf(text, "cert-file"),
    keyFile: fileOf(text, "key-file"),
    clientCertFile: fileOf(text, "client-cert-file"),
    clientKeyFile: fileOf(text, "client-key-file"),
    trustedCaFile: fileOf(text, "trusted-ca-file"),
    ...issuingOf(text, "ca-key-file"),
    clientCertAuth: text("client-cert-auth") === "true",
    crlFile: fileOf(text, "client-crl-file"),
    allowedCommonNames: listOf(given, "client-cert-allowed-cn"),
    allowedHostnames: listOf(given, "client-cert-allowed-hostname"),
    auto: text("auto-tls") === "true",
    ...commonTlsOf(text, given),
  };
  return configuresTls(tls) ? tls : undefined;
}

/** TLS between members; undefined where no flag configures it. */
function peerTlsOf(text: Text, given: GivenFlags): PeerTls | undefined {
  const tls: PeerTls = {
    certFile: fileOf(text, "peer-cert-file"),
    keyFile: fileOf(text, "peer-key-file"),
    clientCertFile: fileOf(text, "peer-client-cert-file"),
    clientKeyFile: fileOf(text, "peer-client-key-file"),
    trustedCaFile: fileOf(text, "peer-trusted-ca-file"),
    ...issuingOf(text, "peer-ca-key-file"),
    clientCertAuth: text("peer-client-cert-auth") === "true",
    crlFile: fileOf(text, "peer-crl-file"),
    allowedCommonNames: listOf(given, "peer-cert-allowed-cn"),
    allowedHostnames: listOf(given, "peer-cert-allowed-hostname"),
    anyClientAddress: text("peer-skip-client-san-verification") === "true",
    auto: text("peer-auto-tls") === "true",
    ...commonTlsOf(text, given),
  };
  return configuresTls(tls) ? tls : undefined;
}

/** URLs without a path, or `*` for all. */
function originsOf(list: string): string[] {
  return list === "*" ? ["*"] : parseUrls(list, "cors", "advertise");
}

/** The level, in any letter case; an empty text selects the default. */
function levelOf(given: string): ServerSettings["log"]["level"] {
  const level = given.toLowerCase();
  switch (level) {
    case "":
      return "info";
    case "debug":
    case "info":
    case "warn":
    case "error":
      return level;
    case "panic":
    case "fatal":
    case "dpanic":
      return "error"; // the highest level here
    default:
      throw new ArgumentError(
        "FLAG_INVALID",
        `--log-level: "${given}" is none of debug, info, warn, error, panic, fatal`,
      );
  }
}

function formatOf(format: string): ServerSettings["log"]["format"] {
  if (format === "") return "json";
  if (format === "json" || format === "console") return format;
  throw new ArgumentError("FLAG_INVALID", `--log-format: "${format}" is neither json nor console`);
}

/** Undefined for 0 and negative values, for which etcd uses its default. */
function positive(value: number | undefined): number | undefined {
  return value !== undefined && value > 0 ? value : undefined;
}

/** Whether this process listens on the URL, or advertises it. */
type UrlUse = "listen" | "advertise";

/** Comma-separated URLs, each once, in the order given. */
function parseUrls(text: string, flag: FlagName, use: UrlUse): string[] {
  const urls = splitUrls(text);
  for (const url of urls) {
    const fault = faultInUrl(url) ?? (use === "listen" ? faultInBinding(url) : faultInAdvertising(url));
    if (fault !== undefined) throw new ArgumentError("FLAG_INVALID", `--${flag}: "${url}" ${fault}`);
  }
  return [...new Set(urls)];
}

/** By default this member alone. As in etcd, its own peer URLs are used only where it has a name other than the default. */
function listedCluster(given: GivenFlags, name: string, peerUrls: readonly string[]): Map<string, readonly string[]> {
  const listed = given.get("initial-cluster");
  if (listed !== undefined) return parseInitialCluster(listed, checkedPair);
  const usual = flagDescription("name").default;
  return name === usual ? new Map([[usual, [PEER_URL_DEFAULT]]]) : new Map([[name, peerUrls]]);
}

const PEER_URL_DEFAULT = flagDescription("initial-advertise-peer-urls").default;

/** A pair of `--initial-cluster` without surrounding spaces; undefined for a blank one. */
function checkedPair({ name, url }: ClusterPair, text: string): ClusterPair | undefined {
  if (text.trim() === "") return undefined;
  if (text.indexOf("=") <= 0) throw new ArgumentError("FLAG_INVALID", `--initial-cluster: "${text}" is not name=URL`);
  return { name: name.trim(), url: parseUrls(url, "initial-cluster", "advertise")[0]! };
}

/**
 * Converts the server's flags to the options of the member, of its ports and of its log.
 *
 * Many flags set one option to their value, and need no code: their row in `flag-table.ts` names
 * the option. This directory interprets the other flags, whose rows say `converted`, and rejects
 * flags that contradict each other. It reads no files for that, except for root's password and the
 * memory limit, which `run.ts` asks for separately.
 */
import { resolve } from "node:path";
import type { ServerOptions } from "../../../host/options.ts";
import type { ClientLimits } from "../../../host/ports/client-limits.ts";
import type { ClientTls } from "../../../host/ports/tls.ts";
import type { MemberOptions } from "../../../server/member/options.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import { mustBeLocalPath } from "../canonical-value.ts";
import type { SrvDiscovery } from "../discovery/discover-srv.ts";
import {
  type DiscoveryService,
  discoveryServiceOf,
  srvDiscoveryOf,
} from "../discovery/settings.ts";
import { FLAG_NAMES, flagDescription, type FlagName } from "../flags.ts";
import { type FlagValues, type GivenFlags, valuesOf } from "../given-flags.ts";
import { autopilotOf } from "./autopilot-settings.ts";
import { backupOf } from "./backup-settings.ts";
import { featureGatesOf, nameAsGiven, withCurrentNames } from "./former-names.ts";
import { type LogSettings, logSettingsOf } from "./log-settings.ts";
import { memberOptionsOf } from "./member-settings.ts";
import { tlsOf } from "./tls-settings.ts";
import { parseUrls, urlsOf } from "./url-settings.ts";

/** The shortest timeout of a peer connection. As in etcd, a shorter value selects this default. */
export const PEER_TIMEOUT_MS_MIN = 5_000;

/** The highest sampling rate of tracing, which counts samples per million spans. */
const SAMPLING_RATE_MAX = 1_000_000;

/** The largest limit of concurrent streams that HTTP/2 can express. */
const STREAMS_UNLIMITED = 0xffff_ffff;

/**
 * Everything that the flags set: the options with which the server is started, and what the command
 * needs before that.
 */
export interface ServerSettings extends Omit<ServerOptions, "dataDir" | "advertiseClientUrls"> {
  readonly member: MemberOptions;
  readonly listenClientUrls: readonly string[];
  readonly listenClientHttpUrls: readonly string[];
  readonly listenMetricsUrls: readonly string[];
  readonly listenPeerUrls: readonly string[];
  readonly clientLimits: ClientLimits;
  readonly http: ServerOptions["http"];
  /** Undefined if no flag configures TLS for clients. */
  readonly clientTls: ClientTls | undefined;
  /** Where DNS lists the members of a new cluster. Undefined without `--discovery-srv`. */
  readonly discovery: SrvDiscovery | undefined;
  /** Where the members of a new cluster register. Undefined without a discovery service. */
  readonly discoveryService: DiscoveryService | undefined;
  readonly log: LogSettings;
}

/**
 * Converts flags to settings.
 *
 * @param asGiven the flags under the names that the user has written, which errors repeat
 * @throws ArgumentError that names the flag and the values that it accepts
 */
export function settingsOf(asGiven: GivenFlags): ServerSettings {
  const given = withCurrentNames(asGiven);
  const gates = featureGatesOf(given);
  const { text, duration } = valuesOf(given);

  const dataDir = dataDirOf(given);
  const peerUrls = urlsOf(given, "initial-advertise-peer-urls", "advertise");
  rejectUnusableFlags(given, asGiven);
  const autopilot = autopilotOf(given);
  const discoveryService = discoveryServiceOf(given);

  const settings: ServerSettings = {
    member: memberOptionsOf(given, { asGiven, gates, dataDir, peerUrls, discoveryService }),
    listenClientUrls: urlsOf(given, "listen-client-urls", "listen"),
    listenClientHttpUrls: urlsOf(given, "listen-client-http-urls", "listen"),
    listenMetricsUrls: urlsOf(given, "listen-metrics-urls", "listen"),
    clientTls: tlsOf(given, "client"),
    clientLimits: { maxConcurrentStreams: streamLimitOf(text("max-concurrent-streams")) },
    listenPeerUrls: urlsOf(given, "listen-peer-urls", "listen"),
    peerTls: tlsOf(given, "peer"),
    peerTimeouts: { readMs: Math.max(PEER_TIMEOUT_MS_MIN, duration("raft-read-timeout")) },
    dialFromAdvertisedAddress: gates.SetMemberLocalAddr,
    discovery: srvDiscoveryOf(given),
    discoveryService,
    autopilot,
    backup: backupOf(given),
    stopServiceOnDefragmentation: gates.StopGRPCServiceOnDefrag,
    extensiveMetrics: text("metrics") === "extensive",
    http: {
      cors: originsOf(text("cors")),
      // With an empty value, only requests without a host are served, as in etcd.
      hostWhitelist: text("host-whitelist").split(","),
    },
    log: logSettingsOf(given),
  };
  setTableOptions(settings, given);
  return settings;
}

/** Returns the absolute path of the data directory. As in etcd, the default is `NAME.etcd`. */
function dataDirOf(given: GivenFlags): string {
  const { text, isSet } = valuesOf(given);
  if (isSet("data-dir")) return resolve(text("data-dir"));

  const source = { where: "--data-dir, by default NAME.etcd" };
  return resolve(mustBeLocalPath(`${text("name")}.etcd`, source));
}

/** Rejects flags that need another flag, and invalid values of flags that set no option. */
function rejectUnusableFlags(given: GivenFlags, asGiven: GivenFlags): void {
  const { text, number, toggle, isSet } = valuesOf(given);
  if (given.has("listen-client-urls") && !given.has("advertise-client-urls")) {
    rejectFlag(
      "--advertise-client-urls is required when --listen-client-urls is set explicitly: set it to the URLs at which clients reach this member",
    );
  }

  if (text("logger") !== "zap") {
    rejectFlag(`--logger: "${text("logger")}" is not supported, only "zap" is`);
  }

  const samplingRate = number("distributed-tracing-sampling-rate");
  const isRateValid = samplingRate >= 0 && samplingRate <= SAMPLING_RATE_MAX;
  if (toggle("enable-distributed-tracing") && !isRateValid) {
    const flag = nameAsGiven(asGiven, "distributed-tracing-sampling-rate");
    rejectFlag(`--${flag}: ${samplingRate} is not between 0 and ${SAMPLING_RATE_MAX}`);
  }

  if (given.has("allow-http") && !given.has("cluster-dir")) {
    rejectFlag("--allow-http needs --cluster-dir: add it, or remove this flag");
  }

  const issuesCertificates = isSet("ca-key-file") || isSet("peer-ca-key-file");
  if (isSet("certificate-hosts") && !issuesCertificates) {
    rejectFlag(
      "--certificate-hosts needs --cluster-dir, --ca-key-file or --peer-ca-key-file: add one, or remove this flag",
    );
  }
}

/**
 * Converts `--max-concurrent-streams`. Returns undefined for the default, which the port applies
 * itself. As in etcd, 0 means no limit.
 */
function streamLimitOf(value: string): number | undefined {
  if (value === flagDescription("max-concurrent-streams").default) return undefined;
  return value === "0" ? STREAMS_UNLIMITED : Number(value);
}

/** Converts `--cors`, which has URLs without a path, or `*` for all origins. */
function originsOf(list: string): string[] {
  if (list === "") return [];
  return list === "*" ? ["*"] : parseUrls(list, "cors", "advertise");
}

/** Sets each option that a row of the flag table names, to the value or the default of its flag. */
function setTableOptions(settings: ServerSettings, given: GivenFlags): void {
  const values = valuesOf(given);
  for (const name of FLAG_NAMES) {
    const { option = "none", renamedTo } = flagDescription(name);
    const isFormerName = renamedTo !== undefined;
    if (option === "none" || option === "converted" || isFormerName) continue;
    setOption(settings, option, optionValueOf(values, name));
  }
}

function optionValueOf(values: FlagValues, name: FlagName): string | number | boolean | undefined {
  const { kind, default: defaultValue } = flagDescription(name);
  if (kind === "boolean") return values.toggle(name);
  if (kind === "duration") return values.duration(name);
  if (kind !== "text") return values.number(name);

  const text = values.text(name);
  const isUnset = text === "" && defaultValue === "";
  return isUnset ? undefined : text;
}

/**
 * Sets one option, and creates its group if necessary.
 *
 * @param option `NAME` or `GROUP.NAME`. The type `ServerFlags` has checked that it fits the value.
 */
function setOption(settings: object, option: string, value: unknown): void {
  const [outerName, innerName] = option.split(".") as [string, string?];
  if (innerName === undefined) {
    Reflect.set(settings, outerName, value);
    return;
  }
  const group = Reflect.get(settings, outerName) as object | undefined;
  Reflect.set(settings, outerName, { ...group, [innerName]: value });
}

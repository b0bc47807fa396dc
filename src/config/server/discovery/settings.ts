/**
 * Interprets the flags by which the members of a new cluster find each other: through a discovery
 * service, or through DNS. The error texts are etcd's.
 */
import { maskEndpoint } from "../../../base/display/mask.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import type { TlsFileFlags } from "../../environment/global-flag-table.ts";
import type { FlagName } from "../flags.ts";
import { type GivenFlags, valuesOf } from "../given-flags.ts";
import type { SrvDiscovery } from "./discover-srv.ts";

/** A v3 discovery service, and how to connect to it. */
export interface DiscoveryService {
  /** The name of the cluster in the service. The IDs of the members depend on it. */
  readonly token: string;
  readonly endpoints: readonly string[];
  readonly dialTimeoutMs: number;
  readonly requestTimeoutMs: number;
  /** The idle time before a keepalive ping. 0 or less disables the pings. */
  readonly keepAliveMs: number;
  readonly keepAliveTimeoutMs: number;
  readonly tls: TlsFileFlags;
  readonly user: { readonly name: string; readonly password: string } | undefined;
}

/** The flags that name the initial cluster in another way than by a v3 discovery service. */
const OTHER_BOOTSTRAP_FLAGS: readonly FlagName[] = [
  "initial-cluster",
  "discovery",
  "discovery-srv",
];

/** The flags of the v3 service that cannot be combined with `--discovery-proxy` of the v2 service. */
const V3_FLAGS: readonly FlagName[] = [
  "discovery-token",
  "discovery-endpoints",
  "discovery-cert",
  "discovery-key",
  "discovery-cacert",
  "discovery-user",
  "discovery-password",
];

/**
 * Returns the discovery service that the flags name, or undefined if they name none.
 *
 * @throws ArgumentError for flags that are incomplete or exclude each other
 */
export function discoveryServiceOf(given: GivenFlags): DiscoveryService | undefined {
  const { text, isSet, toggle, duration } = valuesOf(given);
  // No connection uses a password in a URL, so it is masked here, before the log can repeat it.
  const endpoints = [...new Set(given.get("discovery-endpoints")?.split(",").map(maskEndpoint))];
  const hasEndpoints = endpoints.length > 0;

  if (hasEndpoints && OTHER_BOOTSTRAP_FLAGS.some(isSet)) {
    rejectConflict('"initial-cluster", "discovery", "discovery-endpoints" or "discovery-srv"');
  }
  if (isSet("discovery-proxy") && V3_FLAGS.some(isSet)) {
    rejectFlag(
      `both v2 discovery settings (discovery, discovery-proxy) and v3 discovery settings (${V3_FLAGS.join(", ")}) are set`,
    );
  }
  if (isSet("discovery-token") !== hasEndpoints) {
    rejectFlag("both --discovery-token and --discovery-endpoints must be set");
  }
  if (endpoints.some((endpoint) => endpoint.trim() === "")) {
    rejectFlag("--discovery-endpoints must not contain empty endpoints");
  }
  if (!hasEndpoints) return undefined;

  const skipsVerification = toggle("discovery-insecure-skip-tls-verify");
  return {
    token: text("discovery-token"),
    endpoints,
    dialTimeoutMs: duration("discovery-dial-timeout"),
    requestTimeoutMs: duration("discovery-request-timeout"),
    keepAliveMs: duration("discovery-keepalive-time"),
    keepAliveTimeoutMs: duration("discovery-keepalive-timeout"),
    tls: {
      files: {
        cert: text("discovery-cert"),
        key: text("discovery-key"),
        cacert: text("discovery-cacert"),
      },
      isOffByDefault: toggle("discovery-insecure-transport") && !skipsVerification,
      anyServer: skipsVerification,
      serverName: text("discovery-server-name"),
    },
    user: credentialsOf(text("discovery-user"), text("discovery-password")),
  };
}

/**
 * Returns where DNS lists the members, or undefined without `--discovery-srv`.
 *
 * @throws ArgumentError if `--initial-cluster` lists the members, too
 */
export function srvDiscoveryOf(given: GivenFlags): SrvDiscovery | undefined {
  const { text, isSet } = valuesOf(given);
  if (!isSet("discovery-srv")) return undefined;
  if (isSet("initial-cluster")) rejectConflict('"initial-cluster", "discovery" or "discovery-srv"');
  return { domain: text("discovery-srv"), serviceName: text("discovery-srv-name") };
}

/** Combines the user and the password. Without a separate password, `user` may be `NAME:PASSWORD`. */
function credentialsOf(user: string, password: string): DiscoveryService["user"] {
  if (user === "") return undefined;
  const colonPosition = user.indexOf(":");
  if (password !== "" || colonPosition < 0) return { name: user, password };
  return { name: user.slice(0, colonPosition), password: user.slice(colonPosition + 1) };
}

function rejectConflict(flags: string): never {
  rejectFlag(`multiple discovery or bootstrap flags are set. Choose one of ${flags}`);
}

/**
 * The server flags of etcd that Walnut accepts and ignores.
 *
 * If a value other than the default asks for a feature that Walnut lacks, the row's `noEffect` has
 * the reason that the log then shows (`mistakes/ignored-settings.ts`).
 */
import {
  formerNamesOf,
  type FlagDescription,
  type FlagKind,
  type Flags,
} from "./flag-description.ts";

/** Returns the row of a flag for a feature that Walnut does not have. */
function withoutEffect(
  kind: FlagKind,
  defaultValue: string,
  reason: string,
  otherFields?: Partial<FlagDescription>,
): FlagDescription {
  return { kind, default: defaultValue, noEffect: reason, ...otherFields };
}

/** The row of each flag from etcd's releases before 2.0. etcd accepts and ignores them, too. */
const IGNORED: FlagDescription = {
  kind: "ignored",
  default: "",
  noEffect: "etcd ignores this flag of old releases, too; leave it out",
};

const DEPRECATED = { isDeprecated: true } as const;

// These reasons are shared by the flags of one feature.
const NO_V2 = "the v2 API is not served; use clients of v3";
const NO_PROXY =
  "there is no v2 proxy; put etcd's grpc-proxy or any gRPC load balancer in front of the members";
const NO_DISCOVERY =
  "the v2 discovery service is not supported; name the members with --initial-cluster, by DNS with --discovery-srv, or use the v3 service (--discovery-endpoints)";
const NO_TRACING =
  "spans are not exported; slow requests are logged (--warning-apply-duration) and calls are timed with --metrics=extensive";

/** The ignored flags whose names begin with `experimental-` in etcd 3.5. */
const RENAMED = {
  "memory-mlock": withoutEffect(
    "boolean",
    "false",
    "db is read through the system's page cache and not mapped, so there is nothing to lock; switch swapping off for the service (systemd: MemorySwapMax=0)",
  ),
  "enable-distributed-tracing": withoutEffect("boolean", "false", NO_TRACING),
  "distributed-tracing-address": withoutEffect("text", "localhost:4317", NO_TRACING),
  "distributed-tracing-service-name": withoutEffect("text", "etcd", NO_TRACING),
  "distributed-tracing-instance-id": withoutEffect("text", "", NO_TRACING),
  "distributed-tracing-sampling-rate": withoutEffect("integer", "0", NO_TRACING),
} as const satisfies Flags;

/** The rows of all flags that have no effect, by name. */
export const WITHOUT_EFFECT = {
  "backend-bbolt-freelist-type": { kind: "text", default: "map" },
  "experimental-txn-mode-write-with-shared-buffer": {
    kind: "boolean",
    default: "true",
    gate: "TxnModeWriteWithSharedBuffer",
  },
  "socket-reuse-port": {
    kind: "boolean",
    default: "false",
    noEffect:
      "the URLs of one flag may overlap without it, and no port is shared with another process",
  },
  ...RENAMED,
  ...formerNamesOf(RENAMED),
  discovery: withoutEffect("text", "", NO_DISCOVERY),
  "discovery-fallback": withoutEffect("text", "proxy", NO_DISCOVERY, {
    choices: ["proxy", "exit"],
  }),
  "discovery-proxy": withoutEffect("text", "", NO_DISCOVERY),
  "enable-v2": withoutEffect("boolean", "false", NO_V2, DEPRECATED),
  "experimental-enable-v2v3": withoutEffect("text", "", NO_V2, DEPRECATED),
  "v2-deprecation": withoutEffect("text", "not-yet", NO_V2, {
    choices: ["not-yet", "write-only", "write-only-skip-check", "write-only-drop-data", "gone"],
    isSeveral: true,
  }),
  proxy: withoutEffect("text", "off", NO_PROXY, {
    choices: ["off", "readonly", "on"],
    ...DEPRECATED,
  }),
  "proxy-failure-wait": withoutEffect("number", "5000", NO_PROXY, DEPRECATED),
  "proxy-refresh-interval": withoutEffect("number", "30000", NO_PROXY, DEPRECATED),
  "proxy-dial-timeout": withoutEffect("number", "1000", NO_PROXY, DEPRECATED),
  "proxy-write-timeout": withoutEffect("number", "5000", NO_PROXY, DEPRECATED),
  "proxy-read-timeout": withoutEffect("number", "0", NO_PROXY, DEPRECATED),
  "cluster-active-size": IGNORED,
  "cluster-remove-delay": IGNORED,
  "cluster-sync-interval": IGNORED,
  config: IGNORED,
  force: IGNORED,
  "max-result-buffer": IGNORED,
  "max-retry-attempts": IGNORED,
  "peer-heartbeat-interval": IGNORED,
  "peer-election-timeout": IGNORED,
  "retry-interval": IGNORED,
  snapshot: IGNORED,
  v: IGNORED,
  vv: IGNORED,
  "test.coverprofile": IGNORED,
  "test.outputdir": IGNORED,
} as const satisfies Flags;

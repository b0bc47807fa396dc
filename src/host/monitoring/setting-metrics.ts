/** The metrics that show how a member is set up: its version, its timeouts and its certificates. */
import type { Tls } from "../../net/tls/load-tls.ts";
import type { PrometheusMetrics } from "../../server/api/metrics.ts";
import type { MemberOptions } from "../../server/member/options.ts";
import { VERSION } from "../version.ts";

export const SETTING_METRICS = {
  walnut_build_info: {
    kind: "gauge",
    help: "Version of Walnut. The value is 1.",
    labels: ["version"],
  },
  walnut_election_timeout_seconds: { kind: "gauge", help: "The value of --election-timeout." },
  walnut_heartbeat_interval_seconds: { kind: "gauge", help: "The value of --heartbeat-interval." },
  walnut_certificate_start_timestamp_seconds: {
    kind: "gauge",
    help: "When a certificate became valid.",
    labels: ["port", "use"],
  },
  walnut_certificate_expiry_timestamp_seconds: {
    kind: "gauge",
    help: "When a certificate expires.",
    labels: ["port", "use"],
  },
} as const;

/**
 * Sets the metrics of `SETTING_METRICS`.
 *
 * @param portsByKind is called at each scrape, so that renewed certificates are shown
 */
export function addSettingMetrics(
  metrics: PrometheusMetrics,
  { electionMs, heartbeatMs }: MemberOptions,
  portsByKind: () => Readonly<Record<string, { readonly tls: Tls | undefined }>>,
): void {
  metrics.set("walnut_build_info", 1, { version: VERSION });
  metrics.set("walnut_election_timeout_seconds", electionMs / 1000);
  metrics.set("walnut_heartbeat_interval_seconds", heartbeatMs / 1000);
  metrics.beforeScrape(() => {
    for (const [port, { tls }] of Object.entries(portsByKind())) {
      for (const { use, from, until } of tls?.validityPeriods() ?? []) {
        // etcd's JSON gateway connects with the client port's client certificate. Walnut's gateway
        // does not, so that certificate's dates do not matter.
        if (port === "client" && use === "client") continue;
        metrics.set("walnut_certificate_start_timestamp_seconds", from / 1000, { port, use });
        metrics.set("walnut_certificate_expiry_timestamp_seconds", until / 1000, { port, use });
      }
    }
  });
}

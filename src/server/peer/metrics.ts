/**
 * The metrics of the peer transport, under etcd's names. This file only declares them. The program
 * that runs the member stores them, by implementing `PeerMetrics`.
 */

interface MetricDescription {
  readonly kind: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly labels?: readonly string[];
  /** The upper bounds of a histogram's buckets, in seconds. */
  readonly buckets?: readonly number[];
}

const SNAPSHOT_BUCKETS = Array.from({ length: 10 }, (_, power) => 0.1 * 2 ** power);
const ROUND_TRIP_BUCKETS = Array.from({ length: 16 }, (_, power) => 0.0001 * 2 ** power);

export const PEER_METRICS = {
  etcd_network_active_peers: {
    kind: "gauge",
    help: "Connected members.",
    labels: ["Local", "Remote"],
  },
  etcd_network_disconnected_peers_total: {
    kind: "counter",
    help: "Lost members.",
    labels: ["Local", "Remote"],
  },
  etcd_network_peer_sent_bytes_total: {
    kind: "counter",
    help: "Bytes sent to members.",
    labels: ["To"],
  },
  etcd_network_peer_received_bytes_total: {
    kind: "counter",
    help: "Bytes received from members.",
    labels: ["From"],
  },
  etcd_network_peer_sent_failures_total: {
    kind: "counter",
    help: "Messages that were not sent.",
    labels: ["To"],
  },
  etcd_network_peer_received_failures_total: {
    kind: "counter",
    help: "Messages and requests of members that were rejected.",
    labels: ["From"],
  },
  etcd_network_peer_round_trip_time_seconds: {
    kind: "histogram",
    help: "Round-trip time of a probe.",
    labels: ["To"],
    buckets: ROUND_TRIP_BUCKETS,
  },
  etcd_network_snapshot_send_success: { kind: "counter", help: "Snapshots sent.", labels: ["To"] },
  etcd_network_snapshot_send_failures: {
    kind: "counter",
    help: "Snapshots not sent.",
    labels: ["To"],
  },
  etcd_network_snapshot_send_inflights_total: {
    kind: "gauge",
    help: "Snapshots that are being sent.",
    labels: ["To"],
  },
  etcd_network_snapshot_send_total_duration_seconds: {
    kind: "histogram",
    help: "Time to send a snapshot.",
    labels: ["To"],
    buckets: SNAPSHOT_BUCKETS,
  },
  etcd_network_snapshot_receive_success: {
    kind: "counter",
    help: "Snapshots received.",
    labels: ["From"],
  },
  etcd_network_snapshot_receive_failures: {
    kind: "counter",
    help: "Snapshots not received.",
    labels: ["From"],
  },
  etcd_network_snapshot_receive_inflights_total: {
    kind: "gauge",
    help: "Snapshots that are being received.",
    labels: ["From"],
  },
  etcd_network_snapshot_receive_total_duration_seconds: {
    kind: "histogram",
    help: "Time to receive a snapshot.",
    labels: ["From"],
    buckets: SNAPSHOT_BUCKETS,
  },
} as const satisfies Record<string, MetricDescription>;

export type PeerMetricName = keyof typeof PEER_METRICS;

/** Stores metrics. Calls are cheap and never throw. */
export interface PeerMetrics {
  count(name: PeerMetricName, by?: number, labels?: Readonly<Record<string, string>>): void;
  set(name: PeerMetricName, value: number, labels?: Readonly<Record<string, string>>): void;
  observe(name: PeerMetricName, value: number, labels?: Readonly<Record<string, string>>): void;
  /** Creates the series of a histogram, without adding a value to it. */
  observations?(name: PeerMetricName, labels: Readonly<Record<string, string>>): unknown;
}

/** Creates a peer's series with the value 0, so that Prometheus' `rate()` sees the first failure. */
export function createPeerSeries(metrics: PeerMetrics, id: string): void {
  metrics.count("etcd_network_peer_sent_bytes_total", 0, { To: id });
  metrics.count("etcd_network_peer_sent_failures_total", 0, { To: id });
  metrics.count("etcd_network_peer_received_bytes_total", 0, { From: id });
  metrics.observations?.("etcd_network_peer_round_trip_time_seconds", { To: id });
}

/** Discards all metrics. */
export const noPeerMetrics: PeerMetrics = {
  count: () => undefined,
  set: () => undefined,
  observe: () => undefined,
};

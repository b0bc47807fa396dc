/** Communication with the other members, using etcd's peer protocol. */
export type * from "../../storage/membership/peer-transport.js";
export * from "./errors.js";
export { HttpPeers, type HttpPeersOptions } from "./http-peers.js";
export { PEER_METRICS, type PeerMetricName, type PeerMetrics } from "./metrics.js";
export { isPeerUrl, peerAddress } from "./urls.js";

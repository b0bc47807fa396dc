/** The exports of the package `walnut`: a member that runs inside a Node program. */
export { Walnut } from "./walnut.ts";
export type { WalnutEvents } from "./leader-events.ts";
export type {
  ClusterOptions,
  InitialCluster,
  Urls,
  WalnutOptions,
  WorkerOptions,
} from "./options/types.ts";
export type { Leader } from "./running-member.ts";
export type { AutopilotOptions, AutopilotPart, BackupOptions } from "../host/options.ts";
export type { ClientLimits } from "../host/ports/client-limits.ts";
export type { ClientTls, PeerTls, PortTlsOptions } from "../host/ports/tls.ts";
export type { PeerTimeouts } from "../host/ports/peer-port.ts";
export type { MemberOptions } from "../server/member/options.ts";
export type { EtcdVersion } from "../base/versions/server.ts";
// These two files do not import the server, so only the thread that runs the member loads it.
export { MemberError, RequestError } from "../server/member/errors.ts";
export { VERSION } from "../host/version.ts";

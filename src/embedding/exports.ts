/** The exports of the package `walnut`: a member that runs inside a Node program. */
export { Walnut } from "./walnut.js";
export type { WalnutEvents } from "./leader-events.js";
export type { ClusterOptions, InitialCluster, Urls, WalnutOptions, WorkerOptions } from "./options/types.js";
export type { Leader } from "./running-member.js";
export type {
  AutopilotOptions,
  AutopilotPart,
  BackupOptions,
  ClientLimits,
  ClientTls,
  PeerTimeouts,
  PeerTls,
  PortTlsOptions,
} from "../host/index.js";
export type { MemberOptions } from "../server/member/index.js";
export type { EtcdVersion } from "../base/versions/index.js";
// From their own files, so that the server is loaded only where it runs.
export { MemberError, RequestError } from "../server/member/errors.js";
export { VERSION } from "../host/version.js";

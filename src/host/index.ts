/** A member with its ports. */
export type { AutopilotPart } from "../autopilot/index.js";
export type { BackupOptions } from "../backup/service/contract.js";
export type { ClientLimits } from "./client-ports.js";
export type { PeerTimeouts } from "./peer-port.js";
export type { ClientTls, PeerTls, PortTlsOptions } from "./tls.js";
export type { AutopilotOptions, ServerOptions } from "./options.js";
export { MemberServer } from "./member-server.js";
export type { EtcdVersion } from "../base/versions/index.js";
export { VERSION } from "./version.js";
